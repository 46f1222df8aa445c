import assert from 'node:assert/strict';
import { setTimeout as pause } from 'node:timers/promises';
import { DEFAULT_LOCK_TTL_MS } from '../../../client/locks/locks.ts';
import type { Driver } from '../../languages/clients/driver.ts';
import { machineTimeMs, repeatCall, TURNS_LOCK, type Call, type Outcome } from './paced-calls.ts';

const PACE_MS = { adds: 100, locks: 500 };
const TURN_MS = 20;

/** Returns the names with which the two callers of a client record their calls. */
export function callersOf(client: string): readonly [adds: string, locks: string] {
  return [`${client} adds`, `${client} locks`];
}

/** Two callers of a Go or Python client: one adds to a counter, and one takes turns at a lock. */
export class PackageCallers implements AsyncDisposable {
  readonly #driver: Driver;
  readonly #stop = new AbortController();
  readonly #ended: Promise<unknown>;

  /** Starts the calls. Disposal lets the open ones end, and closes the driver. */
  constructor(driver: Driver, key: string, record: (call: Call) => void) {
    const { signal } = this.#stop;
    const [adds, locks] = callersOf(driver.name);
    this.#driver = driver;
    this.#ended = Promise.all([
      repeatCall(adds, () => this.#add(key), { paceMs: PACE_MS.adds, signal }, record),
      repeatCall(locks, () => this.#takeTurn(), { paceMs: PACE_MS.locks, signal }, record),
    ]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort();
    await this.#ended;
    await this.#driver.close();
  }

  async #add(key: string): Promise<Outcome> {
    const { value, error } = await this.#driver.add(key);
    assert(value !== undefined, JSON.stringify(error));
    return { value };
  }

  async #takeTurn(): Promise<Outcome> {
    const invokedAt = machineTimeMs();
    const lock = await this.#driver.lock(TURNS_LOCK, DEFAULT_LOCK_TTL_MS);
    const returnedAt = machineTimeMs();
    assert(lock !== undefined, 'the lock was not granted in time');
    await pause(TURN_MS);
    const hold = { fence: lock.fence, invokedAt, returnedAt, heldUntil: machineTimeMs() };
    const { wasLost, error } = await lock.unlock();
    assert(error === undefined, JSON.stringify(error));
    assert(wasLost === undefined, 'the lock was lost before its release');
    return { holds: [{ process: process.pid, ...hold }] };
  }
}
