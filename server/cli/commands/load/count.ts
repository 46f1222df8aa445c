import { performance } from 'node:perf_hooks';
import { Command } from 'commander';
import { connect, type AtomicClient } from '../../../../client/atomic-client.ts';
import { Counter, CounterBroken, type CountStep } from '../../load/counter.ts';
import { ExitError, EXIT } from '../../exit-code.ts';
import { Latencies, latencyText } from '../../load/latencies.ts';
import { jsonOf, pauseFor, type Terminal } from '../../terminal.ts';
import { seconds, wholeNumber } from '../arguments.ts';
import {
  connectOptionsOf,
  withCounterFlags,
  withExactlyOnceFlags,
  type CounterFlags,
} from '../counters/counter-flags.ts';
import { DemoCounter } from './demo-counter.ts';

type CountFlags = CounterFlags & {
  readonly threadNum: number;
  readonly logEachRequest?: boolean;
  readonly add?: boolean;
  readonly duration: number;
  readonly rate?: number;
};

type Worker = Counter | DemoCounter;

/** braft's atomic_client writes the IDs from 1 on, which may be an application's counters. */
const KEY_PREFIX = 'atomic-count:';
const REPORT_EVERY_MS = 1_000;
/** With --log-each-request, each worker pauses this long after a response, as in braft. */
const LOGGED_PAUSE_MS = 1_000;
/** Pause after an immediate failure, to avoid a busy loop. */
const FAILURE_PAUSE_MS = 50;
/** Maximum failures printed per report interval. Further failures are only counted. */
const WARNINGS_PER_REPORT_MAX = 3;

/** Creates `atomic count` (braft atomic_client), with one worker per counter. */
export function countCommand(terminal: Terminal): Command {
  const command = withCounterFlags(new Command('count'), 1_000)
    .summary('Increment counters continuously and check each response.')
    .description(
      `Increment the counters ${KEY_PREFIX}1, ${KEY_PREFIX}2, ... by compare-exchange, and check ` +
        "every response, as braft's atomic_client does. Ctrl-C prints a summary and exits with " +
        '0; an unexpected counter value exits with 255.',
    )
    .option(
      '--thread-num <n>',
      'number of counters, each with its own worker',
      wholeNumber(1, 100_000),
      1,
    )
    .option('--log-each-request', 'print every response; each worker sends one request per second')
    .option('--add', 'increment demo:1, demo:2, ... with add instead, and allow other writers')
    .option('--rate <n>', 'maximum increments per second of each counter', wholeNumber(1, 1_000))
    .option('--duration <seconds>', 'stop after this time; 0 runs until Ctrl-C', seconds, 0);
  return withExactlyOnceFlags(command, false).action(async () => {
    const flags = command.opts<CountFlags>();
    await using client = connect(connectOptionsOf(flags));
    await new CountRun(client, flags, terminal).run();
  });
}

class CountRun {
  readonly #client: AtomicClient;
  readonly #flags: CountFlags;
  readonly #terminal: Terminal;
  readonly #latencies = new Latencies();
  readonly #counters: Worker[];
  readonly #stop: AbortSignal;
  readonly #broken = new AbortController();
  #brokenReason: CounterBroken | undefined;
  #failures = 0;
  #adopted = 0;
  #warnings = 0;

  constructor(client: AtomicClient, flags: CountFlags, terminal: Terminal) {
    this.#client = client;
    this.#flags = flags;
    this.#terminal = terminal;
    this.#counters = Array.from({ length: flags.threadNum }, (_, at) =>
      flags.add === true
        ? new DemoCounter(client, `demo:${at + 1}`)
        : new Counter(client, `${KEY_PREFIX}${at + 1}`),
    );
    const signals = [terminal.stopSignal(), this.#broken.signal];
    this.#stop = AbortSignal.any(signals);
  }

