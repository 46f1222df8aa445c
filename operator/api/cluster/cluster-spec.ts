import { z } from 'zod';
import { backupPolicySchema, BOOTSTRAP_RULES, bootstrapSchema } from './backup-spec.ts';
import { durationSchema } from '../fields/duration.ts';
import { networkPolicySchema } from './network-policy.ts';
import {
  customAnnotations,
  customLabels,
  customMetadata,
  podTemplateSchema,
} from './pod-template/schema.ts';
import { resourceQuantitySchema, sizeQuantitySchema } from '../fields/quantity.ts';
import { SEQUENCES_RULE, sequencesSchema } from './sequences.ts';
import { tlsSchema } from './tls.ts';
import { LIMIT_SUM_RULE, usersSchema } from './users.ts';
import { REPLICAS_MAX } from './voters.ts';
import { rule } from '../fields/validation-rule.ts';
import { optionalName, optionalText } from '../fields/common-fields.ts';

/** Syntax of an image digest. */
export const DIGEST = /^sha256:[a-f0-9]{64}$/;

const duration = (fallback: string, description: string) =>
  durationSchema
    .default(fallback)
    .meta({ description: `${description} A duration such as 500ms, 30s or 1h30m.` });

const stringMap = (description: string) =>
  z.record(z.string(), z.string().max(4096)).meta({ description });

const resourceList = (description: string) =>
  z.record(z.string(), resourceQuantitySchema).meta({ description });

const flag = (fallback: boolean, description: string) =>
  z.boolean().default(fallback).meta({ description });

const optionalInteger = (most: number, description: string) =>
  z.int().min(1).max(most).optional().meta({ description });

/** Returns a rule that limits a duration field to the range from `least` to `most`, inclusive. */
function within(field: string, least: string, most: string) {
  return rule(
    `duration(self.${field}) >= duration("${least}") && duration(self.${field}) <= duration("${most}")`,
    `${field} must be between ${least} and ${most}`,
  );
}

const imageSchema = z
  .object({
    repository: z
      .string()
      .min(1)
      .max(255)
      .optional()
      .meta({
        description:
          "Image name without a tag. If unset, a new cluster gets the operator's repository, and " +
          "an existing one keeps its repository until it is updated to the operator's version.",
      }),
    digest: z
      .string()
      .max(71)
      .regex(DIGEST)
      .optional()
      .meta({
        description:
          'Digest of the image, such as sha256:9f86d0... If set, it selects the image, and ' +
          'version only names it.',
      }),
    pullPolicy: z
      .enum(['Always', 'IfNotPresent', 'Never'])
      .default('IfNotPresent')
      .meta({ description: 'Image pull policy.' }),
    pullSecrets: z
      .array(
        z.object({ name: z.string().min(1).max(253).meta({ description: 'Name of a Secret.' }) }),
      )
      .max(16)
      .default([])
      .meta({ description: 'Image pull Secrets.', 'x-kubernetes-list-type': 'atomic' }),
  })
  .meta({ description: 'Container image of the servers.' });

const storageSchema = z
  .object({
    size: sizeQuantitySchema.prefault('1Gi').meta({
      description:
        "Size of each member's volume, such as 10Gi. Volumes cannot shrink, so after a decrease " +
        'they keep their size, and new volumes get at least status.volumeSize.',
    }),
    storageClassName: optionalName(
      'Storage class of the volumes. Members on another class are replaced one at a time. If ' +
        'unset, new volumes get the default storage class, and existing ones are kept.',
    ),
    accessMode: z
      .enum(['ReadWriteOnce', 'ReadWriteOncePod'])
      .default('ReadWriteOnce')
      .meta({
        description: 'Access mode of the volumes. Immutable.',
        'x-kubernetes-validations': [
          rule('self == oldSelf', 'accessMode is immutable: create a new cluster to change it'),
        ],
      }),
    labels: customLabels('Additional labels of the claims, including existing ones.'),
    annotations: customAnnotations(
      'Additional annotations of the claims, including existing ones.',
    ),
    retention: z
      .object({
        whenDeleted: z
          .enum(['Retain', 'Delete'])
          .default('Retain')
          .meta({
            description:
              'Whether the volumes are retained or deleted when the AtomicCluster is deleted. ' +
              'Volumes that no running group has used are always retained. Generated passwords ' +
              'and the issued CA are retained until the last claim is deleted.',
          }),
        quarantineTTL: duration(
          '168h',
          'How long the volume of a member is kept after a scale-down removed the member. ' +
            'A claim with the annotation atomicraft.dev/previous-data, which a restore from ' +
            'copied volumes sets, is kept until you delete the claim or the annotation.',
        ),
      })
      .prefault({})
      .meta({ description: 'Retention of volumes that are no longer needed.' }),
    onMemberDiskLoss: z
      .enum(['Replace', 'Manual'])
      .default('Replace')
      .meta({
        description:
          'Replace: while a quorum exists, a member that lost its disk is removed and added as ' +
          'a new member. Manual: the loss is only reported, and updates and scaling wait until ' +
          'you reattach the original disk or set Replace.',
      }),
  })
  .meta({ description: 'Persistent volumes of the members.' });

