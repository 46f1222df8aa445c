import type {
  V1CustomResourceColumnDefinition,
  V1CustomResourceDefinition,
  V1CustomResourceSubresources,
} from '@kubernetes/client-node';
import {
  ATOMIC_BACKUP,
  backupSpecSchema,
  backupStatusSchema,
} from '../../operator/api/atomic-backup.ts';
import { ATOMIC_CLUSTER } from '../../operator/api/atomic-cluster.ts';
import { atomicClusterSpecSchema } from '../../operator/api/cluster/cluster-spec.ts';
import { atomicClusterStatusSchema } from '../../operator/api/cluster/cluster-status.ts';
import {
  ATOMIC_CLUSTER_RECOVERY,
  FINAL_RAISES_RULE,
  recoverySpecSchema,
  recoveryStatusSchema,
} from '../../operator/api/atomic-cluster-recovery.ts';
import type { ResourceType, Json, Resource } from '../../operator/controller/kubernetes-object.ts';
import { REVISION_TITLE } from '../../operator/api/definitions/custom-resources.ts';
import { CLUSTER_METADATA } from './cluster-name.ts';
import { withKubernetesTypes } from './kubernetes-types.ts';
import { RETAINED } from '../../operator/api/definitions/retention.ts';
import { SCHEMA } from '../../operator/api/definitions/schema-revision.ts';
import {
  strictSchema,
  structuralSchema,
  type StructuralSchema,
} from '../../operator/api/fields/structural-schema.ts';

type Definition = Resource<V1CustomResourceDefinition>;
type Column = Json<V1CustomResourceColumnDefinition>;

/**
 * The status of a new object. Tools that use kstatus, such as Helm and Flux, consider an object
 * without a status ready, but wait while its observed generation is behind.
 */
const UNOBSERVED = { observedGeneration: 0 };

/** Returns the CustomResourceDefinition of AtomicCluster, generated from its zod schemas. */
export function atomicClusterDefinition(revision = SCHEMA.revision): Definition {
  return definitionOf({
    revision,
    resource: ATOMIC_CLUSTER,
    shortNames: ['ac'],
    subresources: {
      status: {},
      scale: {
        specReplicasPath: '.spec.replicas',
        statusReplicasPath: '.status.replicas',
        labelSelectorPath: '.status.selector',
      },
    },
    columns: clusterColumns(),
    root: { description: 'A replicated group of atomic counters.' },
    metadata: CLUSTER_METADATA,
    spec: structuralSchema(atomicClusterSpecSchema, (spec) => ({
      ...withKubernetesTypes(spec),
      default: {},
    })),
    status: structuralSchema(atomicClusterStatusSchema),
  });
}

export function atomicClusterRecoveryDefinition(revision = SCHEMA.revision): Definition {
  return definitionOf({
    revision,
    resource: ATOMIC_CLUSTER_RECOVERY,
    shortNames: ['acr'],
    subresources: { status: {} },
    columns: recoveryColumns(),
    root: {
      description:
        'The plan, approval and progress of the recovery of an AtomicCluster that lost its majority.',
      required: ['spec'],
      'x-kubernetes-validations': [FINAL_RAISES_RULE],
    },
    spec: structuralSchema(recoverySpecSchema),
    status: structuralSchema(recoveryStatusSchema),
  });
}

export function atomicBackupDefinition(revision = SCHEMA.revision): Definition {
  return definitionOf({
    revision,
    resource: ATOMIC_BACKUP,
    shortNames: ['ab'],
    subresources: { status: {} },
    columns: backupColumns(),
    root: {
      description: 'One backup of an AtomicCluster. Deleting it does not delete the stored backup.',
      required: ['spec'],
    },
    spec: structuralSchema(backupSpecSchema),
    status: structuralSchema(backupStatusSchema),
  });
}

/** Returns all CustomResourceDefinitions of the operator. */
export function customResourceDefinitions(revision = SCHEMA.revision): readonly Definition[] {
  return [
    atomicClusterDefinition(revision),
    atomicClusterRecoveryDefinition(revision),
    atomicBackupDefinition(revision),
  ];
}

