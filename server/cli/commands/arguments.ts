import { InvalidArgumentError, Option, type Command } from 'commander';
import { INT64_MAX, INT64_MIN } from '../../../proto/counters/operation.ts';
import { LAYOUTS, wordsOf } from '../../../proto/counters/operations/table.ts';
import { DEFAULT_GROUP } from '../../../client/atomic-client.ts';
import type { ClientTls } from '../../../client/connection/tls.ts';

/** Boolean flags. gflags also accepts them as --flag=true and --noflag. */
const SWITCHES: ReadonlySet<string> = new Set([
  'json',
  'log-each-request',
  'exactly-once',
  'verify',
  'add',
  'allow-stale',
  ...LAYOUTS.flatMap(({ clientFields }) => clientFields)
    .filter(({ kind }) => kind === 'boolean')
    .map(({ name }) => flagOf(name)),
]);

/** Addresses of the servers that `npm start` runs. */
export const LOCAL_SERVERS = '127.0.0.1:8300,127.0.0.1:8301,127.0.0.1:8302';

/**
 * Converts gflags syntax (`--new_peers`, `-new-peers=x`, `--noverify`) to the flags that the
 * commands declare. Other arguments, including negative numbers and all after `--`, are unchanged.
 */
export function argumentsOf(argv: readonly string[]): string[] {
  const end = argv.includes('--') ? argv.indexOf('--') : argv.length;
  return [...argv.slice(0, end).flatMap(convertArgument), ...argv.slice(end)];
}

function convertArgument(argument: string): string[] {
  const short = /^-([a-z])=(.*)$/s.exec(argument);
  if (short !== null) return [`-${short[1] ?? ''}`, short[2] ?? ''];
  const match = /^--?([a-z][a-z0-9_-]+)(=.*)?$/s.exec(argument);
  const name = match?.[1]?.replaceAll('_', '-');
  if (name === undefined) return [argument];
  return switchOf(name, match?.[2]?.slice(1)) ?? [`--${name}${match?.[2] ?? ''}`];
}

/** Returns `[--name]` for a true boolean flag, `falseSwitch` for a false one, else undefined. */
function switchOf(name: string, value: string | undefined): string[] | undefined {
  if (name.startsWith('no') && SWITCHES.has(name.slice(2))) return falseSwitch(name.slice(2));
  if (!SWITCHES.has(name)) return undefined;
  if (value === undefined || /^(true|1|yes|t|y)$/.test(value)) return [`--${name}`];
  if (/^(false|0|no|f|n)$/.test(value)) return falseSwitch(name);
  throw new InvalidArgumentError(`--${name}: expected true or false, got "${value}"`);
}

/** Only `--exactly-once` can be true by default, so the other flags have no negated form. */
function falseSwitch(name: string): string[] {
  return name === 'exactly-once' ? ['--no-exactly-once'] : [];
}

/** Returns the name of an operation's field on the command line: `ttl` for `ttlMs`. */
export function flagOf(field: string): string {
  return wordsOf(field.replace(/(Ms|Value)$/, ''), '-');
}

/** Parses a signed 64-bit integer argument. */
export function int64(text: string): bigint {
  if (!/^[+-]?\d{1,30}$/.test(text)) {
    throw new InvalidArgumentError('expected a whole number.');
  }
  const value = BigInt(text.replace(/^\+/, ''));
  if (value < INT64_MIN || value > INT64_MAX) {
    throw new InvalidArgumentError(`the value is outside int64 (${INT64_MIN} to ${INT64_MAX}).`);
  }
  return value;
}

/** Returns a parser for integers from `min` to `max`, inclusive. */
export function wholeNumber(min: number, max = 2 ** 31 - 1): (text: string) => number {
  return (text) => {
    const value = /^-?\d{1,15}$/.test(text) ? Number(text) : NaN;
    if (value >= min && value <= max) return value;
    throw new InvalidArgumentError(`expected a whole number from ${min} to ${max}.`);
  };
}

/** Parses a non-negative number of seconds with up to three decimals. */
export function seconds(text: string): number {
  const value = /^\d{1,9}(\.\d{1,3})?$/.test(text) ? Number(text) : NaN;
  if (value >= 0 && value < 2_000_000) return value;
  throw new InvalidArgumentError('expected seconds from 0 to 2000000.');
}

/** TLS flags of every command that calls servers. */
export type TlsFlags = {
  readonly tlsPath: string;
  readonly tlsServerNames: string;
  readonly tlsMode: 'prefer' | 'require';
};

/** Flags of every command that calls a group. */
export type GroupFlags = TlsFlags & {
  readonly conf: string;
  readonly group: string;
  readonly timeoutMs: number;
  readonly json?: boolean;
};

/** Declares `--auth-secret-file` for administrative commands. */
export function withSecretFlag(command: Command): Command {
  const secret = new Option(
    '--auth-secret-file <file>',
    "file with the cluster's shared secret, if the servers require one",
  );
  return command.addOption(secret.env('ATOMIC_AUTH_SECRET_FILE').default('', 'none'));
}

/** Creates `--conf`, which defaults to ATOMIC_CONF (set inside the pods). */
export function confOption(description: string): Option {
  return new Option('--conf <peers>', description).env('ATOMIC_CONF');
}

/** Declares `--tls-path`, `--tls-server-names` and `--tls-mode`. */
export function withTlsFlags(command: Command): Command {
  const path = new Option('--tls-path <folder>', 'directory with tls.crt, tls.key and ca.crt');
  const names = new Option(
    '--tls-server-names <names>',
    "names expected in the servers' certificates",
  );
  const mode = new Option('--tls-mode <mode>', 'prefer also accepts servers without TLS');
  return command
    .addOption(path.env('ATOMIC_TLS_PATH').default('', 'no encryption'))
    .addOption(names.env('ATOMIC_TLS_SERVER_NAMES').default('', 'the hosts in --conf'))
    .addOption(mode.env('ATOMIC_TLS_MODE').choices(['prefer', 'require']).default('require'));
}

/** Returns the TLS settings from the flags, or undefined for plaintext. */
export function tlsOf({ tlsPath, tlsServerNames, tlsMode }: TlsFlags): ClientTls | undefined {
  if (tlsPath === '') return undefined;
  return { folder: tlsPath, serverNames: tlsServerNames, mode: tlsMode };
}

/** Creates `--group`, which defaults to `DEFAULT_GROUP`. */
export function groupOption(): Option {
  return new Option('--group <name>', 'name of the group').default(DEFAULT_GROUP);
}

/** Declares `--conf`, `--group`, `--timeout-ms`, `--json` and the TLS flags. */
export function withGroupFlags(command: Command, timeoutMs: number): Command {
  return withTlsFlags(command)
    .addOption(confOption('comma-separated servers of the group').default(LOCAL_SERVERS))
    .addOption(groupOption())
    .option('--timeout-ms <ms>', 'timeout of each operation', wholeNumber(1), timeoutMs)
    .option('--json', 'print JSON');
}
