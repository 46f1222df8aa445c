import { z } from 'zod';
import { raiseListSchema, backupLocationSchema } from './cluster/backup-spec.ts';
import { rule } from './fields/validation-rule.ts';
import {
  conditionsSchema,
  observedGenerationSchema,
  optionalTime,
  optionalText,
} from './fields/common-fields.ts';

/** API group, version and names of the AtomicClusterRecovery resource. */
export const ATOMIC_CLUSTER_RECOVERY = {
  group: 'atomicraft.dev',
  version: 'v1alpha1',
  plural: 'atomicclusterrecoveries',
  kind: 'AtomicClusterRecovery',
} as const;

/** The RBAC verb on atomicclusterrecoveries that is required to approve a plan. */
export const APPROVE_VERB = 'approve';

const NAMES_MAX = 32;

const memberName = (description: string) => z.string().min(1).max(63).meta({ description });

const names = (description: string) =>
  z
    .array(z.string().min(1).max(63))
    .max(NAMES_MAX)
    .default([])
    .meta({ description, 'x-kubernetes-list-type': 'set' });

/** Schema of `spec.fromBackup`. */
export const backupSelectorSchema = z
  .string()
  .max(253)
  .regex(/^[A-Za-z0-9][A-Za-z0-9.:+-]*$/);

/** Schema of `spec`: the administrator's decisions about a recovery. */
export const recoverySpecSchema = z
  .object({
    clusterName: z
      .string()
      .min(1)
      .max(40)
      .meta({
        description: 'Name of the AtomicCluster in the same namespace. Immutable.',
        'x-kubernetes-validations': [
          rule('self == oldSelf', 'clusterName is immutable: create another recovery'),
        ],
      }),
    fromBackup: backupSelectorSchema.optional().meta({
      description:
        'Replaces all data with a backup. Give the name of an AtomicBackup or of a stored ' +
        'backup, or latest. An RFC 3339 time selects the newest backup at that time. Default: ' +
        'latest if all volumes are empty.',
    }),
    survivors: names(
      'Members that form the new group. Default: all members with a readable disk in the ' +
        'latest lineage.',
    ),
    approvedPlanHash: z
      .string()
      .max(64)
      .default('')
      .meta({
        description:
          'Approves the plan with this hash; can be set once. Requires the approve verb. Set ' +
          'by kubectl atomic recover approve.',
        'x-kubernetes-validations': [
          rule(
            "oldSelf == '' || self == oldSelf",
            'a recovery can be approved only once: create another recovery for a different plan',
          ),
        ],
      }),
    acceptUnfenced: names(
      'Accepts the risk that these members still run and form a majority of the old group. ' +
        'Clients that connect to them directly would see stale data.',
    ),
    acceptMissing: names(
      'Accepts the loss of data held only by these members, whose disks were not read and ' +
        'are not known to be lost.',
    ),
    reopen: z
      .enum(['Manual', 'Automatic'])
      .default('Manual')
      .meta({
        description:
          'Manual: after the reset the group is read-only until resolution is set to Reopen. ' +
          'Automatic: it accepts writes once the reset is verified, and cannot be rolled back.',
      }),
    raises: raiseListSchema(
      'Amounts to add to counters before writes are enabled, to skip numbers that lost ' +
        'writes may have issued. Keys that the survivors lack are not raised. Numbers can ' +
        "still repeat, except those of the cluster's spec.sequences. Requires the approve verb.",
    ).optional(),
    resolution: z
      .enum(['None', 'Reopen', 'RollBack', 'Abort'])
      .default('None')
      .meta({
        description:
          'Reopen: accept writes again, which is final. RollBack: return to the data from before ' +
          'the recovery; possible while the group is read-only. Abort: cancel the recovery ' +
          'before any reset.',
      }),
  })
  .meta({
    description: "The administrator's decisions about the recovery.",
    'x-kubernetes-validations': [
      rule(
        "oldSelf.approvedPlanHash == '' || (self.survivors == oldSelf.survivors && self.acceptUnfenced == oldSelf.acceptUnfenced && self.acceptMissing == oldSelf.acceptMissing)",
        'survivors and accepted risks cannot change after approval: create another recovery',
      ),
      rule(
        "oldSelf.approvedPlanHash == '' || (has(self.fromBackup) ? has(oldSelf.fromBackup) && self.fromBackup == oldSelf.fromBackup : !has(oldSelf.fromBackup))",
        'fromBackup cannot change after approval: create another recovery',
      ),
      rule(
        'has(self.raises) || !has(oldSelf.raises)',
        'survivors may have stored the raises: set raises to [] instead of removing it',
      ),
    ],
  });

/** The operator records Reopened only for the spec whose raises the survivors have stored. */
export const FINAL_RAISES_RULE = rule(
  "!has(self.spec.raises) || (has(oldSelf.spec.raises) && self.spec.raises == oldSelf.spec.raises) || !has(oldSelf.status) || !has(oldSelf.status.state) || !(oldSelf.status.state in ['Reopened', 'Rejoining', 'Completed'])",
  'too late for raises, because the group was reopened: add to the counters instead',
  { fieldPath: '.spec.raises' },
);

