import type { History, HistoryOperation } from './history.ts';
import { checkRegister } from './linearizability.ts';

/** A consistency violation in one register's history, with a readable reason. */
export type Violation = {
  readonly key: bigint;
  readonly rule: 'inventedValue' | 'lostUpdate' | 'inconsistentResult' | 'notLinearizable';
  readonly reason: string;
  /** The operations involved, usually the offending one and its neighbours in time. */
  readonly operations: readonly HistoryOperation[];
};

export type Verdict = {
  /** True only if the check completed for every register and found no violation. */
  readonly ok: boolean;
  readonly registers: number;
  readonly operations: number;
  readonly ambiguous: number;
  readonly violations: readonly Violation[];
  /** Registers for which the search reached its step limit. */
  readonly undecided: readonly bigint[];
};

/** Default step limit of the search for one register. */
const STEPS_MAX = 5_000_000;
/** Number of operations reported before and after an offending one. */
const NEIGHBOURS = 5;

/**
 * Checks that each register's history is linearizable. Self-contradictory results, values that were
 * never written and lost writes are reported under their own rules.
 *
 * @param options.stepsMax - search steps per register before it is reported as undecided.
 */
export function checkHistory(history: History, options: { stepsMax?: number } = {}): Verdict {
  const violations: Violation[] = [];
  const undecided: bigint[] = [];
  const registers = byKey(history.operations);
  for (const [key, operations] of registers) {
    const initialValue = history.initialValues.get(key) ?? 0n;
    const found = findViolation(operations, { key, initialValue, ...options });
    if (found === 'undecided') undecided.push(key);
    else if (found !== undefined) violations.push(found);
  }
  return {
    ok: violations.length === 0 && undecided.length === 0,
    registers: registers.size,
    operations: history.operations.length,
    ambiguous: history.operations.filter(({ result }) => result.outcome === 'ambiguous').length,
    violations,
    undecided,
  };
}

/** Formats an operation with its client, arguments and result as one line. */
export function operationText(operation: HistoryOperation): string {
  return `client ${operation.process}: ${callText(operation)}`;
}

/** Like `operationText`, without the client. */
export function callText({ key, call, result }: HistoryOperation): string {
  const invocation =
    call.kind === 'get'
      ? `get(${key})`
      : call.kind === 'exchange'
        ? `exchange(${key}, ${call.newValue})`
        : `compareExchange(${key}, ${call.expectedValue} -> ${call.newValue})`;
  if (result.outcome !== 'ok') return `${invocation} ${result.outcome}`;
  const done = call.kind === 'compareExchange' ? ` ${result.exchanged ? 'done' : 'mismatch'}` : '';
  return `${invocation} -> ${result.oldValue}${done}`;
}

function byKey(operations: readonly HistoryOperation[]): Map<bigint, HistoryOperation[]> {
  const registers = new Map<bigint, HistoryOperation[]>();
  for (const operation of operations) {
    const known = registers.get(operation.key);
    if (known === undefined) registers.set(operation.key, [operation]);
    else known.push(operation);
  }
  return registers;
}

type Register = { readonly key: bigint; readonly initialValue: bigint; readonly stepsMax?: number };

function findViolation(
  operations: readonly HistoryOperation[],
  register: Register,
): Violation | 'undecided' | undefined {
  const { key, initialValue, stepsMax = STEPS_MAX } = register;
  const byRule =
    inconsistentResult(key, operations) ??
    inventedValue(operations, register) ??
    lostUpdate(operations, register);
  if (byRule !== undefined) return byRule;
  const found = checkRegister(operations, { initialValue, stepsMax });
  if (found.type === 'linearizable') return undefined;
  if (found.type === 'undecided') return 'undecided';
  const possible = found.possibleValues.slice(0, 10).join(' or ');
  return {
    key,
    rule: 'notLinearizable',
    reason: `no order of the operations explains "${operationText(found.operation)}"; the register could have held ${possible}`,
    operations: around(operations, found.operation),
  };
}

/** Finds a compare-exchange whose `exchanged` flag contradicts its `oldValue`. */
function inconsistentResult(
  key: bigint,
  operations: readonly HistoryOperation[],
): Violation | undefined {
  const wrong = operations.find(({ call, result }) => {
    if (call.kind !== 'compareExchange' || result.outcome !== 'ok') return false;
    return result.exchanged !== (result.oldValue === call.expectedValue);
  });
  if (wrong === undefined) return undefined;
  const reason = `"${operationText(wrong)}" contradicts itself`;
  return { key, rule: 'inconsistentResult', reason, operations: [wrong] };
}

/** Finds a value that was observed before any write of it had been invoked. */
function inventedValue(
  operations: readonly HistoryOperation[],
  { key, initialValue }: Register,
): Violation | undefined {
  const firstWritten = new Map<bigint, number>([[initialValue, -Infinity]]);
  for (const operation of operations) {
    const value = valueWritten(operation);
    if (value === undefined) continue;
    const at = Math.min(operation.invokedAt, firstWritten.get(value) ?? Infinity);
    firstWritten.set(value, at);
  }
  const wrong = operations.find(({ result, returnedAt }) => {
    if (result.outcome !== 'ok') return false;
    return (firstWritten.get(result.oldValue) ?? Infinity) > returnedAt;
  });
  if (wrong === undefined) return undefined;
  const reason = `"${operationText(wrong)}" observed a value that no client had written`;
  return { key, rule: 'inventedValue', reason, operations: around(operations, wrong) };
}

/** Finds a value that acknowledged writes replaced more often than it can have been written. */
function lostUpdate(
  operations: readonly HistoryOperation[],
  { key, initialValue }: Register,
): Violation | undefined {
  const balance = new Map<bigint, number>([[initialValue, 1]]);
  const add = (value: bigint, count: number): number => {
    const sum = (balance.get(value) ?? 0) + count;
    balance.set(value, sum);
    return sum;
  };
  for (const operation of operations) {
    const value = valueWritten(operation);
    if (value !== undefined) add(value, 1);
  }
  for (const operation of operations) {
    const { result } = operation;
    if (result.outcome !== 'ok' || valueWritten(operation) === undefined) continue;
    if (add(result.oldValue, -1) >= 0) continue;
    const same = operations.filter(
      (other) =>
        valueWritten(other) !== undefined &&
        other.result.outcome === 'ok' &&
        other.result.oldValue === result.oldValue,
    );
    const reason =
      `${same.length} acknowledged writes replaced the value ${result.oldValue}, which was ` +
      'written fewer times: one of the writes was lost';
    return { key, rule: 'lostUpdate', reason, operations: same.slice(0, 2 * NEIGHBOURS) };
  }
  return undefined;
}

/**
 * Returns the value that the operation wrote or may have written, or undefined if there is none.
 */
function valueWritten({ call, result }: HistoryOperation): bigint | undefined {
  if (call.kind === 'get' || result.outcome === 'failed') return undefined;
  if (call.kind === 'compareExchange' && result.outcome === 'ok' && !result.exchanged) {
    return undefined;
  }
  return call.newValue;
}

function around(
  operations: readonly HistoryOperation[],
  operation: HistoryOperation,
): HistoryOperation[] {
  const sorted = [...operations].sort((a, b) => a.invokedAt - b.invokedAt);
  const at = sorted.indexOf(operation);
  return sorted.slice(Math.max(0, at - NEIGHBOURS), at + NEIGHBOURS + 1);
}
