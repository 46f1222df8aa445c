import { CommanderError } from 'commander';
import {
  TRANSACTION_OPERATIONS_MAX,
  type Operation,
} from '../../../../common/counters/operation.ts';
import type { DrawOperation, TransactionResult } from '../../../../client/api/call-types.ts';
import { ExitError, EXIT, usageText } from '../../exit-code.ts';
import { jsonOf } from '../../terminal.ts';
import { argumentsOf } from '../arguments.ts';
import { drawReportOf, drawSyntax } from './draw.ts';
import { failureOf, jsonResultOf, valueOf, type Report } from './operation-report.ts';
import { operationSyntaxes } from './operation-syntax.ts';

type ParsedOperation = Operation | DrawOperation;

const WRONG_RESULTS = new ExitError('the results do not match the operations', EXIT.otherFailure);

/** Parses the arguments of `atomic transaction`, each a command line such as `add a 2 --max 9`. */
export function parseTransaction(lines: readonly string[]): ParsedOperation[] {
  if (lines.length > TRANSACTION_OPERATIONS_MAX) {
    const limit = `the limit is ${TRANSACTION_OPERATIONS_MAX}; split the transaction`;
    throw new ExitError(`got ${lines.length} operations, but ${limit}`, EXIT.badInput);
  }
  return lines.map((line) => {
    try {
      return parseOperation(line);
    } catch (error) {
      if (!(error instanceof CommanderError || error instanceof ExitError)) throw error;
      const cause = error instanceof CommanderError ? usageText(error) : error.message;
      const form = "quote each operation as one argument, such as 'add stock -1 --min 0'";
      throw new ExitError(`operation ${jsonOf(line)}: ${cause}; ${form}`, EXIT.badInput);
    }
  });
}

function parseOperation(line: string): ParsedOperation {
  const [name = '', ...words] = line.trim().split(/\s+/);
  const syntaxes = [...operationSyntaxes(), drawSyntax()];
  const syntax = syntaxes.find(({ command }) =>
    [command.name(), ...command.aliases()].includes(name),
  );
  if (syntax === undefined) {
    const names = syntaxes.map(({ command }) => command.name()).join(', ');
    const hint = ['set', 'put'].includes(name) ? '; use exchange to store a value' : '';
    throw new ExitError(`it must start with one of ${names}${hint}`, EXIT.badInput);
  }
  syntax.command
    .helpOption(false)
    .exitOverride()
    .configureOutput({ writeErr: () => undefined })
    .parse(argumentsOf(words), { from: 'user' });
  return syntax.operation();
}

/** Returns one value per operation, or the reason why the transaction was not applied. */
export function transactionReportOf(
  operations: readonly ParsedOperation[],
  { applied, failedIndex, results }: TransactionResult,
): Report {
  const reports = operations.map((operation, at) => listedReportOf(operation, results[at]));
  const json = { applied, failedIndex, results: reports.map((report) => report.json) };
  if (failedIndex === undefined) {
    return { json, text: reports.map(({ text }) => text).join('\n'), failure: undefined };
  }
  const { message, exitCode } = reports[failedIndex]?.failure ?? WRONG_RESULTS;
  const position = `operation ${failedIndex + 1} of ${reports.length}`;
  return { json, text: undefined, failure: new ExitError(`${position}: ${message}`, exitCode) };
}

/** Its `failure` is only of use if this is the operation that has failed. */
function listedReportOf(
  operation: ParsedOperation,
  result: TransactionResult['results'][number] | undefined,
): Report {
  if (result === undefined) throw WRONG_RESULTS;
  if ('amounts' in result) {
    if (operation.type === 'draw') return drawReportOf(operation, result);
  } else if (operation.type !== 'draw') {
    const failure = failureOf(operation, result);
    return { json: jsonResultOf(operation, result), text: String(valueOf(result)), failure };
  }
  throw WRONG_RESULTS;
}
