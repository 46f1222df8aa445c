import { z } from 'zod';
import type { GetReplicaResponse } from '../../../proto/gen/raft/v1/cli.ts';
import type { KubernetesApi } from '../../controller/api-client.ts';
import { CONTAINERS, LABELS, type ClusterName } from '../../api/names.ts';
import { JOBS } from '../../resources/resource-types.ts';
import { RESTORE_COMPONENT } from '../../resources/restore-job.ts';
import { observeJob, parseMessage, type JobOutcome } from './job-outcome.ts';
import { containerStatusOf, type ContainerExit } from '../kubernetes-objects.ts';
import { diskSchema } from '../group/member-reports.ts';

/** Matches the error of `atomic admin inspect`, as opposed to that of a process that was killed. */
export const INSPECT_ERROR = /Fail to inspect : (.*)/;

/** The output of `atomic admin inspect --json` for a copied volume. */
export type CopiedDisk = GetReplicaResponse;

/** What the Job that inspected a copied volume found. */
export type CopyReading = { readonly disk: CopiedDisk } | { readonly error: string };

export type RestoreJobView = {
  readonly name: string;
  readonly uid: string;
  /** ISO 8601. */
  readonly createdAt: string;
  readonly outcome: JobOutcome;
  /** True if the command exited with code 0. */
  readonly succeeded: boolean;
  /** Set once an inspection has ended by itself. */
  readonly reading: CopyReading | undefined;
};

/** Reads the restore Jobs of a cluster, including those of a former cluster of the same name. */
export async function observeRestoreJobs(
  api: KubernetesApi,
  { namespace, name: cluster }: ClusterName,
): Promise<readonly RestoreJobView[]> {
  const labelSelector = `${LABELS.cluster}=${cluster},app.kubernetes.io/component=${RESTORE_COMPONENT}`;
  const { items } = await api.list(JOBS, { namespace, labelSelector });
  const views: RestoreJobView[] = [];
  for (const { name } of items.map(({ metadata }) => metadata)) {
    const observed = await observeJob(api, { namespace, name });
    if (observed === undefined) continue;
    const { job, pods, outcome } = observed;
    const { uid = '', creationTimestamp: createdAt = '' } = job.metadata;
    const exits = pods.flatMap(
      (pod) => containerStatusOf(pod, CONTAINERS.job)?.state?.terminated ?? [],
    );
    const succeeded = exits.some(({ exitCode }) => exitCode === 0);
    const reading = exits.map(readingOf).find((one) => one !== undefined);
    views.push({ name, uid, createdAt, outcome, succeeded, reading });
  }
  return views;
}

function readingOf({ exitCode, message = '' }: ContainerExit): CopyReading | undefined {
  if (exitCode !== 0) {
    const error = INSPECT_ERROR.exec(message)?.[1];
    return error === undefined ? undefined : { error };
  }
  const [disk] = parseMessage(z.tuple([diskSchema]), message) ?? [];
  return disk ? { disk } : { error: 'it does not hold the data of exactly one group' };
}
