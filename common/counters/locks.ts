// The calls on locks, for every API. A grant is a reservation whose ID is the holder's token, so
// `extend` renews it and `settle` releases it. See docs/design/service.md#locks.
import { invalid, notProposed, type Failure } from './failure.ts';
import { REJECTIONS } from './status-table.ts';
import { TTL_MS_MAX, type RowOperation } from './operation.ts';
import { settleOperations } from './reservations.ts';
import { MISMATCH, NOT_A_COUNTER, OVERFLOW, RANGE_EXHAUSTED } from './results.ts';
import { DATABASE_SHIFT } from './rows.ts';
import { checkKey, operationOf, typeName, type Dialect } from './validation.ts';
import { FENCE_KEY } from '../model/keyspace.ts';

/** Applications may raise the counter up to here. Its numbers then stay exact in Lua and JavaScript. */
export const FENCE_RAISED_MAX = 2n ** 52n;

const EPOCH_MS = Date.UTC(2026, 0, 1);
/** More than a keyspace can grant. Until 2057, the numbers stay below 10^14, which Lua prints exactly. */
const NUMBERS_PER_MS = 100;

/** Returns the floor of the fencing numbers at a Unix time. */
export function fenceFloorAt(wallTimeMs: number): bigint {
  const floor = Math.floor((wallTimeMs - EPOCH_MS) * NUMBERS_PER_MS);
  return BigInt(Math.min(floor, Number(FENCE_RAISED_MAX)));
}

/** The permits of a shared lock. An exclusive holder takes this amount, and any other holder 1. */
export const PERMITS_MAX = 1_000_000;

/** The leader holds one call for at most this long. The next call shows that the waiter is alive. */
export const WAIT_KEEPALIVE_MS = 1_000;

/** How long a waiter stays present for its next call. It covers a round trip and a sender's backoff. */
export const NEXT_CALL_MS = 500;

/** A valid request for a lock. */
export type LockRequest = {
  /** The name and the token have 1 to 512 bytes of UTF-8. */
  readonly name: string;
  readonly token: string;
  /** It counts from the grant. */
  readonly ttlMs: number;
  /** How many holders this caller accepts, including itself: from 1 (exclusive) to `PERMITS_MAX`. */
  readonly permits: number;
  /** Only the Redis protocol port selects another than 0. */
  readonly database: number;
  /** The caller may repeat a denied request, so its token stays in the queue for `NEXT_CALL_MS`. */
  readonly keepsPlace?: boolean | undefined;
};

export type LockArguments = Pick<LockRequest, 'name' | 'token' | 'ttlMs' | 'keepsPlace'> & {
  readonly permits?: number | undefined;
  readonly shared?: boolean | undefined;
  readonly database?: number | undefined;
};

/** The status is one of results.ts. With DONE, the token holds the lock, and `value` is its fencing number. */
export type LockResult = { readonly status: number; readonly value: bigint };

/** The caller's signal has aborted. A grant that is already in the log lasts until it is released or expires. */
export const WAIT_CANCELLED: Failure = {
  outcome: 'unknown',
  code: 'unavailable',
  reason: 'ECANCELED',
  message:
    'the wait for the lock was cancelled, or its connection is closing; repeat the call with the same token, or unlock it',
};

const FAILURES: ReadonlyMap<number | undefined, Failure> = new Map([
  ...REJECTIONS,
  [
    MISMATCH,
    invalid(
      'token: is in use for another lock, another mode or a reservation; use a new random token for each lock',
    ),
  ],
  [
    NOT_A_COUNTER,
    invalid('name: a key with this name holds other data; give the lock a name of its own'),
  ],
  [OVERFLOW, invalid(`the counter ${FENCE_KEY} has no numbers left; use another keyspace`)],
  [
    RANGE_EXHAUSTED,
    notProposed({
      code: 'exhausted',
      reason: 'RANGE_EXHAUSTED',
      message: `no fencing number can be drawn from ${FENCE_KEY}: ${REJECTIONS.get(RANGE_EXHAUSTED)?.message}`,
    }),
  ],
]);

/** Returns undefined if the status means that the lock was granted or is taken. */
export function lockFailureOf(status: number): Failure | undefined {
  return FAILURES.get(status);
}

/** Validates arguments, including their types. @throws the dialect's error for the first invalid one. */
export function lockRequestOf(given: LockArguments, dialect: Dialect): LockRequest {
  const { name, token, ttlMs, keepsPlace, shared = false, database = 0 } = given;
  const { permits = shared ? PERMITS_MAX : 1 } = given;
  const problems = {
    name: checkName(name),
    token: checkName(token),
    shared: checkShared(given),
    permits: checkBetween(permits, 1, PERMITS_MAX),
  };
  for (const [field, problem] of Object.entries(problems)) {
    if (problem !== undefined) throw dialect.error(`${dialect.nameOf(field)}: ${problem}`);
  }
  operationOf({ type: 'lock', key: token, parts: 1n, ttlMs }, dialect);
  return { name, token, ttlMs, permits, database, keepsPlace };
}

/** @throws the dialect's error unless the argument is from 0 to 100 years, in whole milliseconds. */
export function checkWaitMs(waitMs: number, { nameOf, error }: Dialect): void {
  const problem = checkBetween(waitMs, 0, TTL_MS_MAX);
  if (problem !== undefined) throw error(`${nameOf('waitMs')}: ${problem}`);
}

/** Returns what a holder adds to the lock's key, and the highest value that the key may then have. */
export function claimOf(permits: number): { readonly amount: number; readonly max: number } {
  return permits === 1 ? { amount: PERMITS_MAX, max: PERMITS_MAX } : { amount: 1, max: permits };
}

/** The inverse of `claimOf`. */
export function permitsOf({ amount, max }: ReturnType<typeof claimOf>): number {
  return amount === PERMITS_MAX ? 1 : max;
}

/** Returns the two rows of a request. The first has the `LockResult`. */
export function lockOperations(request: LockRequest): RowOperation[] {
  const { amount, max } = claimOf(request.permits);
  const modifiers = request.database << DATABASE_SHIFT;
  const hold = { key: request.name, amount: BigInt(amount), max: BigInt(max), modifiers };
  return [
    { type: 'lock', key: request.token, parts: 1n, ttlMs: request.ttlMs, modifiers },
    { type: 'hold', ...hold, ...(request.keepsPlace === true && { ttlMs: NEXT_CALL_MS }) },
  ];
}

/** @throws the dialect's error if the token is invalid. */
export function unlockOperations(token: string, { error }: Dialect): RowOperation[] {
  return settleOperations(token, [0n], { error, nameOf: () => 'token' });
}

function checkName(text: unknown): string | undefined {
  return typeof text === 'string' ? checkKey(text) : `expected a string, got ${typeName(text)}`;
}

function checkShared({ shared = false, permits }: LockArguments): string | undefined {
  if (typeof shared !== 'boolean') return `expected a boolean, got ${typeName(shared)}`;
  if (!shared || permits === undefined) return undefined;
  return 'a shared lock has no limit on its holders; omit this or the permits';
}

function checkBetween(value: unknown, min: number, max: number): string | undefined {
  if (typeof value !== 'number') return `expected a number, got ${typeName(value)}`;
  if (Number.isInteger(value) && value >= min && value <= max) return undefined;
  return `${value} is not valid; use a whole number from ${min} to ${max}`;
}
