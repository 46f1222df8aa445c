import { z } from 'zod';
import { backupSummarySchema, restoreStatusSchema } from './backup-spec.ts';
import { sequencesStatusSchema } from './sequences.ts';
import { TLS_MODES } from './tls.ts';
import { usersStatusSchema } from './users.ts';
import {
  conditionsSchema,
  observedGenerationSchema,
  optionalTime,
  optionalText,
} from '../fields/common-fields.ts';

const memberSchema = z.object({
  name: z.string().max(63).meta({ description: "Name of the member's pod." }),
  incarnation: optionalText(64, "Unique ID of the member's disk."),
  role: z
    // Operators before 0.9.0 also wrote the roles of voters.
    .enum(['Leader', 'Follower', 'Learner', 'None'])
    .optional()
    .meta({ description: 'Raft role of a member that is neither the leader nor a follower.' }),
  state: z
    .enum([
      'Participating',
      'Lagging',
      'AwaitingLeader',
      'Pending',
      'Joining',
      'Removed',
      'DiskLost',
      'DiskCorrupt',
      'HistoryConflict',
      'Unreachable',
    ])
    .meta({
      description:
        'Observed state of the member. Keep the volume of a member that is AwaitingLeader: it ' +
        'may hold the only copy of the newest writes.',
    }),
  votes: z.boolean().meta({ description: 'Whether the member is a voter.' }),
  version: optionalText(128, 'Version that the member runs.'),
  message: optionalText(1024, 'What is wrong with the member, if the cause is known.'),
  problems: z
    .array(
      z.object({
        kind: z
          .string()
          .max(64)
          .meta({ description: 'Kind of the problem, such as StateCorrupt.' }),
        active: z.boolean().meta({ description: 'False once the problem is resolved.' }),
        message: z.string().max(1024).meta({ description: 'Cause and remedy.' }),
      }),
    )
    .max(16)
    .optional()
    .meta({
      description:
        'Problems that the servers detected: active, or resolved in the last 15 minutes.',
      'x-kubernetes-list-type': 'atomic',
    }),
  lastTermination: z
    .object({
      reason: z
        .enum(['OOMKilled', 'Evicted', 'Preempted'])
        .meta({ description: 'Why the server was terminated.' }),
      message: z.string().max(1024).meta({ description: 'Cause and remedy.' }),
      time: z.string().meta({ description: 'Time of the termination.', format: 'date-time' }),
      revision: z.string().max(253).meta({ description: 'Revision of the terminated pod.' }),
    })
    .optional()
    .meta({ description: 'The last time that the server was terminated for lack of resources.' }),
});

/** Most urgent first. `info` is normal for a while, as during an update, and causes no event. */
export const SEVERITIES = ['critical', 'warning', 'info'] as const;

const problemSchema = z.object({
  kind: z.string().max(64).meta({ description: 'Kind of the problem, such as DiskFull.' }),
  subject: optionalText(320, 'The pod, user or object that it concerns.'),
  severity: z
    .enum(SEVERITIES)
    .meta({ description: 'info while the problem is normal, or may still end by itself.' }),
  message: z.string().max(4096).meta({ description: 'What is wrong.' }),
  remedy: z.string().max(1024).meta({ description: 'What an administrator can do.' }),
  since: z.string().meta({ description: 'When the problem began.', format: 'date-time' }),
  resolved: z
    .boolean()
    .optional()
    .meta({ description: 'True if a server has resolved it within the last 15 minutes.' }),
});

