import type { HistoryOperation } from '../../client/testing/history.ts';
import { checkHistory, operationText } from '../../client/testing/verdict.ts';
import { check } from './checkers/violation.ts';
import { operationOf, type ClientRecord } from './client-record.ts';

/**
 * What the clients saw, judged as a real load is: linearizability per register, with no knowledge
 * of the log. It would also find what all the other checkers overlook together.
 */
export class BlackBox {
  readonly #operations: HistoryOperation[] = [];

  record(record: ClientRecord): void {
    this.#operations.push(operationOf(record));
  }

  /** Throws a Violation when no order of the operations explains the answers. */
  check(): void {
    const { violations, undecided } = checkHistory({
      initialValues: new Map(),
      operations: this.#operations,
    });
    const [violation] = violations;
    check(undecided.length === 0, 'linearizability', () => 'a history too tangled to be judged');
    check(violation === undefined, 'linearizability', () =>
      [violation?.reason, ...(violation?.operations ?? []).map(operationText)].join('\n  '),
    );
  }
}
