// The parts of an AtomicCluster and an AtomicBackup that describe backups and restores.
import { z } from 'zod';
import { RAISE_PREFIX_LENGTH_MAX, RAISES_MAX } from '../../../common/backup/raise.ts';
import { DAILY_MAX, HOURLY_MAX, ON_DEMAND_KEPT } from '../../../common/backup/retention.ts';
import { KEYSPACE_NAME_BYTES_MAX, KEYSPACE_NAME_PATTERN } from '../../../common/model/keyspace.ts';
import { rule } from '../fields/validation-rule.ts';
import { optionalTime, optionalText } from '../fields/common-fields.ts';

/**
 * The retention without any setting. Only `count` is a default of the CRD, which the API server has
 * stored in every cluster, so that value alone stands for all three.
 */
export const DEFAULT_RETENTION = { count: 7, hourly: 24, daily: 7 } as const;

const objectName = (description: string) =>
  z
    .string()
    .max(253)
    .regex(/^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$/)
    .meta({ description });

const s3Schema = z
  .object({
    url: z
      .string()
      .max(512)
      .regex(/^s3:\/\/[a-z0-9][a-z0-9.-]{1,61}[a-z0-9](\/[A-Za-z0-9_.=+-]+)*\/?$/)
      .meta({ description: 'Bucket and optional prefix: s3://BUCKET/PREFIX.' }),
    endpoint: z
      .string()
      .max(255)
      .regex(/^https?:\/\/[^\s@$]+$/)
      .optional()
      .meta({ description: 'URL of an S3-compatible service. Default: Amazon S3.' }),
    region: z
      .string()
      .max(64)
      .regex(/^[A-Za-z0-9_-]+$/)
      .optional()
      .meta({
        description: 'Region of the bucket. Default: that of the environment, or us-east-1.',
      }),
    secretName: objectName(
      'Secret in this namespace with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and optionally ' +
        "AWS_SESSION_TOKEN and the endpoint's ca.crt. Default: the AWS SDK's credential chain, " +
        "with the cluster's service account.",
    ).optional(),
    encryption: z.enum(['AES256', 'aws:kms']).optional().meta({
      description: "Server-side encryption that every write requests. Default: the bucket's.",
    }),
    kmsKeyID: z
      .string()
      .max(512)
      .regex(/^[A-Za-z0-9:/_.-]+$/)
      .optional()
      .meta({ description: 'ID, ARN or alias of the key for aws:kms.' }),
  })
  .meta({
    description: 'A location in S3-compatible storage.',
    'x-kubernetes-validations': [
      rule(
        "!has(self.kmsKeyID) || (has(self.encryption) && self.encryption == 'aws:kms')",
        'kmsKeyID requires encryption: aws:kms',
      ),
    ],
  });

const volumeSchema = z
  .object({
    claimName: objectName(
      'PersistentVolumeClaim in this namespace. To restore its files, a cluster needs the user or ' +
        'group ID of the pods that wrote them.',
    ),
    path: z
      .string()
      .max(512)
      .regex(/^[A-Za-z0-9_][A-Za-z0-9_.-]*(\/[A-Za-z0-9_][A-Za-z0-9_.-]*)*$/)
      .optional()
      .meta({ description: 'Relative path of a directory on the volume. Default: its root.' }),
  })
  .meta({ description: 'A directory on a volume. The claim is deleted with its namespace.' });

/** Schema of a place that holds backups, or one backup. */
export const backupLocationSchema = (description: string) =>
  z.object({ s3: s3Schema.optional(), volume: volumeSchema.optional() }).meta({
    description,
    'x-kubernetes-validations': [
      rule('has(self.s3) != has(self.volume)', 'set exactly one of s3 and volume'),
    ],
  });

