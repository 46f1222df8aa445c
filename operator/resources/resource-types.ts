import type { ResourceType } from '../controller/kubernetes-object.ts';

/** Returns a function that describes the v1 resources of an API group. */
const inGroup =
  (group: string) =>
  (plural: string, kind: string): ResourceType => ({ group, version: 'v1', plural, kind });

const core = inGroup('');
const admission = inGroup('admissionregistration.k8s.io');

export const PODS = core('pods', 'Pod');
export const CLAIMS = core('persistentvolumeclaims', 'PersistentVolumeClaim');
export const VOLUMES = core('persistentvolumes', 'PersistentVolume');
export const NODES = core('nodes', 'Node');
export const SERVICES = core('services', 'Service');
export const SERVICE_ACCOUNTS = core('serviceaccounts', 'ServiceAccount');
export const CONFIG_MAPS = core('configmaps', 'ConfigMap');
export const CORE_EVENTS = core('events', 'Event');
export const SECRETS = core('secrets', 'Secret');

export const STATEFUL_SETS = inGroup('apps')('statefulsets', 'StatefulSet');

export const CONTROLLER_REVISIONS = inGroup('apps')('controllerrevisions', 'ControllerRevision');

export const JOBS = inGroup('batch')('jobs', 'Job');

export const DISRUPTION_BUDGETS = inGroup('policy')('poddisruptionbudgets', 'PodDisruptionBudget');

export const NETWORK_POLICIES = inGroup('networking.k8s.io')('networkpolicies', 'NetworkPolicy');

export const ADMISSION_POLICIES = admission(
  'validatingadmissionpolicies',
  'ValidatingAdmissionPolicy',
);

export const ADMISSION_POLICY_BINDINGS = admission(
  'validatingadmissionpolicybindings',
  'ValidatingAdmissionPolicyBinding',
);

/** Checks the caller's own permissions. */
export const SUBJECT_ACCESS_REVIEWS = inGroup('authorization.k8s.io')(
  'selfsubjectaccessreviews',
  'SelfSubjectAccessReview',
);

/** Defined by the Prometheus operator, which may not be installed. */
export const SERVICE_MONITORS = inGroup('monitoring.coreos.com')(
  'servicemonitors',
  'ServiceMonitor',
);
