import prettyMs from 'pretty-ms';
import type { Key, Operation } from '../../../proto/counters/operation.ts';
import type { OperationResults } from '../../../client/api/call-types.ts';
import { CommandError, EXIT } from '../exit-code.ts';
import { printableName } from '../terminal.ts';
import { NO_TTL } from './operation-syntax.ts';

/** What the client returns for an operation. A plain get or exchange returns only a value. */
export type OperationResult =
  OperationResults[Operation['type']] | { readonly value: bigint } | { readonly oldValue: bigint };

/** The output of a command. A `failure` is reported after the output is printed. */
export type Report = {
  readonly json: object;
  readonly text: string | undefined;
  readonly failure: CommandError | undefined;
};

/** Returns the output for an operation that ran by itself. */
export function reportOf(operation: Operation, result: OperationResult): Report {
  const json = jsonResultOf(operation, result);
  if (operation.type === 'expire' && 'exists' in result) return ttlReportOf(operation.key, result);
  const text = valueOf(result).toString();
  if (isApplied(result)) return { json, text, failure: undefined };
  const failure = failureOf(operation, result);
  // A script must not mistake the unchanged value for the result of its addition.
  return { json, text: operation.type === 'add' ? undefined : text, failure };
}

/** Returns the output of `ttl` and `expire`. */
export function ttlReportOf(key: Key, result: OperationResults['get']): Report {
  const json = { ...keyFieldOf(key), ...result };
  if (result.exists) return { json, text: ttlText(result.ttlMs), failure: undefined };
  const message = `${keyText(key)} does not exist; create it with add or exchange, which take --ttl`;
  return { json, text: undefined, failure: new CommandError(message, EXIT.mismatch) };
}

export function ttlText(ttlMs: number | undefined): string {
  return ttlMs === undefined ? NO_TTL : prettyMs(ttlMs, { hideYear: true });
}

/** Returns the key and the result, and for an exchange or a cas also the value after it. */
export function jsonResultOf(operation: Operation, result: OperationResult): object {
  const json = { ...keyFieldOf(operation.key), ...result };
  if (operation.type !== 'exchange' && operation.type !== 'compareExchange') return json;
  const stored = operation.type === 'exchange' ? operation.value : operation.newValue;
  return { ...json, newValue: isApplied(result) ? stored : valueOf(result) };
}

/** Returns the value after a get, add or expire, and the value before any other operation. */
export function valueOf(result: OperationResult): bigint {
  return 'value' in result ? result.value : result.oldValue;
}

/** Explains which bound or condition kept an operation from being applied. */
export function failureOf(operation: Operation, result: OperationResult): CommandError {
  const value = valueOf(result);
  const cause = `${keyText(operation.key)} ${causeOf(operation, value)}`;
  const exitCode = operation.type === 'add' ? EXIT.outOfBounds : EXIT.mismatch;
  return new CommandError(`${cause}; nothing was changed`, exitCode);
}

function causeOf(operation: Operation, value: bigint): string {
  switch (operation.type) {
    case 'add': {
      const { delta, min, max } = operation;
      const sum = value + delta;
      const bound =
        min !== undefined && sum < min ? `below --min ${min}` : `above --max ${String(max)}`;
      return `holds ${value}, and adding ${delta} would give ${sum}, which is ${bound}`;
    }
    case 'exchange':
      return `already exists and holds ${value}`;
    case 'compareExchange':
    case 'delete':
      return `holds ${value}, not ${String(operation.expectedValue)}`;
    case 'get':
    case 'expire':
      throw new Error(`${operation.type} has no condition that could fail`);
  }
}

function isApplied(result: OperationResult): boolean {
  if ('exchanged' in result) return result.exchanged;
  return 'applied' in result ? result.applied : true;
}

/** The JSON output identifies a key as atomic.proto does. */
function keyFieldOf(key: Key): object {
  return typeof key === 'bigint' ? { id: key } : { name: key };
}

function keyText(key: Key): string {
  return printableName(key.toString());
}