/** Schema of `spec.backup` of an AtomicCluster. */
export const backupPolicySchema = z
  .object({
    destination: backupLocationSchema(
      'Where backups are stored, in a folder that is named after the cluster ID.',
    ),
    takeOverFrom: z
      .string()
      .max(128)
      .regex(/^[A-Za-z0-9_./-]+@[0-9a-f]{8}$/)
      .optional()
      .meta({
        description:
          'Takes over a destination that belongs to another cluster, once. Copy the value, ' +
          'NAMESPACE/NAME@ID, from the condition with the reason DestinationOwned. The other ' +
          'cluster can then no longer write there. With this field, a new cluster stalls if the ' +
          'destination has no owner.',
      }),
    schedule: z
      .string()
      .min(1)
      .max(128)
      .optional()
      .meta({
        description:
          'Schedule in the format of a CronJob, without @every. One backup runs at a time, and one ' +
          'backup makes up for all missed times. The schedule waits while a recovery is read-only. ' +
          'With or without a schedule, the operator takes a first backup when the cluster is created, ' +
          'restored, reopened or upgraded, or gets another destination, and retries it every five minutes.',
      }),
    timeZone: z
      .string()
      .min(1)
      .max(64)
      .default('UTC')
      .meta({
        description:
          'Time zone of the schedule, such as Europe/Berlin. A time that daylight saving skips does not ' +
          'run, and a repeated time runs twice.',
      }),
    suspend: z
      .boolean()
      .default(false)
      .meta({ description: 'Start only backups on demand, and no first or scheduled backups.' }),
    retention: z
      .object({
        count: z
          .int()
          .min(1)
          .max(10_000)
          .default(DEFAULT_RETENTION.count)
          .meta({
            description:
              'Number of the newest complete backups of this cluster to keep. Backups on demand ' +
              'displace no scheduled ones.',
          }),
        hourly: z
          .int()
          .min(0)
          .max(HOURLY_MAX)
          .optional()
          .meta({
            description:
              'Also keep the last backup of each hour, for this many hours. Hours without a backup ' +
              'do not count.',
          }),
        daily: z
          .int()
          .min(0)
          .max(DAILY_MAX)
          .optional()
          .meta({
            description:
              'Also keep the last backup of each day (UTC), for this many days. Days without a ' +
              'backup do not count.',
          }),
      })
      .prefault({})
      .meta({
        description:
          'Deletion of old backups, after a new one is complete. With the default count and neither ' +
          `hourly nor daily, ${DEFAULT_RETENTION.hourly} hourly and ${DEFAULT_RETENTION.daily} daily backups are kept too. ` +
          `The newest ${ON_DEMAND_KEPT} backups that were taken on demand are always kept.`,
      }),
  })
  .meta({ description: 'Destination, schedule and retention of backups.' });

/** The fields of an AtomicBackup's status that the status of its cluster repeats. */
export const backupOriginFields = {
  lineage: optionalText(
    1024,
    'The active lineage when the backup started. Absent during a read-only recovery.',
  ),
  version: optionalText(
    255,
    "The digest or the tag of the cluster's image when the backup started.",
  ),
  destinationShared: z.boolean().optional().meta({
    description: 'Another cluster with this namespace and name had written to the destination.',
  }),
  missingBackup: optionalText(
    255,
    'An earlier backup in the destination whose writes this one lacks.',
  ),
};

/** Schema of `status.backup` of an AtomicCluster. */
export const backupSummarySchema = z
  .object({
    lastComplete: z
      .object({
        name: z.string().max(253).meta({ description: 'Name of the AtomicBackup.' }),
        location: backupLocationSchema('Where the backup is stored.'),
        index: z.int().meta({ description: 'Index of the last log entry in the backup.' }),
        counters: z.int().meta({ description: 'Number of counters in the backup.' }),
        startedAt: z.string().meta({
          description: 'The backup holds every write that was acknowledged before this time.',
          format: 'date-time',
        }),
        ...backupOriginFields,
      })
      .optional()
      .meta({ description: 'The newest complete backup, even if its AtomicBackup was deleted.' }),
    lastScheduleTime: optionalTime('The last time for which the operator created an AtomicBackup.'),
    nextScheduleTime: optionalTime('The next scheduled time.'),
  })
  .meta({ description: 'Backups of the cluster.' });

