import { Command, Option } from 'commander';
import type { BackupManifest } from '../../../proto/backup/manifest.ts';
import type { PeerId } from '../../../proto/model/ids.ts';
import { parsePeerId, peerAddress } from '../../../proto/model/peer-id.ts';
import { MembershipClient } from '../../admin/membership-client.ts';
import {
  saveBackup,
  warningsOf,
  type BackupSource,
  type ValidateContent,
} from '../../backup/backup.ts';
import { directoryWriter } from '../../backup/directory-store.ts';
import { startDownload } from '../../backup/download.ts';
import { MembershipError } from '../../errors/membership-error.ts';
import { withCommandError } from '../exit-code.ts';
import { jsonOf, type Terminal } from '../terminal.ts';
import {
  tlsOf,
  wholeNumber,
  withGroupFlags,
  withSecretFlag,
  type GroupFlags,
} from './arguments.ts';

/** The server code that backups need. Supplied by server/cli/main.ts. */
export type BackupDependencies = {
  readonly validateContent: ValidateContent;
  /** Returns the state in the data directory of a stopped server. */
  readonly replayDataPath: (
    dataPath: string,
    options: { readonly group: string | undefined; readonly allowStale: boolean },
  ) => Promise<BackupSource>;
};

type BackupFlags = GroupFlags & {
  readonly to: string;
  readonly peer?: string;
  readonly dataPath?: string;
  readonly allowStale?: boolean;
  readonly maxRetry: number;
  readonly authSecretFile: string;
};

/** `source` is the address of the member, or its data path. */
type SavedBackup = { readonly source: string; readonly manifest: BackupManifest };

/** Limits each attempt to find the leader, because --timeout-ms is sized for the transfer. */
const DISCOVERY_TIMEOUT_MS = 10_000;

/** Creates `atomic admin backup`, which saves the state of a group or of a stopped member. */
export function backupCommand(terminal: Terminal, deps: BackupDependencies): Command {
  const offline = new Option('--data-path <folder>', 'back up the directory of a stopped server');
  const command = withSecretFlag(withGroupFlags(new Command('backup'), 600_000))
    .description(
      'Save and verify a backup that includes every write acknowledged before it began. ' +
        'With --data-path, save the snapshot and the whole log of one stopped member instead.',
    )
    .requiredOption('--to <folder>', 'a new or empty directory')
    .option('--peer <peer>', 'the member to back up; default: the leader')
    .addOption(offline.conflicts('peer'))
    .option('--allow-stale', 'accept a backup that may lack acknowledged writes, and mark it')
    .option('--max-retry <n>', 'maximum retries while unavailable', wholeNumber(0, 1_000), 3);
  return command.action(async () => {
    const flags = command.opts<BackupFlags>();
    const { dataPath, to } = flags;
    const group = command.getOptionValueSource('group') === 'default' ? undefined : flags.group;
    const { source, manifest } = await withCommandError('backup', () =>
      dataPath === undefined
        ? backUpMember(flags, deps)
        : backUpDirectory({ ...flags, dataPath, group }, deps),
    );
    for (const warning of warningsOf(manifest)) terminal.warn(`atomic: warning: ${warning}`);
    const bytes = manifest.files.reduce((sum, file) => sum + file.size, 0);
    terminal.print(
      flags.json === true
        ? jsonOf({ folder: to, source, ...manifest })
        : `${to}: ${manifest.files.length} files, ${bytes} bytes, up to log index ${manifest.lastIncludedIndex}`,
    );
  });
}

async function backUpMember(flags: BackupFlags, deps: BackupDependencies): Promise<SavedBackup> {
  const { group, conf, authSecretFile, maxRetry, timeoutMs, allowStale = false } = flags;
  const peer = flags.peer === undefined ? undefined : peerOf(flags.peer);
  await using client = new MembershipClient({
    group,
    conf,
    authSecretFile,
    timeoutMs: Math.min(timeoutMs, DISCOVERY_TIMEOUT_MS),
    maxRetry: 0,
    tls: tlsOf(flags),
  });
  const writer = await directoryWriter(flags.to);
  const options = { group, peer, allowStale, maxRetry, timeoutMs };
  await using download = await startDownload(client, options).catch(addAlternatives);
  const manifest = await saveBackup(download, writer, deps.validateContent);
  return { source: peerAddress(download.peer), manifest };
}

async function backUpDirectory(
  flags: Pick<BackupFlags, 'to' | 'allowStale'> & {
    readonly dataPath: string;
    readonly group: string | undefined;
  },
  deps: BackupDependencies,
): Promise<SavedBackup> {
  const { to, dataPath, group, allowStale = false } = flags;
  const source = await deps.replayDataPath(dataPath, { group, allowStale });
  const manifest = await saveBackup(source, await directoryWriter(to), deps.validateContent);
  return { source: dataPath, manifest };
}

function peerOf(text: string): PeerId {
  const parsed = parsePeerId(text);
  if (parsed.ok) return parsed.peer;
  throw new Error(`--peer: ${parsed.reason}`);
}

/** Rethrows an error. EAGAIN means that there is no leader or that it could not confirm a member. */
function addAlternatives(error: unknown): never {
  if (!(error instanceof MembershipError) || error.code !== 'EAGAIN') throw error;
  const alternatives =
    'if the group has lost its quorum, stop a member and back up its --data-path, or accept a ' +
    'stale backup with --peer and --allow-stale';
  throw new Error(`${error.message}; ${alternatives}`, { cause: error });
}
