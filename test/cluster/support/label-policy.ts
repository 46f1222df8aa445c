import type { KubernetesObject } from '../../../operator/controller/kubernetes-object.ts';

/** The message with which the policy rejects an object. */
export const LABEL_MISSING = 'the label team is required';

/** The kinds that the operator creates, by API group. Jobs and the StatefulSet create the pods. */
export const LABELLED_RESOURCES = {
  '': ['services', 'serviceaccounts', 'configmaps', 'secrets', 'pods', 'persistentvolumeclaims'],
  apps: ['statefulsets'],
  batch: ['jobs'],
  policy: ['poddisruptionbudgets'],
  'networking.k8s.io': ['networkpolicies'],
  'atomicraft.dev': ['atomicbackups', 'atomicclusterrecoveries'],
};

/**
 * Returns a ValidatingAdmissionPolicy and its binding, both named after the namespace, which admit
 * a cluster's new objects in it only with the label `team`.
 */
export function labelPolicy(namespace: string): readonly [KubernetesObject, KubernetesObject] {
  const common = { apiVersion: 'admissionregistration.k8s.io/v1', metadata: { name: namespace } };
  const matchConstraints = {
    namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': namespace } },
    objectSelector: { matchExpressions: [{ key: 'atomicraft.dev/cluster', operator: 'Exists' }] },
    resourceRules: Object.entries(LABELLED_RESOURCES).map(([group, resources]) => ({
      apiGroups: [group],
      apiVersions: ['*'],
      operations: ['CREATE'],
      resources,
    })),
  };
  const validations = [{ expression: "'team' in object.metadata.labels", message: LABEL_MISSING }];
  const policy = {
    ...common,
    kind: 'ValidatingAdmissionPolicy',
    spec: { matchConstraints, validations },
  };
  const binding = {
    ...common,
    kind: 'ValidatingAdmissionPolicyBinding',
    spec: { policyName: namespace, validationActions: ['Deny'] },
  };
  return [policy, binding];
}
