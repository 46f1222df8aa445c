import { callText } from '../../../client/testing/verdict.ts';
import { ClientLineage } from '../checkers/client-lineage.ts';
import { operationOf, type ClientRecord, type Seen } from './client-record.ts';
import type { CounterOperation } from './counter-service.ts';
import type { GroupObserver } from '../observers/group-observer.ts';
import type { Lineages } from '../observers/lineages.ts';
import type { Scheduler } from '../runtime/scheduler.ts';
import type { Trace } from '../runtime/trace.ts';
import { isWrittenOnce } from './written-values.ts';

export type RecorderDependencies = {
  readonly scheduler: Scheduler;
  readonly lineages: Lineages;
  readonly trace: Trace;
  readonly record: (record: ClientRecord) => void;
};

/** The time and commit indexes at the start of the first attempt that may have taken effect. */
export type OperationStart = {
  readonly calledAtMs: number;
  readonly committed: ReadonlyMap<GroupObserver, number>;
};

/** Records and checks the outcomes that one client observes. */
export class ClientRecorder {
  readonly #deps: RecorderDependencies;
  readonly #client: number;
  readonly #lineage: ClientLineage;

  constructor(deps: RecorderDependencies, client: number) {
    this.#deps = deps;
    this.#client = client;
    this.#lineage = new ClientLineage(`client ${client}`);
  }

  /** Records the outcome of an operation. `observer` belongs to the lineage that responded. */
  ended(
    { request, calledAtMs, committed }: OperationStart & { readonly request: CounterOperation },
    outcome: Seen,
    observer: GroupObserver,
  ): void {
    const { scheduler, lineages, trace } = this.#deps;
    const client = this.#client;
    const record = { client, request, calledAtMs, returnedAtMs: scheduler.now(), outcome };
    this.#deps.record(record);
    trace.event(`client ${client}`, () => callText(operationOf(record)));
    lineages.verifier.verify(() => {
      if (outcome.type === 'written' || outcome.type === 'read') this.#lineage.accepted(observer);
      this.#verify(request, outcome, { observer, calledAfter: committed.get(observer) ?? 0 });
    });
  }

  #verify(
    request: CounterOperation,
    outcome: Seen,
    { observer, calledAfter }: { readonly observer: GroupObserver; readonly calledAfter: number },
  ): void {
    const { counters, committed } = observer;
    const span = { calledAfter, returnedAt: committed.lastIndex() };
    if (outcome.type === 'written' && request.type === 'write') {
      counters.writeCompleted(request.write, outcome.result, span);
    } else if (outcome.type === 'read' && request.type === 'read') {
      counters.readCompleted(request.id, outcome.value, span);
    } else if (outcome.type === 'rejected' && request.type === 'write') {
      if (isWrittenOnce(request.write)) counters.writeRejected(request.write.value);
    }
  }
}