/** All recovery states, in order, followed by the states in which a recovery ends early. */
export const RECOVERY_STATES = {
  Detected: 'The operator waits for the grace period without a leader, or verifies the backup.',
  Inventory: 'The disks were read and no plan is needed so far; the message gives the reason.',
  Incomplete: 'A member that may hold newer data could not be read; restore it or accept its loss.',
  Planned: 'A plan is waiting for approval.',
  Stale: 'The cluster has changed since the plan was created; the operator creates a new plan.',
  Approved:
    'An administrator approved the plan by its hash; the operator checks that it still applies, and copies any backup to the members.',
  Fencing: 'The operator is cutting off client traffic to the old majority as far as possible.',
  SafetyCopy: 'The survivors are closed to traffic, and each makes a safety copy of its disk.',
  Resetting: 'The survivors are committing the reset to the new lineage.',
  Verifying:
    'The operator checks that the new group has a leader and that its members hold the same state.',
  ReadOnly: 'The group serves reads only and waits for Reopen or RollBack.',
  Reopened: 'The group accepts writes again.',
  Rejoining: 'The other members are rejoining as new members, one at a time.',
  Completed: 'The group is back at its desired size.',
  Aborted: 'The recovery was canceled before any reset, or is no longer needed.',
  RolledBack: 'The old lineage is active again.',
  Failed: 'The recovery failed; the message gives the cause and the remedy.',
  Unknown: 'The object was restored without its outcome, and does not run again.',
} as const;

export type RecoveryState = keyof typeof RECOVERY_STATES;

/** States in which the operator takes no further action. */
export const FINAL_STATES: ReadonlySet<RecoveryState> = new Set([
  'Completed',
  'Aborted',
  'RolledBack',
  'Failed',
  'Unknown',
]);

/** States from approval until writes resume, in which only the recovery may change the group. */
export const EXCLUSIVE_STATES: ReadonlySet<RecoveryState> = new Set([
  'Approved',
  'Fencing',
  'SafetyCopy',
  'Resetting',
  'Verifying',
  'ReadOnly',
  'Reopened',
]);

const logId = (description: string) =>
  z
    .object({
      term: z.int().meta({ description: 'Term.' }),
      index: z.int().meta({ description: 'Index.' }),
    })
    .meta({ description });

const replicaSchema = z.object({
  name: memberName("Name of the member's pod."),
  state: z.enum(['Read', 'Corrupt', 'Superseded', 'Empty', 'Starting', 'Silent', 'Lost']).meta({
    description:
      'Read: its disk was read completely. Starting: wait for it. Silent: it does not ' +
      'respond but may be running. Lost: its disk is gone. Empty: its data is gone. Corrupt: ' +
      'its disk failed verification. Superseded: its disk is of another lineage or cluster.',
  }),
  reason: z.string().max(512).default('').meta({ description: 'Why the disk was not read.' }),
  fenced: z
    .boolean()
    .meta({ description: 'Whether the member is known to be unable to serve clients.' }),
  incarnation: optionalText(64, "Unique ID of the member's disk."),
  lineage: optionalText(1024, 'Lineage stored on the disk.'),
  term: z.int().optional().meta({ description: 'Latest term stored on the disk.' }),
  lastLog: logId("Last entry of the member's log.").optional(),
  commitIndex: z
    .int()
    .optional()
    .meta({ description: 'Highest index that the member knows to be committed.' }),
});

const keptSchema = z
  .object({
    what: z.enum(['Everything', 'UpTo', 'Unknown']).meta({
      description:
        'Everything: all acknowledged writes are kept. UpTo: all up to an index are kept. ' +
        'Unknown: no guarantee can be given.',
    }),
    index: z
      .int()
      .optional()
      .meta({ description: 'All acknowledged writes up to this index are kept.' }),
    seenAt: optionalTime(
      "All writes acknowledged before this time, by the operator's clock, are kept.",
    ),
  })
  .meta({ description: 'The acknowledged writes that are guaranteed to be kept.' });

