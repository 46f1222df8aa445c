import { Command } from 'commander';
import { DEFAULT_TIMEOUT_MS } from '../../../../client/api/connect-options.ts';
import { DATABASES } from '../../../../common/counters/rows.ts';
import {
  followsClock,
  largest,
  remainderOf,
  ruleText,
  SEQUENCE_SET_MAX,
  uselessRuleProblem,
  type KeyPrefix,
  type RangeGrant,
  type SequenceStatus,
  type SetResult,
} from '../../../../common/counters/sequences.ts';
import { claimDestination, type Writer } from '../../../backup/owner.ts';
import {
  FailedRulesError,
  fromGroup,
  missingRules,
  takeRanges,
  type TakenRanges,
} from '../../../backup/ranges/take-ranges.ts';
import { ExitError, EXIT } from '../../exit-code.ts';
import { jsonOf, printableName, tableText, type Terminal } from '../../terminal.ts';
import { keyspaceName, type ServersFallback } from '../access-flags.ts';
import { int64, wholeNumber, withGroupFlags, type GroupFlags } from '../arguments.ts';
import { groupClientOf } from '../members/keyspaces.ts';
import {
  locationOf,
  withOwnerFlags,
  withStorageFlags,
  type StorageFlags,
} from './storage-flags.ts';
import { terminationLogOption, withTerminationLog } from './termination-log.ts';
import { shortPeerIds } from '../../../../common/model/peer-id.ts';

type TakeFlags = GroupFlags &
  StorageFlags &
  Writer & {
    readonly into: string;
    readonly clusterId?: string;
    readonly terminationLog?: string;
  };

type GrantFlags = GroupFlags & KeyPrefix & { readonly from?: bigint; readonly to: bigint };

type KeyFlags = GroupFlags & {
  readonly database: number;
  readonly keyspace: string;
  readonly key: string;
};

/** The SDK's three attempts then end before the operator replaces the Job, so that it can name the cause. */
const IDLE_TIMEOUT_MS = 7_000;
const HEADINGS = ['KEYSPACE', 'PREFIX', 'STATE', 'STEP', 'HIGHEST', 'CEILING', 'REMAINING'];

/** Creates the commands of `atomic admin` for sequences. */
export function sequenceCommands(terminal: Terminal): Command[] {
  return [listCommand, takeCommand, grantCommand, closeCommand, setCommand, deleteCommand].map(
    (create) => create(terminal),
  );
}

function commandOf(
  name: string,
  description: string,
  fallback: ServersFallback = 'local',
): Command {
  const command = new Command(name).description(description);
  return withGroupFlags(command, DEFAULT_TIMEOUT_MS, fallback);
}

function listCommand(terminal: Terminal): Command {
  const command = commandOf(
    'list_sequences',
    'Print each sequence rule, with its state and how many numbers it has left.',
  );
  return command.action(async () => {
    const flags = command.opts<GroupFlags>();
    await using client = groupClientOf(flags);
    const sequences = await client.listSequences();
    const useless = sequences.flatMap(
      (status) => uselessRuleProblem(status, status.lacksUser === true) ?? [],
    );
    for (const warning of [...missingRules(sequences), ...useless])
      terminal.warn(`atomic: warning: ${warning}`);
    const rows = sequences.map((status) => [
      printableName(status.keyspace),
      printableName(status.prefix),
      ...[status.state, status.step, status.highest, status.ceiling].map(String),
      String(remainderOf(status) ?? 'unprotected'),
    ]);
    terminal.print(flags.json === true ? jsonOf({ sequences }) : tableText([HEADINGS, ...rows]));
  });
}

