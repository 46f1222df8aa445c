import { STOPPING } from '../../../common/counters/failure.ts';
import type { LockRequest, LockResult } from '../../../common/counters/locks.ts';
import type { RowOperation } from '../../../common/counters/operation.ts';
import { DONE, MEMORY_FULL, NOT_APPLIED, STILL_WAITING } from '../../../common/counters/results.ts';
import type { LockCall } from '../../../common/counters/service.ts';
import { callMetadata } from '../../../common/grpc/call-metadata.ts';
import { DEFAULT_KEYSPACE } from '../../../common/model/keyspace.ts';
import { acquireLock } from '../../../common/session/acquire-lock.ts';
import { fail } from '../../../server/raft/index.ts';
import { check } from '../checkers/violation.ts';
import { spanOf, type OperationStart } from '../clients/client-recorder.ts';
import type { Call, CounterRequest } from '../clients/counter-service.ts';
import { describe } from '../clients/write-identity.ts';
import { inDatabase } from '../model/place.ts';
import type { GroupObserver } from '../observers/group-observer.ts';
import type { Lineages } from '../observers/lineages.ts';
import { SimulationRandom } from '../random.ts';
import type { Scheduler } from '../runtime/scheduler.ts';
import type { Trace } from '../runtime/trace.ts';
import type { SimulatedServer } from '../servers/simulated-server.ts';
import type { Settings } from '../settings.ts';
import type { LockEvent } from './events.ts';
import type { Grant } from './lock-holders.ts';
import { drawLockRequest, unlockRows } from './workload.ts';

type Dependencies = {
  readonly settings: Settings;
  readonly scheduler: Scheduler;
  readonly lineages: Lineages;
  readonly trace: Trace;
  readonly servers: readonly SimulatedServer[];
  readonly call: Call;
};

/** The use of one token, from its first call until it is released or abandoned. */
type Turn = Pick<Grant, 'request' | 'requestedAtMs'> & {
  readonly keyspace: string;
  readonly grants: { readonly grant: Grant; readonly observer: GroupObserver }[];
};

const WAITS_MS = [0, 100, 700, 4_000, 4_000] as const;
/** Longer than a run, so only the queue can end such a wait. */
const ENDLESS_MS = 10_000_000;
const THINK_MS = 400;
const CALL_TIMEOUT_MS = 3_000;
/** Stamps are whole milliseconds. */
const ROUNDING_MS = 2;

/** A caller that waits for one lock at a time, at any member. It then renews, releases or abandons it. */
export class LockCaller {
  readonly events: LockEvent[] = [];
  readonly #deps: Dependencies;
  readonly #name: string;
  readonly #random: SimulationRandom;
  #turns = 0;
  #isStopped = false;
  #isBusy = false;

  constructor(deps: Dependencies, number: number) {
    this.#deps = deps;
    this.#name = `locker ${number}`;
    this.#random = new SimulationRandom(deps.settings.seed, this.#name);
  }

  isBusy(): boolean {
    return this.#isBusy;
  }

  /** Takes turns until `stop` is called. */
  start(): void {
    this.#run(async () => {
      while (!this.#isStopped) {
        await this.#takeTurn(this.#newTurn());
        await this.#pause(THINK_MS);
      }
    });
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Stays busy until it has had a lock, or has found the memory full. */
  waitForGrant(): void {
    this.#run(async () => {
      const turn = this.#newTurn();
      while ((await this.#acquire(turn, ENDLESS_MS)) === undefined) await this.#pause(THINK_MS);
      await this.#end(turn);
    });
  }

  #run(work: () => Promise<void>): void {
    this.#isBusy = true;
    work().then(
      () => (this.#isBusy = false),
      (error: unknown) => this.#deps.lineages.verifier.fail(error),
    );
  }

  #newTurn(): Turn {
    const { settings, scheduler } = this.#deps;
    const random = this.#random;
    const request = drawLockRequest(random, `${this.#name}/${++this.#turns}`);
    // The deletion of a keyspace ends its locks, and restarts its fencing numbers.
    const isInAny = settings.deleteChance === 0 && random.chance(0.3);
    return {
      keyspace: (isInAny ? random.pick(settings.keyspaces) : undefined) ?? DEFAULT_KEYSPACE,
      request: { ...request, database: settings.textShare > 0 && random.chance(0.2) ? 1 : 0 },
      requestedAtMs: scheduler.now(),
      grants: [],
    };
  }

  async #takeTurn(turn: Turn): Promise<void> {
    const random = this.#random;
    do {
      const isHolder = turn.grants.length > 0;
      const cancelAfterMs = random.chance(0.25) ? random.exponential(200) : undefined;
      if (isHolder && random.chance(0.4)) await this.#extend(turn);
      else await this.#acquire(turn, random.pick(WAITS_MS) ?? 0, cancelAfterMs);
      await this.#pause(turn.request.ttlMs / 4);
    } while (!this.#isStopped && random.chance(0.5));
    await this.#end(turn);
  }

  /** Returns the status, or undefined after a failure. */
  async #acquire(turn: Turn, waitMs: number, cancelAfterMs?: number): Promise<number | undefined> {
    const { scheduler } = this.#deps;
    const server = this.#anyServer();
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
    const { scheduler, lineages } = this.#deps;
    const { request, signal, waitsUntil } = call;
    const start = { calledAtMs: scheduler.now(), committed: lineages.committedIndexes() };
    const waitMs = Math.max(0, waitsUntil - start.calledAtMs);
    const { body, observer } = await this.#send(turn, server, {
      type: 'lock',
      request,
      waitMs,
      signal,
    });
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
    const elapsedMs = this.#deps.scheduler.now() - calledAtMs;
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
    const returnedAtMs = this.#deps.scheduler.now();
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
  }

  async #extend(turn: Turn): Promise<void> {
    const { scheduler, lineages } = this.#deps;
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
    if (this.#random.chance(0.25)) {
      if (turn.grants.length > 0) this.events.push('a holder abandons its lock');
      return;
    }
    for (const { grant } of turn.grants) grant.heldUntilMs = 0;
    await this.#write(turn, unlockRows(turn.request.token));
  }

  #write(turn: Turn, rows: readonly RowOperation[]): ReturnType<Call> {
    const operations = rows.map((row) => inDatabase(turn.request.database, row));
    return this.#send(turn, this.#anyServer(), { type: 'write', operations, transaction: false });
  }

  async #send(
    { keyspace }: Turn,
    { peer }: SimulatedServer,
    request: CounterRequest,
  ): ReturnType<Call> {
    const { call, trace } = this.#deps;
    const caller = callMetadata('simulated', { clusterId: '', lineage: '' });
    const envelope = { request, keyspace, caller, position: undefined };
    const reply = await call(peer, envelope, CALL_TIMEOUT_MS);
    trace.event(this.#name, () => `${describe(request)} at ${peer}: ${describe(reply.body)}`);
    return reply;
  }

  /** Returns the real time that a duration takes on the fastest clock. */
  #shortest(durationMs: number): number {
    return durationMs / (1 + this.#deps.settings.clockRateError) - ROUNDING_MS;
  }

  #anyServer(): SimulatedServer {
    return this.#random.pick(this.#deps.servers) ?? fail('the group has no servers');
  }

  #pause(meanMs: number): Promise<void> {
    return this.#deps.scheduler.sleep(this.#random.exponential(meanMs));
  }
}
