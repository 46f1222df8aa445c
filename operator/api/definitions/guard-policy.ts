import type {
  V1ClusterRole,
  V1LabelSelector,
  V1MatchResources,
  V1NamedRuleWithOperations,
  V1PolicyRule,
  V1ValidatingAdmissionPolicy,
  V1ValidatingAdmissionPolicyBinding,
  V1ValidatingAdmissionPolicySpec,
  V1Validation,
} from '@kubernetes/client-node';
import type { Json, Resource } from '../../controller/kubernetes-object.ts';
import { ADMIN_MANAGER } from '../field-manager.ts';
import { ANNOTATIONS, authSecretName, LABELS, OPERATOR, USERS_SECRET_TYPE } from '../names.ts';
import {
  APPROVE_VERB,
  ATOMIC_CLUSTER_RECOVERY,
  type RecoveryState,
} from '../atomic-cluster-recovery.ts';
import { ATOMIC_CLUSTER } from '../atomic-cluster.ts';
import { CUSTOM_RESOURCES, REVISION_TITLE } from './custom-resources.ts';
import { RETAINED } from './retention.ts';

/** Name of the approval policy and of its binding. All operator installations share them. */
export const APPROVALS_GUARD = 'atomicraft-recovery-approvals';

/** Name of the ClusterRole that permits approving recoveries. */
export const APPROVER_ROLE = 'atomicraft-recovery-approver';

/** A ValidatingAdmissionPolicy and the binding that activates it. */
export type Guard = {
  readonly policy: Resource<V1ValidatingAdmissionPolicy> & { readonly kind: string };
  readonly binding: Resource<V1ValidatingAdmissionPolicyBinding> & { readonly kind: string };
};

export type GuardObject = Guard[keyof Guard];

const PART_OF = { 'app.kubernetes.io/part-of': 'atomicraft' };

const NEEDS_APPROVE =
  `requires the verb ${APPROVE_VERB} on ${ATOMIC_CLUSTER_RECOVERY.plural}; an administrator can grant it ` +
  `with: kubectl create rolebinding NAME -n NAMESPACE --clusterrole=${APPROVER_ROLE} --user=YOU`;

/** The spec fields that express an approval, each with its default value as a CEL literal. */
const APPROVAL_FIELDS = {
  approvedPlanHash: "''",
  acceptUnfenced: '[]',
  acceptMissing: '[]',
  reopen: "'Manual'",
  raises: '[]',
  resolution: "'None'",
} as const;

/**
 * Returns the policy that requires the `approve` verb to change the approval fields of a recovery.
 * Write access alone, which the `edit` role gives to many users and programs, must not be enough to
 * discard data.
 */
export function approvalsGuard(): Guard {
  const { group, plural } = ATOMIC_CLUSTER_RECOVERY;
  const fields = Object.keys(APPROVAL_FIELDS) as (keyof typeof APPROVAL_FIELDS)[];
  const changes = fields.map((field) => `${after(field)} != ${before(field)}`);
  return guardOf(APPROVALS_GUARD, {
    failurePolicy: 'Fail',
    matchConstraints: {
      ...MATCH_DEFAULTS,
      resourceRules: [ruleOf(group, plural, ['CREATE', 'UPDATE'])],
    },
    variables: [
      // Aborting a recovery that has not started loses no data, so write access is sufficient.
      {
        name: 'abandons',
        expression: `${after('resolution')} == 'Abort' && ${before('resolution')} == 'None'`,
      },
      {
        name: 'approves',
        expression: changes
          .map((change, at) =>
            fields[at] === 'resolution' ? `(${change} && !variables.abandons)` : change,
          )
          .join(' || '),
      },
    ],
    validations: [
      {
        expression: `!variables.approves || authorizer.group('${group}').resource('${plural}').namespace(request.namespace).name(object.metadata.?name.orValue('')).check('${APPROVE_VERB}').allowed()`,
        message: `changing ${fields.join(', ')} ${NEEDS_APPROVE}`,
        reason: 'Forbidden',
      },
    ],
  });
}

/**
 * Returns the policy that requires the same verb to accept a history, which gives up acknowledged
 * writes too. It is separate, because any change of the approval policy invalidates pending plans.
 */
