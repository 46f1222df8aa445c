import type { SimulatedDisk } from '../../support/disk/simulated-disk.ts';
import type { SimulatedClock } from '../runtime/simulated-clock.ts';
import { check } from './violation.ts';

const RULE = 'bounded resources';
const SEGMENTS = '/data/log/log_';
const FILES_MAX = 8;
const TIMERS_MAX = 16;

/**
 * Checks that a process has a bounded number of timers and of open files other than log segments.
 */
export function checkBounded(
  name: string,
  { disk, clock }: { readonly disk: SimulatedDisk; readonly clock: SimulatedClock },
): void {
  const files = disk.openFiles().filter((path) => !path.startsWith(SEGMENTS));
  check(files.length <= FILES_MAX, RULE, () => `${name} holds open ${files.join(', ')}`);
  const timers = clock.timersMs();
  check(timers.length <= TIMERS_MAX, RULE, () => `${name} has timers of ${timers.join(', ')} ms`);
}
