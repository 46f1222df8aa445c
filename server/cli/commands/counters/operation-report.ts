import prettyMs from 'pretty-ms';
import type { Key, Operation } from '../../../../common/counters/operation.ts';
import { CLIENT_OPERATIONS } from '../../../../common/counters/operations/table.ts';
import type { OperationResults } from '../../../../client/api/call-types.ts';
import { ExitError, EXIT } from '../../exit-code.ts';
import { printableName } from '../../terminal.ts';
import { NO_TTL } from './operation-syntax.ts';

type OperationResult = OperationResults[Operation['type']];

/** The output of a command. A `failure` is reported after the output is printed. */
export type Report = {
  readonly json: object;
  readonly text: string | undefined;
  readonly failure: ExitError | undefined;
};

/** Returns the output for an operation that ran by itself. */
export function reportOf(operation: Operation, result: OperationResult): Report {
  const json = jsonResultOf(operation, result);
  if (operation.type === 'expire' && 'exists' in result) return ttlReportOf(operation.key, result);
  const text = valueOf(result).toString();
  if (isApplied(result)) return { json, text, failure: undefined };
  const failure = failureOf(operation, result);
  // A script must not mistake the unchanged value for the result of its addition.
  return { json, text: failure.exitCode === EXIT.outOfBounds ? undefined : text, failure };
}

/** Returns the output of `ttl` and `expire`. */
export function ttlReportOf(key: Key, result: Omit<OperationResults['get'], 'value'>): Report {
  const json = { ...keyFieldOf(key), ...result };
  if (result.exists) return { json, text: ttlText(result.ttlMs), failure: undefined };
  const message = `${keyText(key)} does not exist; create it with add or exchange, which take --ttl`;
  return { json, text: undefined, failure: new ExitError(message, EXIT.mismatch) };
}

export function ttlText(ttlMs: number | undefined): string {
  return ttlMs === undefined ? NO_TTL : prettyMs(ttlMs, { hideYear: true });
}

/** Returns the key and the result. If that has the old value, it adds the new one. */
export function jsonResultOf(operation: Operation, result: OperationResult): object {
  const json = { ...keyFieldOf(operation.key), ...result };
  if (!('oldValue' in result)) return json;
  const [, stored] = CLIENT_OPERATIONS[operation.type].api.change(operation, result.oldValue);
  return { ...json, newValue: isApplied(result) ? stored : result.oldValue };
}

/** Returns the value that the operation reports, such as the one after it or the one before. */
export function valueOf(result: OperationResult): bigint {
  if ('remaining' in result) return result.remaining;
  return 'value' in result ? result.value : result.oldValue;
}

/** Explains which bound or condition kept an operation from being applied. */
export function failureOf(operation: Operation, result: OperationResult): ExitError {
  const { command } = CLIENT_OPERATIONS[operation.type].api;
  const value = valueOf(result);
  const cause = command.explain?.(operation, value) ?? `holds ${value}`;
  const exitCode = command.failsAtBound === true ? EXIT.outOfBounds : EXIT.mismatch;
  const message = `${keyText(operation.key)} ${cause}; nothing was changed${retryText(result)}`;
  return new ExitError(message, exitCode);
}

function retryText(result: OperationResult): string {
  if (!('retryAfterMs' in result)) return '';
  if (result.retryAfterMs === undefined) return '; no retry can succeed, so raise --burst';
  // prettyMs would round down to a tenth of a second, and the retry would be early.
  return `; retry in ${prettyMs(result.retryAfterMs, { hideYear: true, separateMilliseconds: true })}`;
}

function isApplied(result: OperationResult): boolean {
  if ('exchanged' in result) return result.exchanged;
  return 'applied' in result ? result.applied : true;
}

/** The JSON output identifies a key as atomic.proto does. */
function keyFieldOf(key: Key): object {
  return typeof key === 'bigint' ? { id: key } : { name: key };
}

export function keyText(key: Key): string {
  return printableName(key.toString());
}