function historyGuard(): Guard {
  const { group, plural } = ATOMIC_CLUSTER;
  const valueIn = (object: string): string => annotationOf(object, ANNOTATIONS.acceptHistory);
  return guardOf('atomicraft-history-approvals', {
    failurePolicy: 'Fail',
    matchConstraints: {
      ...MATCH_DEFAULTS,
      resourceRules: [ruleOf(group, plural, ['CREATE', 'UPDATE'])],
    },
    variables: [
      { name: 'after', expression: valueIn('object') },
      { name: 'before', expression: `oldObject == null ? '' : ${valueIn('oldObject')}` },
    ],
    validations: [
      {
        expression: `variables.after in ['', variables.before] || authorizer.group('${group}').resource('${ATOMIC_CLUSTER_RECOVERY.plural}').namespace(request.namespace).check('${APPROVE_VERB}').allowed()`,
        message: `the annotation ${ANNOTATIONS.acceptHistory} gives up acknowledged writes, so setting it ${NEEDS_APPROVE}`,
        reason: 'Forbidden',
      },
    ],
  });
}

/** Returns the ClusterRole for users who may approve recoveries. The operator does not have it. */
export function approverRole(): Resource<V1ClusterRole> {
  const rule = (plural: string, verbs: readonly string[]): Json<V1PolicyRule> => ({
    apiGroups: [ATOMIC_CLUSTER.group],
    resources: [plural],
    verbs,
  });
  const readVerbs = ['get', 'list', 'watch'];
  return {
    apiVersion: 'rbac.authorization.k8s.io/v1',
    kind: 'ClusterRole',
    metadata: { name: APPROVER_ROLE, labels: PART_OF },
    rules: [
      rule(ATOMIC_CLUSTER.plural, readVerbs),
      rule(ATOMIC_CLUSTER_RECOVERY.plural, [...readVerbs, 'update', 'patch', APPROVE_VERB]),
    ],
  };
}

/** States in which disks are closed or already reset. Only the recovery can finish or undo that. */
const IN_PROGRESS_STATES = [
  'SafetyCopy',
  'Resetting',
  'Verifying',
  'ReadOnly',
] satisfies RecoveryState[];

/** Kubernetes controllers that delete the dependents of a deleted cluster or namespace. */
const GARBAGE_COLLECTORS = ['system:kube-controller-manager', 'system:serviceaccount:kube-system:'];

/**
 * Returns the policy that forbids deleting a recovery in progress, which would leave its cluster
 * closed or read-only.
 */
function deletionsGuard(): Guard {
  const { group, plural } = ATOMIC_CLUSTER_RECOVERY;
  const states = IN_PROGRESS_STATES.map((state) => `'${state}'`).join(', ');
  return guardOf('atomicraft-recovery-deletions', {
    failurePolicy: 'Ignore',
    matchConstraints: { ...MATCH_DEFAULTS, resourceRules: [ruleOf(group, plural, ['DELETE'])] },
    matchConditions: GARBAGE_COLLECTORS.map((user, at) => ({
      name: `is-no-cleaner-${at + 1}`,
      expression: `!request.userInfo.username.startsWith('${user}')`,
    })),
    validations: [
      {
        expression: `!(oldObject.?status.?state.orValue('') in [${states}])`,
        message:
          'cannot delete a recovery that is in progress: finish it first with kubectl atomic ' +
          'recover reopen, rollback or abort',
        reason: 'Forbidden',
      },
    ],
  });
}

/**
 * Returns the policy that forbids lowering the schema revision of a CRD. The chart's own check does
 * not run in `helm rollback`, `helm template` or `kubectl apply`.
 */
function downgradesGuard(): Guard {
  const revisionOf = (object: string): string =>
    `int(${object}.spec.versions[0].schema.openAPIV3Schema.?title.orValue('0').replace('${REVISION_TITLE}', ''))`;
  const rule: Json<V1NamedRuleWithOperations> = {
    ...ruleOf('apiextensions.k8s.io', 'customresourcedefinitions', ['UPDATE']),
    resourceNames: CUSTOM_RESOURCES.map(({ plural, group }) => `${plural}.${group}`),
  };
  return guardOf('atomicraft-crd-downgrades', {
    failurePolicy: 'Fail',
    matchConstraints: { ...MATCH_DEFAULTS, resourceRules: [rule] },
    validations: [
      {
        expression: `${revisionOf('object')} >= ${revisionOf('oldObject')}`,
        message:
          'the installed CRD has a higher schema revision, and replacing it would drop newer ' +
          'fields from every object: keep it, since it also serves an older operator (Helm: ' +
          '--set crds.enabled=false)',
        reason: 'Forbidden',
      },
    ],
  });
}

/**
 * Returns the policy that requires a confirmation to change the destination of sequences. The old one
 * never learns of later ranges, so a cluster that starts from it repeats numbers. The confirmation
 * names the old destination, so that the one in an outdated manifest cannot allow a return.
 */
