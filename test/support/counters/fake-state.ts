import {
  expiresAtOf,
  reportedState,
  transition,
  type KeyState,
} from '../linearizability/counter-model.ts';
import type { Key, Operation } from '../../../common/counters/operation.ts';
import {
  CANCELLED,
  DONE,
  KEY_ABSENT,
  MEMORY_FULL,
  NOT_APPLIED,
  NO_TTL,
  OVERFLOW,
  type ResultColumns,
} from '../../../common/counters/results.ts';
import { decodeRows, parseRows } from '../../../common/counters/row-reader.ts';
import type { OperationBatch } from '../../../proto/gen/atomic/v1/atomic.ts';
import { callOf } from '../../../server/cli/load/history.ts';
import { clientOperation } from './client-operation.ts';

type Row = { readonly status: number; readonly value: bigint; readonly ttl: number };

/** Returns the operations of a batch. */
export function operationsOf(batch: OperationBatch): Operation[] {
  const rows = parseRows(batch.operations, 'client');
  return decodeRows(rows).map(clientOperation);
}

/** Replicated state of a fake group. Its time stands still, so no key expires. */
export class FakeState {
  values = new Map<Key, bigint>();
  ttls = new Map<Key, number>();
  readonly sessions = new Set<number>();
  nextSession = 1;
  /** The memory budget, as a number of keys. */
  keysMax = Infinity;
  /** Results by write ID and by request ID. */
  readonly #results = new Map<string, ResultColumns>();

  apply(batch: OperationBatch): ResultColumns {
    const { firstWriteId: id, requestId } = batch;
    return this.#once(id && `write ${id.sessionId}/${id.sequence}`, () =>
      this.#once(requestId === '' ? undefined : `request ${requestId}`, () => {
        const operations = operationsOf(batch);
        if (batch.transaction) return columnsOf(this.#transact(operations));
        return columnsOf(operations.map((operation) => this.#execute(operation)));
      }),
    );
  }

  #once(id: string | undefined, execute: () => ResultColumns): ResultColumns {
    if (id === undefined) return execute();
    const results = this.#results.get(id) ?? execute();
    this.#results.set(id, results);
    return results;
  }

  #transact(operations: readonly Operation[]): Row[] {
    const [values, ttls] = [new Map(this.values), new Map(this.ttls)];
    const rows = operations.map((operation) => this.#execute(operation));
    const failed = rows.find(({ status }) => status !== DONE);
    if (failed === undefined) return rows;
    this.values = values;
    this.ttls = ttls;
    return operations.map(({ key }, at) =>
      rows[at] === failed ? failed : rowOf(CANCELLED, this.#stateOf(key)),
    );
  }

  #execute(operation: Operation): Row {
    if (operation.type === 'throttle')
      throw new Error('a rate needs time to pass; test it with a real server');
    const { key } = operation;
    const [call, before] = [callOf(operation), this.#stateOf(key)];
    const next = transition(before, call, (ttlMs) => ttlMs);
    if (next.type !== 'applied')
      return rowOf(next.type === 'overflow' ? OVERFLOW : NOT_APPLIED, before);
    const { after } = next;
    if (after === undefined) this.values.delete(key);
    else if (before !== undefined || this.values.size < this.keysMax)
      this.values.set(key, after.value);
    else return rowOf(MEMORY_FULL, before);
    if (expiresAtOf(after) === Infinity) this.ttls.delete(key);
    else this.ttls.set(key, expiresAtOf(after));
    return rowOf(DONE, reportedState(call, before, after));
  }

  /** The time is always 0, so a key expires at its TTL. */
  #stateOf(key: Key): KeyState {
    const value = this.values.get(key);
    return value === undefined ? undefined : { value, expiresAt: this.ttls.get(key) ?? Infinity };
  }
}

function rowOf(status: number, state: KeyState): Row {
  if (state === undefined) return { status, value: 0n, ttl: KEY_ABSENT };
  return {
    status,
    value: state.value,
    ttl: state.expiresAt === Infinity ? NO_TTL : state.expiresAt,
  };
}

function columnsOf(rows: readonly Row[]): ResultColumns {
  return {
    statuses: Uint8Array.from(rows, ({ status }) => status),
    values: new Uint8Array(BigInt64Array.from(rows, ({ value }) => value).buffer),
    ttls: new Uint8Array(BigInt64Array.from(rows, ({ ttl }) => BigInt(ttl)).buffer),
  };
}
