import type { RaftState } from '../../../server/raft/core/state.ts';
import type { LogMatching } from './log-matching.ts';
import { check } from './violation.ts';

/**
 * Checks that a server uses the latest configuration in its log, committed or not, and never a
 * truncated one (§6). The exception is a peer reset, which overrides the configuration until a
 * leader writes a new one.
 */
export function checkActiveConfiguration(
  { options, log, configurations }: RaftState,
  written: LogMatching,
): void {
  if (configurations.isOverridden()) return;
  const expected = written.configurationIndexAt(log.lastId());
  const { index } = configurations.latest();
  check(
    expected === undefined || index === expected,
    'active configuration',
    () => `${options.id} uses the configuration at ${index}, its log says ${String(expected)}`,
  );
}
