import { byPrefix, endFor } from '../../../../common/backup/sequence-rules.ts';
import { supports } from '../../../../common/counters/format.ts';
import { canonicalKey } from '../../../../common/counters/operation.ts';
import {
  covers,
  largest,
  ORPHANED_RULES_MAX,
  overlaps,
  SEQUENCE_SET_MAX,
  type KeyPrefix,
  type SequenceRule,
  type SetResult,
} from '../../../../common/counters/sequences.ts';
import { FENCE_KEY } from '../../../../common/model/keyspace.ts';
import { PrefixTest, updateCounters, withValue } from '../values/key-scan.ts';
import type { Keyspaces } from '../keyspaces.ts';
import { raiseWithPauses, type RaiseResult } from '../raise.ts';
import { int64At, valueAt } from '../table/record.ts';
import { formerEndFor, NO_FORMER_RANGES, withEnds, type FormerRanges } from './former-ranges.ts';
import type { OpeningChange, SequenceChange, SequencesImage } from './sequence-encoding.ts';
import { Sequence, sequenceOf, type SequenceImage } from './sequence.ts';
import { Sessions } from '../retries/sessions.ts';
import type { Pausable } from '../pausable.ts';

type SetKeys = Extract<SequenceChange, { type: 'setKeys' }>;
type RulesImage = Omit<SequencesImage, 'lineage' | 'format'>;
export type OnRaised = (result: RaiseResult) => void;

const REMOVED_MAX = 256;
const NO_RANGE = { floor: 0n, ceiling: 0n, highest: 0n, isRecorded: true, openings: 0 };

/** The rules of a group's sequences (sequence.ts), and the entries that change them. See docs/design/service.md#sequences. */
export class Sequences {
  #all: readonly Sequence[] = [];
  /** The prefixes of removed rules that had a range, oldest first. */
  #removed: KeyPrefix[] = [];
  #former = NO_FORMER_RANGES;
  readonly #keyspaces: Keyspaces;
  readonly #opening: { readonly format: number };

  constructor(keyspaces: Keyspaces, opening: { readonly format: number }) {
    this.#opening = opening;
    this.#keyspaces = keyspaces;
  }

  /** Sorted by keyspace and prefix. */
  get rules(): SequenceImage[] {
    return this.#all.map(({ image }) => image);
  }

