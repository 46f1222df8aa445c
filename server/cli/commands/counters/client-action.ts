import type { Command } from 'commander';
import type { WriteOptions } from '../../../../client/api/call-types.ts';
import { DEFAULT_TIMEOUT_MS } from '../../../../client/api/connect-options.ts';
import { connect, type AtomicClient } from '../../../../client/atomic-client.ts';
import { AtomicError } from '../../../../client/errors/atomic-error.ts';
import { ExitError, EXIT } from '../../exit-code.ts';
import { jsonOf, type Terminal } from '../../terminal.ts';
import {
  connectOptionsOf,
  withCounterFlags,
  withExactlyOnceFlags,
  type CounterFlags,
} from './counter-flags.ts';
import type { Report } from './operation-report.ts';
import { requestId } from './operation-syntax.ts';

type DataFlags = CounterFlags & { readonly requestId?: string; readonly once?: string };

export type Run = (client: AtomicClient, options: WriteOptions) => Promise<Report>;

const REQUEST_ID_ADVICE =
  'repeat the command with the same --request-id within the request window (2 minutes by default)';
const ONCE_ADVICE = 'repeat the command with the same --once';

export function withRequestIdFlag(command: Command): Command {
  return command.option(
    '--request-id <id>',
    'repeating the command with this ID returns the first result (for 2 minutes by default)',
    requestId,
  );
}

/**
 * Adds the connection flags, and an action that connects and prints the report of `run`.
 *
 * @param retryAdvice - says how to retry after an unknown outcome, if that needs no request ID.
 */
export function withAction(
  command: Command,
  terminal: Terminal,
  run: Run,
  retryAdvice?: () => string,
): Command {
  withExactlyOnceFlags(withCounterFlags(command, DEFAULT_TIMEOUT_MS), true);
  return command.action(async () => {
    const flags = command.opts<DataFlags>();
    const { requestId } = flags;
    const options = requestId === undefined ? {} : { requestId };
    await using client = connect(connectOptionsOf(flags));
    const { json, text, failure } = await run(client, options).catch((error: unknown) => {
      if (flags.once !== undefined) throw withRetryAdvice(error, ONCE_ADVICE);
      throw withRetryAdvice(error, requestId === undefined ? retryAdvice?.() : REQUEST_ID_ADVICE);
    });
    const output = flags.json === true ? jsonOf(json) : text;
    if (output !== undefined) terminal.print(output);
    if (failure !== undefined) throw failure;
  });
}

function withRetryAdvice(error: unknown, advice: string | undefined): unknown {
  const isUnknown = error instanceof AtomicError && error.outcome === 'unknown';
  if (!isUnknown || advice === undefined) return error;
  const message = `${error.message}; it may have taken effect: ${advice}`;
  return new ExitError(message, EXIT.unknownOutcome);
}
