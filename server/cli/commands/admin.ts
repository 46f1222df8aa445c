import { Command, Option } from 'commander';
import { ExitError, EXIT } from '../exit-code.ts';
import { bootstrapGroup } from '../../../client/admin/bootstrap-group.ts';
import {
  addAndConfirm,
  removeAndConfirm,
  removeLearnerAndConfirm,
  transferAndConfirm,
  voteAndConfirm,
} from '../../../client/admin/confirmations.ts';
import type { MembershipClientOptions } from '../../../client/admin/admin-calls.ts';
import {
  MembershipClient,
  type MembershipChange,
} from '../../../client/admin/membership-client.ts';
import { MembershipError } from '../../../client/errors/membership-error.ts';
import { addGroupedCommands, ADMIN_HELP } from '../help.ts';
import { jsonOf, type Terminal } from '../terminal.ts';
import {
  accessOptionsOf,
  withAccessFlags,
  type AccessFlags,
  type ServersFallback,
} from './access-flags.ts';
import { groupOption, wholeNumber } from './arguments.ts';
import { toPeerId, shortPeerIds } from '../../../common/model/peer-id.ts';
import { backupCommand } from './backup/backup.ts';
import { withKeyspaceNotice } from './keyspace-notice.ts';
import { hashPasswordCommand } from './members/hash-password.ts';
import { inspectCommand } from './members/inspect.ts';
import { deleteKeyspaceCommand, listKeyspacesCommand } from './members/keyspaces.ts';
import { exitCodeOf, replicaText } from './members/replica-text.ts';
import { resetPeer } from './members/reset-peer.ts';
import { checkDestinationCommand } from './backup/check-destination.ts';
import { findBackupCommand } from './backup/find-backup.ts';
import { listBackupsCommand } from './backup/list-backups.ts';
import { moveAsideCommand } from './backup/move-aside.ts';
import { getOwnerCommand, retireDestinationCommand } from './backup/owner.ts';
import { listReservationsCommand } from './counters/reservations.ts';
import { restoreCommand } from './backup/restore.ts';
import { sequenceCommands } from './backup/sequences.ts';
import { stageBackupCommand } from './backup/stage-backup.ts';

type FlagName = 'group' | 'conf' | 'peer' | 'newPeers' | 'mode' | 'clusterId' | 'incarnation';

/** A command may read only the flags of `FlagName` that it needs. */
type AdminFlags = AccessFlags &
  Readonly<Record<Exclude<FlagName, 'conf'>, string>> & {
    readonly conf?: string;
    readonly timeoutMs: number;
    readonly maxRetry: number;
    readonly json?: boolean;
    readonly discardHistory?: boolean;
  };

/** An admin command with its required flags. */
type AdminCommand = {
  readonly description: string;
  readonly aliases?: readonly string[];
  readonly needs: readonly FlagName[];
  /** Whether --new-peers can be given instead of --peer. */
  readonly acceptsNewPeers?: true;
  /** Whether the group must be named, instead of defaulting to the local servers. */
  readonly canLoseData?: true;
  /** Optional flags without a value, as usage and description. */
  readonly switches?: readonly (readonly [string, string])[];
  /** Runs the command and returns its output as JSON and, optionally, as text. */
  readonly run: (
    client: MembershipClient,
    flags: AdminFlags,
    terminal: Terminal,
  ) => Promise<Report>;
};

type Report = {
  readonly text?: string;
  readonly warning?: string;
  readonly json: object;
  readonly exitCode?: number;
};

const silent = (): Report => ({ json: { done: true } });

const UNCHANGED =
  'the voters did not change; unless an earlier attempt made this change, compare the spelling ' +
  'of the peers with list_peers';

const ALREADY_VOTER =
  'the peer was already a voter, so the voters did not change; the leader replicates to it ' +
  'without add_peer, and atomic status shows whether it has caught up';

const BOOTSTRAP_OUTCOMES = {
  created: 'created the group',
  completed: 'the group had one voter, and now has all of --new-peers',
  unchanged: 'the group already exists',
} as const;

