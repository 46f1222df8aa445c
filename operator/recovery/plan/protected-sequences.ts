import { ruleName } from '../../api/cluster/sequences.ts';
import type { Observed } from '../../observation/observed.ts';

/** Names the rules of the spec whose ranges are known to be in the destination. */
export function protectionText({ spec, status }: Pick<Observed, 'spec' | 'status'>): string {
  const desired = new Set(spec.sequences?.map(ruleName));
  const names = (status.sequences?.rules ?? [])
    .filter((rule) => rule.protected && desired.has(ruleName(rule)))
    .map(ruleName);
  // After a namespace restore, the status knows nothing about the destination.
  const areClosed = (status.sequences?.rules ?? []).every(({ state }) => state === 'Closed');
  if (names.length === 0 && desired.size > 0 && (status.lineage === undefined || areClosed)) {
    return (
      'protected if the backup destination holds their reserved ranges: ' +
      `${[...desired].join(', ')}; the numbers of other counters may repeat`
    );
  }
  return names.length === 0
    ? 'no sequence is protected, so numbers that lost writes have issued may repeat'
    : `protected: ${names.join(', ')}; the numbers of other counters may repeat`;
}
