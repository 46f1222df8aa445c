import { ATOMIC_CLUSTER } from '../../api/atomic-cluster.ts';
import { restoreStatusSchema } from '../../api/backup-spec.ts';
import { limiterFor } from '../../api/limits.ts';
import type { KubernetesApi } from '../../controller/api-client.ts';
import type { OwnerReference } from '../../controller/kubernetes-object.ts';
import { serverContainerOf } from '../../observation/kubernetes-objects.ts';
import type { Observation } from '../../observation/observe.ts';
import { claimMetadata, ownClaimAnnotations } from '../../resources/custom-metadata.ts';
import { ANNOTATIONS, claimName, commonLabels } from '../../api/names.ts';
import { CLAIMS, JOBS } from '../../resources/resource-types.ts';
import { restoreJob } from '../../resources/restore-job.ts';
import { claimSpec } from '../../resources/stateful-set.ts';
import type { RestoreAction } from '../plan/action.ts';

const withinLimits = limiterFor(restoreStatusSchema);

/** Executes a step of a restore with a single request. */
export async function executeRestoreAction(
  action: RestoreAction,
  observation: Observation,
  { api, owner }: { readonly api: KubernetesApi; readonly owner: OwnerReference },
): Promise<void> {
  const { namespace, name, spec, template } = observation;
  switch (action.type) {
    case 'createClaim': {
      const key = { namespace, name: claimName(name, action.ordinal) };
      const metadata = { ...key, ...claimMetadata(name, spec.storage) };
      const claim = { metadata, spec: claimSpec(spec.storage, spec.storage.size) };
      await api.create(CLAIMS, claim);
      return;
    }
    case 'startRestoreJob': {
      const { job, task } = action;
      const { image = '' } = serverContainerOf(template.spec) ?? {};
      await api.create(JOBS, restoreJob(observation, { job, task, id: owner.uid, image, owner }));
      return;
    }
    case 'deleteRestoreJob':
      return api.delete(
        JOBS,
        { namespace, name: action.job },
        { preconditions: { uid: action.uid }, propagationPolicy: 'Background' },
      );
    case 'recordRestore': {
      const status = { restore: withinLimits(action.restore) };
      const body = { metadata: { uid: owner.uid }, status };
      await api.patch(ATOMIC_CLUSTER, { namespace, name }, { body, subresource: 'status' });
      return;
    }
    case 'takeClaim': {
      const { ordinal, uid, isSeed, previousData } = action;
      const annotations = {
        [ANNOTATIONS.clusterId]: null,
        [ANNOTATIONS.original]: null,
        [ANNOTATIONS.quarantinedAt]: null,
        ...(previousData !== undefined && { [ANNOTATIONS.previousData]: previousData }),
        ...(isSeed && ownClaimAnnotations({ namespace, uid }, owner.uid)),
      };
      const body = { metadata: { uid, labels: commonLabels(name), annotations } };
      await api.patch(CLAIMS, { namespace, name: claimName(name, ordinal) }, { body });
      return;
    }
  }
}
