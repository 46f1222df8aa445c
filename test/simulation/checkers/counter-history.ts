import { decodeRows } from '../../../common/counters/row-reader.ts';
import { decodeCommand } from '../../../server/atomic/state/command.ts';
import {
  SEPARATOR,
  describe,
  identityOf,
  isUnique,
  type Write,
} from '../clients/write-identity.ts';
import { ServiceModel, type EvaluatedBatch, type Execution } from '../model/service-model.ts';
import { eventsOfOutput, eventsOfRound, type ProcedureEvent } from '../procedures/events.ts';
import { markerOf, type Output, type Procedure } from '../procedures/procedure.ts';
import { AtMostOnce } from './at-most-once.ts';
import { BarredWrites } from './barred-writes.ts';
import { GroupTime, type RealTime } from './group-time.ts';
import { KeyspaceHistory } from './keyspace-history.ts';
import type { Span } from './recent-states.ts';
import { check } from './violation.ts';

/** What is known about the unique writes, by identity. All lineages of a group share it. */
type Attempts = {
  readonly calledAtMs: Map<string, number>;
  /** Reported to the client as definitely not applied. */
  readonly rejected: Set<string>;
  readonly executed: Set<string>;
};

/**
 * Replays the committed log on a reference model, and checks the rules that span all keyspaces. The
 * responses are checked against the history of their keyspace.
 */
export class CounterHistory {
  readonly procedureEvents: ProcedureEvent[] = [];
  readonly #model = new ServiceModel();
  readonly #atMostOnce = new AtMostOnce();
  readonly #barred = new BarredWrites();
  readonly #keyspaces = new Map<string, KeyspaceHistory>();
  readonly #time: GroupTime;
  readonly #attempts: Attempts;
  readonly #ticks = new Set<number>();

  /** `before` is the history of the parent lineage. Writes rejected there must not commit here. */
  constructor(real: RealTime, before?: CounterHistory) {
    this.#time = new GroupTime(real);
    this.#attempts =
      before === undefined
        ? { calledAtMs: new Map(), rejected: new Set(), executed: new Set() }
        : before.#attempts;
  }

  of(keyspace: string): KeyspaceHistory {
    const history = this.#keyspaces.get(keyspace) ?? new KeyspaceHistory();
    this.#keyspaces.set(keyspace, history);
    return history;
  }

  /** Whether the entry at `index` only advances the group time. */
  isTick(index: number): boolean {
    return this.#ticks.has(index);
  }

  /** Applies the data of the next committed entry. */
  committed(index: number, data: Uint8Array): void {
    this.#recordWrites(index, data);
    const { stampMs, isTick, executions, round } = this.#model.apply(index, data);
    if (isTick) this.#ticks.add(index);
    if (stampMs !== undefined) this.#time.stamped(index, stampMs);
    for (const execution of executions.flatMap(splitMerged)) {
      this.of(execution.keyspace).executed(execution);
      this.#executed(execution);
    }
    if (round !== undefined) {
      for (const batch of round.executed) this.#evaluated(index, batch);
      this.procedureEvents.push(...eventsOfRound(round));
    }
    for (const [name, { keys }] of this.#model.keyspaces) this.of(name).committed(index, keys);
  }

  writeCalled(write: Write, nowMs: number): void {
    if (isUnique(write)) this.#attempts.calledAtMs.set(identityOf(write), nowMs);
  }

  /** Records that a write was reported as definitely not applied, or as rejected without an entry. */
  writeRejected(write: Write): void {
    if (!isUnique(write)) return;
    const identity = identityOf(write);
    check(
      !this.#attempts.executed.has(identity),
      'definite failures',
      () => `${describe(write.operations)} was rejected, but was already committed`,
    );
    this.#attempts.rejected.add(identity);
  }

  /** Records that a barrier has succeeded after a write had failed with an unknown outcome. */
  writeBarred(write: Write): void {
    this.#barred.barred(identityOf(write));
  }

  /** Checks a response. A procedure that has returned without the log must never be executed in it. */
  procedureCompleted(keyspace: string, output: Output, span: Span): void {
    const path = this.of(keyspace).procedures.completed(output, span, this.#model.timeMs);
    if (path === 'unlogged') this.writeRejected(markerOf(output.procedure));
    this.procedureEvents.push(...eventsOfOutput(output, path));
  }

  procedureDeferred(procedure: Procedure): void {
    this.writeRejected(markerOf(procedure));
    this.procedureEvents.push('a procedure is deferred');
  }

  /** Includes the batches that the model does not execute, because the checker of settlements does not rely on it. */
  #recordWrites(index: number, data: Uint8Array): void {
    const command = decodeCommand(data);
    if (command.type === 'deleteKeyspace') this.of(command.keyspace).settlements.deleted(index);
    if (command.type !== 'writes' && command.type !== 'evaluated') return;
    for (const { keyspace, rows } of command.batches)
      this.of(keyspace).settlements.written(index, decodeRows(rows));
  }

  #evaluated(index: number, batch: EvaluatedBatch): void {
    const { keyspace, outputs } = batch;
    for (const { procedure, timeMs } of outputs) {
      const write = markerOf(procedure);
      this.#executed({ keyspace, index, timeMs, write, results: [], repeatableAtMs: Infinity });
    }
    this.of(keyspace).procedures.executed(index, batch);
  }

  #executed(execution: Execution): void {
    const { write, index } = execution;
    const identity = identityOf(write);
    if (!isUnique(write)) return;
    const { calledAtMs, rejected, executed } = this.#attempts;
    check(
      !rejected.has(identity),
      'definite failures',
      () => `${describe(write)} was rejected, but is committed at ${index}`,
    );
    executed.add(identity);
    this.#barred.executed(identity, execution);
    this.#atMostOnce.executed(identity, execution);
    this.#time.wasCalledAt(calledAtMs.get(identity) ?? 0);
  }
}

/** Returns one execution for each call that a sender has merged into the batch. */
function splitMerged(execution: Execution): Execution[] {
  const { write, results } = execution;
  const parts: Execution[] = [];
  let from = 0;
  for (const [at, { key }] of write.operations.entries()) {
    if (key !== SEPARATOR.key) continue;
    const operations = write.operations.slice(from, at);
    parts.push({ ...execution, write: { ...write, operations }, results: results.slice(from, at) });
    from = at + 1;
  }
  return parts.length === 0 ? [execution] : parts;
}
