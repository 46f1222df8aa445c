// The sequential specification of a counter. It shares no code with the server, so that the
// checkers do not inherit the server's bugs.
import { INT64_MAX, INT64_MIN } from '../../../common/counters/operation.ts';
import type { CounterCall } from '../../../server/cli/load/history.ts';

/** The state of a key, or undefined if the key is absent. `expiresAt` is Infinity without a TTL. */
export type KeyState = { readonly value: bigint; readonly expiresAt: number } | undefined;

/** The state that a call produces, or the reason why it changes nothing. */
export type Transition =
  | { readonly type: 'applied'; readonly after: KeyState }
  | { readonly type: 'notApplied' | 'overflow' };

/** Converts the TTL of a call to the time at which the key expires. */
export type ExpiryOf = (ttlMs: number) => number;

const NOT_APPLIED: Transition = { type: 'notApplied' };

/** Returns the effect of `call` on a key that has not expired. */
export function transition(before: KeyState, call: CounterCall, expiryOf: ExpiryOf): Transition {
  switch (call.kind) {
    case 'get':
      return { type: 'applied', after: before };
    case 'add':
      return add(before, call, expiryOf);
    case 'exchange':
      return exchange(before, call, expiryOf);
    case 'compareExchange':
      if (valueOf(before) !== call.expectedValue) return NOT_APPLIED;
      return stored(call.newValue, expiresAtOf(before));
    case 'delete':
      if (call.expectedValue !== undefined && call.expectedValue !== valueOf(before)) {
        return NOT_APPLIED;
      }
      return { type: 'applied', after: undefined };
    case 'expire':
      if (before === undefined) return { type: 'applied', after: undefined };
      return stored(before.value, call.ttlMs === undefined ? Infinity : expiryOf(call.ttlMs));
  }
}

/** Returns the state that the result of an applied call describes. */
export function reportedState(call: CounterCall, before: KeyState, after: KeyState): KeyState {
  if (call.kind === 'add' && call.saturate === true)
    return { value: valueOf(before), expiresAt: expiresAtOf(after) };
  return call.kind === 'add' || call.kind === 'expire' ? after : before;
}

/** An absent key reads as 0. */
export function valueOf(state: KeyState): bigint {
  return state?.value ?? 0n;
}

export function expiresAtOf(state: KeyState): number {
  return state?.expiresAt ?? Infinity;
}

export function clamp(value: bigint, min: bigint, max: bigint): bigint {
  if (value < min) return min;
  return value > max ? max : value;
}

function add(
  before: KeyState,
  call: Extract<CounterCall, { kind: 'add' }>,
  expiryOf: ExpiryOf,
): Transition {
  const { delta, min = INT64_MIN, max = INT64_MAX, ttlMs, saturate } = call;
  const exact = valueOf(before) + delta;
  const sum = saturate === true ? clamp(exact, min, max) : exact;
  // A saturating add reports the amount that it has added, which must be an int64 too.
  if ([sum, sum - valueOf(before)].some((it) => BigInt.asIntN(64, it) !== it)) {
    return { type: 'overflow' };
  }
  if (sum < min || sum > max) return NOT_APPLIED;
  const current = expiresAtOf(before);
  return stored(sum, current === Infinity && ttlMs !== undefined ? expiryOf(ttlMs) : current);
}

function exchange(
  before: KeyState,
  { newValue, ttlMs, ifAbsent }: Extract<CounterCall, { kind: 'exchange' }>,
  expiryOf: ExpiryOf,
): Transition {
  if (ifAbsent === true && before !== undefined) return NOT_APPLIED;
  return stored(newValue, ttlMs === undefined ? expiresAtOf(before) : expiryOf(ttlMs));
}

function stored(value: bigint, expiresAt: number): Transition {
  return { type: 'applied', after: { value, expiresAt } };
}