const restoreFromSchema = z
  .object({
    backupName: objectName('A complete AtomicBackup in this namespace.').optional(),
    location: backupLocationSchema(
      'One backup, or a folder with the backups of one cluster, of which the newest is restored.',
    ).optional(),
    volumes: z
      .object({
        clusterName: z
          .string()
          .max(40)
          .regex(/^[a-z]([-a-z0-9]*[a-z0-9])?$/)
          .optional()
          .meta({
            description:
              'Name of the cluster whose claims were copied: NAME in data-NAME-N. Default: the name ' +
              'of this cluster.',
          }),
        allowStale: z.boolean().optional().meta({
          description:
            'Restore even if too few volumes are readable to hold every acknowledged write.',
        }),
      })
      .optional()
      .meta({
        description: "Copies of another cluster's claims, data-NAME-N, in this namespace.",
      }),
  })
  .meta({
    description: 'The data that the cluster starts with, as a new lineage. Immutable.',
    'x-kubernetes-validations': [
      rule(
        '[has(self.backupName), has(self.location), has(self.volumes)].filter(set, set).size() == 1',
        'set exactly one of backupName, location and volumes',
      ),
    ],
  });

export const keyspaceNameSchema = z
  .string()
  .max(KEYSPACE_NAME_BYTES_MAX)
  .regex(new RegExp(KEYSPACE_NAME_PATTERN))
  .meta({ description: "Keyspace of the counters. A user's keyspace has its name by default." });

const raiseSchema = z.object({
  keyspace: keyspaceNameSchema,
  prefix: z
    .string()
    .max(RAISE_PREFIX_LENGTH_MAX)
    .meta({ description: "Prefix of the counters' keys. An empty string selects every key." }),
  // JSON numbers lose precision above 2^53, and 18 digits always fit in an int64.
  amount: z.union([z.int().min(1).max(1e15), z.string().regex(/^[1-9][0-9]{0,17}$/)]).meta({
    description:
      'Added to each counter. Choose more than the lost writes can have added. Above 10^15, ' +
      'write a string of up to 18 digits.',
  }),
});

/** Schema of a list of counters to raise after a loss. */
export const raiseListSchema = (description: string) =>
  z.array(raiseSchema).max(RAISES_MAX).meta({ description, 'x-kubernetes-list-type': 'atomic' });

/** Schema of `spec.bootstrap` of an AtomicCluster. */
export const bootstrapSchema = z
  .object({
    policy: z
      .enum(['StallIfPresent', 'RestoreIfPresent'])
      .optional()
      .meta({
        description:
          'What a new cluster without restoreFrom does if spec.backup.destination holds backups. ' +
          'StallIfPresent, the default, waits for your decision. RestoreIfPresent restores the ' +
          'newest backup, and requires S3. If you edit spec.bootstrap during a restore, the restore ' +
          'starts again. Later, it matters only if all volumes are empty.',
      }),
    raises: raiseListSchema(
      'Amounts that a restore adds to counters, to skip numbers that lost writes may have ' +
        'issued. The counters can still repeat numbers; use spec.sequences for numbers that ' +
        'must be unique. The raised state is backed up before any server starts. Keys that the ' +
        'backup lacks are not raised. spec.backup must use the same endpoint, region and Secret as ' +
        'the source, or the same claim. After an edit during a restore, counters may be raised by both ' +
        'amounts; if the operator did not create the claim, an edit after the restore Job has ' +
        'finished stalls the cluster instead.',
    ).optional(),
    ignoreBackupsFor: optionalText(
      64,
      'Set this to the metadata.uid of this AtomicCluster to ignore the backups in ' +
        'spec.backup.destination. The cluster then starts empty, or from restoreFrom, and can ' +
        "repeat an earlier cluster's numbers. A recreated AtomicCluster has another UID, so it " +
        'checks for backups again.',
    ),
    restoreFrom: restoreFromSchema.optional(),
  })
  .meta({
    description:
      'How the cluster gets its first data. It has no effect while a volume or the status shows that the group exists.',
  });

