import type { CommanderError } from 'commander';
import { AtomicError } from '../../client/errors/atomic-error.ts';
import { MembershipError } from '../../client/errors/membership-error.ts';
import { messageOf } from '../../common/model/error.ts';

/** Exit codes of the commands, as listed by `--help`. */
export const EXIT = {
  done: 0,
  badInput: 2,
  failed: 3,
  unknownOutcome: 4,
  mismatch: 5,
  outOfBounds: 7,
  diskDamaged: 74,
  timedOut: 110,
  lockLost: 123,
  lockNotGranted: 124,
  lockFailed: 125,
  commandNotRun: 126,
  commandNotFound: 127,
  interrupted: 130,
  braftFailure: 255,
} as const;

export const EXIT_CODES_HELP = `
Exit codes:
  0    success
  2    invalid arguments; nothing changed
  3    failed and had no effect
  4    failed and may have taken effect
  5    a condition failed and nothing changed: the counter has another value (cas, delete,
       test), exists (exchange --if-absent) or does not exist (expire, ttl), or the
       reservation does not exist (settle, extend, unlock)
  7    a bound or a rate would be exceeded, and nothing changed (add, decr, reserve, throttle)
  74   the disk is corrupt, or may lack the end of its log (admin inspect, admin get_replica)
  110  timed out (test)
  123  the lock was lost (lock, which otherwise exits with its command's code)
  124  the lock was not granted within --wait (lock)
  125  asking for the lock failed (lock)
  126  the command cannot be run (lock)
  127  the command was not found (lock)
  130  interrupted (list, copy), or interrupted twice
  255  failed or invalid arguments (admin, test); unexpected counter value (count)
`;

/** A command failure that is printed as one line, without a stack trace. */
export class ExitError extends Error {
  override readonly name = 'ExitError';
  readonly exitCode: number;

  constructor(message: string, exitCode: number) {
    super(message);
    this.exitCode = exitCode;
  }
}

/** Returns the message and exit code for a failed command. Rethrows unexpected errors. */
export function describeFailure(error: unknown): {
  readonly message: string;
  readonly exitCode: number;
} {
  if (error instanceof ExitError) return error;
  if (error instanceof MembershipError) {
    return { message: `${error.code}: ${error.message}`, exitCode: EXIT.braftFailure };
  }
  if (!(error instanceof AtomicError)) throw error;
  const { message, code, outcome } = error;
  if (code === 'invalidArgument' || code === 'requestIdReused') {
    return { message, exitCode: EXIT.badInput };
  }
  if (outcome === 'unknown') {
    const hint = 'it may have taken effect or may do so later, so a retry could apply it twice';
    return { message: `${message}; ${hint}`, exitCode: EXIT.unknownOutcome };
  }
  return { message, exitCode: EXIT.failed };
}

/** Returns commander's message without its prefix and final period. */
export function usageText(error: CommanderError): string {
  return (
    error.message
      .replace(/^error: (command-)?/, '')
      // The value of a misspelled flag may be a password.
      .replace(/^(unknown option '[^=]*)=.*'/s, "$1'")
      .replace(/ is invalid( for argument '\w+')?\. /, ' is invalid$1: ')
      .replace(/\.$/, '')
  );
}

/** Runs the admin command `name` and reports a failure as braft_cli does. */
export async function withCommandError<T>(name: string, run: () => Promise<T>): Promise<T> {
  try {
    return await run();
  } catch (error) {
    throw new ExitError(`Fail to ${name} : ${messageOf(error)}`, EXIT.braftFailure);
  }
}
