import { Option, type Command } from 'commander';
import type { ConnectOptions } from '../../../../client/api/connect-options.ts';
import { userAccessOptionsOf, withKeyspaceFlag } from '../access-flags.ts';
import { withGroupFlags, type GroupFlags } from '../arguments.ts';

/** The flags of every command that reads or writes counters. */
export type CounterFlags = GroupFlags & {
  readonly lineage: string;
  readonly clusterId: string;
  readonly position?: string;
  readonly exactlyOnce?: boolean;
};

/** Declares the group flags, `--keyspace`, `--lineage`, `--position` and `--cluster-id`. */
export function withCounterFlags(command: Command, timeoutMs: number): Command {
  const lineage = new Option(
    '--lineage <path>',
    "the newest lineage that you know, which identifies the group's history and changes " +
      'with a recovery; servers with an older or unrelated lineage are rejected',
  );
  const cluster = new Option('--cluster-id <id>', 'cluster that the servers must belong to');
  const position = new Option(
    '--position <position>',
    'commit position that a client has seen; the command fails if the group has lost it',
  );
  return withKeyspaceFlag(withGroupFlags(command, timeoutMs))
    .addOption(position)
    .addOption(lineage.env('ATOMIC_LINEAGE').default('', 'that of the first server that responds'))
    .addOption(cluster.env('ATOMIC_CLUSTER_ID').default('', 'any'));
}

/** Declares `--exactly-once` and `--no-exactly-once`. The help shows the one that has an effect. */
export function withExactlyOnceFlags(command: Command, isDefault: boolean): Command {
  const on = new Option('--exactly-once', 'retry writes without applying them twice');
  const off = new Option('--no-exactly-once', 'do not retry a write whose outcome is unknown');
  return command
    .addOption(on.default(isDefault).hideHelp(isDefault))
    .addOption(off.hideHelp(!isDefault));
}

export function connectOptionsOf(flags: CounterFlags): ConnectOptions {
  const {
    conf: servers,
    group,
    timeoutMs,
    lineage,
    position,
    clusterId,
    exactlyOnce = false,
  } = flags;
  const options = { servers, group, timeoutMs, lineage, position, clusterId, exactlyOnce };
  return { ...options, ...userAccessOptionsOf(flags) };
}
