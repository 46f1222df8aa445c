import { z } from 'zod';
import { conditionSchema } from './atomic-cluster.ts';

/** Where AtomicClusterRecoveries live in the API. */
export const ATOMIC_CLUSTER_RECOVERY = {
  group: 'atomicraft.dev',
  version: 'v1alpha1',
  plural: 'atomicclusterrecoveries',
  kind: 'AtomicClusterRecovery',
} as const;

/** The verb on atomicclusterrecoveries that a person needs to approve a plan. */
export const APPROVE_VERB = 'approve';

const NAMES_MAX = 32;

/** A CEL rule of the API server. */
function rule(expression: string, message: string) {
  return { rule: expression, message };
}

const memberName = (description: string) => z.string().min(1).max(63).meta({ description });

const names = (description: string) =>
  z
    .array(z.string().min(1).max(63))
    .max(NAMES_MAX)
    .default([])
    .meta({ description, 'x-kubernetes-list-type': 'set' });

/** What a person says to a recovery. */
export const recoverySpecSchema = z
  .object({
    clusterName: z
      .string()
      .min(1)
      .max(40)
      .meta({
        description: 'The AtomicCluster of the same namespace that lost its majority. Immutable.',
        'x-kubernetes-validations': [
          rule('self == oldSelf', 'clusterName cannot change: make another recovery'),
        ],
      }),
    survivors: names(
      'Members to go on with; default: all whose disk can be read and holds the latest history.',
    ),
    approvedPlanHash: z
      .string()
      .max(64)
      .default('')
      .meta({
        description:
          'Carries the plan with this hash out, once. Needs the verb approve; kubectl atomic recover approve writes it.',
        'x-kubernetes-validations': [
          rule(
            "oldSelf == '' || self == oldSelf",
            'a recovery is approved once: make another one for another plan',
          ),
        ],
      }),
    acceptUnfenced: names(
      'Members that may still run somewhere and could form a majority of the old group: clients that reach them directly would see old data.',
    ),
    acceptMissing: names(
      'Members whose disk nobody has read and that are not known to be lost: what only they hold is given up.',
    ),
    reopen: z.enum(['Manual', 'Automatic']).default('Manual').meta({
      description:
        'Manual: after the reset the group serves reads until resolution says Reopen. Automatic: writes at once.',
    }),
    resolution: z.enum(['None', 'Reopen', 'RollBack', 'Abort']).default('None').meta({
      description:
        'Reopen: take writes again. RollBack: go back to the old history, while only reads are served. Abort: give the recovery up before anything was reset.',
    }),
  })
  .meta({
    description: 'What a person decides.',
    'x-kubernetes-validations': [
      rule(
        "oldSelf.approvedPlanHash == '' || (self.survivors == oldSelf.survivors && self.acceptUnfenced == oldSelf.acceptUnfenced && self.acceptMissing == oldSelf.acceptMissing)",
        'the plan is approved: survivors and accepted risks cannot change any more; make another recovery',
      ),
    ],
  });

/** Every state of a recovery, in order, and the four ways in which one ends early. */
export const RECOVERY_STATES = {
  Detected: 'A majority has not taken part for longer than the grace period.',
  Inventory: 'The disks that can be reached are read.',
  Incomplete: 'A member that may hold more could not be read; bring it back, or accept its loss.',
  Planned: 'There is a plan; it waits for approval.',
  Stale: 'The facts have changed since the plan was made; a new plan is made of them.',
  Approved: 'A person approved the plan by its hash; the facts are checked again.',
  Fencing: 'Clients of the old majority are turned away as far as can be.',
  SafetyCopy: 'The survivors are closed, and each has a copy of its disk.',
  Resetting: 'The survivors go over to the new lineage.',
  Verifying: 'The new group must lead and its members must hold the same.',
  ReadOnly: 'Reads are served; Reopen or RollBack is waited for.',
  Reopened: 'Writes are taken again.',
  Rejoining: 'The other members join anew, one by one.',
  Completed: 'The group has its size again.',
  Aborted: 'Given up before anything was reset, or not needed any more.',
  RolledBack: 'The old history is in force again.',
  Failed: 'It stopped; the message says why and what to do.',
} as const;

export type RecoveryState = keyof typeof RECOVERY_STATES;

const logId = (description: string) =>
  z
    .object({
      term: z.int().meta({ description: 'Term.' }),
      index: z.int().meta({ description: 'Index.' }),
    })
    .meta({ description });