function takeCommand(terminal: Terminal): Command {
  const description =
    'Give a new range of numbers to each sequence rule that needs one, after recording the ' +
    'range in the backup destination. Without Kubernetes, run it regularly. It is safe to ' +
    'run several at once.';
  const command = withOwnerFlags(withStorageFlags(commandOf('take_ranges', description)))
    .requiredOption('--into <location>', "the group's backup destination, as s3://BUCKET/PREFIX")
    .option('--cluster-id <id>', 'fail unless the group has this cluster ID')
    .addOption(terminationLogOption());
  return command.action(async () => {
    const flags = command.opts<TakeFlags>();
    const report = ({ grants, warnings }: TakenRanges): void => {
      for (const warning of warnings) terminal.warn(`atomic: warning: ${warning}`);
      const text = grants.map(grantText).join('\n') || 'No sequence needs a range';
      terminal.print(flags.json === true ? jsonOf({ grants }) : text);
    };
    try {
      report(
        await withTerminationLog(flags.terminationLog, () => take(flags, terminal.stopSignal())),
      );
    } catch (error) {
      if (error instanceof FailedRulesError && error.taken.grants.length > 0) report(error.taken);
      throw error;
    }
  });
}

async function take(
  flags: TakeFlags,
  signal: AbortSignal,
): Promise<TakenRanges & { readonly location: string }> {
  if (!flags.into.startsWith('s3://')) {
    throw new ExitError(
      '--into: ranges must outlive every volume; give s3://BUCKET/PREFIX',
      EXIT.badInput,
    );
  }
  await using client = groupClientOf(flags);
  if (flags.clusterId !== undefined) {
    const leader = await fromGroup(client.getLeader());
    const { clusterId } = await fromGroup(client.getStatus(leader));
    if (clusterId !== flags.clusterId) {
      const found = `${shortPeerIds(leader)} belongs to cluster ${clusterId}`;
      throw new Error(
        `${found}, but ${flags.clusterId} was expected; check --conf and --cluster-id`,
      );
    }
  }
  using destination = await locationOf(flags.into, flags, signal, IDLE_TIMEOUT_MS);
  const { folder } = destination;
  await claimDestination(folder, flags);
  return { ...(await takeRanges(client, folder)), location: folder.location };
}

function grantCommand(terminal: Terminal): Command {
  const description =
    'Give a sequence rule a range of numbers while the backup destination is down. Until ' +
    'take_ranges has recorded the range, a loss of data can repeat its numbers.';
  const command = commandOf('grant_range', description, 'fail')
    .requiredOption('--keyspace <name>', 'the keyspace of the rule', keyspaceName)
    .requiredOption('--prefix <text>', 'the prefix of the rule')
    .option(
      '--from <n>',
      'the range starts above this number, which must not be below any number that was ever ' +
        'issued; required for a closed rule',
      int64,
    )
    .requiredOption('--to <n>', 'the last number of the range', int64);
  return command.action(async () => {
    const flags = command.opts<GrantFlags>();
    await using client = groupClientOf(flags);
    const grant = grantOf(flags, await client.listSequences());
    if (!(await client.grantRange(grant))) {
      const cause = 'the rule has changed meanwhile, so nothing was granted';
      throw new ExitError(`${cause}; see list_sequences`, EXIT.failed);
    }
    terminal.print(flags.json === true ? jsonOf(grant) : grantText(grant));
  });
}

/** The clock's fencing numbers rise by this much in almost three hours. */
const CLOCK_MARGIN = 10n ** 9n;

function grantOf(flags: GrantFlags, rules: readonly SequenceStatus[]): RangeGrant {
  const { keyspace, prefix, to } = flags;
  const status = rules.find((rule) => rule.keyspace === keyspace && rule.prefix === prefix);
  if (status === undefined)
    throw new ExitError(`no rule has ${ruleText(flags)}; see list_sequences`, EXIT.badInput);
  const { state, token, ceiling, highest } = status;
  if (state === 'closed' && flags.from === undefined) {
    throw new ExitError(
      'the rule is closed, so this group does not know which numbers were issued; give --from ' +
        `with a number that is safely above all of them, and at least ${ceiling}`,
      EXIT.badInput,
    );
  }
  const { from = ceiling } = flags;
  if (from < ceiling)
    throw new ExitError(`--from must be at least the rule's ceiling, ${ceiling}`, EXIT.badInput);
  const floor = largest(from, highest);
  if (to <= floor) {
    const advice = followsClock(status)
      ? `; fencing numbers follow the clock until the first range, so leave a margin, as with --to=${floor + CLOCK_MARGIN}`
      : '';
    throw new ExitError(`--to must be above ${floor}${advice}`, EXIT.badInput);
  }
  // Nobody can give the clock's fencing number in a flag, because it keeps rising.
  const start = followsClock(status) ? floor : from;
  return { keyspace, prefix, token, from: start, to, isRecorded: false };
}

