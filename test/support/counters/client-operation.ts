import type { Operation, RowOperation } from '../../../common/counters/operation.ts';
import { parseRows } from '../../../common/counters/row-reader.ts';
import { encodeRows } from '../../../common/counters/row-writer.ts';
import { operationOf } from '../../../common/counters/validation.ts';

/** Narrows a row to an operation of the gRPC API. @throws RowError if it is member-only. */
export function clientOperation(row: RowOperation): Operation {
  parseRows(encodeRows([row]).bytes, 'client');
  return row as Operation;
}

/** Returns the message with which the APIs reject an operation, if they do. */
export function problemOf(operation: Operation): string | undefined {
  try {
    operationOf(
      { ...operation },
      { nameOf: (field) => field, error: (text) => new RangeError(text) },
    );
    return undefined;
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    return error.message;
  }
}
