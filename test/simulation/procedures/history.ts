import { isDeepStrictEqual } from 'node:util';
import type { RecentStates, Span } from '../checkers/recent-states.ts';
import { check } from '../checkers/violation.ts';
import { describe } from '../clients/write-identity.ts';
import type { KeysModel } from '../model/keys-model.ts';
import { placeIn, placeOf, type Place } from '../model/place.ts';
import type { EvaluatedBatch } from '../model/service-model.ts';
import { runProcedure, type Observation, type Output } from './procedure.ts';
import { NOT_APPLIED } from '../../../common/counters/results.ts';
import { behindWaiters } from '../model/lock-rules.ts';

type Replay = { readonly observations: readonly Observation[]; readonly written: readonly Place[] };

/** Checks the procedures of one keyspace by running them again on the reference model. */
export class ProcedureHistory {
  readonly #states: RecentStates;
  /** The outputs of the procedures that the log has executed, by ID. */
  readonly #logged = new Map<string, Output>();
  /** The model's version of the key of each `watch`, by its ID. */
  readonly #versions = new Map<string, string>();

  constructor(states: RecentStates) {
    this.#states = states;
  }

  /** Checks that the procedures have read the state at their position, and that the log has their writes. */
  executed(index: number, { before, after, outputs, operations }: EvaluatedBatch): void {
    const keys = before.copy();
    const places = operations.map(placeOf);
    for (const output of outputs) {
      this.#logged.set(output.procedure.id, output);
      if (output.status !== 'done') continue;
      this.#checkWatch(output, [keys]);
      const { observations, written } = replay(output, keys);
      check(
        isDeepStrictEqual(observations, output.observations),
        'procedure reads',
        () =>
          `the entry at ${index} has ${describe(output)}; the model has ${describe(observations)}`,
      );
      places.push(...written);
    }
    for (const place of places) {
      check(
        keys.versionOf(place) === after.versionOf(place),
        'procedure writes',
        () =>
          `${describe(operations)} at ${index} changes ${place} differently than ${describe(outputs)}`,
      );
    }
    // A batch that only reads is not in the entry, but sees the earlier batches of its round.
    this.#states.add(index, after);
  }

  /** Checks a response, and returns whether an execution in the log explains it. */
  completed(output: Output, span: Span, stampMs: number): 'logged' | 'unlogged' {
    const logged = this.#logged.get(output.procedure.id);
    if (logged === undefined) {
      if (output.status === 'done') this.#checkUnlogged(output, span, stampMs);
      return 'unlogged';
    }
    check(
      isDeepStrictEqual({ ...output, padding: '' }, { ...logged, padding: '' }),
      'linearizability',
      () => `a procedure has returned ${describe(output)}; the log has ${describe(logged)}`,
    );
    return 'logged';
  }

  #checkUnlogged(output: Output, span: Span, stampMs: number): void {
    const { timeMs, observations } = output;
    const matching = this.#states
      .during(span)
      .filter(
        (keys) =>
          keys.timeMs <= timeMs &&
          isDeepStrictEqual(replay(output, stamped(keys, timeMs)), { observations, written: [] }),
      );
    check(
      matching.length > 0,
      'read safety',
      () =>
        `no state between ${span.calledAfter} and ${span.returnedAt} explains ${describe(output)}, which is not in the log`,
    );
    // The next leader continues from the last stamp, so only TTLs may depend on a later time.
    const isStamped = (keys: KeysModel): boolean =>
      replay(output, stamped(keys, Math.min(timeMs, stampMs))).observations.every(
        ([content], at) => content === observations[at]?.[0],
      );
    check(
      matching.some(isStamped),
      'group time',
      () => `${describe(output)} depends on an expiry after the last stamp, ${stampMs}`,
    );
    this.#checkWatch(
      output,
      matching.map((keys) => stamped(keys, timeMs)),
    );
  }

  /**
   * Records a WATCH, or checks an EXEC that has run. Reporting a change without one is allowed.
   *
   * @param candidates - the states in which the procedure may have run, newest first.
   */
  #checkWatch({ procedure }: Output, candidates: readonly KeysModel[]): void {
    const { id, database, program, watched } = procedure;
    const [newest] = candidates;
    if (program.type === 'watch' && newest !== undefined) {
      this.#versions.set(id, newest.versionOf(placeIn(database, program.key)));
    }
    if (watched === undefined) return;
    const expected = this.#versions.get(watched.watchId);
    // The WATCH belongs to another lineage.
    if (expected === undefined) return;
    const found = candidates.map((keys) => keys.versionOf(placeIn(database, watched.key)));
    check(
      found.includes(expected),
      'watch',
      () =>
        `${describe(procedure)} has run, although its key has changed from ${expected} to ${found.join(' or ')}`,
    );
  }
}

/** Runs the output's procedure on `keys`, which it changes. */
function replay({ procedure, observations: reported }: Output, keys: KeysModel): Replay {
  // Waiters, which the model does not know, may be the reason why a lock counts as taken.
  const isDenied = reported.some(([content]) => content.startsWith(`${NOT_APPLIED}/`));
  const written: Place[] = [];
  const observations = runProcedure(procedure, (...rows) => {
    const operations = isDenied ? behindWaiters(rows) : rows;
    const { results, hasChanged } = keys.execute({ operations, transaction: false });
    const [result] = results;
    const [row] = rows;
    if (row === undefined || result === undefined)
      throw new Error('the model has returned no result');
    if (hasChanged) written.push(...rows.map(placeOf));
    return { ...result, text: row.type === 'get' ? keys.textOf(placeOf(row)) : undefined };
  });
  return { observations, written };
}

function stamped(keys: KeysModel, timeMs: number): KeysModel {
  const copy = keys.copy();
  copy.stamp(timeMs);
  return copy;
}
