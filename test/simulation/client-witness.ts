import { callText } from '../../client/testing/verdict.ts';
import { ClientHistory } from './checkers/client-history.ts';
import { operationOf, type ClientRecord, type Seen } from './client-record.ts';
import type { CounterOperation } from './counter-service.ts';
import type { GroupObserver } from './group-observer.ts';
import type { Histories } from './histories.ts';
import type { Scheduler } from './scheduler.ts';
import type { Trace } from './trace.ts';
import { isWrittenOnce } from './written-values.ts';

export type WitnessSurroundings = {
  readonly scheduler: Scheduler;
  readonly histories: Histories;
  readonly trace: Trace;
  readonly record: (record: ClientRecord) => void;
};

/** The time and commit indexes at the start of the first attempt that may have taken effect. */
export type Begun = {
  readonly calledAtMs: number;
  readonly committed: ReadonlyMap<GroupObserver, number>;
};

/** Records and checks the outcomes that one client observes. */
export class ClientWitness {
  readonly #surroundings: WitnessSurroundings;
  readonly #client: number;
  readonly #history: ClientHistory;

  constructor(surroundings: WitnessSurroundings, client: number) {
    this.#surroundings = surroundings;
    this.#client = client;
    this.#history = new ClientHistory(`client ${client}`);
  }

  /** Records the outcome of an operation. `observer` belongs to the lineage that responded. */
  ended(
    { request, calledAtMs, committed }: Begun & { readonly request: CounterOperation },
    outcome: Seen,
    watch: GroupObserver,
  ): void {
    const { scheduler, histories, trace } = this.#surroundings;
    const client = this.#client;
    const record = { client, request, calledAtMs, returnedAtMs: scheduler.now(), outcome };
    this.#surroundings.record(record);
    trace.event(`client ${client}`, () => callText(operationOf(record)));
    histories.jury.judge(() => {
      if (outcome.type === 'written' || outcome.type === 'read') this.#history.believes(watch);
      this.#judge(request, outcome, { watch, calledAfter: committed.get(watch) ?? 0 });
    });
  }

  #judge(
    request: CounterOperation,
    outcome: Seen,
    { watch, calledAfter }: { readonly watch: GroupObserver; readonly calledAfter: number },
  ): void {
    const { counters, committed } = watch;
    const span = { calledAfter, returnedAt: committed.lastIndex() };
    if (outcome.type === 'written' && request.type === 'write') {
      counters.answeredWrite(request.write, outcome.result, span);
    } else if (outcome.type === 'read' && request.type === 'read') {
      counters.answeredRead(request.id, outcome.value, span);
    } else if (outcome.type === 'rejected' && request.type === 'write') {
      if (isWrittenOnce(request.write)) counters.refusedWrite(request.write.value);
    }
  }
}
