import { STOPPING } from '../../../common/counters/failure.ts';
import {
  lockOperations,
  type LockRequest,
  type LockResult,
} from '../../../common/counters/locks.ts';
import type { RowOperation } from '../../../common/counters/operation.ts';
import { DONE, MEMORY_FULL, NOT_APPLIED, STILL_WAITING } from '../../../common/counters/results.ts';
import type { LockCall } from '../../../common/counters/service.ts';
import { acquireLock } from '../../../common/session/acquire-lock.ts';
import { check } from '../checkers/violation.ts';
import { spanOf, type OperationStart } from '../clients/client-recorder.ts';
import type { Call } from '../clients/counter-service.ts';
import { describe } from '../clients/write-identity.ts';
import type { GroupObserver } from '../observers/group-observer.ts';
import type { SimulatedServer } from '../servers/simulated-server.ts';
import { Contender, THINK_MS, writeOf, type Claim, type Dependencies } from './contender.ts';
import type { Grant } from './lock-holders.ts';
import { unlockRows } from './workload.ts';

/** The use of one token, from its first call until it is released or abandoned. */
type Turn = Claim & {
  readonly requestedAtMs: number;
  readonly grants: { readonly grant: Grant; readonly observer: GroupObserver }[];
};

const WAITS_MS = [0, 100, 700, 4_000, 4_000] as const;
/** Longer than a run, so only the queue can end such a wait. */
const ENDLESS_MS = 10_000_000;
const SHORT_WAITS_MS = [0, 21, 100] as const;
const REPEATS_MAX = 12;
/** A few pauses between two short waits outlast the token's presence. */
const REPEAT_PAUSES_MS = [1, 30, 200] as const;
/** Stamps are whole milliseconds. */
const ROUNDING_MS = 2;

/** A caller that waits for one lock at a time, at any member. It then renews, releases or abandons it. */
export class LockCaller extends Contender {
  constructor(deps: Dependencies, number: number) {
    super(deps, `locker ${number}`);
  }

  /** Stays busy until it has had a lock, or has found the memory full. */
  waitForGrant(): void {
    this.run(async () => {
      const turn = this.#newTurn();
      while ((await this.#acquire(turn, ENDLESS_MS)) === undefined) await this.pause(THINK_MS);
      await this.#end(turn);
    });
  }

  #newTurn(): Turn {
    return { ...this.drawClaim(), requestedAtMs: this.deps.scheduler.now(), grants: [] };
  }

  protected override async takeTurn(): Promise<void> {
    const turn = this.#newTurn();
    const { random } = this;
    do {
      const isHolder = turn.grants.length > 0;
      const cancelAfterMs = random.chance(0.25) ? random.exponential(200) : undefined;
      if (isHolder && random.chance(0.4)) await this.#extend(turn);
      else if (turn.request.keepsPlace === true && random.chance(0.7))
        await this.#repeatShortWaits(turn);
      else await this.#acquire(turn, random.pick(WAITS_MS) ?? 0, cancelAfterMs);
      await this.pause(turn.request.ttlMs / 4);
    } while (!this.isStopped && random.chance(0.5));
    await this.#end(turn);
  }

  /** Waits as a caller on a shared connection does, whose commands the Redis port ends early. */
  async #repeatShortWaits(turn: Turn): Promise<void> {
    const { random } = this;
    for (let repeats = 0; repeats <= REPEATS_MAX && !this.isStopped; repeats++) {
      if (repeats > 0) this.events.push('a short wait is repeated');
      const status = random.chance(0.5)
        ? await this.#acquire(turn, random.pick(SHORT_WAITS_MS) ?? 0)
        : await this.#acquireWithRows(turn);
      if (repeats > 0 && status === DONE) this.events.push('a repeated wait gets its lock');
      if (status !== NOT_APPLIED) return;
      await this.pause(random.pick(REPEAT_PAUSES_MS) ?? 0);
    }
  }

