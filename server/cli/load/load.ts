import { addAbortListener } from 'node:events';
import { performance } from 'node:perf_hooks';
import type { AtomicClient } from '../../../client/atomic-client.ts';
import type { Key } from '../../../common/counters/operation.ts';
import { TIMER_MS_MAX } from '../../../common/scheduling/timer-limit.ts';
import { pauseFor } from '../terminal.ts';
import {
  HistoryRecorder,
  type History,
  type RegisterCall,
  type HistoryResult,
  type OpenCall,
  type PlainOperation,
} from './history.ts';
import { Latencies, type LatencySummary } from './latencies.ts';
import { resultOfError, runNamed, variedOperations, type NamedTarget } from './named-calls.ts';
import { NamedKeys } from './named-keys.ts';
import type { CompareExchangeResult } from '../../../client/api/call-types.ts';

export type LoadKind = 'get' | 'exchange' | 'cas';

/** The client methods that a load calls. */
export type LoadTarget = Pick<AtomicClient, 'get' | 'exchange' | 'compareExchange'>;

/**
 * Options of a closed-loop load, in which each of `inFlight` workers runs one operation at a time.
 */
export type LoadOptions = {
  readonly inFlight: number;
  readonly keys: number;
  /** First of the consecutive counter IDs. */
  readonly firstId: bigint;
  /** Precedes the IDs and names of all counters. Default: none, so the IDs are those of braft's API. */
  readonly prefix?: string;
  readonly durationMs: number;
  readonly warmUpMs: number;
  /** Pause of a worker after each operation; 0 disables it. */
  readonly paceMs: number;
  /** Relative weights of the operation kinds. */
  readonly mix: Readonly<Record<LoadKind, number>>;
  /**
   * Further weights, for calls on the counters named `load/ID`. `add`
   * increments. `varied` also uses bounds, TTLs, deletes and transactions. The load first deletes
   * these counters. With `varied`, many unknown outcomes move the calls to `load/ID/UUID`. `client`
   * is called for each call.
   */
  readonly named?:
    | { readonly add: number; readonly varied: number; readonly client: () => NamedTarget }
    | undefined;
  /** Whether to record a history. The load stops early after `RECORDED_MAX` operations. */
  readonly record: boolean;
  readonly stop: AbortSignal;
};

export type LoadReport = {
  readonly operations: number;
  readonly seconds: number;
  readonly operationsPerSecond: number;
  /** Calls whose comparison or bound failed. */
  readonly mismatches: number;
  readonly failures: number;
  /** Failures whose outcome is unknown. */
  readonly unknown: number;
  /** The longest time in which no operation succeeded. */
  readonly longestGapMs: number;
  /** CPU time of this process. */
  readonly clientCpuUsPerOperation: number;
  readonly latency: LatencySummary;
};

/** Maximum number of recorded operations, which limits memory to the order of a gigabyte. */
const RECORDED_MAX = 4_000_000;
/** Pause after a failure, so that workers do not spin while there is no leader. */
const FAILURE_PAUSE_MS = 20;
/** Worker number under which the initial and final reads are recorded. */
const OBSERVER = -1;

/** Runs a load and measures it. Also returns the history if `options.record` is set. */
export async function runLoad(
  client: LoadTarget,
  options: LoadOptions,
): Promise<{ report: LoadReport; history?: History }> {
  const load = new Load(client, options);
  const report = await load.run();
  return options.record ? { report, history: load.history() } : { report };
}

class Load {
  readonly #client: LoadTarget;
  readonly #options: LoadOptions;
  readonly #latencies = new Latencies();
  readonly #names: NamedKeys;
  readonly #recorder: HistoryRecorder | undefined;
  /**
   * Last observed value of each register, used as the expected value of the next compare-exchange.
   */
  readonly #seen: bigint[] = [];
  /** Written values are unique, so that each read identifies the write that it observed. */
  #nextValue = 0n;
  readonly #end = new AbortController();
  /** Reading `#end.signal.aborted` before each operation is too slow. */
  #ended = false;
  #operations = 0;
  #mismatches = 0;
  #failures = 0;
  #unknown = 0;
  #lastSuccess = 0;
  #longestGapMs = 0;

  constructor(client: LoadTarget, options: LoadOptions) {
    this.#client = client;
    this.#options = options;
    this.#names = new NamedKeys(options.firstId, options.keys, options.prefix);
    this.#recorder = options.record ? new HistoryRecorder() : undefined;
  }

