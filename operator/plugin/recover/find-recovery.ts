import { ATOMIC_CLUSTER_RECOVERY, type RecoveryStatus } from '../../api/atomic-cluster-recovery.ts';
import type { AtomicClusterObject } from '../../observation/kubernetes-objects.ts';
import { ApiError } from '../../controller/api-error.ts';
import { byAge, isFinished, type RecoveryObject } from '../../recovery/recovery-object.ts';
import type { ClusterName } from '../../resources/names.ts';
import { findCluster } from '../kube/clusters.ts';
import { PluginError } from '../io/failure.ts';
import type { PluginPorts } from '../dependencies.ts';
import { withRight, type Right } from '../kube/permissions.ts';

const { plural, group } = ATOMIC_CLUSTER_RECOVERY;

export type RecoveryState = NonNullable<RecoveryStatus['state']>;

type Ports = Pick<PluginPorts, 'api' | 'namespace' | 'where'>;

/** A right on recoveries. */
export function recoveryRight(verb: string, namespace: string): Right {
  return { verb, resource: `${plural}.${group}`, namespace };
}

/** All recoveries of a cluster, the oldest first. @throws ApiError */
export async function listRecoveries(
  { namespace, name }: ClusterName,
  api: PluginPorts['api'],
): Promise<readonly RecoveryObject[]> {
  const { items } = await api.list<RecoveryObject>(ATOMIC_CLUSTER_RECOVERY, { namespace });
  return items.filter(({ spec }) => spec?.clusterName === name).sort(byAge);
}

/** As `listRecoveries`, for what cannot do without. @throws PluginError */
export async function recoveriesOf(
  cluster: string,
  { api, namespace }: Pick<PluginPorts, 'api' | 'namespace'>,
): Promise<readonly RecoveryObject[]> {
  try {
    return await withRight(recoveryRight('list', namespace), () =>
      listRecoveries({ namespace, name: cluster }, api),
    );
  } catch (error) {
    if (!(error instanceof ApiError) || error.code !== 404) throw error;
    throw new PluginError(
      'this Kubernetes does not know AtomicClusterRecoveries: upgrade its resource definitions (deploy/crd.yaml)',
    );
  }
}

/** The one that goes on; the operator sees to it that there are not two. */
export function underWay(all: readonly RecoveryObject[]): RecoveryObject | undefined {
  return all.find((one) => !isFinished(one));
}

/** The one that a person must mean. @throws PluginError when none goes on. */
export async function recoveryToAct(cluster: string, ports: Ports): Promise<RecoveryObject> {
  const all = await recoveriesOf(cluster, ports);
  const found = underWay(all);
  if (found !== undefined) return found;
  const last = all.at(-1);
  const ended =
    last === undefined ? '' : ` (the last one, ${last.metadata.name}, is ${stateOf(last)})`;
  throw new PluginError(
    `no recovery of ${cluster} is under way${ended}, nothing was changed; if ${cluster} has lost its majority: ${commandText('plan', cluster, ports)}`,
  );
}

/** A cluster whose operator may act. @throws PluginError */
export async function findActive(name: string, ports: Ports): Promise<AtomicClusterObject> {
  const cluster = await findCluster(name, ports);
  const { paused = false, hibernate = false } = cluster.spec ?? {};
  if (!paused && !hibernate) return cluster;
  const [why, remedy] = paused ? ['is paused', 'resume'] : ['hibernates', 'wake'];
  throw new PluginError(
    `${name} ${why}, nothing would be done and nothing was changed; first: kubectl atomic ${remedy} ${name} ${ports.where}`,
  );
}

export function stateOf({ status }: RecoveryObject): RecoveryState {
  return status?.state ?? 'Detected';
}

/** Where a recovery is, in one line. */
export function lineOf(recovery: RecoveryObject): string {
  return `${stateOf(recovery)}: ${messageOf(recovery)}`;
}

/** What the operator says of it, without the ways out that stand in a list of their own. */
export function messageOf({ status }: RecoveryObject): string {
  const { message = 'the operator has not looked at it yet' } = status ?? {};
  return message.replace(/; without any loss: .*/s, '');
}

export function isApproved({ spec }: RecoveryObject): boolean {
  return (spec?.approvedPlanHash ?? '') !== '';
}

/** It is approved, and nothing makes sure that whoever did so may: the operator holds still. */
export function isUnguarded({ status }: RecoveryObject): boolean {
  return status?.conditions?.some(({ reason }) => reason === 'ApprovalUnguarded') ?? false;
}

/** A command of `kubectl atomic recover`, as it can be pasted. */
export function commandText(
  command: string,
  cluster: string,
  { where }: Pick<PluginPorts, 'where'>,
  ...flags: readonly string[]
): string {
  return ['kubectl atomic recover', command, cluster, where, ...flags].join(' ');
}
