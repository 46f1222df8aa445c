// The division of the memory, as server/atomic/state/quota.ts states it.
import type { Settings } from '../../../server/atomic/state/settings.ts';
import type { KeyspaceModel } from './keyspace-model.ts';

/** The sizes in bytes up to which a keyspace's keys and request IDs may grow. */
export type Allowance = {
  /** Its limit, or the part of the budget that it shares. */
  readonly memory: number;
  readonly keys: number;
  readonly requests: number;
  /** For a write that only deletes and settles. */
  readonly freeingRequests: number;
};

const RESERVE_BYTES_MIN = 32_768;

/** Simulated keyspaces without a limit stay far below their quota for sessions. */
export function clientSessionBytesMax(name: string, settings: Settings): number {
  const limit = limitOf(name, settings);
  return limit === undefined ? Infinity : reserveOf(limit);
}

/** A large budget gives each keyspace more than it can fill, however many share it. */
export function settlementBytesMax(name: string, settings: Settings): number {
  return reserveOf(limitOf(name, settings) ?? settings.memoryBudgetBytes);
}

export function allowanceOf(
  own: KeyspaceModel,
  all: readonly KeyspaceModel[],
  settings: Settings,
): Allowance {
  const { memoryBudgetBytes: budget, requestBytesMax, keyspaceLimits } = settings;
  const others = all.filter((each) => each !== own);
  const unused = budget - sum(others.map((other) => chargeOf(other, settings)));
  const limit = limitOf(own.name, settings);
  if (limit !== undefined) {
    const room = Math.min(limit, unused);
    const [keys, sessions] = [own.keys.usedBytes(), own.sessions.clientBytes()];
    return {
      memory: limit,
      keys: room - own.requestBytes - sessions,
      requests: room - keys - sessions,
      freeingRequests: Math.max(0, room - keys) + reserveOf(limit),
    };
  }
  const sharing = others.filter(({ name }) => !keyspaceLimits.has(name));
  const remainder = Math.max(0, budget - sum([...keyspaceLimits.values()]));
  const capacity = Math.floor(requestBytesMax * (remainder / budget));
  const requests = capacity - sum(sharing.map(({ requestBytes }) => requestBytes));
  return {
    memory: remainder,
    keys: Math.min(unused, remainder - sum(sharing.map(({ keys }) => keys.usedBytes()))),
    requests,
    freeingRequests: Math.max(RESERVE_BYTES_MIN, requests + reserveOf(capacity)),
  };
}

/** Returns the part of the budget that a keyspace occupies. */
function chargeOf({ name, keys, requestBytes }: KeyspaceModel, settings: Settings): number {
  const keyBytes = keys.usedBytes();
  return keyBytes + Math.min(requestBytes, Math.max(0, (limitOf(name, settings) ?? 0) - keyBytes));
}

function limitOf(name: string, settings: Settings): number | undefined {
  const { memoryBudgetBytes: budget, keyspaceLimits } = settings;
  const limit = keyspaceLimits.get(name);
  const total = sum([...keyspaceLimits.values()]);
  return limit === undefined || total <= budget ? limit : Math.floor((limit * budget) / total);
}

function reserveOf(bytes: number): number {
  return Math.max(RESERVE_BYTES_MIN, Math.floor(bytes / 8));
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}