  async run(): Promise<void> {
    const start = performance.now();
    const { duration } = this.#flags;
    const timer =
      duration > 0
        ? setTimeout(() => {
            this.#broken.abort();
          }, duration * 1_000)
        : undefined;
    const reports = setInterval(() => {
      this.#report();
    }, REPORT_EVERY_MS);
    await Promise.all(this.#counters.map((counter) => this.#work(counter)));
    clearTimeout(timer);
    clearInterval(reports);
    this.#summarise((performance.now() - start) / 1_000);
    if (this.#brokenReason === undefined) return;
    throw new ExitError(this.#brokenReason.message, EXIT.braftFailure);
  }

  async #work(counter: Worker): Promise<void> {
    while (!this.#stop.aborted) {
      const start = performance.now();
      try {
        const step = await counter.step();
        await this.#recordStep(counter, step, performance.now() - start);
      } catch (error) {
        if (!(error instanceof CounterBroken)) throw error;
        this.#brokenReason ??= error;
        this.#broken.abort();
      }
    }
  }

  async #recordStep(counter: Worker, step: CountStep, ms: number): Promise<void> {
    if (step.type === 'failed') {
      this.#failures += 1;
      this.#warnFailure(counter, step.error.message);
      if (ms < FAILURE_PAUSE_MS) await pauseFor(FAILURE_PAUSE_MS, this.#stop);
      return;
    }
    if (step.type === 'adopted') this.#adopted += 1;
    this.#latencies.record(ms);
    const { logEachRequest, rate } = this.#flags;
    if (logEachRequest === true) {
      this.#logResponse(counter, step, ms);
      await pauseFor(LOGGED_PAUSE_MS, this.#stop);
    } else if (rate !== undefined) {
      await pauseFor(Math.max(0, Math.ceil(1_000 / rate - ms)), this.#stop);
    }
  }

  #logResponse(counter: Worker, step: Exclude<CountStep, { type: 'failed' }>, ms: number): void {
    const { oldValue, newValue } = step;
    const server = this.#client.leader ?? '';
    const latencyUs = Math.round(ms * 1_000);
    this.#terminal.print(
      this.#flags.json === true
        ? jsonOf({ type: 'response', server, id: counter.id, oldValue, newValue, latencyUs })
        : `Received response from ${server} old_value=${oldValue} new_value=${newValue} latency=${latencyUs}`,
    );
  }

  #warnFailure(counter: Worker, message: string): void {
    this.#warnings += 1;
    if (this.#warnings > WARNINGS_PER_REPORT_MAX) return;
    this.#terminal.warn(`atomic: warning: cannot increment ${counter.id}: ${message}`);
  }

  #report(): void {
    const hidden = this.#warnings - WARNINGS_PER_REPORT_MAX;
    if (hidden > 0) this.#terminal.warn(`... and ${hidden} more failures in this second`);
    this.#warnings = 0;
    const { group, conf, logEachRequest, json } = this.#flags;
    if (logEachRequest === true) return;
    const summary = this.#latencies.summary();
    this.#latencies.reset();
    const leader = this.#client.leader ?? null;
    this.#terminal.print(
      json === true
        ? jsonOf({ type: 'second', leader, qps: summary.count, ...summary })
        : `Sending Request to ${group} (${conf}) at qps=${summary.count} latency=${summary.meanUs} ${latencyText(summary)}`,
    );
  }

  #summarise(elapsedSeconds: number): void {
    const counters = this.#counters.map(({ totals }) => totals);
    const sum = (name: 'successes' | 'unknown'): number =>
      counters.reduce((total, counter) => total + counter[name], 0);
    const totals = {
      successes: sum('successes'),
      unknown: sum('unknown'),
      failures: this.#failures,
      adopted: this.#adopted,
      seconds: Number(elapsedSeconds.toFixed(3)),
      broken: this.#brokenReason?.message ?? null,
    };
    if (this.#flags.json === true) {
      this.#terminal.print(jsonOf({ type: 'summary', ...totals, counters }));
      return;
    }
    const { successes, unknown, failures, adopted } = totals;
    this.#terminal.print(
      `Counter client is going to quit: successes=${successes} unknown=${unknown} failures=${failures} adopted=${adopted} ids=${counters.length} seconds=${totals.seconds}`,
    );
  }
}