/** The text is braft's, which says "changed" even if the voters are the same. */
function changed(group: string, change: MembershipChange, warning = UNCHANGED): Report {
  const { oldPeers, newPeers } = change;
  const isSame = oldPeers.toSorted().join() === newPeers.toSorted().join();
  return {
    text: `Configuration of replication group \`${group}' changed from ${oldPeers.join(',')} to ${newPeers.join(',')}`,
    ...(isSame && { warning }),
    json: change,
  };
}

const COMMANDS: Readonly<Record<string, AdminCommand>> = {
  add_peer: {
    description: 'Add a voter; waits until it has caught up and the change is committed.',
    needs: ['group', 'peer', 'conf'],
    run: async (client, { group, peer }) =>
      changed(group, await addAndConfirm(client, peer), ALREADY_VOTER),
  },
  remove_peer: {
    description: 'Remove a voter. Fails if --peer is not a voter.',
    needs: ['group', 'peer', 'conf'],
    canLoseData: true,
    run: async (client, { group, peer }) => changed(group, await removeAndConfirm(client, peer)),
  },
  change_peers: {
    description: 'Replace the voters with --new-peers, in one change.',
    needs: ['group', 'conf', 'newPeers'],
    canLoseData: true,
    run: async (client, { group, newPeers }) => changed(group, await client.changePeers(newPeers)),
  },
  reset_peer: {
    // braft_cli uses the singular, and braft's API the plural.
    aliases: ['reset_peers'],
    description:
      'Force a new list of voters on one member, after the group has lost its majority. ' +
      'Acknowledged writes that the member has not received are lost.',
    needs: ['group', 'peer', 'newPeers'],
    switches: [
      ['--allow-empty', 'also reset an empty disk, which may start a group without data'],
      ['--yes', 'do not ask for confirmation on a terminal'],
    ],
    run: (client, flags, terminal) => resetPeer(client, flags, clientOptionsOf(flags), terminal),
  },
  snapshot: {
    description: 'Take a snapshot on one member; waits until it is complete.',
    needs: ['group', 'peer'],
    run: (client, { peer }) => client.snapshot(peer).then(silent),
  },
  transfer_leader: {
    description:
      'Make --peer the leader, and wait until it leads. With --peer=0.0.0.0:0, the present ' +
      'leader chooses its successor.',
    needs: ['group', 'peer', 'conf'],
    run: (client, flags) =>
      transferAndConfirm(client, flags.peer, clientOptionsOf(flags)).then(silent),
  },
  get_leader: {
    description: 'Print the leader.',
    needs: ['group', 'conf'],
    run: async (client) => {
      const leader = await client.getLeader();
      return { text: shortPeerIds(leader), json: { leader } };
    },
  },
  list_peers: {
    description: 'Print the members according to the leader.',
    needs: ['group', 'conf'],
    run: async (client) => {
      const list = await client.listPeers();
      const learners = list.learners.map((peer) => `${peer} learner`);
      const leaving = list.outgoingPeers
        .filter((peer) => !list.peers.includes(peer))
        .map((peer) => `${peer} leaving`);
      return {
        text: shortPeerIds([...list.peers, ...leaving, ...learners].join('\n')),
        json: list,
      };
    },
  },
  get_status: {
    description: 'Print the status of one member.',
    needs: ['group', 'peer'],
    run: async (client, { peer }) => {
      const status = await client.getStatus(peer);
      const fields = Object.entries(status).filter(([, value]) => value !== undefined);
      const lines = fields.map(([name, value]) => `${name}: ${valueText(value)}`);
      return { text: shortPeerIds(lines.join('\n')), json: status };
    },
  },
  get_replica: {
    description: 'Verify the disk of one member and print a summary; works without a leader.',
    needs: ['group', 'peer'],
    run: async (client, { peer }) => {
      const replica = await client.getReplica(peer);
      return { text: replicaText(replica), json: replica, exitCode: exitCodeOf([replica]) };
    },
  },
  add_learner: {
    description: 'Add a learner, which receives the log but does not vote.',
    needs: ['group', 'peer', 'conf'],
    run: (client, { peer }) => client.addLearner(peer).then(silent),
  },
  remove_learner: {
    description: 'Remove a learner.',
    needs: ['group', 'peer', 'conf'],
    run: (client, { peer }) => removeLearnerAndConfirm(client, peer).then(silent),
  },
  promote_learner: {
    description: 'Promote a learner to voter.',
    needs: ['group', 'peer', 'conf'],
    run: (client, { peer }) => client.promoteLearner(peer).then(silent),
  },
  bootstrap: {
    description:
      'Create a group whose only voter is --peer, a server with an empty disk. With ' +
      '--new-peers instead, all listed servers become voters; each must be running and empty.',
    needs: ['group', 'peer', 'clusterId'],
    acceptsNewPeers: true,
    run: async (client, flags, terminal) => {
      const { peer, clusterId } = flags;
      if (Object.hasOwn(flags, 'newPeers')) {
        const onWait = (cause: string): void => {
          terminal.warn(`atomic: waiting for all servers of --new-peers: ${cause}`);
        };
        const outcome = await bootstrapGroup(flags, { ...clientOptionsOf(flags), onWait });
        return { text: BOOTSTRAP_OUTCOMES[outcome], json: { outcome } };
      }
      const incarnation = await client.bootstrap(peer, clusterId);
      return { text: incarnation, json: { incarnation } };
    },
  },
  join_fresh: {
    description:
      'Make a removed server move its data to the quarantine directory and exit. After a ' +
      'restart it has an empty disk and can be added again.',
    needs: ['group', 'peer', 'incarnation'],
    switches: [
      ['--discard-history', 'give up the writes that only this disk holds after a HistoryConflict'],
    ],
    run: (client, { peer, incarnation, discardHistory = false }) =>
      client.joinFresh(peer, incarnation, { discardHistory }).then(silent),
  },
  vote: {
    description:
      'Make one member start an election now, even if the leader is healthy; waits until it leads.',
    needs: ['group', 'peer'],
    run: (client, flags) => voteAndConfirm(client, flags.peer, clientOptionsOf(flags)).then(silent),
  },
  readonly: {
    description: 'Make one member reject (--mode on) or accept (--mode off) new log entries.',
    needs: ['group', 'peer', 'mode'],
    run: async (client, { peer, mode }) => {
      if (mode !== 'on' && mode !== 'off') {
        throw new ExitError('--mode: expected on or off', EXIT.badInput);
      }
      await client.setReadonly(peer, mode === 'on');
      return silent();
    },
  },
};