const replicaSchema = z.object({
  name: memberName("The member's pod."),
  state: z.enum(['Read', 'Corrupt', 'Superseded', 'Empty', 'Starting', 'Silent', 'Lost']).meta({
    description:
      'Read: its disk was read whole. Starting: wait for it. Silent: it may run somewhere. Lost: its disk is gone.',
  }),
  reason: z.string().max(512).default('').meta({ description: 'Why it was not read.' }),
  fenced: z.boolean().meta({ description: 'It certainly serves nobody any more.' }),
  incarnation: z.string().max(64).optional().meta({ description: 'Identity of its disk.' }),
  lineage: z.string().max(1024).optional().meta({ description: 'History that it holds.' }),
  term: z.int().optional().meta({ description: 'Term that it has seen.' }),
  lastLog: logId('Where its log ends.').optional(),
  commitIndex: z.int().optional().meta({ description: 'What it knows to be committed.' }),
});

const keptSchema = z
  .object({
    what: z.enum(['Everything', 'UpTo', 'Unknown']).meta({
      description:
        'Everything that was acknowledged; all of it up to an index; or nobody can say how much.',
    }),
    index: z
      .int()
      .optional()
      .meta({ description: 'All that was acknowledged up to here is kept.' }),
    seenAt: z.string().optional().meta({
      description:
        "All that was acknowledged before this moment, by the operator's clock, is kept.",
      format: 'date-time',
    }),
  })
  .meta({ description: 'What is certainly kept of what clients were told of.' });

const planSchema = z
  .object({
    hash: z.string().max(64).meta({ description: 'Names the facts and the decision.' }),
    expiresAt: z.string().meta({ description: 'Not approved after that.', format: 'date-time' }),
    clusterID: z.string().max(64).meta({ description: 'Of the cluster.' }),
    lineage: z.string().max(1024).meta({ description: 'The history that was lost.' }),
    newLineage: z.string().max(1024).meta({ description: 'The history that begins.' }),
    term: z.int().meta({ description: 'The first term of the new history.' }),
    survivors: z
      .array(memberName('A member that goes on.'))
      .max(NAMES_MAX)
      .meta({ description: 'The voters of the new group.', 'x-kubernetes-list-type': 'set' }),
    leader: memberName('The survivor whose log is the longest.'),
    lastLog: logId('The end of its log: everything up to here is kept, also what was unanswered.'),
    uncommitted: z
      .int()
      .meta({ description: 'Entries that nobody is known to have been told of; they are kept.' }),
    loss: z.string().max(1024).meta({ description: 'What may be lost, and why not more.' }),
    kept: keptSchema,
    needsAcceptMissing: names('Members that must be named in acceptMissing.'),
    needsAcceptUnfenced: names('Members that must be named in acceptUnfenced.'),
    losslessAlternatives: z.array(z.string().max(512)).max(16).default([]).meta({
      description: 'What would bring the group back without any loss.',
      'x-kubernetes-list-type': 'atomic',
    }),
  })
  .meta({ description: 'What will be done once it is approved.' });

/** What the operator found, plans and does. */
export const recoveryStatusSchema = z
  .object({
    observedGeneration: z.int().optional().meta({ description: 'Generation last acted on.' }),
    state: z
      .enum(Object.keys(RECOVERY_STATES) as [RecoveryState, ...RecoveryState[]])
      .optional()
      .meta({ description: 'How far the recovery is.' }),
    message: z.string().max(4096).optional().meta({ description: 'What it waits for.' }),
    since: z.string().optional().meta({ description: 'When it came here.', format: 'date-time' }),
    replicas: z
      .array(replicaSchema)
      .max(NAMES_MAX)
      .optional()
      .meta({
        description: 'The members, as the inventory found them.',
        'x-kubernetes-list-type': 'map',
        'x-kubernetes-list-map-keys': ['name'],
      }),
    plan: planSchema.optional(),
    conditions: z
      .array(conditionSchema)
      .max(16)
      .optional()
      .meta({
        description: 'Conditions by the API conventions.',
        'x-kubernetes-list-type': 'map',
        'x-kubernetes-list-map-keys': ['type'],
      }),
  })
  .meta({ description: 'What the operator found, plans and does.' });

export type RecoverySpec = z.output<typeof recoverySpecSchema>;
export type RecoveryStatus = z.output<typeof recoveryStatusSchema>;
export type RecoveryPlan = z.output<typeof planSchema>;
export type RecoveryReplica = z.output<typeof replicaSchema>;
