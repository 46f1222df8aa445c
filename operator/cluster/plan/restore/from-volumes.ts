import type { RestoreSource } from '../../../api/cluster/backup-spec.ts';
import type { ClaimView } from '../../../observation/observed.ts';
import { claimName, podName } from '../../../api/names.ts';
import type { Plan } from '../action.ts';
import { gate } from '../waiting.ts';
import { selectCopy } from './select-copy.ts';
import { planStaging } from './staging.ts';
import { desiredJob, failure, planJobs, planOtherJobs, step, type Restoring } from './steps.ts';
import { copyReadingOf } from '../../../observation/jobs/restore-jobs.ts';

/**
 * Plans a restore from copied volumes: inspect them all, record the most up-to-date one, and stage
 * its data. Copies with another name are only read. Copies with this cluster's name become its
 * volumes, and the member on the selected one is the first voter, so no pod needs two volumes.
 */
export function planFromVolumes(
  observed: Restoring,
  { clusterName = observed.name, allowStale = false }: NonNullable<RestoreSource['volumes']>,
): Plan {
  const { restore, status } = observed;
  const copies = restore.copies.filter(({ deleting }) => !deleting);
  // A claim that was copied again has the same name, but may hold older data.
  const source = copies.find(({ uid }) => uid === status.restore?.sourceClaimUID);
  if (source !== undefined) {
    const from = { claim: claimName(clusterName, source.ordinal), allowStale };
    return clusterName === observed.name
      ? planStaging(observed, { ordinal: source.ordinal, from, occupied: copies })
      : planStaging(observed, { ordinal: 0, from, occupied: [] });
  }
  return (
    planSourcePods(observed, copies, clusterName) ??
    planSelection(observed, copies, { clusterName, allowStale })
  );
}

/** A server locks its data, so the selection would skip its volume, which may be the newest. */
function planSourcePods(
  { namespace, restore }: Restoring,
  copies: readonly ClaimView[],
  clusterName: string,
): Plan | undefined {
  const used = copies.find(({ ordinal }) => restore.sourcePods.includes(ordinal));
  if (used === undefined) return undefined;
  const [pod, claim] = [podName(clusterName, used.ordinal), claimName(clusterName, used.ordinal)];
  const command = `kubectl atomic hibernate ${clusterName} -n ${namespace}`;
  const remedy = `stop it with ${command}, and check its node if it stays Terminating`;
  return gate('Restore', `the pod ${pod} still uses ${claim}: ${remedy}`);
}

function planSelection(
  observed: Restoring,
  copies: readonly ClaimView[],
  { clusterName, allowStale }: { readonly clusterName: string; readonly allowStale: boolean },
): Plan {
  const readers = copies.map(({ ordinal, uid }) => {
    const name = claimName(clusterName, ordinal);
    const task = { type: 'inspect', claim: name } as const;
    const job = desiredJob(observed, { task, claimUid: uid, doing: `inspecting ${name}` });
    return { ...job, claim: name, uid, found: copyReadingOf(job.view) };
  });
  const unfinished = readers.filter(({ found }) => found === undefined);
  const reading = planOtherJobs(observed, readers) ?? planJobs(observed, unfinished);
  if (reading !== undefined) return reading;
  if (readers.length === 0) {
    const missing = `there are no claims data-${clusterName}-N in namespace ${observed.namespace}`;
    return failure('NotFound', `${missing}: copy them here, and the restore continues`);
  }
  const selection = selectCopy(
    readers.flatMap(({ claim: name, found }) =>
      found === undefined ? [] : [{ claim: name, reading: found }],
    ),
    allowStale,
  );
  if ('failure' in selection) {
    const again = `To inspect the same claims again, delete the Jobs ${observed.name}-inspect-*`;
    const mayBeMoved = clusterName === observed.name && selection.failure !== 'MixedVolumes';
    const moved = mayBeMoved
      ? '. If an earlier restore was interrupted, look for the data in the folder ' +
        'atomic.before-* on each volume'
      : '';
    return failure(selection.failure, `${selection.message}. ${again}${moved}`);
  }
  const selected = {
    sourceClaim: selection.claim,
    sourceClaimUID: readers.find(({ claim }) => claim === selection.claim)?.uid,
    warnings: [...selection.warnings],
  };
  const message = `${selection.claim} is the most up-to-date copy`;
  return step({ type: 'recordRestore', restore: selected }, message);
}
