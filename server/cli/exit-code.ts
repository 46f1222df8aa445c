import type { CommanderError } from 'commander';
import { AtomicError } from '../../client/errors/atomic-error.ts';
import { MembershipError } from '../../client/errors/membership-error.ts';
import { messageOf } from '../../common/model/error.ts';

/** Exit codes of the commands, as listed by `--help`. */
export const EXIT = {
  done: 0,
  otherFailure: 1,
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
  1    failed in another way; see the message
  2    invalid arguments; nothing changed
  3    failed and had no effect
  4    failed and may have taken effect
  5    a condition failed and nothing changed: the counter has another value (cas, delete,
       test), exists (exchange --if-absent) or does not exist (expire, ttl), the
       reservation does not exist (settle, extend, unlock), or the event was already
       counted, with other keys (--once)
  7    a bound or a rate would be exceeded, and nothing changed (add, decr, draw, reserve,
       throttle)
  74   the disk is corrupt, or may lack the end of its log (admin inspect, admin get_replica)
  110  timed out (test)
  123  the lock was lost (lock, which otherwise exits with its command's code)
  124  the lock was not granted within --wait (lock)
  125  asking for the lock failed (lock)
  126  the command cannot be run (lock)
  127  the command was not found (lock)
  130  interrupted (list, copy), or interrupted twice
  255  as in braft: failed or invalid arguments (test; admin add_peer, remove_peer,
       change_peers, reset_peer, snapshot, transfer_leader); unexpected counter value (count)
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

type Failure = { readonly message: string; readonly exitCode: number };

/** The commands of braft_cli, and braft's atomic_test. Scripts expect 255 if they fail. */
const BRAFT_COMMAND =
  /^(test|(add|remove)_peer|change_peers|reset_peers?|snapshot|transfer_leader)$/;
const READING_COMMAND = /^(get_.*|list_.*|status|top|monitor)$/;
/** A call of these commands can fail after an earlier one has made a change. */
const MULTI_STEP_COMMAND = /^(bootstrap|remove_learner|copy)$/;

/** Returns the command that these arguments name, such as `get` or `add_peer`. */
export function commandNameOf([first = '', ...rest]: readonly string[]): string {
  if (first !== 'admin') return first;
  const names = rest.map((word) => word.replaceAll('-', '_'));
  // A flag before the command is an error, whose exit code still depends on the command.
  const isFlagFirst = rest[0]?.startsWith('-') === true;
  return (isFlagFirst ? names.find((name) => BRAFT_COMMAND.test(name)) : names[0]) ?? '';
}

/** Returns the message and exit code for an error of `command`, such as `get` or `add_peer`. */
export function describeFailure(error: unknown, command: string): Failure {
  const failure = failureOf(error, command);
  return BRAFT_COMMAND.test(command) ? { ...failure, exitCode: EXIT.braftFailure } : failure;
}

function failureOf(error: unknown, command: string): Failure {
  if (error instanceof ExitError) return { message: error.message, exitCode: error.exitCode };
  if (error instanceof MembershipError) return membershipFailureOf(error, command);
  if (!(error instanceof AtomicError)) {
    return { message: messageOf(error), exitCode: EXIT.otherFailure };
  }
  const { message, code, outcome } = error;
  if (code === 'invalidArgument' || code === 'requestIdReused') {
    return { message, exitCode: EXIT.badInput };
  }
  if (code === 'alreadyCounted') return { message, exitCode: EXIT.mismatch };
  if (outcome === 'unknown') {
    const hint = 'it may have taken effect or may do so later, so a retry could apply it twice';
    return { message: `${message}; ${hint}`, exitCode: EXIT.unknownOutcome };
  }
  return { message, exitCode: EXIT.failed };
}

function membershipFailureOf(error: MembershipError, command: string): Failure {
  const { message, code, outcome, cause } = error;
  // Without a cause, the client has rejected the arguments before it called a server.
  if (code === 'EINVAL' && cause === undefined) return { message, exitCode: EXIT.badInput };
  if (READING_COMMAND.test(command)) return { message, exitCode: EXIT.failed };
  if (code === 'ECATCHUP') {
    const hint =
      'check that the leader can reach it, and that its disk is empty or belongs to this group';
    return { message: `${message}; ${hint}`, exitCode: EXIT.failed };
  }
  if (outcome === 'unknown') {
    const hint = 'it may have taken effect or may do so later, so check before you retry';
    return { message: `${message}; ${hint}`, exitCode: EXIT.unknownOutcome };
  }
  return { message, exitCode: MULTI_STEP_COMMAND.test(command) ? EXIT.otherFailure : EXIT.failed };
}

/** Returns commander's message without its prefix and final period. */
export function usageText(error: CommanderError): string {
  return error.message
    .replace(/^error: (command-)?/, '')
    // The value of a misspelled flag may be a password.
    .replace(/^(unknown option '[^=]*)=.*'/s, "$1'")
    .replace(/ is invalid( for argument '\w+')?\. /, ' is invalid$1: ')
    .replace(/\.$/, '');
}