/** Returns the JSON Schema of an AtomicCluster spec for chart values. It rejects unknown fields. */
export function specJsonSchema(): object {
  return strictSchema(atomicClusterSpecSchema, withKubernetesTypes);
}

const OBJECT_FIELDS: Readonly<Record<string, StructuralSchema>> = {
  apiVersion: { type: 'string', description: 'Version of the schema of this object.' },
  kind: { type: 'string', description: 'Kind of this object.' },
};

function definitionOf(definition: {
  readonly revision: number;
  readonly resource: ResourceType;
  readonly shortNames: readonly string[];
  readonly subresources: Json<V1CustomResourceSubresources>;
  readonly columns: readonly Column[];
  /** Keywords of the root schema, such as its description and rules. */
  readonly root: StructuralSchema;
  readonly metadata?: StructuralSchema;
  readonly spec: StructuralSchema;
  readonly status: StructuralSchema;
}): Definition {
  const { revision, resource, shortNames, subresources, columns, root, spec, status } = definition;
  const { group, version, plural, kind } = resource;
  const { metadata = { type: 'object' } } = definition;
  const properties = {
    ...OBJECT_FIELDS,
    metadata,
    spec,
    status: { ...status, default: UNOBSERVED },
  };
  const schema: StructuralSchema = { type: 'object', ...root, properties };
  return {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name: `${plural}.${group}`, ...RETAINED },
    spec: {
      group,
      scope: 'Namespaced',
      names: {
        kind,
        listKind: `${kind}List`,
        plural,
        singular: kind.toLowerCase(),
        shortNames,
        categories: ['atomic'],
      },
      versions: [
        {
          name: version,
          served: true,
          storage: true,
          subresources,
          additionalPrinterColumns: columns,
          schema: { openAPIV3Schema: { title: `${REVISION_TITLE}${revision}`, ...schema } },
        },
      ],
    },
  };
}

function column(name: string, type: string, jsonPath: string, more: Partial<Column> = {}): Column {
  return { name, type, jsonPath, ...more };
}

const AGE = column('Age', 'date', '.metadata.creationTimestamp');
const WIDE: Partial<Column> = { priority: 1 };

function clusterColumns(): readonly Column[] {
  return [
    column('Replicas', 'integer', '.spec.replicas'),
    column('Ready', 'integer', '.status.readyReplicas'),
    column('Leader', 'string', '.status.leader'),
    column('Tolerance', 'integer', '.status.faultTolerance'),
    column('Status', 'string', '.status.conditions[?(@.type=="Ready")].reason'),
    column('Operation', 'string', '.status.operation.type'),
    column('Version', 'string', '.status.version'),
    AGE,
    column('Term', 'integer', '.status.term', WIDE),
    column('Configuration', 'integer', '.status.configurationIndex', WIDE),
    column('Updated', 'integer', '.status.updatedReplicas', WIDE),
    column('Lineage', 'string', '.status.lineage.shortID', WIDE),
    column('TLS', 'string', '.status.tlsMode', WIDE),
  ];
}

function recoveryColumns(): readonly Column[] {
  return [
    column('Cluster', 'string', '.spec.clusterName'),
    column('State', 'string', '.status.state'),
    column('Plan', 'string', '.status.plan.hash'),
    column('Survivors', 'string', '.status.plan.survivors'),
    AGE,
    column('Message', 'string', '.status.message', WIDE),
  ];
}

function backupColumns(): readonly Column[] {
  const complete = '.status.conditions[?(@.type=="Complete")]';
  return [
    column('Cluster', 'string', '.spec.clusterName'),
    column('Phase', 'string', '.status.phase'),
    column('Reason', 'string', `${complete}.reason`),
    column('Counters', 'integer', '.status.counters'),
    column('Bytes', 'integer', '.status.sizeBytes'),
    AGE,
    column('Index', 'integer', '.status.index', WIDE),
    column('Message', 'string', `${complete}.message`, WIDE),
  ];
}
