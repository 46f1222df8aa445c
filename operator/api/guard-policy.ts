import { LABELS, OPERATOR } from '../resources/names.ts';
import {
  APPROVE_VERB,
  ATOMIC_CLUSTER_RECOVERY,
  type RecoveryState,
} from './atomic-cluster-recovery.ts';
import { ATOMIC_CLUSTER } from './atomic-cluster.ts';

/** Name of the policy that guards approvals, and of its binding: one for all operators. */
export const APPROVALS_GUARD = 'atomicraft-recovery-approvals';

/** Name of the role of those who may approve. */
export const APPROVER_ROLE = 'atomicraft-recovery-approver';

/** A policy of the API server, and what puts it into force. */
export type Guard = { readonly policy: GuardObject; readonly binding: GuardObject };

export type GuardObject = {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly labels: Readonly<Record<string, string>> };
  readonly spec: Readonly<Record<string, unknown>>;
};

const PART_OF = { 'app.kubernetes.io/part-of': 'atomicraft' };

/** Fields of a spec by which a person approves, and what each holds where nobody has said anything. */
const APPROVING = {
  approvedPlanHash: "''",
  acceptUnfenced: '[]',
  acceptMissing: '[]',
  reopen: "'Manual'",
  resolution: "'None'",
} as const;

/**
 * Only who has the verb `approve` may say what a recovery is to do. The verb stands for a judgement:
 * writing an object alone, as the role edit lets many people and programs, must not lose data.
 */
export function approvalsGuard(): Guard {
  const { group, plural } = ATOMIC_CLUSTER_RECOVERY;
  const fields = Object.keys(APPROVING) as (keyof typeof APPROVING)[];
  const changes = fields.map((field) => `${after(field)} != ${before(field)}`);
  return guardOf(APPROVALS_GUARD, {
    failurePolicy: 'Fail',
    matchConstraints: {
      ...EVERYWHERE,
      resourceRules: [ruleOf(group, plural, ['CREATE', 'UPDATE'])],
    },
    variables: [
      // To give up what has not begun loses nothing: whoever may write the object may do so.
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
        message: `${fields.join(', ')}: only who has the verb ${APPROVE_VERB} on ${plural} may say this; an administrator gives it with: kubectl create rolebinding NAME -n NAMESPACE --clusterrole=${APPROVER_ROLE} --user=YOU`,
        reason: 'Forbidden',
      },
    ],
  });
}

/** The role of those who may approve, for people: no operator has it. */
export function approverRole(): object {
  const rule = (plural: string, verbs: readonly string[]): object => ({
    apiGroups: [ATOMIC_CLUSTER.group],
    resources: [plural],
    verbs,
  });
  const look = ['get', 'list', 'watch'];
  return {
    apiVersion: 'rbac.authorization.k8s.io/v1',
    kind: 'ClusterRole',
    metadata: { name: APPROVER_ROLE, labels: PART_OF },
    rules: [
      rule(ATOMIC_CLUSTER.plural, look),
      rule(ATOMIC_CLUSTER_RECOVERY.plural, [...look, 'update', 'patch', APPROVE_VERB]),
    ],
  };
}

/** States in which disks are closed, or have gone over: the recovery knows the way on, and back. */
const HALFWAY = ['SafetyCopy', 'Resetting', 'Verifying', 'ReadOnly'] satisfies RecoveryState[];

/** Kubernetes deletes what belongs to a cluster or a namespace that goes away altogether. */
const CLEANERS = ['system:kube-controller-manager', 'system:serviceaccount:kube-system:'];

/** A recovery that is halfway is not deleted: its cluster would stay closed, or read-only. */
export function halfwayGuard(): Guard {
  const { group, plural } = ATOMIC_CLUSTER_RECOVERY;
  const states = HALFWAY.map((state) => `'${state}'`).join(', ');
  return guardOf('atomicraft-recovery-deletions', {
    failurePolicy: 'Ignore',
    matchConstraints: { ...EVERYWHERE, resourceRules: [ruleOf(group, plural, ['DELETE'])] },
    matchConditions: CLEANERS.map((user, at) => ({
      name: `is-no-cleaner-${String(at + 1)}`,
      expression: `!request.userInfo.username.startsWith('${user}')`,
    })),
    validations: [
      {
        expression: `!(oldObject.?status.?state.orValue('') in [${states}])`,
        message:
          'this recovery is halfway, and nobody else knows the way on or back: end it first with kubectl atomic recover reopen, rollback or abort',
        reason: 'Forbidden',
      },
    ],
  });
}

/**
 * Nobody but the operator changes how many pods a StatefulSet of ours has: a member that is merely
 * stopped still counts for the quorum. They let everything pass that they cannot judge, since they
 * see StatefulSets that are none of ours: what they prevent is a mistake that loses nothing.
 */
export function replicasGuards({
  prefix,
  operator,
}: {
  /** What the names of the policies begin with. */
  readonly prefix: string;
  /** The user name of the operator. */
  readonly operator: string;
}): readonly Guard[] {
  const unchanged = (absent: number): readonly object[] => [
    {
      expression: `object.spec.?replicas.orValue(${String(absent)}) == oldObject.spec.?replicas.orValue(${String(absent)}) || request.userInfo.username == '${operator}'`,
      message:
        'the operator sets the number of pods: scale the AtomicCluster instead, kubectl scale ac/NAME --replicas=N, or set its spec.hibernate to stop all pods',
      reason: 'Forbidden',
    },
  ];
  const managed = { matchLabels: { [LABELS.managedBy]: OPERATOR } };
  return [
    guardOf(`${prefix}-replicas`, {
      failurePolicy: 'Ignore',
      matchConstraints: {
        ...EVERYWHERE,
        objectSelector: managed,
        resourceRules: [ruleOf('apps', 'statefulsets', ['UPDATE'])],
      },
      validations: unchanged(1),
    }),
    guardOf(`${prefix}-scale`, {
      failurePolicy: 'Ignore',
      matchConstraints: {
        ...EVERYWHERE,
        resourceRules: [ruleOf('apps', 'statefulsets/scale', ['UPDATE'])],
      },
      // A scale has no labels of its own; its selector holds those of the pods.
      matchConditions: [
        {
          name: 'is-ours',
          expression: `oldObject.?status.?selector.orValue('').contains('${LABELS.cluster}=')`,
        },
      ],
      // A scale leaves out what is 0.
      validations: unchanged(0),
    }),
  ];
}

/** What the API server would fill in: what it has must be comparable to what is here. */
const EVERYWHERE = { matchPolicy: 'Equivalent', namespaceSelector: {}, objectSelector: {} };

function guardOf(name: string, spec: GuardObject['spec']): Guard {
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

function ruleOf(group: string, resource: string, operations: readonly string[]): object {
  return {
    apiGroups: [group],
    apiVersions: ['*'],
    operations,
    resources: [resource],
    scope: '*',
  };
}

/** What a request says in a field. */
function after(field: keyof typeof APPROVING): string {
  return `object.spec.?${field}.orValue(${APPROVING[field]})`;
}

/** What was said there before. */
function before(field: keyof typeof APPROVING): string {
  const nothing = APPROVING[field];
  return `(oldObject == null ? ${nothing} : oldObject.spec.?${field}.orValue(${nothing}))`;
}