const raftSchema = z
  .object({
    electionTimeout: duration(
      '1s',
      'A member starts an election after a random time between 1 and 1.5 times this value ' +
        'without contact with a leader.',
    ),
    snapshotInterval: duration(
      '30s',
      'Time between snapshots, if the state has changed, rounded up to seconds; 0s disables ' +
        'periodic snapshots.',
    ),
    leaderLease: flag(
      false,
      'Allow lease-based reads, which all Redis reads then use; unsafe if nodes can be suspended.',
    ),
    memoryBudgetMiB: optionalInteger(
      1_000_000,
      'Memory for keys; new keys beyond it are rejected. Lowering it deletes no key. Default: ' +
        "derived from the server's memory limit.",
    ),
    requestWindowSeconds: optionalInteger(
      86_400,
      'Time for which a request_id is remembered. Default: 120.',
    ),
    requestCapacityMiB: optionalInteger(
      1_000_000,
      'Memory for request IDs and their results; new IDs beyond it are rejected. Default: a ' +
        "quarter of memoryBudgetMiB if that is set, otherwise about 6 % of the server's memory limit.",
    ),
  })
  .meta({
    description: 'Raft settings. Changing them causes a rolling restart.',
    'x-kubernetes-validations': [
      within('electionTimeout', '100ms', '1m'),
      within('snapshotInterval', '0s', '240h'),
    ],
  });

const respSchema = z
  .object({
    enabled: flag(true, 'Serve Redis clients on port 6379 of the client and leader Services.'),
  })
  .meta({
    description:
      'The Redis protocol (RESP) port, to which users, tls and networkPolicy apply as to the gRPC ' +
      'port. Changing these settings causes a rolling restart.',
  });

const trafficPolicy = (description: string) =>
  z.enum(['Cluster', 'Local']).optional().meta({ description });

const serviceSchema = z
  .object({
    type: z
      .enum(['ClusterIP', 'NodePort', 'LoadBalancer'])
      .default('ClusterIP')
      .meta({ description: 'Type of the client Service.' }),
    annotations: stringMap('Annotations of the client Service.').optional(),
    ipFamilyPolicy: z
      .enum(['SingleStack', 'PreferDualStack', 'RequireDualStack'])
      .default('SingleStack')
      .meta({ description: 'IP family policy of all Services of the cluster.' }),
    // An empty list would allow all sources.
    loadBalancerSourceRanges: z
      .array(z.string().max(49).meta({ format: 'cidr' }))
      .min(1)
      .max(256)
      .optional()
      .meta({
        description: 'The sources that the load balancer admits, such as 10.0.0.0/8. Default: all.',
        'x-kubernetes-list-type': 'atomic',
      }),
    loadBalancerClass: z.string().min(1).max(317).optional().meta({
      description: 'Class of the load balancer. After a change, delete the Service to apply it.',
    }),
    externalTrafficPolicy: trafficPolicy(
      "Local keeps the callers' addresses: only nodes with a ready member accept external traffic.",
    ),
    internalTrafficPolicy: trafficPolicy(
      'Local: a pod reaches only a member on its own node, and cannot connect if there is none.',
    ),
    trafficDistribution: z
      .enum(['PreferSameZone', 'PreferSameNode', 'PreferClose'])
      .optional()
      .meta({
        description:
          "Prefer a ready member in the caller's zone or on its node. PreferSameZone and PreferSameNode " +
          'need Kubernetes 1.34. On 1.31 to 1.33, use PreferClose, the older name of PreferSameZone.',
      }),
  })
  .meta({
    description: 'The Service that clients connect to.',
    'x-kubernetes-validations': [
      rule(
        "self.type == 'LoadBalancer' || !(has(self.loadBalancerSourceRanges) || has(self.loadBalancerClass))",
        'loadBalancerSourceRanges and loadBalancerClass need type: LoadBalancer',
      ),
      rule(
        "self.type != 'ClusterIP' || !has(self.externalTrafficPolicy)",
        'externalTrafficPolicy needs type: NodePort or LoadBalancer',
      ),
    ],
  });

