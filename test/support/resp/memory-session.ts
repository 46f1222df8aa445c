import { parseRows, RowReader } from '../../../proto/counters/row-reader.ts';
import { encodeRows } from '../../../proto/counters/row-writer.ts';
import { DEFAULT_KEYSPACE } from '../../../proto/model/keyspace.ts';
import { withRelativeTimes } from '../../../server/atomic/service/absolute-times.ts';
import { Results } from '../../../server/atomic/state/results.ts';
import { CommandBatch } from '../../../server/ports/resp/command-batch.ts';
import { ScriptCaches } from '../../../server/ports/resp/commands/script-cache.ts';
import { Draft } from '../../../server/atomic/service/draft.ts';
import { silentLogger, systemClock } from '../../../server/raft/index.ts';
import { StepEvaluator } from '../../../server/ports/resp/procedures/evaluator.ts';
import { Procedure } from '../../../server/ports/resp/procedures/procedure.ts';
import type { StepPlan } from '../../../server/ports/resp/procedures/step.ts';
import { Interpreter, type RequestPlan } from '../../../server/ports/resp/interpreter.ts';
import { PlanReader } from '../../../server/ports/resp/plan-reader.ts';
import { encodeRequest } from './raw-client.ts';
import { serverFacts } from './server-facts.ts';
import { openDefault } from '../counters/default-keyspace.ts';
import { Identity } from '../../../server/ports/access/identity.ts';
import { AtomicState } from '../../../server/atomic/state/atomic-state.ts';

function newState(): AtomicState {
  const state = new AtomicState();
  state.advanceTime(1);
  return state;
}
const LOGIN = {
  identity: new Identity({ user: 'anonymous', keyspace: 'default', access: 'ReadWrite' }),
  hasUsers: false,
  isInitial: true,
} as const;

/** One connection's parser and commands on real counters, without a group and with manual clocks. */
export class MemorySession {
  readonly state = newState();
  readonly #keyspace = openDefault(this.state);
  readonly counters = this.#keyspace.counters;
  wallTimeMs = Date.UTC(2026, 0);
  /** The number of plans that had operations. Each is part of a single log entry. */
  executions = 0;
  /** The labels of the unsupported commands, in order. */
  readonly unsupported: string[] = [];
  readonly #scripts = new ScriptCaches();
  readonly #server = serverFacts({
    wallTimeMs: () => this.wallTimeMs,
    scripts: this.#scripts.of(DEFAULT_KEYSPACE),
  });
  readonly #evaluator = new StepEvaluator({
    scripts: this.#scripts,
    entryBytesMax: 4 << 20,
    clock: systemClock,
    logger: silentLogger,
  });
  readonly #plans = new PlanReader(
    new Interpreter(1, () => this.#server, LOGIN, {
      unsupported: (label) => this.unsupported.push(label),
    }),
  );

  call(...request: readonly string[]): string {
    return this.send(encodeRequest(request)).join('');
  }

  /**
   * Returns the replies to the commands that `bytes` completes. SCAN finds nothing.
   *
   * @throws RowError if a command plans an operation that the members would reject in the log.
   */
  send(bytes: string): string[] {
    this.#plans.push(bytes, 0);
    const replies: string[] = [];
    for (let plan = this.#plans.peek(); plan !== undefined; plan = this.#plans.peek()) {
      if (plan !== '') replies.push(this.#execute(plan));
      this.#plans.advance();
    }
    return replies;
  }

  #execute(plan: RequestPlan): string {
    if (typeof plan === 'string') return plan;
    if ('credentials' in plan) return plan.reply();
    if ('query' in plan) return plan.reply({ counters: [], nextPosition: undefined });
    if ('step' in plan) return this.#evaluate(plan);
    const forwarded = parseRows(encodeRows(plan.operations).bytes, 'member');
    const { bytes, count } = parseRows(
      withRelativeTimes(forwarded, this.wallTimeMs).bytes,
      'member',
    );
    const results = new Results(count);
    this.#startEntry();
    this.counters.execute(new RowReader(bytes), count, results, 0);
    this.executions++;
    const batch = new CommandBatch();
    batch.add(plan);
    return batch.replies(results.columns(0, count), 0);
  }

  #startEntry(): void {
    this.state.applyStamp(this.state.timeMs);
    this.state.keyspaces.refreshQuota(this.#keyspace);
  }

  #evaluate(plan: StepPlan): string {
    const { state, counters, wallTimeMs } = this;
    const procedure = new Procedure(0, this.#server.scripts, LOGIN.identity);
    procedure.add(plan);
    let replies = '';
    while (procedure.steps > 0) {
      const draft = new Draft(state, DEFAULT_KEYSPACE, { timeMs: state.timeMs, wallTimeMs });
      const [evaluated] = this.#evaluator.evaluate([procedure.encode()], draft, DEFAULT_KEYSPACE, {
        endsAt: Infinity,
        bytes: Infinity,
      });
      if (evaluated === undefined) throw new Error('the evaluator has made no progress');
      const rows = parseRows(draft.writesBetween(0, evaluated.mark).bytes, 'member');
      this.#startEntry();
      counters.executeAtomically(rows, new Results(rows.count), 0, 'atMemoryFull');
      if (rows.count > 0) this.executions++;
      replies += procedure.takeReplies(evaluated.output);
    }
    return replies;
  }
}