  async run(): Promise<LoadReport> {
    const { stop } = this.#options;
    if (stop.aborted) this.#finish();
    using _listener = addAbortListener(stop, () => {
      this.#finish();
    });
    return await this.#measure();
  }

  history(): History {
    return this.#recorder?.history() ?? { initialValues: new Map(), operations: [] };
  }

  async #measure(): Promise<LoadReport> {
    const { inFlight, durationMs, warmUpMs, stop } = this.#options;
    await this.#readAll('first');
    const workers = Array.from({ length: inFlight }, (_, at) => this.#work(at));
    await pauseFor(warmUpMs, stop);
    this.#startMeasuring();
    const cpuBefore = process.cpuUsage();
    const start = performance.now();
    do await pauseFor(Math.min(durationMs, TIMER_MS_MAX), this.#end.signal);
    while (durationMs === Infinity && !this.#ended);
    const elapsedMs = performance.now() - start;
    const cpu = process.cpuUsage(cpuBefore);
    this.#recordGap(performance.now());
    const report = this.#report(elapsedMs, cpu.user + cpu.system);
    this.#finish();
    await Promise.all(workers);
    if (this.#recorder !== undefined) await this.#readAll('last');
    return report;
  }

  #finish(): void {
    this.#ended = true;
    this.#end.abort();
  }

  #startMeasuring(): void {
    this.#latencies.reset();
    this.#operations = 0;
    this.#mismatches = 0;
    this.#failures = 0;
    this.#unknown = 0;
    this.#lastSuccess = performance.now();
    this.#longestGapMs = 0;
  }

  #report(elapsedMs: number, cpuUs: number): LoadReport {
    const operations = this.#operations;
    return {
      operations,
      seconds: Number((elapsedMs / 1_000).toFixed(3)),
      operationsPerSecond: Math.round((operations / elapsedMs) * 1_000),
      mismatches: this.#mismatches,
      failures: this.#failures,
      unknown: this.#unknown,
      longestGapMs: Math.round(this.#longestGapMs),
      clientCpuUsPerOperation: Number((cpuUs / Math.max(1, operations)).toFixed(2)),
      latency: this.#latencies.summary(),
    };
  }

  async #work(worker: number): Promise<void> {
    const { keys, paceMs, stop } = this.#options;
    const register = worker % keys;
    const id = this.#keyOf(register);
    while (!this.#ended) {
      if ((this.#recorder?.size ?? 0) >= RECORDED_MAX) this.#finish();
      const start = performance.now();
      let result = this.#options.named && (await this.#tryNamed(worker, register));
      if (result === undefined) {
        const call = this.#nextCall(register);
        const open = this.#recorder?.invoke(worker, id, call);
        try {
          // Awaited directly, because the cost of another async function would distort the
          // measurement.
          result = resultOf(await this.#begin(id, call));
        } catch (error) {
          result = resultOfError(error);
        }
        this.#finishCall(register, { call, open, result });
      }
      if (result.outcome === 'ok') this.#recordSuccess(result, start);
      else await this.#recordFailure(result);
      if (paceMs > 0) await pauseFor(paceMs, stop);
    }
  }

  /** Runs a call on a named counter, or returns undefined if a register call is drawn instead. */
  #tryNamed(worker: number, register: number): Promise<HistoryResult | undefined> | undefined {
    const { mix, named: { add = 0, varied = 0 } = {} } = this.#options;
    const roll = Math.random() * (add + varied + mix.get + mix.exchange + mix.cas);
    if (roll >= add + varied) return undefined;
    const names = this.#names;
    const key = names.nameOf(register);
    const increment = [{ type: 'add', key, delta: 1n }] as const;
    if (varied === 0) return this.#runNamed(worker, increment);
    const partner = names.partnerOf(register);
    if (names.isReadOnly(register)) {
      const reads = [...new Set([key, partner])].map((one) => ({ type: 'get', key: one }) as const);
      return this.#runOnPair(worker, register, reads);
    }
    if (roll < add) return this.#runOnPair(worker, register, increment);
    return this.#runOnPair(worker, register, variedOperations(key, partner));
  }

  async #runOnPair(
    worker: number,
    register: number,
    operations: readonly PlainOperation[],
  ): Promise<HistoryResult | undefined> {
    const endCall = this.#names.beginCall(register);
    const result = await this.#runNamed(worker, operations);
    if (result !== undefined) endCall(result);
    return result;
  }

  #runNamed(
    process: number,
    operations: readonly PlainOperation[],
  ): Promise<HistoryResult> | undefined {
    const client = this.#options.named?.client();
    return client && runNamed(client, operations, { recorder: this.#recorder, process });
  }

  #finishCall(
    register: number,
    {
      call,
      open,
      result,
    }: { call: RegisterCall; open: OpenCall | undefined; result: HistoryResult },
  ): void {
    if (open !== undefined) this.#recorder?.return(open, result);
    if (result.outcome !== 'ok') return;
    const written = call.kind !== 'get' && result.exchanged;
    this.#seen[register] = written ? call.newValue : result.oldValue;
  }

  #recordSuccess(result: Extract<HistoryResult, { outcome: 'ok' }>, start: number): void {
    const now = performance.now();
    this.#operations += 1;
    this.#recordGap(now);
    this.#latencies.record(now - start);
    if (!result.exchanged) this.#mismatches += 1;
  }