function grantText(grant: RangeGrant): string {
  return `Granted ${grant.from + 1n} to ${grant.to} to ${ruleText(grant)}`;
}

function closeCommand(terminal: Terminal): Command {
  const description =
    'Stop all sequences until take_ranges has run. Use it after a history conflict. It is ' +
    'not needed after restore or reset_peer.';
  const command = commandOf('close_sequences', description, 'fail');
  return command.action(async () => {
    const flags = command.opts<GroupFlags>();
    await using client = groupClientOf(flags);
    await client.closeSequences();
    if (flags.json === true) terminal.print(jsonOf({ done: true }));
  });
}

function keyCommandOf(name: string, description: string): Command {
  return commandOf(name, description, 'fail')
    .requiredOption('--keyspace <name>', 'the keyspace of the key', keyspaceName)
    .requiredOption('--key <name>', 'the key of the sequence')
    .option('--database <number>', "the key's Redis database", wholeNumber(0, DATABASES - 1), 0);
}

function setCommand(terminal: Terminal): Command {
  const description =
    'Make a sequence continue above --value, for example after a migration. This cannot be ' +
    'undone. After a loss of data, all keys of the same rule continue above that value.';
  const command = keyCommandOf('set_sequence', description).requiredOption(
    '--value <n>',
    'the last number that was issued, up to 2^53',
    int64,
  );
  return command.action(async () => {
    const flags = command.opts<KeyFlags & { readonly value: bigint }>();
    const { keyspace, key, value, database } = flags;
    if (value < 0n || value > SEQUENCE_SET_MAX)
      throw new ExitError(`--value must be from 0 to ${SEQUENCE_SET_MAX}`, EXIT.badInput);
    await using client = groupClientOf(flags);
    for (const result of await client.setSequences(keyspace, [{ key, value }], database)) {
      const problem = setProblem(result, value);
      if (problem !== undefined) throw new ExitError(problem, EXIT.failed);
    }
    const text = `The sequence ${printableName(key)} continues above ${value}`;
    terminal.print(flags.json === true ? jsonOf({ keyspace, key, value }) : text);
  });
}

function setProblem({ outcome, value }: SetResult, requested: bigint): string | undefined {
  switch (outcome) {
    case 'raised':
    case 'unchanged':
      return value > requested ? `the key is already at ${value}, and is never lowered` : undefined;
    case 'noRule':
      return (
        'the key does not start with the prefix of a sequence rule of this keyspace; see ' +
        'list_sequences'
      );
    case 'notOpen':
      return 'the rule of the key is waiting for a range; without Kubernetes, run take_ranges; try again once list_sequences shows it as open';
    case 'notASequence':
      return (
        'the key holds a text, a hash, a rate limit or an integer above 2^62, so it cannot ' +
        'become a sequence; check it with atomic describe, and delete it if it is not needed'
      );
    case 'memoryFull':
      return 'there is no room for the key or its keyspace; see list_keyspaces, and raise the limit or delete data';
  }
}

function deleteCommand(terminal: Terminal): Command {
  const command = keyCommandOf(
    'delete_sequence',
    'Delete the key of a sequence. Only the administrator can do that.',
  ).option('--yes', 'confirm that the key repeats its numbers if it is used again');
  return command.action(async () => {
    const flags = command.opts<KeyFlags & { readonly yes?: boolean }>();
    const { keyspace, key } = flags;
    if (flags.yes !== true) {
      const cause = 'a deleted sequence repeats its numbers if it is used again';
      throw new ExitError(`${cause}; add --yes to confirm`, EXIT.badInput);
    }
    await using client = groupClientOf(flags);
    const existed = await client.deleteSequence(keyspace, key, flags.database);
    const name = `sequence ${printableName(key)}`;
    if (!existed) terminal.warn(`atomic: warning: the keyspace ${keyspace} has no ${name}`);
    if (flags.json === true) terminal.print(jsonOf({ keyspace, key, existed }));
    else if (existed) terminal.print(`Deleted the ${name}`);
  });
}
