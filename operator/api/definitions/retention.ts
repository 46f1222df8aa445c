import { LABELS } from '../names.ts';

/**
 * The metadata of the objects that outlast the operator, because deleting a CRD deletes all its
 * objects. The annotations keep Helm, Argo CD and Flux from deleting them. The label selects them
 * for the policy that refuses a deletion.
 */
export const RETAINED = {
  labels: { [LABELS.guarded]: 'true' },
  annotations: {
    'helm.sh/resource-policy': 'keep',
    'argocd.argoproj.io/sync-options': 'Prune=false,Delete=false',
    'kustomize.toolkit.fluxcd.io/prune': 'disabled',
  },
} as const;
