// What `atomic admin backup`, `restore` and `check_destination` write to `--termination-log`.
import * as z from 'zod';
import { keptSchema, packedKeptSchema } from './retention.ts';

/** Why a backup or a restore failed. The operator uses these as the reasons of conditions. */
export const FAILURE_REASONS = [
  /** Credentials are missing or wrong, or lack a permission. */
  'AccessDenied',
  /** The bucket or the backup does not exist. */
  'NotFound',
  /** The storage cannot be reached, is full or returns errors. */
  'StorageUnavailable',
  /** The group has no leader, or the transfer from a member broke off. */
  'ClusterUnavailable',
  /** The backup is incomplete, truncated or altered. */
  'Corrupt',
  /** The target already holds other data. */
  'TargetNotEmpty',
  /** The destination holds unrelated or diverged backups, so none of them is the newest. */
  'Ambiguous',
  /** The destination belongs to a cluster with another name. */
  'DestinationOwned',
  'Failed',
] as const;

export type FailureReason = (typeof FAILURE_REASONS)[number];

/** The kubelet divides 12 KiB among the termination messages of a pod. This allows for 8 containers. */
export const RESULT_BYTES_MAX = 1_499;

export const jobResultSchema = z.discriminatedUnion('ok', [
  z.object({
    ok: z.literal(true),
    /** The `s3://` URL or the path of the backup that was written or restored. */
    location: z.string(),
    sizeBytes: z.int().nonnegative(),
    index: z.int().nonnegative(),
    counters: z.int().nonnegative(),
    /** RFC 3339. Absent if the source of a restore does not record it. */
    startedAt: z.string().optional(),
    /** With `--keep`: the name of the oldest backup that was kept. Older ones were deleted. */
    oldestKept: z.string().optional(),
    /** With `--keep`: which backups remain. */
    kept: keptSchema.optional(),
    /** Replaces `kept` in a result that would be too long. */
    packedKept: packedKeptSchema.optional(),
    /** Another cluster with the same owner name has recently written to the destination. */
    destinationShared: z.literal(true).optional(),
    /** The name of the newest backup in the destination whose writes the group lacks. */
    missingBackup: z
      .string()
      .regex(/^[\w-]{1,255}$/)
      .optional(),
    /** From `find_backup`. `digest` is the SHA-256 of the files' digests, in hex. */
    identity: z
      .object({
        clusterId: z.string().optional(),
        lineage: z.string().optional(),
        term: z.int().positive(),
        digest: z.string(),
      })
      .optional(),
    /** The destination at `location` holds no backups. Nothing was written, and the numbers are 0. */
    empty: z.literal(true).optional(),
    /** With `--raise`: how many counters were raised, and the backup of the raised state. */
    raised: z
      .object({
        counters: z.int().nonnegative(),
        location: z.string(),
        /** How many of the first `warnings` do not come from the source's manifest. */
        ownWarnings: z.int().nonnegative().optional(),
      })
      .optional(),
    /** For example, that the backup is stale, or that old backups could not be deleted. */
    warnings: z.array(z.string()),
  }),
  z.object({
    ok: z.literal(false),
    reason: z.enum(FAILURE_REASONS),
    /** The cause and the remedy. */
    message: z.string(),
    /** A volume that the command writes to has no space left. */
    isVolumeFull: z.literal(true).optional(),
    /** From `check_destination`: the location of the newest backup, if that is known. */
    newest: z.string().optional(),
  }),
]);

export type JobResult = z.output<typeof jobResultSchema>;