/** Flags that are declared only on the commands that require them. */
const EXTRA_FLAGS = {
  mode: ['--mode <on|off>', 'on rejects new log entries, and off accepts them again (required)'],
  clusterId: [
    '--cluster-id <id>',
    'ID of the new cluster, which is stored on its disks (required)',
  ],
  incarnation: [
    '--incarnation <id>',
    'ID of the disk whose data is moved: the "disk" line of get_replica (required)',
  ],
} as const;

/** Creates `atomic admin`, a superset of braft_cli's commands and flags. */
export function adminCommand(terminal: Terminal): Command {
  const admin = new Command('admin')
    .summary('Change members, take backups and recover a group.')
    .description(
      'Change the members of a group, take backups and recover from failures. A peer is the ' +
        'address of a server, as HOST:PORT. Commands may also be written with hyphens, such as ' +
        'add-peer. The commands and flags of braft_cli work too.',
    );
  const commands = [
    ...Object.entries(COMMANDS).map(([name, command]) => commandOf(name, command, terminal)),
    ...sequenceCommands(terminal),
    listKeyspacesCommand(terminal),
    deleteKeyspaceCommand(terminal),
    hashPasswordCommand(terminal),
    withKeyspaceNotice(listReservationsCommand(terminal), terminal, accessOptionsOf),
    backupCommand(terminal),
    listBackupsCommand(terminal),
    findBackupCommand(terminal),
    checkDestinationCommand(terminal),
    getOwnerCommand(terminal),
    retireDestinationCommand(terminal),
    restoreCommand(terminal),
    stageBackupCommand(terminal),
    moveAsideCommand(terminal),
    inspectCommand(terminal),
  ];
  for (const command of commands) {
    const names = [command.name(), ...command.aliases()].filter((name) => name.includes('_'));
    command.aliases(names.map((name) => name.replaceAll('_', '-')));
  }
  return addGroupedCommands(admin, commands, ADMIN_HELP);
}

