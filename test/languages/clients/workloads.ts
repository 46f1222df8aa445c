// Work that the drivers keep doing while a scenario injects faults.
import { expect } from '@jest/globals';
import { randomUUID } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { OTHER_PROCESSES, until } from '../../../scripts/until.ts';
import { PATIENT_MS, type Driver, type Failure, type Reply } from './driver.ts';

/** A hold is worth more than all settlements, so a counter shows both. */
const HELD = 1_000_000;
const CALLS_OF_PROGRESS = 4;
/** A client in a known outage fails its calls at once. */
const PAUSE_AFTER_FAILURE_MS = 100;
const HOLD_MS = 20;

type Tally = { successes: number; inDoubt: number };
type Kind = 'plain' | 'identified' | 'transaction' | 'settlement' | 'lock';

/** The callers run at the same time, so a client's messages mix all these kinds. */
const CALLERS: readonly Kind[] = [
  'plain',
  'plain',
  'identified',
  'transaction',
  'settlement',
  'lock',
];

/** Concurrent callers of every kind. Adds and transactions count in the driver's key. */
export class MixedCalls implements Disposable {
  readonly failures: Failure[] = [];
  readonly #driver: Driver;
  readonly #timeoutMs: number;
  readonly #values: number[] = [];
  readonly #tallies: Readonly<Record<Kind, Tally>> = {
    plain: { successes: 0, inDoubt: 0 },
    identified: { successes: 0, inDoubt: 0 },
    transaction: { successes: 0, inDoubt: 0 },
    settlement: { successes: 0, inDoubt: 0 },
    lock: { successes: 0, inDoubt: 0 },
  };
  readonly #callers: Promise<void>[];
  #isStopped = false;

  constructor(driver: Driver, timeoutMs = PATIENT_MS) {
    this.#driver = driver;
    this.#timeoutMs = timeoutMs;
    this.#callers = CALLERS.map((kind) => this.#repeat(kind));
  }

  /** Waits until calls of each kind have succeeded. */
  async untilProgress(): Promise<void> {
    const targets = Object.values(this.#tallies).map(
      (tally) => [tally, tally.successes + CALLS_OF_PROGRESS] as const,
    );
    const hasProgress = () => targets.every(([{ successes }, target]) => successes >= target);
    await until(hasProgress, `${this.#driver.name} counts`, OTHER_PROCESSES).catch(
      (error: unknown) => {
        const state = JSON.stringify({ ...this.#tallies, lastFailure: this.failures.at(-1) });
        throw new Error(`${String(error)}; ${state}`);
      },
    );
  }

  /** Stops, and checks that the counters hold every success, and at most the calls in doubt besides. */
  async expectExactCount(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#callers);
    const { plain, identified, transaction, settlement } = this.#tallies;
    expectWithin(await this.#read(''), [plain, identified, transaction]);
    expectWithin(await this.#read('/twin'), [transaction]);
    const quota = await this.#read('/quota');
    expectWithin(quota % HELD, [settlement]);
    expect(Math.floor(quota / HELD)).toBeLessThanOrEqual(settlement.inDoubt);
    expect(new Set(this.#values).size).toBe(this.#values.length);
  }

  [Symbol.dispose](): void {
    this.#isStopped = true;
  }

  async #read(suffix: string): Promise<number> {
    const reply = await this.#driver.get(this.#driver.name + suffix);
    expect(reply).toEqual({ value: expect.any(Number) });
    return reply.value ?? NaN;
  }

  async #repeat(kind: Kind): Promise<void> {
    const tally = this.#tallies[kind];
    while (!this.#isStopped) {
      const { value, error } = await this.#call(kind);
      if (value !== undefined) this.#values.push(value);
      if (error === undefined) tally.successes++;
      else {
        tally.inDoubt += Number(error.mayBeApplied);
        this.failures.push(error);
        await pause(PAUSE_AFTER_FAILURE_MS);
      }
    }
  }

  #call(kind: Kind): Promise<Reply> {
    const [driver, timeoutMs] = [this.#driver, this.#timeoutMs];
    switch (kind) {
      case 'plain':
        return driver.add(driver.name, { timeoutMs });
      case 'identified':
        return driver.add(driver.name, { timeoutMs, requestId: randomUUID() });
      case 'transaction':
        return driver.transaction(driver.name, timeoutMs);
      case 'settlement':
        return this.#reserveAndSettle();
      case 'lock':
        return this.#lockAndUnlock();
    }
  }

  async #reserveAndSettle(): Promise<Reply> {
    const key = `${this.#driver.name}/quota`;
    const max = Number.MAX_SAFE_INTEGER;
    const reserved = await this.#driver.reserve({ key, amount: HELD, max, ttlMs: 10 * PATIENT_MS });
    if (reserved.reply.error !== undefined) return reserved.reply;
    const { rejected, error } = await reserved.settle(1);
    await reserved.release();
    if (rejected) return failed('the reservation was gone');
    // The release has tried the settlement again.
    return error === undefined ? {} : { error: { ...error, mayBeApplied: true } };
  }

  async #lockAndUnlock(): Promise<Reply> {
    const { reply, lock } = await this.#driver.askForLock(
      randomUUID(),
      PATIENT_MS,
      this.#timeoutMs,
    );
    if (lock === undefined) return reply.error ? reply : failed('a free lock was denied');
    const unlocked = await lock.unlock();
    return unlocked.wasLost ? failed('the lock was lost') : unlocked;
  }
}

