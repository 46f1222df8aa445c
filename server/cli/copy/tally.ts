import { keyOf } from '../../ports/resp/commands/arguments.ts';
import { printableName } from '../terminal.ts';
import type { Unsupported } from './store.ts';
import type { Comparison } from './comparison.ts';

/** How many keys are named for each finding. */
const NAMES_MAX = 20;

const FINDINGS: Readonly<Record<Comparison, string | undefined>> = {
  equal: undefined,
  expiring: undefined,
  missing: 'Not at the target yet',
  different: 'Different at the target',
  drifted: 'Same value, but another TTL at the target',
  higher: 'Sequences that stay higher at the target',
};

/** What one scan has found. */
export class Tally {
  keys = 0;
  readonly counts: Record<Comparison | 'unsupported', number> = {
    equal: 0,
    expiring: 0,
    missing: 0,
    different: 0,
    drifted: 0,
    higher: 0,
    unsupported: 0,
  };
  /** By how much the writes would grow the target. */
  neededBytes = 0;
  /** How many counters without a TTL the writes would lower. */
  lowered = 0;
  hasHashes = false;
  /** The prefixes of the target's rules that cover a selected key. */
  readonly prefixes = new Set<string>();
  readonly #findings = new Map<string, { count: number; readonly names: string[] }>();

  /** The number of keys that need a write. */
  get pending(): number {
    return this.counts.missing + this.counts.different + this.counts.drifted;
  }

  add(database: number, key: string, result: Comparison | Unsupported): void {
    const isComparable = typeof result === 'string';
    this.keys++;
    this.counts[isComparable ? result : 'unsupported']++;
    const title = isComparable ? FINDINGS[result] : `Cannot be copied, because ${result.reason}`;
    if (title === undefined) return;
    const finding = this.#findings.getOrInsert(title, { count: 0, names: [] });
    if (finding.count++ < NAMES_MAX)
      finding.names.push(`db${database} ${printableName(keyOf(key))}`);
  }

  report(): string {
    const findings = [...this.#findings].flatMap(([title, { count, names }]) => [
      `${title}: ${count}`,
      ...names.map((name) => `  ${name}`),
      ...(count > names.length ? [`  and ${count - names.length} more`] : []),
    ]);
    return [
      `Selected keys: ${this.keys}`,
      `Equal at the target: ${this.counts.equal}`,
      ...findings,
    ].join('\n');
  }
}
