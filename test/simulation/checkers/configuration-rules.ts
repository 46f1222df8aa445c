import type { LogEntry } from '../../../server/raft/core/entry.ts';
import type { PeerId } from '../../../common/model/ids.ts';
import { peersText } from '../../../common/model/peer-id.ts';
import type { Configuration } from '../../../server/raft/core/membership.ts';
import { check } from './violation.ts';

const RULE = 'configuration';

/**
 * Checks the membership change rules (dissertation §4.1, §4.3) on the committed entries: the
 * quorums of consecutive configurations intersect, and joint consensus ends in its target
 * configuration.
 */
export class ConfigurationRules {
  #last: Configuration;
  #changes = 0;
  readonly #sinceTerm: number;

  /** Ignores configurations from terms before `sinceTerm`, which belong to a parent lineage. */
  constructor({
    voters,
    sinceTerm,
  }: {
    readonly voters: ReadonlySet<PeerId>;
    readonly sinceTerm: number;
  }) {
    this.#last = { voters, learners: new Set(), incarnations: new Map() };
    this.#sinceTerm = sinceTerm;
  }

  /** Returns the latest committed configuration. */
  latest(): Configuration {
    return this.#last;
  }

  /** Returns how often the voters or learners changed, counting joint configurations. */
  changes(): number {
    return this.#changes;
  }

  committed(entry: LogEntry): void {
    if (entry.kind !== 'configuration' || entry.id.term < this.#sinceTerm) return;
    const next = entry.configuration.configuration;
    const previous = this.#last;
    const at = entry.id.index;
    check(next.voters.size > 0, RULE, () => `the configuration at ${at} has no voters`);
    if (previous.outgoing === undefined) checkEntering(previous, next, at);
    else checkLeaving(previous, next, at);
    if (membersText(previous) !== membersText(next)) this.#changes++;
    this.#last = next;
  }
}

function membersText({ voters, outgoing, learners }: Configuration): string {
  return [voters, outgoing ?? [], learners].map(peersText).join('; ');
}

function checkEntering(previous: Configuration, next: Configuration, at: number): void {
  if (next.outgoing !== undefined) {
    check(
      same(next.outgoing, previous.voters),
      RULE,
      () =>
        `joint consensus at ${at} leaves ${peersText(next.outgoing ?? [])}, which are not the active voters`,
    );
    return;
  }
  const changed =
    [...next.voters].filter((peer) => !previous.voters.has(peer)).length +
    [...previous.voters].filter((peer) => !next.voters.has(peer)).length;
  check(changed <= 1, RULE, () => `the configuration at ${at} changes ${changed} voters at once`);
}

function checkLeaving(previous: Configuration, next: Configuration, at: number): void {
  check(
    same(next.voters, previous.voters),
    RULE,
    () =>
      `joint consensus at ${at} does not end with its target voters ${peersText(previous.voters)}`,
  );
  check(
    next.outgoing === undefined || same(next.outgoing, previous.outgoing ?? new Set()),
    RULE,
    () => `a second joint configuration starts at ${at} before the first has ended`,
  );
}

function same(a: ReadonlySet<PeerId>, b: ReadonlySet<PeerId>): boolean {
  return peersText(a) === peersText(b);
}
