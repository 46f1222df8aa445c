import { byPrefix, endFor } from '../../../proto/backup/sequence-rules.ts';
import { canonicalKey } from '../../../proto/counters/operation.ts';
import {
  largest,
  overlaps,
  type KeyPrefix,
  type SequenceRule,
} from '../../../proto/counters/sequences.ts';
import { updateCounters } from './key-scan.ts';
import type { Keyspaces } from './keyspaces.ts';
import { raiseInSteps } from './raise.ts';
import type { SequenceChange, SequencesImage } from './sequence-encoding.ts';
import { Sequence, sequenceOf, type SequenceImage } from './sequence.ts';
import { Sessions } from './sessions.ts';
import type { Steps } from './steps.ts';

type Opening = Extract<SequenceChange, { type: 'open' }>;

const NO_RANGE = { floor: 0n, ceiling: 0n, highest: 0n, isRecorded: true, openings: 0 };

/** The rules of a group's sequences, and the entries that change them. See docs/design/sequences.md. */
export class Sequences {
  /** The last lineage that was opened, or undefined in the first format. */
  lineage: string | undefined;
  #all: readonly Sequence[] = [];
  readonly #keyspaces: Keyspaces;

  constructor(keyspaces: Keyspaces) {
    this.#keyspaces = keyspaces;
  }

  /** Sorted by keyspace and prefix. */
  get rules(): SequenceImage[] {
    return this.#all.map(({ image }) => image);
  }

  image(): SequencesImage | undefined {
    return this.lineage === undefined ? undefined : { lineage: this.lineage, rules: this.rules };
  }

  restore({ lineage, rules }: SequencesImage): void {
    this.lineage = lineage;
    this.#replace(rules);
  }

  /** Returns false if the change has had no effect. */
  *apply(change: SequenceChange): Steps<boolean> {
    switch (change.type) {
      case 'open':
        if (change.lineage === this.lineage) return false;
        yield* this.#open(change);
        return true;
      case 'setRules':
        yield* this.#adopt(change.rules.map((rule) => this.#successorOf(rule, change.token)));
        return true;
      case 'close':
        for (const sequence of this.#all) sequence.close(change.token);
        return true;
      case 'grant':
        return this.#all.find(({ image }) => isSame(image, change))?.grant(change) ?? false;
      case 'deleteKey':
        return this.#keyspaces
          .view(change.keyspace)
          .counters.deleteSequence(canonicalKey(change.key));
    }
  }

  /** The state may be older than the leader's rules, and any rule may have issued numbers that it lacks. */
  *#open({ lineage, token, rules, raises = [], ends = [] }: Opening): Steps {
    this.lineage = lineage;
    yield* raiseInSteps(this.#keyspaces, raises, 'saturate');
    const kept = this.rules.filter((old) => !rules.some((rule) => overlaps(rule, old)));
    const closed = [...kept, ...rules.map((rule) => this.#successorOf(rule, token))].map(
      (rule): SequenceImage => ({
        ...rule,
        state: 'closed',
        token,
        ceiling: largest(rule.ceiling, endFor(rule, ends)),
        openings: rule.openings + 1,
      }),
    );
    yield* this.#adopt(closed);
    // A stored result may be that of an entry which another history has replaced, with the same numbers.
    for (const keyspace of this.#keyspaces.all) {
      if (keyspace.sequences.length > 0) keyspace.sessions = new Sessions();
    }
  }

  /** A rule that replaces others starts closed, because its keys must not lose their protection. */
  #successorOf(rule: SequenceRule, token: string): SequenceImage {
    const earlier = this.rules.filter((old) => overlaps(old, rule));
    const same = earlier.find((old) => isSame(old, rule));
    if (same !== undefined) return { ...same, step: rule.step };
    return {
      ...NO_RANGE,
      ...rule,
      token,
      state: earlier.every(({ state }) => state === 'pending') ? 'pending' : 'closed',
      ceiling: largest(...earlier.map(({ ceiling }) => ceiling)),
      openings: Math.max(0, ...earlier.map(({ openings }) => openings)),
    };
  }

  /** Replaces the rules, and visits their keys, which other rules or none have governed so far. */
  *#adopt(rules: readonly SequenceImage[]): Steps {
    this.#replace(rules);
    for (const keyspace of this.#keyspaces.all) {
      const { sequences } = keyspace;
      if (sequences.length === 0) continue;
      yield* updateCounters(keyspace, sequences, (record) =>
        sequenceOf(sequences, record)?.adopt(record),
      );
    }
  }

  #replace(rules: readonly SequenceImage[]): void {
    this.#all = rules.toSorted(byPrefix).map((image) => new Sequence(image));
    this.#keyspaces.setSequences(Map.groupBy(this.#all, ({ image }) => image.keyspace));
  }
}

function isSame(first: KeyPrefix, second: KeyPrefix): boolean {
  return first.keyspace === second.keyspace && first.prefix === second.prefix;
}
