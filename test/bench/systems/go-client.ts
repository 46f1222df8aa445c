import type { CountingOutcome, CountingPlan } from './closed-loop.ts';
import { DriverProcess } from './driver-process.ts';
import type { CallsByCode, OpenOutcome, OpenPlan } from './open-load.ts';
import type { LoadOutcome, SlotLength } from './target.ts';

/** Program name that selects the load generator; see test/bench/peers/main.go. */
type LoadName =
  | 'etcd-load'
  | 'atomic-load'
  | 'etcd-zones'
  | 'atomic-zones'
  | 'etcd-open'
  | 'atomic-open'
  | 'resp-load'
  | 'lock-load';

/** A closed loop of callers over the Redis protocol, each on its own connection. */
export type IncrPlan = CountingPlan & {
  /** How `WAITAOF 1 1` follows each call: not at all, in the same write, or after the reply. */
  readonly wait: 'none' | 'pipelined' | 'apart';
  /** What each call sends; see `workloadOf` in test/bench/peers/resp.go. Default: `incr`. */
  readonly request?:
    | 'incr'
    | 'random-incr'
    | 'transaction'
    | 'script'
    | 'lock'
    | 'throttle'
    | 'get'
    | 'text'
    | 'rejected';
  /** The number of keys of `random-incr`, `transaction`, `script` and `throttle`. */
  readonly keys?: number;
  /** Each call of `incr` is a pipeline of this many INCR. */
  readonly pipeline?: number;
  /** Opens the loop: the callers take turns to start this many calls a second. */
  readonly perSecond?: number;
  /** With `perSecond`, makes and times every call that is due during the slot, however late it ends. */
  readonly completesSchedule?: true;
  /** The processes whose CPU time the outcome reports. */
  readonly pids?: readonly number[];
};

type RespOutcome = CountingOutcome &
  Pick<LoadOutcome, 'longestGapMs'> & {
    readonly serverCpuUs: readonly number[];
    readonly p999Us: number;
    readonly maxUs: number;
    /** The end of the warm-up, as `Date.now()` would give it. */
    readonly startedAtMs: number;
  };

/** A closed loop of callers that each increment or read their own counter with unary calls. */
type CountPlan = CountingPlan & {
  readonly operation: 'add' | 'cas' | 'get';
  /** Number of clients that the callers share. Each client has its own connection. */
  readonly connections: number;
  /** Each call writes this many counters instead: a `Batch` of adds, or etcd's transaction of puts. */
  readonly batch?: number;
} & Pick<IncrPlan, 'pids'>;

/** A closed loop of callers that take turns at one lock; see test/bench/peers/mutexes.go. */
export type ContentionPlan = SlotLength & {
  readonly mutex: 'queued' | 'polled' | 'etcd';
  readonly inFlight: number;
  readonly holdMs: number;
};

export type ContentionOutcome = {
  readonly grants: number;
  /** The grants to another caller than the last holder. */
  readonly handOvers: number;
  readonly waitsUs: readonly number[];
};

/** Callers that each read or increment their own counter over TLS; see test/bench/peers/zones.go. */
type ZonePlan = Pick<IncrPlan, 'inFlight' | 'durationMs' | 'perSecond'> & {
  readonly operation: 'get' | 'add' | 'cas';
  readonly tlsPath: string;
  /** The callers are spread over the addresses at these positions. */
  readonly members: readonly number[];
};

export type ZoneOutcome = { readonly calls: number; readonly p50Us: number };

/** One input line of the program; see test/bench/peers/main.go. */
type Command =
  | IncrPlan
  | CountPlan
  | ContentionPlan
  | ZonePlan
  | OpenPlan
  | { readonly tally: true };

type Running = { readonly address: string; readonly driver: DriverProcess };

/** A standard Go client in a child process. */
export class GoClient implements AsyncDisposable {
  readonly #program: string;
  readonly #name: LoadName;
  #running: Running | undefined;

  constructor(program: string, name: LoadName) {
    this.#program = program;
    this.#name = name;
  }

  /** Runs a load over the Redis protocol, spread over the comma-separated `addresses`. */
  increment(addresses: string, plan: IncrPlan): Promise<RespOutcome> {
    return this.#send(addresses, plan);
  }

  /** Runs a load over gRPC, spread over the comma-separated `addresses`, and verifies the counters. */
  count(addresses: string, plan: CountPlan): Promise<CountingOutcome> {
    return this.#send(addresses, plan);
  }

  /** Spreads the callers over the comma-separated `addresses`. Rejects if a call fails or holders overlap. */
  contend(addresses: string, plan: ContentionPlan): Promise<ContentionOutcome> {
    return this.#send(addresses, plan);
  }

  /** Calls some of the comma-separated `addresses`. Rejects for a failed call or a wrong value. */
  callMembers(addresses: string, plan: ZonePlan): Promise<ZoneOutcome> {
    return this.#send(addresses, plan);
  }

  /** Spreads the connections over the comma-separated `addresses`, and waits for every call to end. */
  offer(addresses: string, plan: OpenPlan): Promise<OpenOutcome> {
    return this.#send(addresses, plan);
  }

  /** Returns the calls of the last `offer` whose writes were counted. Waits for the group to recover. */
  tally(addresses: string): Promise<CallsByCode> {
    return this.#send(addresses, { tally: true });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const driver = this.#running?.driver;
    this.#running = undefined;
    await driver?.[Symbol.asyncDispose]();
  }

  async #send<Report>(address: string, command: Command): Promise<Report> {
    if (this.#running?.address !== address) {
      await this[Symbol.asyncDispose]();
      // Otherwise etcd's client logs every call that times out.
      const options = { argv0: this.#name, env: { ETCD_CLIENT_DEBUG: 'fatal' } };
      this.#running = { address, driver: new DriverProcess(this.#program, [address], options) };
    }
    return this.#running.driver.send(command);
  }
}
