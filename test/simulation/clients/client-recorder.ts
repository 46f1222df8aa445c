import type { CounterPage } from '../../../common/counters/service.ts';
import { ClientLineage } from '../checkers/client-lineage.ts';
import { type ClientRecord, type Seen } from './client-record.ts';
import type { ClientProfile } from './client-workload.ts';
import type {
  CounterOperation,
  CounterRequest,
  ListRequest,
  ProcedureResult,
} from './counter-service.ts';
import { databaseAt, placeOf } from '../model/place.ts';
import type { GroupObserver } from '../observers/group-observer.ts';
import type { Lineages } from '../observers/lineages.ts';
import type { Scheduler } from '../runtime/scheduler.ts';
import type { Trace } from '../runtime/trace.ts';
import type { Span } from '../checkers/recent-states.ts';
import { check } from '../checkers/violation.ts';
import { markerOf, type Procedure } from '../procedures/procedure.ts';
import { describe } from './write-identity.ts';

export type RecorderDependencies = {
  readonly scheduler: Scheduler;
  readonly lineages: Lineages;
  readonly trace: Trace;
  readonly record: (record: ClientRecord, keyspace: string) => void;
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
  readonly #keyspace: string;
  readonly #lineage: ClientLineage;

  constructor(deps: RecorderDependencies, { number: client, keyspace }: ClientProfile) {
    this.#keyspace = keyspace;
    this.#deps = deps;
    this.#client = client;
    this.#lineage = new ClientLineage(`client ${client}`);
  }

  /** Records that a request is about to be sent for the first time. */
  begin(request: CounterRequest): OperationStart {
    const { scheduler, lineages } = this.#deps;
    const calledAtMs = scheduler.now();
    if (request.type === 'write') lineages.first.counters.writeCalled(request, calledAtMs);
    if (request.type === 'procedure')
      lineages.first.counters.writeCalled(markerOf(request.procedure), calledAtMs);
    return { calledAtMs, committed: lineages.committedIndexes() };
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
    this.#deps.record(record, this.#keyspace);
    trace.event(`client ${client}`, () => `${describe(request)}: ${describe(outcome)}`);
    lineages.verifier.verify(() => {
      const { counters } = observer;
      if (outcome.type === 'rejected' && request.type === 'write') counters.writeRejected(request);
      if (outcome.type !== 'results') return;
      this.#lineage.accepted(observer);
      const history = counters.of(this.#keyspace);
      const span = spanOf({ committed }, observer);
      if (request.type === 'write') {
        const path = history.writeCompleted(request, outcome.results, span);
        if (path === 'unlogged') counters.writeRejected(request);
        return;
      }
      for (const [at, row] of request.operations.entries()) {
        const place = placeOf(row);
        if (row.type === 'count')
          history.countCompleted(databaseAt(place), outcome.results[at], span);
        else history.readCompleted(place, outcome.results[at], span);
      }
    });
  }

  /** As `ended`, for a procedure. */
  procedureEnded(
    { procedure, committed }: OperationStart & { readonly procedure: Procedure },
    outcome: Seen | ProcedureResult,
    observer: GroupObserver,
  ): void {
    const { lineages, trace } = this.#deps;
    const text = (): string => `${describe(procedure)}: ${describe(outcome)}`;
    trace.event(`client ${this.#client}`, text);
    lineages.verifier.verify(() => {
      const { counters } = observer;
      if (outcome.type === 'rejected') counters.writeRejected(markerOf(procedure));
      if (outcome.type !== 'output') return;
      this.#lineage.accepted(observer);
      const { output } = outcome;
      if (output === undefined) {
        counters.procedureDeferred(procedure);
        return;
      }
      check(
        output.procedure.id === procedure.id,
        'linearizability',
        () => `another's output for ${text()}`,
      );
      counters.procedureCompleted(this.#keyspace, output, spanOf({ committed }, observer));
    });
  }

  /** Checks a complete scan, all of whose pages came from the lineage of `observer`. */
  scanned(
    start: OperationStart & ListRequest,
    counters: CounterPage['counters'],
    observer: GroupObserver,
  ): void {
    this.#deps.trace.event(`client ${this.#client}`, () => `scan: ${describe(counters)}`);
    this.#deps.lineages.verifier.verify(() => {
      this.#lineage.accepted(observer);
      observer.counters.of(this.#keyspace).scanCompleted(start, counters, spanOf(start, observer));
    });
  }
}

export function spanOf(
  { committed }: Pick<OperationStart, 'committed'>,
  observer: GroupObserver,
): Span {
  return { calledAfter: committed.get(observer) ?? 0, returnedAt: observer.committed.lastIndex() };
}
