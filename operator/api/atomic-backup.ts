import { z } from 'zod';
import { keptSchema } from '../../common/backup/retention.ts';
import type { KubernetesObject } from '../controller/kubernetes-object.ts';
import { backupLocationSchema, backupOriginFields } from './cluster/backup-spec.ts';
import { rule } from './fields/validation-rule.ts';
import {
  conditionsSchema,
  observedGenerationSchema,
  optionalTime,
  optionalText,
} from './fields/common-fields.ts';

/** API group, version and names of the AtomicBackup resource. */
export const ATOMIC_BACKUP = {
  group: 'atomicraft.dev',
  version: 'v1alpha1',
  plural: 'atomicbackups',
  kind: 'AtomicBackup',
} as const;

/** Schema of `spec`: the request for one backup. */
export const backupSpecSchema = z
  .object({
    clusterName: z
      .string()
      .min(1)
      .max(40)
      .meta({ description: 'Name of the AtomicCluster in the same namespace.' }),
    destination: backupLocationSchema(
      "Where the backup is stored. Default: the cluster's spec.backup.destination.",
    ).optional(),
  })
  .meta({
    description: 'The backup to take. Immutable.',
    'x-kubernetes-validations': [
      rule('self == oldSelf', 'spec is immutable: create another backup'),
    ],
  });

/** Schema of `status`. */
export const backupStatusSchema = z
  .object({
    observedGeneration: observedGenerationSchema,
    phase: z
      .enum(['Pending', 'Running', 'Complete', 'Failed', 'Expired', 'Unknown'])
      .optional()
      .meta({
        description:
          'Complete: the backup was read back and verified. Expired: retention has deleted it. ' +
          'Unknown: the object was restored without its outcome, and does not run again.',
      }),
    clusterID: optionalText(64, 'ID of the cluster.'),
    ...backupOriginFields,
    destination: backupLocationSchema('The destination when the backup started.').optional(),
    jobName: optionalText(
      63,
      'The Job that takes the backup. It is kept for an hour after it ends.',
    ),
    location: backupLocationSchema(
      'The complete backup, in the form of spec.bootstrap.restoreFrom.location.',
    ).optional(),
    sizeBytes: z.int().optional().meta({ description: 'Size of the backup.' }),
    index: z.int().optional().meta({ description: 'Index of the last log entry in the backup.' }),
    counters: z.int().optional().meta({ description: 'Number of counters in the backup.' }),
    startedAt: optionalTime('The backup holds every write that was acknowledged before this time.'),
    completedAt: optionalTime('Time at which the backup was verified.'),
    oldestKept: optionalText(
      255,
      'Name of the oldest backup in the same folder that retention kept afterwards.',
    ),
    kept: keptSchema.optional().meta({
      description: 'The oldest backups in the same folder that retention kept afterwards.',
    }),
    conditions: conditionsSchema(8),
  })
  .meta({ description: 'Progress and result of the backup.' });

export type BackupSpec = z.output<typeof backupSpecSchema>;
export type BackupStatus = z.output<typeof backupStatusSchema>;

export type AtomicBackupObject = KubernetesObject & {
  readonly spec?: BackupSpec;
  readonly status?: BackupStatus;
};