const planSchema = z
  .object({
    hash: z
      .string()
      .max(64)
      .meta({ description: 'Hash of the plan and of the observations it is based on.' }),
    expiresAt: z
      .string()
      .meta({ description: 'Time after which the plan cannot be approved.', format: 'date-time' }),
    clusterID: z.string().max(64).meta({ description: 'ID of the cluster.' }),
    lineage: z.string().max(1024).meta({ description: 'The lineage that the recovery replaces.' }),
    newLineage: z.string().max(1024).meta({ description: 'The lineage that the recovery starts.' }),
    term: z.int().meta({ description: 'First term of the new lineage.' }),
    survivors: z
      .array(memberName('Name of a surviving member.'))
      .max(NAMES_MAX)
      .meta({ description: 'Voters of the new group.', 'x-kubernetes-list-type': 'set' }),
    leader: memberName('The survivor with the longest log.'),
    lastLog: logId(
      "Last entry of the leader's log. All entries up to it are kept, including unacknowledged ones.",
    ),
    uncommitted: z.int().meta({
      description: 'Number of entries that are not known to be committed; they are kept.',
    }),
    loss: z
      .string()
      .max(1024)
      .meta({ description: 'Explains which writes may be lost and what bounds the loss.' }),
    kept: keptSchema,
    backup: optionalText(2048, 'The backup that replaces the data of the survivors.'),
    byPolicy: z.boolean().optional().meta({
      description:
        'The plan needs no approval: all volumes are empty, and the policy is RestoreIfPresent.',
    }),
    newerBackup: optionalText(
      2048,
      'A warning that a backup has writes which all survivors lack, or that the backup ' +
        "destination was not checked. It does not affect the plan's hash.",
    ),
    deletedClaims: optionalText(
      1024,
      "A warning that names the claims which are being deleted, or are quarantined. It does not affect the plan's hash.",
    ),
    sequences: optionalText(
      4096,
      'Names the protected sequences, or says that numbers may repeat. It does not affect ' +
        "the plan's hash.",
    ),
    needsAcceptMissing: names('Members that must be listed in acceptMissing.'),
    needsAcceptUnfenced: names('Members that must be listed in acceptUnfenced.'),
    losslessAlternatives: z.array(z.string().max(512)).max(16).default([]).meta({
      description: 'Ways to restore the group without losing data.',
      'x-kubernetes-list-type': 'atomic',
    }),
  })
  .meta({ description: 'The plan that the operator executes after approval.' });

/** Schema of `status.backup`. */
export const verifiedBackupSchema = z
  .object({
    selector: backupSelectorSchema.meta({
      description: 'The value of fromBackup that selected it.',
    }),
    location: backupLocationSchema('Where the backup is stored.'),
    digest: z
      .string()
      .max(64)
      .meta({ description: "SHA-256 of the digests of the backup's files." }),
    lineage: z
      .string()
      .max(1024)
      .regex(/^[A-Za-z0-9_.~-]+$/)
      .optional()
      .meta({ description: 'The lineage that was backed up.' }),
    lastLog: logId('Last entry in the backup.'),
    counters: z.int().meta({ description: 'Number of keys.' }),
    startedAt: optionalText(
      64,
      'The backup has the writes that were acknowledged before this time.',
    ),
    warnings: optionalText(2048, 'What the verification has found.'),
  })
  .meta({
    description:
      'The backup that a Job has selected and verified. Later backups do not replace it.',
  });

/** Schema of `status`: the inventory, plan and progress of a recovery. */
export const recoveryStatusSchema = z
  .object({
    observedGeneration: observedGenerationSchema,
    state: z
      .enum(Object.keys(RECOVERY_STATES) as [RecoveryState, ...RecoveryState[]])
      .optional()
      .meta({ description: 'Current state of the recovery.' }),
    message: optionalText(4096, 'Details of the state, such as what the recovery is waiting for.'),
    since: optionalTime('Time at which the current state was entered.'),
    replicas: z
      .array(replicaSchema)
      .max(NAMES_MAX)
      .optional()
      .meta({
        description: 'Inventory of the members and their disks.',
        'x-kubernetes-list-type': 'map',
        'x-kubernetes-list-map-keys': ['name'],
      }),
    plan: planSchema.optional(),
    losslessAlternatives: z.array(z.string().max(512)).max(16).optional().meta({
      description:
        'While unread disks prevent a plan: ways to restore the group without losing data.',
    }),
    missing: z.array(z.string().max(63)).max(16).optional().meta({
      description:
        'The members that prevent a plan until they are read or listed in acceptMissing, except those that are starting.',
    }),
    backup: verifiedBackupSchema.optional(),
    choiceRequested: z
      .boolean()
      .optional()
      .meta({
        description:
          'True once the operator may have recorded in the backup destination that the cluster ' +
          "continues from this recovery's backup.",
      }),
    backupAlternative: optionalText(
      2048,
      'Until a plan is approved: the newest backup, and what restoring it would lose.',
    ),
    conditions: conditionsSchema(16),
  })
  .meta({ description: 'Inventory, plan and progress of the recovery.' });

export type RecoverySpec = z.output<typeof recoverySpecSchema>;
export type RecoveryStatus = z.output<typeof recoveryStatusSchema>;
export type RecoveryPlan = z.output<typeof planSchema>;
export type RecoveryReplica = z.output<typeof replicaSchema>;
export type VerifiedBackup = z.output<typeof verifiedBackupSchema>;

type WithRaises = Pick<RecoverySpec, 'raises'>;

/** The parts of a recovery that affect backups. */
export type RecoveryProgress = { readonly spec?: WithRaises; readonly status?: RecoveryStatus };

/** Returns the raises of the reopening, if any. A restore by policy defaults to those of `bootstrap`. */
export function raisesOf(
  { spec, status }: RecoveryProgress,
  bootstrap: WithRaises | undefined,
): RecoverySpec['raises'] {
  const sources = status?.plan?.byPolicy === true ? [spec, bootstrap] : [spec];
  return sources.map((source) => source?.raises ?? []).find((raises) => raises.length > 0);
}

/** The reason of a member whose disk will become readable without an administrator. */
export const POD_STARTING = 'its pod is starting';
