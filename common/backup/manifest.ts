import * as z from 'zod';
import { raisesSchema } from './raise.ts';
import { rangeEndsSchema } from './sequence-rules.ts';

/** The file that describes a backup. It is written last, so a backup without it is incomplete. */
export const MANIFEST_FILE = 'manifest.json';

/** The file in a data directory that requests a restore at the server's next start. */
export const RESTORE_REQUEST_FILE = 'restore.json';
/** The name that the request gets once a server has executed it. */
export const RESTORE_RECORD_FILE = 'restored.json';
/** The folder in a data directory that holds the files of the backup until then. */
export const RESTORE_FOLDER = 'restore';

/** Matches a restore ID. It excludes the separators of a lineage, whose root contains the ID. */
export const RESTORE_ID_PATTERN = /^[A-Za-z0-9_-]{1,64}$/;

/** Returns whether an untrusted name is a plain file name, which cannot escape its directory. */
export function isPlainName(name: string): boolean {
  return /^[A-Za-z0-9_][A-Za-z0-9_.-]{0,200}$/.test(name) && name !== MANIFEST_FILE;
}

const fileSchema = z.object({
  name: z.string().refine(isPlainName),
  /** In bytes. */
  size: z.int().nonnegative(),
  /** CRC-32C of the file in lower-case hex. */
  crc32c: z.string().regex(/^[0-9a-f]{8}$/),
  /** In lower-case hex. */
  sha256: z.string().regex(/^[0-9a-f]{64}$/),
});

/** The most ancestors that a manifest lists. With the longest lineages, they still fit in 1 MiB. */
export const ANCESTORS_MAX = 500;

/** A state from which a group was restored: a log index in one lineage of another group. */
const ancestorSchema = z.object({
  clusterId: z.string(),
  group: z.string(),
  /** Empty if it is unknown. */
  lineage: z.string(),
  index: z.int().positive(),
});

/** The most elections, and the most names of other backups, in a list of a manifest. */
export const ELECTIONS_MAX = 64;
export const NAMES_MAX = 10_000;

/** `index` is that of the leader's first entry, and `id` is a random number that it chose. */
const electionSchema = z.object({ term: z.int(), index: z.int(), id: z.int() });
const namesSchema = z.array(z.string()).max(NAMES_MAX);

/** Removes the fields of a manifest that do not apply to a group that is restored from it. */
export const WITHOUT_HISTORY = {
  elections: undefined,
  lacks: undefined,
  choice: undefined,
  provisional: undefined,
  onDemand: undefined,
} as const;

/** The content of `MANIFEST_FILE`, which is stored with `sealedJson`. */
export const manifestSchema = z.object({
  format: z.literal(1),
  group: z.string(),
  /** ID of the cluster that was backed up, if it has one. */
  clusterId: z.string().optional(),
  /** The lineage of the group. Absent for a data directory of braft. */
  lineage: z.string().optional(),
  /** In a destination: the state from which the group was restored, then that one's, and so on. */
  ancestors: z.array(ancestorSchema).max(ANCESTORS_MAX).optional(),
  /** The latest elections of the group, oldest first. Absent in offline backups and those of older formats. */
  elections: z.array(electionSchema).max(ELECTIONS_MAX).optional(),
  /** The earlier backups in the destination that have writes which the group has lost. */
  lacks: namesSchema.optional(),
  /**
   * An administrator has chosen this history. No backup in `abandons` is the newest any more, and
   * retention leaves those in `keeps`.
   */
  choice: z.object({ abandons: namesSchema, keeps: namesSchema }).optional(),
  /** It was taken during a recovery that could still be rolled back. */
  provisional: z.boolean().optional(),
  /** Someone asked for this backup, so retention keeps it apart from the scheduled ones. */
  onDemand: z.boolean().optional(),
  /** Present if a restore has made this backup, by raising counters of its first ancestor. */
  raised: z
    .object({
      restoreId: z.string(),
      rules: raisesSchema,
      /** Number of counters that were raised. */
      counters: z.int().nonnegative(),
      /** The location or the data directory that was read. */
      source: z.string(),
      warnings: z.array(z.string()),
    })
    .optional(),
  /** When the backup began, by the clock of the command (RFC 3339). */
  startedAt: z.iso.datetime().optional(),
  /** Number of counters in the files. */
  counters: z.int().nonnegative(),
  /** Index of the last log entry that the backup includes. */
  lastIncludedIndex: z.int().positive(),
  lastIncludedTerm: z.int().positive(),
  /**
   * Which writes the backup includes.
   * - `linearizable`: every write that was acknowledged before the backup began.
   * - `offline`: every entry in the data directory of one stopped member.
   * - `stale`: the state of a member that may be arbitrarily far behind its group.
   */
  consistency: z.enum(['linearizable', 'offline', 'stale']),
  /** The entries from this index to `lastIncludedIndex` were not known to be committed. */
  firstUnconfirmedIndex: z.int().positive().optional(),
  /** The member's durable mark was lost, so entries may be missing from the end of its log. */
  logEndUnverified: z.boolean().optional(),
  files: z.array(fileSchema).min(1),
});

/** The content of `RESTORE_REQUEST_FILE`. */
export const restoreRequestSchema = manifestSchema.extend({
  restoreId: z.string().regex(RESTORE_ID_PATTERN),
  /** The location or the data directory from which the files were copied. */
  source: z.string(),
  /** The state in the files, if its cluster has an ID. The new lineage refers to it. */
  parent: ancestorSchema.optional(),
  /** The ranges of sequences in the destination that holds the source. */
  rangeEnds: rangeEndsSchema.optional(),
  /** What the command found while it selected that backup. */
  warnings: z.array(z.string()).optional(),
  /** The peer IDs of the new voters, separated by commas. Default: the server's `--conf`. */
  voters: z.string().optional(),
  /** Default: the server's `--cluster-id`. */
  newClusterId: z.string().optional(),
});

export type Ancestor = Readonly<z.output<typeof ancestorSchema>>;
export type BackupFile = Readonly<z.output<typeof fileSchema>>;
export type BackupManifest = Readonly<z.output<typeof manifestSchema>>;
export type RestoreRequest = Readonly<z.output<typeof restoreRequestSchema>>;

/** A file to back up. Its stream must be consumed before the next file is requested. */
export type SourceFile = { readonly name: string; readonly bytes: AsyncIterable<Uint8Array> };

/** A snapshot that is about to be saved as a backup. */
export type BackupSource = {
  readonly description: Omit<BackupManifest, 'format' | 'files' | 'counters'>;
  readonly files: AsyncIterable<SourceFile> | Iterable<SourceFile>;
};
