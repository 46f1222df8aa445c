import process from 'node:process';
import { Command, Option } from 'commander';
import { PERMITS_MAX } from '../../../../common/counters/locks.ts';
import { DEFAULT_TIMEOUT_MS } from '../../../../client/api/connect-options.ts';
import { AtomicError, connect } from '../../../../client/index.ts';
import { DEFAULT_LOCK_TTL_MS } from '../../../../client/locks/locks.ts';
import { ExitError, EXIT } from '../../exit-code.ts';
import { Job } from '../../job/job.ts';
import { printableName, type Terminal } from '../../terminal.ts';
import { wholeNumber } from '../arguments.ts';
import { withAction, type Run } from './client-action.ts';
import { connectOptionsOf, withCounterFlags, type CounterFlags } from './counter-flags.ts';
import { duration, parseName } from './operation-syntax.ts';

type LockFlags = CounterFlags & {
  readonly ttl: number;
  readonly wait?: number;
  readonly permits?: number;
  readonly shared?: boolean;
  readonly owner?: string;
};

/** The time from SIGTERM to SIGKILL. It is half of what is left when a lock's signal aborts. */
const GRACE_SHARE = 0.05;
const GRACE_MS_MAX = 10_000;

const USAGE = 'expected one name, then -- and a command: atomic lock NAME -- COMMAND';

const HELP = `
The command runs without a shell, with ATOMIC_LOCK_FENCE and ATOMIC_LOCK_TOKEN.
The signals INT, QUIT, TERM, HUP, USR1 and USR2 are passed on to it. At a Linux
terminal, INT and QUIT reach it only from the keyboard. If signal N ends the
command or the wait, the exit code is 128 + N.

If the lock is lost or atomic is killed, the command and its descendants get
SIGTERM. SIGKILL follows after 5 % of the TTL, or after 10 s if that is sooner.
Outside Linux, only the command's process group is stopped. atomic cannot stop
another user's processes or a daemon's containers, or anything while it is
paused. If the command exits, its background processes run on without the lock.

atomic lock needs /bin/sh. The command has /dev/tty only on Linux, and if the
input of atomic is a terminal. Node undoes nohup, so use setsid instead.`;

/**
 * Creates `atomic lock`. It needs the process's arguments, because commander drops `--`.
 *
 * @throws ExitError if they call it with a command that does not follow `--`.
 */
export function lockCommand(terminal: Terminal, argv: readonly string[]): Command {
  const ttl = new Option('--ttl <duration>', 'how long the lock lasts without a renewal');
  const command = new Command('lock')
    .description('Wait for a lock, and run a command while holding it.')
    .usage('[options] <name> -- <command>')
    .argument('<name>', 'name of the lock', parseName)
    .argument(
      '[command...]',
      'the command to run; it gets the fencing number in ATOMIC_LOCK_FENCE, and is stopped if ' +
        'the lock is lost',
    )
    .addOption(ttl.argParser(duration).default(DEFAULT_LOCK_TTL_MS, '30s'))
    .option('--wait <duration>', 'give up after this time; 0 tries once (default: never)', waitOf)
    .option('--permits <n>', 'allow this many holders (default: 1)', wholeNumber(1, PERMITS_MAX))
    .option('--shared', 'allow other shared holders, but no exclusive one')
    .option('--owner <name>', 'your name in the list of holders (default: HOST:PID)')
    .addHelpText('after', HELP);
  withCounterFlags(command, DEFAULT_TIMEOUT_MS);
  // The output is the command's.
  command.options.find(({ long }) => long === '--json')?.hideHelp();
  if (argv[0] === command.name()) checkSeparator(argv.slice(1), command.options);
  return command.action(async (name: string, words: string[]) => {
    if (argv.indexOf('--') !== argv.length - words.length - 1 || (words[0] ?? '') === '') {
      throw new ExitError(USAGE, EXIT.badInput);
    }
    terminal.setExitCode(await runWithLock(name, words, command.opts<LockFlags>()));
  });
}

/** Creates `atomic unlock`. */
export function unlockCommand(terminal: Terminal): Command {
  const command = new Command('unlock')
    .description('Release a lock that another process holds.')
    .argument('<token>', "the holder's token, as listed by `atomic reservations NAME`", parseName);
  const run: Run = async (client) => {
    const [token = ''] = command.args;
    const applied = await client.unlock(token);
    const message = `the token ${printableName(token)} holds no lock; list the tokens with atomic reservations NAME`;
    const failure = applied ? undefined : new ExitError(message, EXIT.mismatch);
    return { json: { token, applied }, text: undefined, failure };
  };
  return withAction(command, terminal, run, () => 'repeating the command is safe');
}

/**
 * Rejects a second operand before `--`. Commander would take that command's flags as ours, so
 * `atomic lock k df -h` would print our help and succeed.
 */
function checkSeparator(args: readonly string[], options: readonly Option[]): void {
  let operands = 0;
  for (let at = 0; at < args.length; at += 1) {
    const argument = args[at] ?? '';
    if (argument.startsWith('-')) {
      const [flag] = argument.split('=');
      const option = options.find(({ long, short }) => flag === long || flag === short);
      // This is `--`, or a flag for which commander has a better response.
      if (option === undefined) return;
      if (option.required && flag === argument) at += 1;
    } else {
      operands += 1;
      if (operands > 1) throw new ExitError(USAGE, EXIT.badInput);
    }
  }
}

/** Returns the exit code. @throws ExitError */
async function runWithLock(name: string, words: string[], flags: LockFlags): Promise<number> {
  const { ttl: ttlMs, wait: waitMs, permits, shared, owner } = flags;
  // The command reports a lost lock itself, so Node must not print the client's warning too.
  process.removeAllListeners('warning');
  using job = new Job(words, Math.min(ttlMs * GRACE_SHARE, GRACE_MS_MAX));
  await using client = connect({ ...connectOptionsOf(flags), exactlyOnce: true });
  try {
    const options = { ttlMs, waitMs, permits, shared, owner, signal: job.interrupted };
    return await client.withLock(name, options, ({ fence, token, signal }) => {
      const env = { ...process.env, ATOMIC_LOCK_FENCE: String(fence), ATOMIC_LOCK_TOKEN: token };
      return job.run({ env, marker: `ATOMIC_LOCK_TOKEN=${token}`, stop: signal });
    });
  } catch (error) {
    if (!(error instanceof AtomicError) || error.code === 'invalidArgument') throw error;
    if (error.code === 'cancelled') job.interrupted.throwIfAborted();
    if (error.code === 'lockLost') throw new ExitError(error.message, EXIT.lockLost);
    const isTaken = error.code === 'lockNotGranted';
    throw new ExitError(error.message, isTaken ? EXIT.lockNotGranted : EXIT.lockFailed);
  }
}

function waitOf(text: string): number {
  return /^0(ms|s)?$/.test(text) ? 0 : duration(text);
}
