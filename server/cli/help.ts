import type { Command } from 'commander';

/** The help of a command that has subcommands. */
type Overview = {
  /** The names of the subcommands under each heading, in the order in which they are listed. */
  readonly groups: Readonly<Record<string, readonly string[]>>;
  readonly examples: string;
};

export const ATOMIC_HELP: Overview = {
  groups: {
    Counters: [
      'get',
      'set',
      'add',
      'decr',
      'draw',
      'exchange',
      'cas',
      'delete',
      'list',
      'transaction',
    ],
    Expiry: ['expire', 'ttl'],
    'Rate limits and reservations': ['throttle', 'reserve', 'settle', 'extend', 'reservations'],
    Locks: ['lock', 'unlock'],
    Troubleshooting: ['describe', 'top', 'monitor', 'usage'],
    Administration: ['status', 'admin', 'copy'],
    'Benchmarks and tests': ['bench', 'count', 'test'],
    Help: ['completion'],
  },
  examples: `
  # Count a visit. The default servers are on this machine; --conf names others.
  atomic incr visits
  atomic get visits --conf=127.0.0.1:8300

  # Sell 2 of 100 seats, unless too few are left.
  atomic set seats 100
  atomic decr seats 2 --min 0

  # Change two counters together, or neither.
  atomic transaction 'decr seats --min 0' 'incr sold'

  # Hold 40 of a quota of 100, and then charge the 25 that were used.
  atomic reserve quota 40 100 --ttl 10m --id job-1
  atomic settle job-1 25

  # Run a command while holding a lock.
  atomic lock report -- echo working

  # Show the arguments and flags of a command.
  atomic throttle --help`,
};

export const ADMIN_HELP: Overview = {
  groups: {
    Inspection: ['list_peers', 'get_leader', 'get_status', 'get_replica', 'inspect'],
    Membership: ['bootstrap', 'add_peer', 'remove_peer', 'change_peers'],
    Learners: ['add_learner', 'promote_learner', 'remove_learner'],
    Maintenance: ['transfer_leader', 'vote', 'snapshot', 'readonly'],
    Backups: ['backup', 'restore', 'list_backups', 'find_backup'],
    'Backup destinations': ['check_destination', 'get_owner', 'retire_destination'],
    Recovery: ['reset_peer', 'join_fresh', 'move_aside', 'stage_backup'],
    'Users and their data': [
      'hash_password',
      'list_keyspaces',
      'delete_keyspace',
      'list_reservations',
    ],
    Sequences: [
      'list_sequences',
      'take_ranges',
      'grant_range',
      'close_sequences',
      'set_sequence',
      'delete_sequence',
    ],
  },
  examples: `
  # List the members. The default servers are on this machine; --conf names others.
  atomic admin list_peers

  # Add a running server that has an empty disk, and remove it again.
  atomic admin add_peer --conf=127.0.0.1:8300 --peer=127.0.0.1:8303
  atomic admin remove_peer --conf=127.0.0.1:8300 --peer=127.0.0.1:8303

  # Save a backup, and restore it into a new data directory.
  atomic admin backup --conf=127.0.0.1:8300 --to=backup-1
  atomic admin restore --from=backup-1 --data-path=restored --restore-id=first

  # Show the flags of a command.
  atomic admin reset_peers --help`,
};

/** Adds subcommands to `parent`, whose help then lists them by task and shows the examples. */
export function addGroupedCommands(
  parent: Command,
  commands: readonly Command[],
  { groups, examples }: Overview,
): Command {
  const order = Object.values(groups).flat();
  const positionOf = (command: Command): number => order.indexOf(command.name());
  for (const command of commands.toSorted((a, b) => positionOf(a) - positionOf(b))) {
    for (const [heading, names] of Object.entries(groups)) {
      if (names.includes(command.name())) command.helpGroup(`${heading}:`);
    }
    parent.addCommand(command);
  }
  return parent
    .commandsGroup('Help:')
    .helpCommand('help [command]', 'Print the arguments and flags of a command.')
    .configureHelp({ subcommandTerm: (command) => listedNamesOf(command).join(', ') })
    .addHelpText('after', `\nExamples:${examples}`);
}

/** Omits the spellings with hyphens, so that the descriptions fit into 80 columns. */
function listedNamesOf(command: Command): string[] {
  return [command.name(), ...command.aliases().filter((alias) => !alias.includes('-'))];
}