const historyConflictSchema = z.object({
  id: z
    .string()
    .max(64)
    .meta({
      description:
        "To continue with the leader's history, set the annotation atomicraft.dev/accept-history " +
        'to this ID. New evidence changes it.',
    }),
  lineage: z.string().max(1024).meta({ description: 'Lineage in which the histories differ.' }),
  detectedAt: z.string().meta({ description: 'Time of the first evidence.', format: 'date-time' }),
  regression: optionalText(
    1024,
    'Set if the group lost the committed entry that status.watermark records. Describes ' +
      'that loss.',
  ),
  backup: optionalText(255, 'The newest backup in the destination whose writes the group lacks.'),
  disks: z
    .array(
      z.object({
        member: z.string().max(63).meta({ description: "Name of the member's pod." }),
        incarnation: z.string().max(64).meta({ description: 'Unique ID of the disk.' }),
      }),
    )
    .max(32)
    .meta({
      description: "Disks with committed entries that are missing from the group's log.",
      'x-kubernetes-list-type': 'atomic',
    }),
  acceptedAt: optionalTime("Time at which an administrator chose the leader's history."),
});

/** Schema of `status`. The status is only a cache; the members' disks are the source of truth. */
export const atomicClusterStatusSchema = z
  .object({
    observedGeneration: observedGenerationSchema,
    clusterID: optionalText(64, 'Unique ID of the cluster, stored on every disk.'),
    lineage: z
      .object({
        id: z.string().max(1024).meta({ description: 'ID of the lineage.' }),
        shortID: optionalText(
          1024,
          'The abbreviated ID that messages show. Clients need the full ID.',
        ),
        sequence: z.int().meta({ description: 'Incremented by each reset_peers.' }),
      })
      .optional()
      .meta({
        description: 'The history that the members belong to. Each recovery starts a new lineage.',
      }),
    replicas: z.int().optional().meta({ description: 'Number of pods.' }),
    readyReplicas: z.int().optional().meta({ description: 'Number of participating members.' }),
    updatedReplicas: z
      .int()
      .optional()
      .meta({ description: 'Number of pods that have the template of the spec.' }),
    voters: z.int().optional().meta({ description: 'Number of voters.' }),
    leader: optionalText(63, "Name of the leader's pod."),
    term: z.int().optional().meta({ description: "The leader's term." }),
    faultTolerance: z
      .int()
      .optional()
      .meta({ description: 'Number of additional voter failures that the group can tolerate.' }),
    volumeSize: optionalText(
      64,
      'Size that all volumes have reached. New volumes get at least this size, so that the data fits.',
    ),
    moveAttempts: z
      .int()
      .optional()
      .meta({
        description:
          'Number of times that the operator evicted a member and voters still shared a node. ' +
          'Each attempt delays the next.',
      }),
    configurationIndex: z
      .int()
      .optional()
      .meta({ description: 'Log index of the current configuration.' }),
    version: optionalText(
      128,
      'Last version that was fully rolled out; used if spec.version is unset.',
    ),
    dataFormat: z.int().optional().meta({
      description: 'Data format of the group. Only a version that supports it can run.',
    }),
    imageRepository: optionalText(
      255,
      'Repository that belongs to version; used if spec.image.repository is unset.',
    ),
    imageDigest: optionalText(
      71,
      'Image digest that belongs to version, if the image is pinned by one.',
    ),
    renewals: z
      .object({
        ca: optionalText(64, 'Hash of the last answered value of atomicraft.dev/renew-ca.'),
        passwords: optionalText(
          64,
          'Hash of the last answered value of atomicraft.dev/renew-passwords.',
        ),
      })
      .optional()
      .describe('The requests for new credentials that the operator has answered.'),
    defaultMemory: optionalText(
      64,
      'The memory request and limit that the operator has chosen, while the members have it.',
    ),
    tlsMode: z
      .enum(TLS_MODES)
      .optional()
      .meta({
        description:
          'The TLS mode that the members have, or will start with. During a change, it is the ' +
          'less strict of the two modes.',
      }),
    tlsValidUntil: optionalTime(
      'When the certificate that all members present, or its CA, expires.',
    ),
    selector: optionalText(1024, 'Label selector of the pods.'),
    nodes: optionalText(
      10_240,
      'The node of each scheduled pod, as POD=NODE with commas between, for users who cannot list pods.',
    ),
    watermark: z
      .object({
        term: z.int().meta({ description: 'Term.' }),
        commitIndex: z.int().meta({ description: 'All entries up to this index were committed.' }),
        lineage: z.string().max(1024).meta({ description: 'Lineage of the index.' }),
        position: optionalText(
          4096,
          'Commit position of that entry, which the operator asks the leader to verify.',
        ),
        observedAt: z
          .string()
          .meta({ description: 'Time of the observation.', format: 'date-time' }),
      })
      .optional()
      .meta({
        description: 'Last recorded commit position; bounds the data loss of a disaster recovery.',
      }),
    historyConflict: historyConflictSchema.optional().meta({
      description:
        'The last evidence that the group lost committed entries. Until it is accepted or a ' +
        'recovery starts a new lineage, the operator keeps all disks and the watermark.',
    }),
    users: usersStatusSchema.optional(),
    backup: backupSummarySchema.optional(),
    restore: restoreStatusSchema.optional(),
    sequences: sequencesStatusSchema.optional(),
    lastGoodRevision: optionalText(253, 'Last revision at which all members were healthy.'),
    lastGoodTemplate: optionalText(320, 'Hash of the pod template that was applied at that time.'),
    failedTemplate: optionalText(
      64,
      'Hash of the pod template whose rollout failed. It is retried after a change of spec.updateStrategy.',
    ),
    failedStrategy: optionalText(128, 'The values of spec.updateStrategy with which it failed.'),
    failedTemplateReason: optionalText(1024, 'Why that rollout failed, as Kubernetes reported it.'),
    members: z
      .array(memberSchema)
      .max(32)
      .optional()
      .meta({
        description: 'Members, by pod name.',
        'x-kubernetes-list-type': 'map',
        'x-kubernetes-list-map-keys': ['name'],
      }),
    operation: z
      .object({
        type: z.string().max(64).meta({ description: 'Type of the operation.' }),
        message: z
          .string()
          .max(1024)
          .meta({ description: 'Current step and what it is waiting for.' }),
        startedAt: z
          .string()
          .meta({ description: 'Start time of the operation.', format: 'date-time' }),
      })
      .optional()
      .meta({ description: 'The operation in progress.' }),
    progress: z
      .object({
        step: z
          .string()
          .max(64)
          .meta({ description: 'A hash that changes with each completed step.' }),
        since: z.string().meta({
          description: 'When the step began. The deadline for Stalled counts from here.',
          format: 'date-time',
        }),
        specChangedAt: z.string().optional().meta({
          description: 'When the operator first saw the changed spec.',
          format: 'date-time',
        }),
        copiesData: z
          .boolean()
          .optional()
          .meta({ description: 'Whether the step copies data, and so has a longer deadline.' }),
      })
      .optional()
      .meta({ description: 'Progress of a cluster that does not match its spec yet.' }),
    operators: z.array(z.string().max(320)).max(8).optional().meta({
      description: 'The installations of the operator that compete for this cluster.',
      'x-kubernetes-list-type': 'atomic',
    }),
    hasServiceMonitor: z
      .boolean()
      .optional()
      .meta({ description: 'True if the operator has created a ServiceMonitor.' }),
    problems: z.array(problemSchema).max(64).optional().meta({
      description: 'What is wrong with the cluster, most urgent first. Absent if nothing is.',
      'x-kubernetes-list-type': 'atomic',
    }),
    conditions: conditionsSchema(32),
  })
  .meta({ description: 'Observed state of the cluster.' });

export type AtomicClusterStatus = z.output<typeof atomicClusterStatusSchema>;
export type ClusterProblem = z.output<typeof problemSchema>;
export type HistoryConflict = z.output<typeof historyConflictSchema>;
export type MemberState = z.output<typeof memberSchema>;
export type Termination = NonNullable<MemberState['lastTermination']>;