function destinationGuard(): Guard {
  const { group, plural } = ATOMIC_CLUSTER;
  const s3Of = (object: string): string => `${object}.?spec.?backup.?destination.?s3`;
  // The text of `destinationText`, which the status shows.
  const destinationOf = (object: string): string =>
    `${s3Of(object)}.optMap(s3, (s3.url.endsWith('/') ? s3.url.substring(0, size(s3.url) - 1) : s3.url) + (has(s3.endpoint) ? ' at ' + s3.endpoint : '')).orValue('')`;
  return guardOf('atomicraft-sequence-destinations', {
    failurePolicy: 'Fail',
    matchConstraints: { ...MATCH_DEFAULTS, resourceRules: [ruleOf(group, plural, ['UPDATE'])] },
    matchConditions: [
      {
        name: 'has-sequences',
        expression: 'size(oldObject.?spec.?sequences.orValue([])) > 0',
      },
    ],
    variables: [
      { name: 'before', expression: destinationOf('oldObject') },
      { name: 'after', expression: destinationOf('object') },
    ],
    validations: [
      {
        expression: `variables.before in [variables.after, ${annotationOf('object', ANNOTATIONS.leaveDestination)}]`,
        messageExpression:
          `'the sequences record their ranges in ' + variables.before + ', and can repeat numbers if ` +
          `a cluster ever uses it again after this change: retire it first ` +
          `(docs/guides/sequences.md#retiring-a-destination), then confirm with kubectl annotate ac/' ` +
          `+ request.name + ' -n ' + request.namespace + ' --field-manager=${ADMIN_MANAGER} --overwrite ` +
          `"${ANNOTATIONS.leaveDestination}=' + variables.before + '"'`,
        reason: 'Forbidden',
      },
    ],
  });
}

/** Returns the policies that all installations of the operator share, except `removalGuard`. */
export function sharedGuards(): readonly Guard[] {
  return [
    approvalsGuard(),
    historyGuard(),
    deletionsGuard(),
    downgradesGuard(),
    destinationGuard(),
  ];
}

/**
 * Returns the policy that requires a confirmation to delete a CRD or the operator's Namespace, which
 * deletes the clusters in it.
 */
export function removalGuard(): Guard {
  const { confirmDeletion } = ANNOTATIONS;
  return guardOf('atomicraft-removals', {
    failurePolicy: 'Fail',
    matchConstraints: {
      ...MATCH_DEFAULTS,
      objectSelector: { matchLabels: RETAINED.labels },
      resourceRules: [
        ruleOf('apiextensions.k8s.io', 'customresourcedefinitions', ['DELETE']),
        ruleOf('', 'namespaces', ['DELETE']),
      ],
    },
    validations: [
      {
        expression: `${annotationOf('oldObject', confirmDeletion)} == 'true'`,
        message:
          'deleting it also deletes every AtomicCluster, backup object or recovery that it holds. ' +
          'Removing the operator does not need that. To remove everything, follow ' +
          `docs/start/kubernetes.md#uninstall, which confirms with the annotation ${confirmDeletion}=true`,
        reason: 'Forbidden',
      },
    ],
  });
}

/**
 * Returns a guard that outlasts the operator, as the CRDs do. No policy can protect a policy, so a
 * finalizer keeps it in force after `kubectl delete -f`, which may well be repeated.
 */
export function retained({ policy, binding }: Guard): Guard {
  const finalizers = ['atomicraft.dev/keep-until-uninstall'];
  const metadata = { name: policy.metadata.name, ...RETAINED, finalizers };
  return { policy: { ...policy, metadata }, binding: { ...binding, metadata } };
}

/** Identifies one installation of the operator. */
type Installation = {
  /** Prefix of the policy names. */
  readonly prefix: string;
  /** Name of the operator's ServiceAccount. */
  readonly serviceAccount: string;
};

/**
 * Returns a CEL expression for whether the operator makes the request. Tools such as kustomize move
 * the operator to another namespace without changing expressions, so a permission takes the place of
 * the namespace.
 */
function isOperator({ serviceAccount }: Installation): string {
  const { group, plural } = ATOMIC_CLUSTER;
  return (
    `request.userInfo.username.startsWith('system:serviceaccount:') && ` +
    `request.userInfo.username.endsWith(':${serviceAccount}') && ` +
    `authorizer.group('${group}').resource('${plural}').subresource('status').namespace(request.namespace).check('patch').allowed()`
  );
}

/** Returns the policies that refer to the user of one installation. */
export function installationGuards(installation: Installation): readonly Guard[] {
  return [...replicasGuards(installation), secretsGuard(installation)];
}

/**
 * Returns the policy that confines the operator's updates and deletions of Secrets to its own type,
 * which RBAC cannot express. Labels would not do, because an update can set them. The operator may
 * also label the shared secret that it has created, but not change its value or its owner.
 */
