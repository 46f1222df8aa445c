import type { CountingOutcome, CountingPlan } from './closed-loop.ts';
import type { Credentials } from './credentials.ts';
import { DriverProcess } from './driver-process.ts';
import type { CallsByCode, OpenOutcome, OpenPlan } from './open-load.ts';

/** Program name that selects the load generator; see test/bench/peers/main.go. */
type LoadName = 'etcd-load' | 'atomic-load' | 'atomic-open' | 'resp-load';

/** A closed loop of callers over the Redis protocol, each on its own connection. */
export type IncrPlan = CountingPlan & {
  /** How `WAITAOF 1 1` follows each call: not at all, in the same write, or after the reply. */
  readonly wait: 'none' | 'pipelined' | 'apart';
  /** The position of the first connection's address, in a circle. Default: 0. */
  readonly firstMember?: number;
  /** What each call sends; see `workloadOf` in test/bench/peers/resp.go. Default: `incr`. */
  readonly request?:
    | 'incr'
    | 'random-incr'
    | 'transaction'
    | 'script'
    | 'lock'
    | 'throttle'
    | 'get'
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

type RespOutcome = CountingOutcome & {
  /** Longest time that a caller waited for a successful response. */
  readonly longestGapMs: number;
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

/** One input line of the program; see test/bench/peers/main.go. */
type Command = IncrPlan | CountPlan | OpenPlan | { readonly tally: true };

type Running = { readonly address: string; readonly driver: DriverProcess };

/** A standard Go client in a child process. */
export class GoClient implements AsyncDisposable {
  readonly #program: string;
  readonly #name: LoadName;
  readonly #env: Credentials['env'] | undefined;
  #running: Running | undefined;

  /** `atomic-open` needs no credentials, because its plans have their own. */
  constructor(program: string, name: LoadName, credentials?: Credentials) {
    this.#env = credentials?.env;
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
      const options = { argv0: this.#name, env: { ...this.#env, ETCD_CLIENT_DEBUG: 'fatal' } };
      this.#running = { address, driver: new DriverProcess(this.#program, [address], options) };
    }
    return this.#running.driver.send(command);
  }
}