const destinationCheckSchema = z
  .object({
    destination: z.string().max(1024).meta({ description: 'The destination that was checked.' }),
    result: z.enum(['Empty', 'Ignored', 'Source']).meta({
      description:
        'Empty: the destination held no backups. Ignored: ignoreBackupsFor skipped the check. ' +
        "Source: restoreFrom selects the destination's newest backup.",
    }),
  })
  .meta({
    description:
      'Result of the check for earlier backups in spec.backup.destination, which a new ' +
      'cluster must pass before it starts.',
  });

/** Schema of `status.restore` of an AtomicCluster. */
export const restoreStatusSchema = z
  .object({
    state: optionalText(64, 'Restoring, Restored, Adopted, or the cause of a failure.'),
    check: destinationCheckSchema.optional(),
    sourceClaim: optionalText(
      253,
      'The most up-to-date of the copied volumes, which is the one that is restored.',
    ),
    sourceClaimUID: optionalText(
      64,
      'UID of that claim. If the claim is replaced, the copies are compared again.',
    ),
    source: optionalText(1024, 'The backup or the volume that was restored.'),
    index: z.int().optional().meta({ description: 'Index of the last restored log entry.' }),
    counters: z.int().optional().meta({ description: 'Number of restored counters.' }),
    raisedCounters: z
      .int()
      .optional()
      .meta({ description: 'Number of counters that spec.bootstrap.raises has raised.' }),
    backupStartedAt: optionalText(
      64,
      'Time at which the backup began. Later writes may be missing.',
    ),
    warnings: z.array(z.string().max(1024)).max(16).optional().meta({
      description: 'Reasons why the data may differ from the acknowledged writes.',
      'x-kubernetes-list-type': 'atomic',
    }),
  })
  .meta({ description: 'The result of spec.bootstrap.' });

const hasField = (spec: string, field: string) =>
  `(has(${spec}.bootstrap) && has(${spec}.bootstrap.${field}))`;

/** The rules of `spec` about `spec.bootstrap`. */
export const BOOTSTRAP_RULES = [
  rule(
    `${hasField('self', 'restoreFrom')} == ${hasField('oldSelf', 'restoreFrom')} && (!${hasField('self', 'restoreFrom')} || self.bootstrap.restoreFrom == oldSelf.bootstrap.restoreFrom)`,
    'bootstrap.restoreFrom applies only when a cluster is created: keep it as it was, or create a new AtomicCluster to restore',
  ),
  rule(
    `!${hasField('self', 'policy')} || self.bootstrap.policy != 'RestoreIfPresent' || (has(self.backup) && has(self.backup.destination.s3))`,
    'bootstrap.policy: RestoreIfPresent needs backups that outlast the namespace: set backup.destination.s3, or remove the policy',
  ),
  rule(
    `!${hasField('self', 'raises')} || size(self.bootstrap.raises) == 0 || has(self.backup)`,
    'the raised counters must be backed up before they are served: set backup.destination, or remove bootstrap.raises',
  ),
];

export type BackupLocation = z.output<ReturnType<typeof backupLocationSchema>>;
export type BackupPolicy = z.output<typeof backupPolicySchema>;
export type BackupSummary = z.output<typeof backupSummarySchema>;
export type DestinationCheck = z.output<typeof destinationCheckSchema>;
export type RaiseSpec = z.output<typeof raiseSchema>;
export type RestoreSource = z.output<typeof restoreFromSchema>;
export type RestoreStatus = z.output<typeof restoreStatusSchema>;
