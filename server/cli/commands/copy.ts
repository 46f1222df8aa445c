import { Command, Option } from 'commander';
import { endpointOf } from '../copy/endpoint.ts';
import { EXIT, ExitError } from '../exit-code.ts';
import type { Terminal } from '../terminal.ts';
import { withAccessFlags } from './access-flags.ts';
import { groupOption, wholeNumber, type GroupFlags } from './arguments.ts';
import { groupClientOf } from './members/keyspaces.ts';

type Side = 'from' | 'to';

type CopyFlags = Omit<GroupFlags, 'conf'> &
  Readonly<Record<Side, string>> &
  Readonly<Partial<Record<`${Side}Tls${'Path' | 'CaFile'}` | 'conf' | 'match', string>>> &
  Readonly<Record<'dryRun' | 'replace' | 'skipUnsupported', boolean>>;

/** Outlasts a failover, and the time that a Service needs to drop the failed member. */
const TIMEOUT_MS = 60_000;

const HELP = `
--from and --to take redis[s]://[USER:PASSWORD@]HOST[:PORT][/DATABASE].
One side must be Atomicraft. Without DATABASE, each database goes to the one
with the same number. If --from names a database, --to can name another.
ATOMIC_FROM_PASSWORD and ATOMIC_TO_PASSWORD supply a password that the URL lacks.
To copy sequences, also connect to Atomicraft's gRPC port as the administrator:
give --conf or --url, with --auth-secret-file and the --tls flags as needed.

A Redis user needs these permissions on the selected keys:
  always          +@read +info +select +time
  at the target   +@write +eval
  in a cluster    +cluster|info +cluster|nodes +cluster|slots,
                  and from Valkey 9 +cluster|getslotmigrations

The command scans the source three times: to find obstacles, to copy and to
verify. It fails if no key is selected, and never deletes keys at the target.
  Exit code 0     The target has each key with its value and expiry, and the
                  source was the same in all scans, apart from expired keys.
                  In a dry run: the first scan found no obstacle.
  2 or 3          Nothing was written.
  4 or 130        The target may have some keys. Remove the cause, and repeat.

It rejects a replica, a Sentinel, a server that is loading, and a cluster with
failed, uncovered or moving slots. It fails if Redis restarts or fails over, or
if the source evicts a key, and can fail while the source rejects writes. It
continues through a failover of Atomicraft if the URL still reaches a member.

The servers' clocks need not agree. The remaining TTLs may differ by a second,
plus the time to read them. A key that expires within a second is not copied.
A small bitmap or HyperLogLog becomes a text, on which its commands do not work.

The scans cannot notice an idle writer, or a change that is undone between two
of them. A dry run checks neither that the writers have stopped nor that the
target's user may write. The command rejects Envoy's Redis proxy, but cannot
recognize every proxy that shards keys.`;

/** Creates `atomic copy`. */
export function copyCommand(terminal: Terminal): Command {
  const command = new Command('copy')
    .summary('Copy keys from or to Redis, Valkey or Kvrocks.')
    .description(
      'Copy keys from or to Redis, Valkey or Kvrocks, and verify them. Stop their writers first.',
    )
    .addHelpText('after', HELP);
  addSideFlags(command, 'from', 'source');
  addSideFlags(command, 'to', 'target');
  command
    .option(
      '--match <pattern>',
      'copy only keys that match this pattern, such as "orders:*" (default: all)',
      once('match'),
    )
    .option('--dry-run', 'report what would happen, and write nothing', false)
    .option(
      '--replace',
      'overwrite keys that have another value at the target; a sequence is never lowered',
      false,
    )
    .option('--skip-unsupported', 'leave out the keys that cannot be copied', false)
    .option('--timeout-ms <ms>', 'how long to retry each request', wholeNumber(1), TIMEOUT_MS);
  withAccessFlags(command, 'none').addOption(groupOption());
  return command.action(async () => {
    const flags = command.opts<CopyFlags>();
    const { conf, match = '*' } = flags;
    const endpoint = (side: Side) =>
      endpointOf(side, flags[side], flags[`${side}TlsPath`], flags[`${side}TlsCaFile`]);
    const ends = { from: endpoint('from'), to: endpoint('to') };
    await using admin = conf === undefined ? undefined : groupClientOf({ ...flags, conf });
    // No other command loads the Redis client.
    const { copyKeys } = await import('../copy/copy.ts');
    await copyKeys({ ...flags, ...ends, match, admin, signal: terminal.stopSignal() }, terminal);
  });
}

function addSideFlags(command: Command, side: Side, role: string): void {
  const url = new Option(`--${side} <url>`, `URL of the Redis port of the ${role}`);
  command
    .addOption(url.env(`ATOMIC_${side.toUpperCase()}`).argParser(once(side)).makeOptionMandatory())
    .option(
      `--${side}-tls-ca-file <file>`,
      `file with the CA certificates to trust for the ${role}`,
    )
    .option(
      `--${side}-tls-path <folder>`,
      `directory with tls.crt, tls.key and ca.crt for the ${role}`,
    );
}

/** The last value would win, and the copy would succeed without the keys that the others select. */
function once(flag: string): (text: string, previous: string | undefined) => string {
  return (text, previous) => {
    if (previous === undefined) return text;
    throw new ExitError(`--${flag} is given twice; run one copy for each`, EXIT.badInput);
  };
}
