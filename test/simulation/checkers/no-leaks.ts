import type { SimulatedDisk } from '../../support/disk/simulated-disk.ts';
import type { SimulatedClock } from '../runtime/simulated-clock.ts';
import { check } from './violation.ts';

const RULE = 'no leaks';

/** Checks that a node has no open files or pending timers after it shuts down. */
export function checkNoLeaks(
  name: string,
  { disk, clock }: { readonly disk: SimulatedDisk; readonly clock: SimulatedClock },
): void {
  const files = disk.openFiles();
  check(files.length === 0, RULE, () => `${name} has shut down and holds open ${files.join(', ')}`);
  const timers = clock.timersMs();
  check(
    timers.length === 0,
    RULE,
    () => `${name} has shut down with timers of ${timers.join(', ')} ms`,
  );
}