const resourcesSchema = z.object({
  requests: resourceList('Resource requests, such as cpu: 500m, memory: 256Mi.').optional(),
  limits: resourceList('Resource limits.').optional(),
});

const podSchema = z
  .object({
    resources: resourcesSchema.prefault({}).meta({
      description:
        'Resources of the server container. A cluster that starts empty, and whose spec says ' +
        'nothing about memory, gets a memory request and limit of 512Mi until you set either.',
    }),
    jobResources: resourcesSchema.optional().meta({
      description:
        'Resources of the Jobs that back up, restore and read volumes; a transfer needs 256Mi ' +
        "of memory. Default: small requests, and the server's limits.",
    }),
    nodeSelector: stringMap('Node selector of the pods.').optional(),
    // The CRD gives these two their types (kubernetes-types.ts). Parsing them here would reorder
    // their keys, and so change the hash of the pod template.
    tolerations: z.array(z.record(z.string(), z.unknown())).max(32).default([]).meta({
      description: 'Tolerations, as in a pod spec.',
      'x-kubernetes-list-type': 'atomic',
    }),
    affinity: z
      .record(z.string(), z.unknown())
      .optional()
      .meta({ description: 'Affinity, as in a pod spec.' }),
    priorityClassName: optionalText(253, 'Priority class of the pods.'),
    labels: customLabels('Additional labels of the pods.'),
    annotations: customAnnotations('Additional annotations of the pods.'),
    platformAssignedUID: flag(
      false,
      'Omit runAsUser, runAsGroup and fsGroup (otherwise 65532), so that a platform such as ' +
        'OpenShift can assign them.',
    ),
  })
  .meta({
    description:
      'Settings of the pods of members and Jobs, in addition to those that the operator sets.',
  });