  async #acquireWithRows(turn: Turn): Promise<number | undefined> {
    const { scheduler, lineages } = this.deps;
    const start = { calledAtMs: scheduler.now(), committed: lineages.committedIndexes() };
    const { body, observer } = await this.#write(turn, lockOperations(turn.request));
    const result = body.type === 'results' ? body.results[0] : undefined;
    if (result === undefined || observer === undefined) return undefined;
    lineages.verifier.tryVerify(() => {
      this.#record(turn, result, start, observer);
    });
    return result.status;
  }

  /** Returns the status, or undefined after a failure. */
  async #acquire(turn: Turn, waitMs: number, cancelAfterMs?: number): Promise<number | undefined> {
    const { scheduler } = this.deps;
    const server = this.anyServer();
    const cancellation = new AbortController();
    if (cancelAfterMs !== undefined) {
      const gate = server.gate();
      scheduler.after(cancelAfterMs, () => {
        gate?.enter('input', () => cancellation.abort());
      });
    }
    const { signal } = cancellation;
    const waitsUntil = scheduler.now() + waitMs;
    const result = await acquireLock(
      { lock: (call) => void this.#lock(turn, server, call) },
      { request: turn.request, waitsUntil, signal, deadline: Infinity },
    );
    if (!('outcome' in result)) return result.status;
    if (signal.aborted) this.events.push('a wait for a lock is cancelled');
    return undefined;
  }

  async #lock(turn: Turn, server: SimulatedServer, call: LockCall): Promise<void> {
    const { scheduler, lineages } = this.deps;
    const { request, signal, waitsUntil } = call;
    const start = { calledAtMs: scheduler.now(), committed: lineages.committedIndexes() };
    const waitMs = Math.max(0, waitsUntil - start.calledAtMs);
    const { body, observer } = await this.send(turn, server, {
      type: 'lock',
      request,
      waitMs,
      signal,
    });
    if (body.type === 'failed' && body.detail.cause === 'memoryFull') {
      call.succeeded({ status: MEMORY_FULL, value: 0n });
      return;
    }
    if (body.type !== 'lock' || observer === undefined) {
      call.failed(STOPPING);
      return;
    }
    lineages.verifier.tryVerify(() => {
      this.#checkWait(request, body, { ...start, waitMs });
      this.#record(turn, body, start, observer);
    });
    call.succeeded(body);
  }

  /** Checks that a wait ends neither early, nor after a call without any time left. */
  #checkWait(
    request: LockRequest,
    { status }: LockResult,
    { calledAtMs, waitMs }: OperationStart & { readonly waitMs: number },
  ): void {
    if (status === DONE || status === MEMORY_FULL) return;
    const elapsedMs = this.deps.scheduler.now() - calledAtMs;
    const hasTimedOut = status === NOT_APPLIED && elapsedMs >= this.#shortest(waitMs);
    check(
      hasTimedOut || (status === STILL_WAITING && waitMs > 0),
      'lock waits',
      () => `${describe(request)} has the status ${status} after ${elapsedMs} of ${waitMs} ms`,
    );
    if (!hasTimedOut) this.events.push('a wait for a lock outlasts a call');
    else if (waitMs > 0) this.events.push('a wait for a lock times out');
  }

  #record(turn: Turn, result: LockResult, start: OperationStart, observer: GroupObserver): void {
    const { keyspace, request, requestedAtMs, grants } = turn;
    const { locks } = observer.counters.of(keyspace);
    const returnedAtMs = this.deps.scheduler.now();
    // This only asks the caller to call again. It may come from a deposed leader that lacks the grant.
    if (result.status === STILL_WAITING) return;
    if (result.status !== DONE) {
      locks.denied(request, returnedAtMs);
      return;
    }
    const heldUntilMs = start.calledAtMs + this.#shortest(request.ttlMs);
    const grant = { request, fence: result.value, requestedAtMs, returnedAtMs, heldUntilMs };
    const isRepeated = grants.at(-1)?.grant.fence === grant.fence;
    this.events.push(isRepeated ? 'a holder repeats its token' : 'a lock is granted');
    grants.push({ grant, observer });
    locks.granted(grant, spanOf(start, observer));
    this.deps.lineages.fences.granted(keyspace, grant, observer);
  }

  async #extend(turn: Turn): Promise<void> {
    const { scheduler, lineages } = this.deps;
    const { keyspace, request, grants } = turn;
    const { token, ttlMs } = request;
    const heldUntilMs = scheduler.now() + this.#shortest(ttlMs);
    const { body, observer } = await this.#write(turn, [{ type: 'extend', key: token, ttlMs }]);
    const last = grants.at(-1);
    if (body.type !== 'results' || last === undefined || observer !== last.observer) return;
    // After a gap, a delayed call of the token may have got another grant, which this has extended.
    if (last.grant.heldUntilMs <= scheduler.now()) return;
    if (body.results[0]?.status === DONE) {
      last.grant.heldUntilMs = heldUntilMs;
      this.events.push('a holder extends its lock');
      return;
    }
    lineages.verifier.tryVerify(() => {
      observer.counters.of(keyspace).locks.denied(request, scheduler.now());
    });
  }

  async #end(turn: Turn): Promise<void> {
    if (this.random.chance(0.25)) {
      if (turn.grants.length > 0) this.events.push('a holder abandons its lock');
      return;
    }
    for (const { grant } of turn.grants) grant.heldUntilMs = 0;
    await this.#write(turn, unlockRows(turn.request.token));
  }

  #write(turn: Turn, rows: readonly RowOperation[]): ReturnType<Call> {
    return this.send(turn, this.anyServer(), writeOf(turn, rows));
  }

  /** Returns the real time that a duration takes on the fastest clock. */
  #shortest(durationMs: number): number {
    return durationMs / (1 + this.deps.settings.clockRateError) - ROUNDING_MS;
  }
}
