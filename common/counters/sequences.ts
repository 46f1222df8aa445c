// A sequence is a key under a rule. It issues only numbers of ranges that were first recorded in the
// backup destination, so no loss makes it repeat one. See docs/design/service.md#sequences.
import { FENCE_KEY } from '../model/keyspace.ts';
import { INT64_MAX } from './operation.ts';

/** The most rules of one member's flag. */
export const SEQUENCE_RULES_MAX = 32;
/** The most rules that a group keeps besides those, because a restore or a recovery has closed them. */
export const ORPHANED_RULES_MAX = 256;
/** The Redis port keeps this much of a long key in its name. */
export const SEQUENCE_PREFIX_BYTES_MAX = 128;
export const SEQUENCE_STEP_MIN = 2;
export const SEQUENCE_STEP_MAX = 1_000_000_000_000;
/** The largest value to which a sequence may be set. It leaves the other keys of the rule their numbers. */
export const SEQUENCE_SET_MAX = 2n ** 53n;
/** The most keys of one SetSequences request. */
export const SEQUENCE_SET_KEYS_MAX = 100;

/** Selects the keys of a keyspace that start with a prefix. A numeric ID counts as its decimal text. */
export type KeyPrefix = { readonly keyspace: string; readonly prefix: string };

/** `step` is the size of a range. */
export type SequenceRule = KeyPrefix & { readonly step: number };

export const SEQUENCE_STATES = [
  'pending', // Added to a running group. Its keys issue numbers without protection until the first grant.
  'open',
  'closed', // Numbers may have been lost, so its keys issue none until the next grant.
] as const;

/** A rule with its replicated state. @interface */
export type SequenceStatus = SequenceRule & {
  readonly state: (typeof SEQUENCE_STATES)[number];
  /** Random, and new after each possible loss. A grant must have it. */
  readonly token: string;
  /** An add starts from the larger of the key's value and this. */
  readonly floor: bigint;
  /** The end of the last range. While the rule is open, no add returns more. */
  readonly ceiling: bigint;
  /** At least the floor and the value of each key that has issued a number. */
  readonly highest: bigint;
  /** False if the destination need not have the ceiling yet: it was granted by hand, or a restore has read it. */
  readonly isRecorded: boolean;
  /** The leader's flag lacks this closed rule. It gets no recorded range, because it is removed once it is open. */
  readonly isOrphaned?: boolean;
  /** No user of the leader has the keyspace. */
  readonly lacksUser?: boolean;
};

/** The numbers above `from`, up to and including `to`, for one rule. @interface */
export type RangeGrant = KeyPrefix &
  Pick<SequenceStatus, 'token' | 'isRecorded'> & { readonly from: bigint; readonly to: bigint };

export const SET_OUTCOMES = [
  'raised',
  'unchanged', // The key already has this value or a higher one.
  'noRule',
  'notOpen',
  'notASequence', // The key is older than the rule, and is a text, a bucket or too large.
  'memoryFull',
] as const;

export type SequenceValue = { readonly key: string; readonly value: bigint };

/** What an administrator's request has done to one key, and the key's value after it. */
export type SetResult = { readonly outcome: (typeof SET_OUTCOMES)[number]; readonly value: bigint };

/** Whether every key under `inner` is also under `outer`. */
export function covers(outer: KeyPrefix, inner: KeyPrefix): boolean {
  return outer.keyspace === inner.keyspace && inner.prefix.startsWith(outer.prefix);
}

/** Whether a key can be under both prefixes. */
export function overlaps(first: KeyPrefix, second: KeyPrefix): boolean {
  return covers(first, second) || covers(second, first);
}

/** Returns how many numbers the largest key can still issue, or undefined while there is no limit. */
export function remainderOf({ state, ceiling, highest }: SequenceStatus): bigint | undefined {
  if (state === 'pending') return undefined;
  return state === 'open' && ceiling > highest ? ceiling - highest : 0n;
}

/** Whether `atomic admin take_ranges` should run. An add is at most half a step, so a rejected one implies it. */
export function needsRange(status: SequenceStatus): boolean {
  if (status.ceiling === INT64_MAX || status.isOrphaned === true) return false;
  return !status.isRecorded || 2n * (remainderOf(status) ?? 0n) <= status.step;
}

/** A leader's clock gives higher fencing numbers than this. */
const RAISED_FENCE_MIN = 10n ** 9n;

/** Whether a rule is meant for the fencing numbers. With a shorter prefix, it is meant for other keys too. */
export function isFenceRule({ prefix }: KeyPrefix): boolean {
  return prefix.startsWith('fence:') && FENCE_KEY.startsWith(prefix);
}

/**
 * Whether a rule without a range takes over fencing numbers from the leaders' clocks. A loss may have
 * taken later ones than the counter shows, or the whole counter, so its first range starts above the
 * clock's number. That moves all keys of the rule, so a wider rule does it only for a raised counter.
 */
export function followsClock(status: SequenceStatus): boolean {
  const { prefix, ceiling, highest } = status;
  const isRaised = highest >= RAISED_FENCE_MIN && FENCE_KEY.startsWith(prefix);
  return ceiling === 0n && (isRaised || isFenceRule(status));
}

/** Returns the largest of some numbers, and at least 0. */
export function largest(...numbers: readonly bigint[]): bigint {
  return numbers.reduce((max, number) => (number > max ? number : max), 0n);
}

/** Returns why a rule can protect nothing, with the remedy. Only a new rule is refused for it. */
export function uselessRuleProblem(rule: KeyPrefix, lacksUser: boolean): string | undefined {
  const useless = `${ruleText(rule)} would protect nothing`;
  if (lacksUser)
    return `${useless}, because no user has that keyspace; correct it, or add the user`;
  if (!rule.prefix.endsWith('*')) return undefined;
  return `${useless}, because a prefix is not a pattern; remove the *`;
}

/** Names a rule in a message. */
export function ruleText({ keyspace, prefix }: KeyPrefix): string {
  return `the prefix ${JSON.stringify(prefix)} of keyspace ${keyspace}`;
}