/** Schema of `spec`: the desired state of an AtomicCluster. */
export const atomicClusterSpecSchema = z
  .object({
    replicas: z
      .int()
      .max(REPLICAS_MAX)
      .default(3)
      .meta({
        description: 'Number of voters: 1 to 9, preferably odd. Can be changed with kubectl scale.',
        'x-kubernetes-validations': [
          rule(
            'self >= 1',
            'replicas must be at least 1: to stop all pods, set spec.hibernate: true',
          ),
        ],
      }),
    version: z
      .string()
      .min(1)
      .max(128)
      .regex(/^[A-Za-z0-9_][A-Za-z0-9_.-]*$/)
      .optional()
      .meta({
        description:
          "Version to run (the image tag). If unset, a new cluster gets the operator's version, " +
          'and an existing one keeps its version.',
      }),
    keepFormat: z
      .int()
      .min(8)
      .max(255)
      .optional()
      .meta({
        description:
          'Keep the data in this format, so that you can go back to an older version; 0.8.0 has ' +
          'format 8. Set it with the upgrade, or before. Data that already has a later format ' +
          'stays in that format. A change restarts the members, one at a time.',
      }),
    image: imageSchema.prefault({}),
    storage: storageSchema.prefault({}),
    raft: raftSchema.prefault({}),
    memberLossGracePeriod: duration(
      '5m',
      "How long a member's node or volume must be gone before the member is replaced.",
    ),
    updateStrategy: z
      .object({
        type: z
          .enum(['LeaderLast', 'OnDelete'])
          .default('LeaderLast')
          .meta({
            description:
              'LeaderLast: members restart one at a time, the leader last. OnDelete: a member ' +
              'is updated when you delete its pod; the operator restarts only pods that keep the ' +
              'group from electing a leader or from being reopened.',
          }),
        minReadySeconds: z.int().min(0).max(3600).default(0).meta({
          description: 'How long a restarted member must participate before the next one restarts.',
        }),
        canaryDeadline: duration(
          '120s',
          'Time within which the first restarted member must participate once it has a node; ' +
            'otherwise the update is rolled back. It may wait at least ten minutes for the node.',
        ),
      })
      .prefault({})
      .meta({
        description: 'How changes are rolled out to running members.',
        'x-kubernetes-validations': [within('canaryDeadline', '10s', '24h')],
      }),
    lifecycle: z
      .object({
        drainTimeout: duration(
          '20s',
          'How long a stopping server may take to finish requests in progress.',
        ),
      })
      .prefault({})
      .meta({
        description: 'Shutdown settings of the members.',
        'x-kubernetes-validations': [within('drainTimeout', '0s', '10m')],
      }),
    disruption: z
      .object({
        podDisruptionBudget: z.enum(['Enabled', 'Disabled']).default('Enabled').meta({
          description: 'Whether a PodDisruptionBudget keeps evictions from breaking the quorum.',
        }),
        spread: z
          .object({
            hosts: z
              .enum(['Preferred', 'Required', 'Ignored'])
              .default('Preferred')
              .meta({
                description:
                  'Required: one member per node; further members stay Pending and do not vote. ' +
                  'On a running cluster it takes effect once the voters can run on different nodes. ' +
                  'Preferred: members share a node only if the scheduler finds no better place, ' +
                  'and one of them moves when a node becomes free.',
              }),
            zones: z
              .enum(['Preferred', 'Required', 'Ignored'])
              .default('Preferred')
              .meta({
                description:
                  'Required: the numbers of members in any two zones differ by at most one, and ' +
                  'nodes without a zone label are not used. Preferred: the same, where possible. ' +
                  'Ignored: a shared zone is not reported as a problem either.',
              }),
          })
          .prefault({})
          .meta({ description: 'Topology spread of the members.' }),
      })
      .prefault({})
      .meta({ description: 'Protection of the quorum against planned and unplanned disruptions.' }),
    commonMetadata: customMetadata(
      'all objects',
      'Metadata of every object that the operator creates for the cluster, except Events. The ' +
        'fields for particular objects take precedence. A change causes a rolling restart.',
    ),
    pod: podSchema.prefault({}),
    podTemplate: podTemplateSchema.optional(),
    serviceAccount: z
      .object({
        labels: customLabels('Additional labels of the service account.'),
        annotations: customAnnotations('Annotations of the service account.'),
      })
      .optional()
      .meta({ description: 'The service account that the operator creates for the pods.' }),
    users: usersSchema,
    allowAnonymous: flag(
      false,
      "Let callers without credentials, such as braft's clients, read and write the keyspace " +
        'default. Over TLS they need a client certificate, so set tls.mode to Prefer or Disable ' +
        'for those that have none. Changing it restarts no pod.',
    ),
    tls: tlsSchema,
    resp: respSchema.prefault({}),
    service: serviceSchema.prefault({}),
    networkPolicy: networkPolicySchema.prefault({}),
    monitoring: z
      .object({
        serviceMonitor: z.enum(['Enabled', 'Disabled']).default('Disabled').meta({
          description: 'Whether to create a ServiceMonitor; requires the Prometheus operator.',
        }),
        labels: customLabels(
          'Additional labels of the ServiceMonitor, by which Prometheus selects it.',
        ),
      })
      .prefault({})
      .meta({ description: 'Monitoring settings.' }),
    disasterRecovery: z
      .object({
        mode: z
          .enum(['PlanOnly', 'Disabled'])
          .default('PlanOnly')
          .meta({
            description:
              'PlanOnly: after the loss of a majority the operator creates an ' +
              'AtomicClusterRecovery, whose plan runs only if an administrator approves it. ' +
              'Disabled: the loss is only reported; you can still create a recovery.',
          }),
        quorumLossGracePeriod: duration(
          '5m',
          'How long a majority must be unavailable before its loss is reported.',
        ),
      })
      .prefault({})
      .meta({ description: 'Handling of the loss of a majority.' }),
    backup: backupPolicySchema.optional(),
    bootstrap: bootstrapSchema.optional(),
    sequences: sequencesSchema.optional(),
    hibernate: flag(
      false,
      'Stop all pods; disks and membership are kept. After the pods start again, sequences ' +
        'wait until the operator has reserved a new range of numbers.',
    ),
    paused: flag(
      false,
      'Stop making changes. The operator only updates the status and reserves ranges of ' +
        'numbers for sequences.',
    ),
  })
  .meta({
    description: 'Desired state of the cluster.',
    'x-kubernetes-validations': [
      rule(
        '!has(self.image.digest) || !has(oldSelf.image.digest) || self.image.digest != oldSelf.image.digest || !has(self.version) || !has(oldSelf.version) || self.version == oldSelf.version',
        'image.digest selects the image, so a new version alone would run the same image: ' +
          'change or remove image.digest too',
      ),
      ...BOOTSTRAP_RULES,
      SEQUENCES_RULE,
      LIMIT_SUM_RULE,
    ],
  });

export type AtomicClusterSpec = z.output<typeof atomicClusterSpecSchema>;
