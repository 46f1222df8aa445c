import { ATOMIC_CLUSTER_RECOVERY } from '../../api/atomic-cluster-recovery.ts';
import { conditionOf } from '../../api/conditions/condition.ts';
import { recordedProblem, RECOVERY } from '../../api/conditions/recorded-problems.ts';
import type { AtomicClusterObject } from '../../observation/kubernetes-objects.ts';
import { ApiError } from '../../controller/api-error.ts';
import { newRecovery, nextName, type RecoveryObject } from '../../recovery/recovery-object.ts';
import { hasStarted } from '../../recovery/phases/step-of.ts';
import { ordinalOf } from '../../api/names.ts';
import { PluginError } from '../io/failure.ts';
import { readPages } from '../kube/status-page.ts';
import type { CommandContext, PluginDependencies } from '../io/dependencies.ts';
import { PermissionTracker, required } from '../kube/permissions.ts';
import { findActive } from '../kube/clusters.ts';
import { commandText, isApproved, recoveriesOf, stateOf, inProgress } from './find-recovery.ts';
import { follow } from './follow.ts';
import { recoveryText } from './recovery-text.ts';
import { rejection } from './next-steps.ts';
import { requireApprover, updateRecovery } from './update-recovery.ts';
import { waitForPlan } from './wait-for-plan.ts';

export type PlanRecoveryFlags = {
  readonly fromBackup?: string;
  /** An empty list lets the operator choose. */
  readonly survivors?: readonly string[];
  readonly acceptMissing?: readonly string[];
  readonly timeout: number;
  readonly output: 'text' | 'json';
};

type PlanOptions = {
  readonly fromBackup?: string;
  readonly survivors?: string[];
  readonly acceptMissing?: string[];
};

/**
 * `kubectl atomic recover plan`: requests and prints a plan that starts from the survivors or a backup.
 */
export async function planRecovery(
  name: string,
  { fromBackup, survivors, acceptMissing, timeout: timeoutMs, output }: PlanRecoveryFlags,
  context: CommandContext,
): Promise<void> {
  const { deps, terminal } = context;
  const cluster = await findActive(name, deps);
  const options = {
    ...(fromBackup !== undefined && { fromBackup }),
    ...(survivors !== undefined && { survivors: [...survivors] }),
    ...(acceptMissing !== undefined && { acceptMissing: [...acceptMissing] }),
  };
  // Progress goes to standard error, so that standard output holds only the plan.
  const progress = { ...terminal, print: terminal.warn };
  requireMembers(name, [...(survivors ?? []), ...(acceptMissing ?? [])]);
  const aborted = await abortOutdated(cluster, options, deps);
  if (aborted !== undefined) {
    terminal.warn(
      `replacing ${aborted.metadata.name}, whose plan is unapproved and may be outdated`,
    );
    await follow(aborted, { states: ['Aborted'], timeoutMs }, { deps, terminal: progress });
  }
  const requested = await requestPlan(cluster, options, deps);
  if (fromBackup !== undefined && requested.spec?.fromBackup === undefined) {
    throw new PluginError('the CRDs are too old for --from-backup: upgrade them and the operator');
  }
  const found = await waitForPlan(requested, { cluster, timeoutMs }, { deps, terminal: progress });
  const renderContext = {
    targetFlags: deps.targetFlags,
    nowMs: deps.clock.wallTime().getTime(),
    disks: false,
  };
  terminal.print(
    output === 'json'
      ? JSON.stringify(found, undefined, 2)
      : recoveryText(found, cluster, renderContext),
  );
  if (stateOf(found) !== 'Incomplete') return;
  throw new PluginError(`there is no plan for ${name} yet`);
}

/** Aborts and returns the recovery in progress, if its backup is not what the options ask for. */
async function abortOutdated(
  cluster: AtomicClusterObject,
  options: PlanOptions,
  deps: PluginDependencies,
): Promise<RecoveryObject | undefined> {
  const { name } = cluster.metadata;
  const current = inProgress(await recoveriesOf(name, deps));
  if (current === undefined || !isOutdated(current, cluster, options)) return undefined;
  if (options.fromBackup === undefined) await requireLost(cluster, deps);
  if (options.acceptMissing !== undefined) await requireApprover(deps);
  const abortUnlessApproved = (recovery: RecoveryObject) => {
    checkOptions(recovery, options, deps);
    return { resolution: 'Abort' } as const;
  };
  return updateRecovery(name, abortUnlessApproved, deps);
}