function commandOf(
  name: string,
  {
    description,
    aliases = [],
    needs,
    acceptsNewPeers,
    canLoseData,
    switches = [],
    run,
  }: AdminCommand,
  terminal: Terminal,
) {
  const command = new Command(name)
    .aliases(aliases)
    .description(description)
    .addOption(groupOption())
    // As in braft_cli, every command accepts these two flags.
    .addOption(
      new Option(
        '--peer <peer>',
        `HOST:PORT of the target member${acceptsNewPeers === true ? '' : ' (required)'}`,
      ).hideHelp(!needs.includes('peer')),
    )
    .addOption(
      new Option(
        '--new-peers <peers>',
        `all new voters, as HOST:PORT,HOST:PORT${needs.includes('newPeers') ? ' (required)' : ''}`,
      ).hideHelp(!needs.includes('newPeers') && acceptsNewPeers !== true),
    )
    .option('--timeout-ms <ms>', 'timeout of each call; -1 disables it', wholeNumber(-1), -1)
    .option(
      '--max-retry <n>',
      'maximum retries after failures that had no effect',
      wholeNumber(0, 1_000),
      3,
    )
    .option('--json', 'print JSON');
  const forGroup: ServersFallback = canLoseData === true ? 'fail' : 'local';
  // The local servers may belong to another group than a --peer that is given alone.
  withAccessFlags(command, needs.includes('conf') ? forGroup : 'none');
  for (const [flag, [usage, text]] of Object.entries(EXTRA_FLAGS)) {
    if (needs.some((need) => need === flag)) command.option(usage, text);
  }
  for (const [usage, text] of switches) command.option(usage, text);
  return command.action(async () => {
    const flags = command.opts<AdminFlags>();
    const replacesPeer = acceptsNewPeers === true && Object.hasOwn(flags, 'newPeers');
    checkRequired(name, replacesPeer ? needs.filter((need) => need !== 'peer') : needs, flags);
    await using client = new MembershipClient(clientOptionsOf(flags));
    const report = await run(client, flags, terminal).catch(async (error: unknown) => {
      throw needs.includes('conf') ? error : await withPeerIdAdvice(error, client, flags);
    });
    if (report.warning !== undefined) terminal.warn(`atomic: warning: ${report.warning}`);
    if (flags.json === true) terminal.print(jsonOf(report.json));
    else if (report.text !== undefined) terminal.print(report.text);
    terminal.setExitCode(report.exitCode ?? EXIT.done);
  });
}

/** Behind a port mapping or an alias, the address of a server differs from that in its peer ID. */
async function withPeerIdAdvice(
  error: unknown,
  client: MembershipClient,
  { peer }: AdminFlags,
): Promise<unknown> {
  if (!(error instanceof MembershipError) || error.code !== 'ENOENT') return error;
  const found = await client.getStatusAt(peer).catch(() => undefined);
  if (found === undefined || found.peerId === toPeerId(peer)) return error;
  const id = shortPeerIds(found.peerId);
  const cause = `the server at ${peer} has the peer ID ${id}`;
  return new ExitError(`${cause}; pass --conf=${peer} --peer=${id}`, EXIT.failed);
}

function clientOptionsOf(flags: AdminFlags): MembershipClientOptions {
  return { ...flags, ...accessOptionsOf(flags) };
}

function checkRequired(name: string, needs: readonly FlagName[], flags: Partial<AdminFlags>): void {
  for (const flag of needs) {
    if ((flags[flag] ?? '') !== '') continue;
    const text = flag.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
    const hint = flag === 'incarnation' ? ', which get_replica prints in its disk line' : '';
    throw new ExitError(`${name} requires --${text}${hint}`, EXIT.badInput);
  }
}

function valueText(value: unknown): string {
  return typeof value === 'string' || typeof value === 'number' ? String(value) : jsonOf(value);
}