  #recordGap(now: number): void {
    this.#longestGapMs = Math.max(this.#longestGapMs, now - this.#lastSuccess);
    this.#lastSuccess = now;
  }

  async #recordFailure(result: HistoryResult): Promise<void> {
    this.#failures += 1;
    if (result.outcome === 'ambiguous') this.#unknown += 1;
    await pauseFor(FAILURE_PAUSE_MS, this.#options.stop);
  }

  #nextCall(register: number): RegisterCall {
    const { mix } = this.#options;
    const total = mix.get + mix.exchange + mix.cas;
    // A CAS-only mix skips `Math.random`, which costs more than the rest of this function.
    const roll = mix.cas === total ? total : Math.random() * total;
    if (roll < mix.get) return { kind: 'get' };
    const newValue = ++this.#nextValue;
    if (roll < mix.get + mix.exchange) return { kind: 'exchange', newValue };
    return { kind: 'compareExchange', expectedValue: this.#seen[register] ?? 0n, newValue };
  }

  #keyOf(register: number): Key {
    const { firstId, prefix } = this.#options;
    const id = firstId + BigInt(register);
    return prefix === undefined ? id : `${prefix}${id}`;
  }

  #begin(id: Key, call: RegisterCall): Promise<bigint | CompareExchangeResult> {
    if (call.kind === 'compareExchange') return this.#client.compareExchange(id, call);
    return call.kind === 'get' ? this.#client.get(id) : this.#client.exchange(id, call.newValue);
  }

  /** Reads every register: first to record initial values, and last to detect lost writes. */
  async #readAll(when: 'first' | 'last'): Promise<void> {
    const { keys } = this.#options;
    await Promise.all(Array.from({ length: keys }, (_, register) => this.#readOne(register, when)));
  }

  async #readOne(register: number, when: 'first' | 'last'): Promise<void> {
    const id = this.#keyOf(register);
    const open = this.#recorder?.invoke(OBSERVER, id, { kind: 'get' });
    const result = await this.#begin(id, { kind: 'get' }).then(resultOf, resultOfError);
    if (open !== undefined) this.#recorder?.return(open, result);
    if (when === 'last') {
      await this.#runNamed(OBSERVER, [{ type: 'get', key: this.#names.nameOf(register) }]);
      return;
    }
    // Retry until the initial value is known, because no operation in the history writes it.
    if (result.outcome !== 'ok') {
      await pauseFor(FAILURE_PAUSE_MS, this.#options.stop);
      return this.#options.stop.aborted ? undefined : this.#readOne(register, when);
    }
    this.#seen[register] = result.oldValue;
    this.#recorder?.startsWith(id, result.oldValue);
    if (result.oldValue > this.#nextValue) this.#nextValue = result.oldValue;
    await this.#deleteNamed(this.#names.nameOf(register));
  }

  /** Makes a named counter absent, as the history assumes: an earlier load may have left a TTL. */
  async #deleteNamed(key: string): Promise<void> {
    const { named, stop } = this.#options;
    while (named !== undefined && !stop.aborted) {
      try {
        await named.client().delete(key);
        return;
      } catch (error) {
        const result = resultOfError(error);
        this.#recorder?.return(this.#recorder.invoke(OBSERVER, key, { kind: 'delete' }), result);
        await pauseFor(FAILURE_PAUSE_MS, stop);
      }
    }
  }
}

function resultOf(response: bigint | CompareExchangeResult): HistoryResult {
  if (typeof response === 'bigint') return { outcome: 'ok', oldValue: response, exchanged: true };
  return { outcome: 'ok', oldValue: response.oldValue, exchanged: response.exchanged };
}