/** Whether a recovery has pinned an earlier `latest`, or chose a backup before the leader was lost. */
function isOutdated(
  { metadata, spec, status }: RecoveryObject,
  cluster: AtomicClusterObject,
  { fromBackup }: PlanOptions,
): boolean {
  if (spec?.fromBackup === undefined) return false;
  if (fromBackup === 'latest' && status?.backup?.selector === fromBackup) return true;
  const { reason, lastTransitionTime = '' } = conditionOf(cluster.status, 'Available') ?? {};
  const { creationTimestamp = '' } = metadata;
  return reason === 'NoLeader' && Date.parse(lastTransitionTime) > Date.parse(creationTimestamp);
}

/** Applies the options to the recovery in progress, or creates a recovery with them. */
async function requestPlan(
  cluster: AtomicClusterObject,
  options: PlanOptions,
  deps: PluginDependencies,
): Promise<RecoveryObject> {
  const { name } = cluster.metadata;
  const all = await recoveriesOf(name, deps);
  const current = inProgress(all);
  if (current !== undefined) checkOptions(current, options, deps);
  else if (options.fromBackup === undefined) await requireLost(cluster, deps);
  if (options.acceptMissing !== undefined) await requireApprover(deps);
  if (current !== undefined) {
    return updateRecovery(name, (recovery) => checkOptions(recovery, options, deps), deps);
  }
  const object = newRecovery(cluster, {
    name: nextName(name, all),
    spec: { clusterName: name, ...options },
  });
  try {
    return await required(deps.api).create(ATOMIC_CLUSTER_RECOVERY, object);
  } catch (error) {
    if (!(error instanceof ApiError) || !error.isConflict) throw error;
    // The operator created the recovery first.
    return requestPlan(cluster, options, deps);
  }
}

/**
 * Validates the options and returns the spec patch, or undefined if there is nothing to set.
 * @throws PluginError if the operator would ignore or reject the options.
 */
function checkOptions(
  recovery: RecoveryObject,
  options: PlanOptions,
  deps: Pick<PluginDependencies, 'targetFlags'>,
): PlanOptions | undefined {
  const { metadata, spec, status } = recovery;
  const cluster = spec?.clusterName ?? '';
  if (isApproved(recovery) || hasStarted(stateOf(recovery))) {
    throw rejection(
      `cannot create a plan while another is being executed: ${metadata.name} is ${stateOf(recovery)}`,
      { description: 'to see its progress', command: commandText('status', cluster, deps) },
    );
  }
  for (const name of options.survivors ?? []) {
    const found = status?.replicas?.find((one) => one.name === name);
    if (found === undefined || found.state === 'Read') continue;
    throw rejection(`${name} cannot be a survivor: its disk is ${found.state}: ${found.reason}`, {
      description: 'to let the operator choose the survivors',
      command: commandText('plan', cluster, deps, '--survivors', 'all'),
    });
  }
  requireKnown(recovery, options.survivors);
  requireKnown(recovery, options.acceptMissing);
  return Object.keys(options).length === 0 ? undefined : options;
}

/** @throws PluginError if a pod is not in the recovery's inventory. */
function requireKnown({ spec, status }: RecoveryObject, pods: readonly string[] = []): void {
  const members = status?.replicas?.map(({ name }) => name);
  const unknownPods = pods.filter((pod) => members?.includes(pod) === false);
  if (members === undefined || unknownPods.length === 0) return;
  const text = `${spec?.clusterName ?? ''} has no member ${unknownPods.join(', ')}; nothing was changed`;
  throw new PluginError(`${text}; its members are ${members.join(', ')}`);
}

function requireMembers(cluster: string, pods: readonly string[]): void {
  const unknownPods = pods.filter((pod) => ordinalOf(cluster, pod) === undefined);
  if (unknownPods.length === 0) return;
  throw new PluginError(
    `${unknownPods.join(', ')} is not a member of ${cluster}: members are named ${cluster}-0, ` +
      `${cluster}-1 and so on; nothing was changed`,
  );
}

/**
 * Throws if the cluster has a leader or was never bootstrapped. Asks the recorded leader directly,
 * because the status is stale if the operator went down with the majority.
 */
async function requireLost(
  { metadata: { name }, status }: AtomicClusterObject,
  { namespace, readPage }: Pick<PluginDependencies, 'namespace' | 'readPage'>,
): Promise<void> {
  const { leader, lineage } = status ?? {};
  const notNeeded = (why: string): PluginError =>
    new PluginError(`no recovery is needed: ${why}; nothing was changed`);
  // A restored namespace has no status, and with empty volumes it gets no lineage.
  const isRequired = recordedProblem(status, ...RECOVERY) !== undefined;
  if (lineage === undefined && !isRequired)
    throw notNeeded('the cluster has not been bootstrapped yet');
  if (leader === undefined) return;
  const pod = new Map([[0, { namespace, name: leader }]]);
  const { read } = await readPages(pod, { readPage }, new PermissionTracker());
  if (typeof read.get(0)?.leader === 'string')
    throw notNeeded(`${leader} is the leader of ${name}`);
}