function failed(message: string): Reply {
  return { error: { code: 'unexpected', mayBeApplied: false, message } };
}

function expectWithin(value: number, tallies: readonly Tally[]): void {
  const sumOf = (field: keyof Tally) => tallies.reduce((sum, tally) => sum + tally[field], 0);
  expect(value).toBeGreaterThanOrEqual(sumOf('successes'));
  expect(value).toBeLessThanOrEqual(sumOf('successes') + sumOf('inDoubt'));
}

/** Two callers of each driver, which all take turns with one lock. */
export class LockTurns implements Disposable {
  readonly #violations: string[] = [];
  readonly #waiting = new Set<Driver>();
  readonly #drivers: readonly Driver[];
  readonly #callers: Promise<unknown>[];
  #holder: string | undefined;
  #fence = 0;
  #isStopped = false;

  constructor(drivers: readonly Driver[]) {
    this.#drivers = drivers;
    this.#callers = [...drivers, ...drivers].map((driver) =>
      this.#takeTurns(driver).catch((error: unknown) => this.#violations.push(String(error))),
    );
  }

  /** Waits until each driver has had another turn. */
  async untilProgress(): Promise<void> {
    for (const driver of this.#drivers) this.#waiting.add(driver);
    const isOver = () => this.#waiting.size === 0 || this.#violations.length > 0;
    await until(isOver, 'each client has held the lock', OTHER_PROCESSES);
    expect(this.#violations).toEqual([]);
  }

  /** Stops, and checks that no holders overlapped, no call failed, and the fencing numbers rose. */
  async expectOneHolder(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#callers);
    expect(this.#violations).toEqual([]);
  }

  [Symbol.dispose](): void {
    this.#isStopped = true;
  }

  async #takeTurns(driver: Driver): Promise<void> {
    const { name } = driver;
    while (!this.#isStopped) {
      const lock = await driver.lock('turns', PATIENT_MS);
      if (lock === undefined) throw new Error(`${name} was not granted the lock`);
      if (this.#holder !== undefined) throw new Error(`${name} overlaps ${this.#holder}`);
      if (lock.fence <= this.#fence) throw new Error(`${name}: ${lock.fence} after ${this.#fence}`);
      this.#holder = name;
      this.#fence = lock.fence;
      await pause(HOLD_MS);
      this.#holder = undefined;
      this.#waiting.delete(driver);
      const { error } = await lock.unlock();
      if (error !== undefined) throw new Error(`${name} cannot unlock: ${error.message}`);
    }
  }
}