  /** As `rules`, but `highest` includes the keys that wait for a range at this member. Apply must not use it. */
  get demands(): SequenceImage[] {
    return this.#all.map(({ image, waiting }) => ({
      ...image,
      highest: largest(image.highest, waiting.value, this.#lastFenceUnder(image)),
    }));
  }

  /** A rule ignores a raised counter until its next grant, but the first range must already be above it. */
  #lastFenceUnder({ keyspace, prefix }: KeyPrefix): bigint {
    if (!FENCE_KEY.startsWith(prefix)) return 0n;
    const last = this.#keyspaces.view(keyspace).counters.get(FENCE_KEY) ?? 0n;
    return last <= SEQUENCE_SET_MAX ? last : 0n;
  }

  image(): RulesImage {
    const image = { rules: this.rules, removed: this.#removed };
    return supports(this.#opening.format, 'formerRanges')
      ? { ...image, former: this.#former }
      : image;
  }

  restore(image: RulesImage): void {
    this.#removed = image.removed;
    this.#former = image.former ?? NO_FORMER_RANGES;
    this.#replace(image.rules);
  }

  /** Applies the sequences' part of an opening. In a new lineage, it closes all rules. */
  *open(opening: OpeningChange, isNewLineage: boolean, onRaised?: OnRaised): Pausable {
    // Also in an open lineage, which an older format may have opened.
    this.#remember((opening.ends ?? []).map((end) => ({ ...end, to: BigInt(end.to) })));
    if (isNewLineage) yield* this.#startLineage(opening, onRaised);
  }

  /** Returns the results of `setKeys`, and otherwise whether the change has affected a rule or a key. */
  *apply(change: Exclude<SequenceChange, OpeningChange>): Pausable<boolean | SetResult[]> {
    switch (change.type) {
      case 'setRules':
        yield* this.#adopt([
          ...this.rules.filter((old) => isOrphaned(old, change.rules)).slice(-ORPHANED_RULES_MAX),
          ...change.rules.map((rule) => this.#successorOf(rule, change.token)),
        ]);
        return true;
      case 'close':
        this.#close(change.token);
        return true;
      case 'grant':
        return this.#all.find(({ image }) => isSame(image, change))?.grant(change) ?? false;
      case 'deleteKey':
        return this.#keyspaces
          .view(change.keyspace)
          .counters.deleteSequence(canonicalKey(change.key), change.database);
      case 'setKeys':
        return this.#setKeys(change);
    }
  }

  #close(token: string): void {
    for (const sequence of this.#all) {
      sequence.close(token);
      if (supports(this.#opening.format, 'continuity')) sequence.invalidateRequests();
    }
  }

  #setKeys({ keyspace: name, database, values }: SetKeys): SetResult[] {
    const hasRules = this.#keyspaces.sequencesOf(name).length > 0;
    const keyspace = hasRules ? this.#keyspaces.open(name) : undefined;
    if (keyspace === undefined)
      return values.map(() => ({ outcome: hasRules ? 'memoryFull' : 'noRule', value: 0n }));
    keyspace.resetQuota();
    return values.map(({ key, value }) =>
      keyspace.counters.setSequence(canonicalKey(key), database, value),
    );
  }

  #remember(ends: FormerRanges['ends']): void {
    if (supports(this.#opening.format, 'formerRanges')) this.#former = withEnds(this.#former, ends);
  }

  /** The state may be older than the leader's rules, and any rule may have issued numbers that it lacks. */
  *#startLineage(
    { token, rules, raises = [], ends = [] }: OpeningChange,
    onRaised?: OnRaised,
  ): Pausable {
    const raised = yield* raiseWithPauses(this.#keyspaces, raises, 'saturate');
    if (raises.length > 0) onRaised?.(raised);
    const kept = this.rules
      .filter((old) => !rules.some((rule) => overlaps(rule, old)))
      .slice(-ORPHANED_RULES_MAX);
    const closed = [...kept, ...rules.map((rule) => this.#successorOf(rule, token))].map(
      (rule): SequenceImage => ({
        ...rule,
        state: 'closed',
        token,
        ceiling: largest(rule.ceiling, endFor(rule, ends)),
        // If the source of a restore has recorded the ceiling, the new destination need not have
        // it.
        isRecorded: rule.isRecorded && endFor(rule, ends) < rule.ceiling,
        openings: rule.openings + 1,
      }),
    );
    yield* this.#adopt(closed);
    // A stored result may be that of an entry which another history has replaced, with the same numbers.
    for (const keyspace of this.#keyspaces.all) {
      if (keyspace.sequences.length > 0) keyspace.sessions = new Sessions();
    }
  }

  /** A rule whose keys have had a range starts closed, because they may be below numbers that were issued. */
  #successorOf(rule: SequenceRule, token: string): SequenceImage {
    const earlier = this.rules.filter((old) => overlaps(old, rule));
    const same = earlier.find((old) => isSame(old, rule));
    if (same !== undefined) return { ...same, step: rule.step };
    const ceiling = largest(...earlier.map((old) => old.ceiling));
    const formerEnd = formerEndFor(rule, this.#former);
    const hadRange =
      formerEnd > 0n ||
      earlier.some(({ state }) => state !== 'pending') ||
      this.#removed.some((old) => overlaps(old, rule));
    return {
      ...NO_RANGE,
      ...rule,
      token,
      state: hadRange ? 'closed' : 'pending',
      ceiling: largest(ceiling, formerEnd),
      isRecorded: formerEnd <= ceiling && earlier.every(({ isRecorded }) => isRecorded),
      openings: Math.max(0, ...earlier.map(({ openings }) => openings)),
    };
  }

  /** Replaces the rules, and visits their keys, which other rules or none have governed so far. */
  *#adopt(rules: readonly SequenceImage[]): Pausable {
    const ranged = this.rules.filter(({ state }) => state !== 'pending');
    const ended = ranged.filter((old) => !rules.some((rule) => isSame(rule, old)));
    for (const old of ended) if (old.floor > 0n) yield* this.#applyFloor(old);
    this.#remember(ended.map((old) => ({ ...old, to: old.ceiling })));
    this.#removed = [
      ...this.#removed,
      ...ranged.map(({ keyspace, prefix }) => ({ keyspace, prefix })),
    ]
      .filter((old) => !rules.some((rule) => covers(rule, old)))
      .slice(-REMOVED_MAX);
    this.#replace(rules);
    for (const keyspace of this.#keyspaces.all) {
      const { sequences } = keyspace;
      if (sequences.length === 0) continue;
      yield* updateCounters(keyspace, sequences, (record) =>
        sequenceOf(sequences, record)?.adopt(record, this.#opening.format),
      );
    }
  }

  /** Stores the floor of a rule that ends in its keys, which would otherwise fall back below it. */
  *#applyFloor({ keyspace, prefix, floor }: SequenceImage): Pausable {
    yield* updateCounters(this.#keyspaces.view(keyspace), [new PrefixTest(prefix)], (record) =>
      int64At(record, valueAt(record, 0)) < floor ? withValue(record, floor) : undefined,
    );
  }

  #replace(rules: readonly SequenceImage[]): void {
    this.#all = rules.toSorted(byPrefix).map((image) => new Sequence(image));
    this.#keyspaces.setSequences(Map.groupBy(this.#all, ({ image }) => image.keyspace));
  }
}

/** Whether a rule stays although `rules` lack it. Its keys would otherwise repeat the numbers that a loss has taken. */
export function isOrphaned(old: SequenceImage, rules: readonly SequenceRule[]): boolean {
  return old.state === 'closed' && old.ceiling > 0n && !rules.some((rule) => overlaps(rule, old));
}

function isSame(first: KeyPrefix, second: KeyPrefix): boolean {
  return first.keyspace === second.keyspace && first.prefix === second.prefix;
}