function secretsGuard(installation: Installation): Guard {
  const labelsSharedSecret = [
    "request.operation == 'UPDATE'",
    `oldObject.metadata.?ownerReferences.orValue([]).exists(o, o.kind == '${ATOMIC_CLUSTER.kind}' && oldObject.metadata.name == o.name + '${authSecretName('')}')`,
    'object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences',
    'object.?data == oldObject.?data',
  ].join(' && ');
  return guardOf(`${installation.prefix}-secrets`, {
    failurePolicy: 'Fail',
    matchConstraints: {
      ...MATCH_DEFAULTS,
      resourceRules: [ruleOf('', 'secrets', ['UPDATE', 'DELETE'])],
    },
    matchConditions: [{ name: 'is-the-operator', expression: isOperator(installation) }],
    validations: [
      {
        expression: `oldObject.type == '${USERS_SECRET_TYPE}' || (${labelsSharedSecret})`,
        message: `the operator may update and delete only Secrets of the type ${USERS_SECRET_TYPE}`,
        reason: 'Forbidden',
      },
    ],
  });
}

/**
 * Returns the policies that let only the operator change the replica count of its StatefulSets,
 * because a member that is merely stopped still counts towards the quorum. They fail open: they
 * also see unrelated StatefulSets, and the mistake that they prevent loses no data.
 */
function replicasGuards(installation: Installation): readonly Guard[] {
  const { prefix } = installation;
  const unchanged = (absent: number): Json<V1Validation[]> => [
    {
      expression: `object.spec.?replicas.orValue(${absent}) == oldObject.spec.?replicas.orValue(${absent}) || (${isOperator(installation)})`,
      message:
        'the operator sets the number of pods: scale the AtomicCluster instead, kubectl scale ac/NAME --replicas=N, or set its spec.hibernate to stop all pods',
      reason: 'Forbidden',
    },
  ];
  const managed: Json<V1LabelSelector> = { matchLabels: { [LABELS.managedBy]: OPERATOR } };
  return [
    guardOf(`${prefix}-replicas`, {
      failurePolicy: 'Ignore',
      matchConstraints: {
        ...MATCH_DEFAULTS,
        objectSelector: managed,
        resourceRules: [ruleOf('apps', 'statefulsets', ['UPDATE'])],
      },
      validations: unchanged(1),
    }),
    guardOf(`${prefix}-scale`, {
      failurePolicy: 'Ignore',
      matchConstraints: {
        ...MATCH_DEFAULTS,
        resourceRules: [ruleOf('apps', 'statefulsets/scale', ['UPDATE'])],
      },
      // A Scale object has no labels; its selector contains the labels of the pods.
      matchConditions: [
        {
          name: 'is-ours',
          expression: `oldObject.?status.?selector.orValue('').contains('${LABELS.cluster}=')`,
        },
      ],
      // A Scale object omits `replicas` when it is 0.
      validations: unchanged(0),
    }),
  ];
}

/** The API server's defaults, written out so that a stored policy can be compared with this one. */
const MATCH_DEFAULTS: Json<V1MatchResources> = {
  matchPolicy: 'Equivalent',
  namespaceSelector: {},
  objectSelector: {},
};

function guardOf(name: string, spec: Json<V1ValidatingAdmissionPolicySpec>): Guard {
  const apiVersion = 'admissionregistration.k8s.io/v1';
  const metadata = { name, labels: PART_OF };
  return {
    policy: { apiVersion, kind: 'ValidatingAdmissionPolicy', metadata, spec },
    binding: {
      apiVersion,
      kind: 'ValidatingAdmissionPolicyBinding',
      metadata,
      spec: { policyName: name, validationActions: ['Deny'] },
    },
  };
}

function ruleOf(
  group: string,
  resource: string,
  operations: readonly string[],
): Json<V1NamedRuleWithOperations> {
  return {
    apiGroups: [group],
    apiVersions: ['*'],
    operations,
    resources: [resource],
    scope: '*',
  };
}

/** Returns a CEL expression for the value of an annotation, which is empty if it is missing. */
function annotationOf(object: string, key: string): string {
  return `${object}.metadata.?annotations[?'${key}'].orValue('')`;
}

/** Returns a CEL expression for the value of a field in the request. */
function after(field: keyof typeof APPROVAL_FIELDS): string {
  return `object.spec.?${field}.orValue(${APPROVAL_FIELDS[field]})`;
}

/** Returns a CEL expression for the value of a field before the request. */
function before(field: keyof typeof APPROVAL_FIELDS): string {
  const defaultValue = APPROVAL_FIELDS[field];
  return `(oldObject == null ? ${defaultValue} : oldObject.spec.?${field}.orValue(${defaultValue}))`;
}
