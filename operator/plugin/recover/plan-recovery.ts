import { ATOMIC_CLUSTER_RECOVERY } from '../../api/atomic-cluster-recovery.ts';
import type { AtomicClusterObject } from '../../observation/kubernetes-objects.ts';
import { ApiError } from '../../controller/api-error.ts';
import { newRecovery, nextName, type RecoveryObject } from '../../recovery/recovery-object.ts';
import { isBegun } from '../../recovery/phases/step-of.ts';
import { ordinalOf } from '../../resources/names.ts';
import { PluginError } from '../io/failure.ts';
import { readPages } from '../kube/status-page.ts';
import type { PluginPorts } from '../dependencies.ts';
import { Rights, withRight } from '../kube/permissions.ts';
import {
  commandText,
  findActive,
  isApproved,
  recoveriesOf,
  recoveryRight,
  stateOf,
  underWay,
} from './find-recovery.ts';
import { follow, type Tools } from './follow.ts';
import { recoveryText } from './recovery-text.ts';
import { refusal } from './rejection.ts';
import { requireApprover, say } from './say.ts';

export type PlanRecoveryFlags = {
  /** An empty list lets the operator choose. */
  readonly survivors?: readonly string[];
  readonly acceptMissing?: readonly string[];
  readonly timeout: number;
  readonly output: 'text' | 'json';
};

type Wishes = { readonly survivors?: string[]; readonly acceptMissing?: string[] };

/**
 * `kubectl atomic recover plan`: requests and prints a plan for recovering from a lost majority.
 */
export async function planRecovery(
  name: string,
  { survivors, acceptMissing, timeout: timeoutMs, output }: PlanRecoveryFlags,
  tools: Tools,
): Promise<void> {
  const { ports, terminal } = tools;
  const cluster = await findActive(name, ports);
  const wishes = {
    ...(survivors !== undefined && { survivors: [...survivors] }),
    ...(acceptMissing !== undefined && { acceptMissing: [...acceptMissing] }),
  };
  const asked = await askFor(cluster, wishes, ports);
  // Progress goes to standard error, so that standard output holds only the plan.
  const news = { ...terminal, print: terminal.warn };
  const states = ['Planned', 'Incomplete'] as const;
  const found = await follow(asked, { states, timeoutMs }, { ports, terminal: news });
  const place = { where: ports.where, nowMs: ports.clock.wallTime().getTime(), disks: false };
  terminal.print(
    output === 'json' ? JSON.stringify(found, undefined, 2) : recoveryText(found, cluster, place),
  );
  if (stateOf(found) === 'Planned') return;
  throw new PluginError(`there is no plan for ${name} yet`);
}

/** Applies the options to the recovery in progress, or creates a recovery with them. */
async function askFor(
  cluster: AtomicClusterObject,
  wishes: Wishes,
  ports: PluginPorts,
): Promise<RecoveryObject> {
  const { name } = cluster.metadata;
  requireMembers(name, [...(wishes.survivors ?? []), ...(wishes.acceptMissing ?? [])]);
  const all = await recoveriesOf(name, ports);
  const current = underWay(all);
  if (current === undefined) await requireLost(cluster, ports);
  else judgeWishes(current, wishes, ports);
  if (wishes.acceptMissing !== undefined) await requireApprover(ports);
  if (current !== undefined) {
    return say(name, (recovery) => judgeWishes(recovery, wishes, ports), ports);
  }
  const { api, namespace } = ports;
  const made = newRecovery(cluster, {
    name: nextName(name, all),
    spec: { clusterName: name, ...wishes },
  });
  try {
    return await withRight(recoveryRight('create', namespace), () =>
      api.create(ATOMIC_CLUSTER_RECOVERY, made),
    );
  } catch (error) {
    if (!(error instanceof ApiError) || !error.isConflict) throw error;
    // The operator created the recovery first.
    return askFor(cluster, wishes, ports);
  }
}

/**
 * Validates the options and returns the spec patch, or undefined if there is nothing to set.
 * @throws PluginError if the operator would ignore or reject the options.
 */
function judgeWishes(
  recovery: RecoveryObject,
  wishes: Wishes,
  ports: Pick<PluginPorts, 'where'>,
): Wishes | undefined {
  const { metadata, spec, status } = recovery;
  const cluster = spec?.clusterName ?? '';
  if (isApproved(recovery) || isBegun(stateOf(recovery))) {
    throw refusal(
      `cannot create a plan while another is being executed: ${metadata.name} is ${stateOf(recovery)}`,
      { what: 'to see its progress', command: commandText('status', cluster, ports) },
    );
  }
  for (const name of wishes.survivors ?? []) {
    const found = status?.replicas?.find((one) => one.name === name);
    if (found === undefined || found.state === 'Read') continue;
    throw refusal(`${name} cannot be a survivor: its disk is ${found.state}: ${found.reason}`, {
      what: 'to let the operator choose the survivors',
      command: commandText('plan', cluster, ports, '--survivors', 'all'),
    });
  }
  requireKnown(recovery, wishes.acceptMissing);
  return Object.keys(wishes).length === 0 ? undefined : wishes;
}

/** @throws PluginError if a pod is not in the recovery's inventory. */
function requireKnown({ spec, status }: RecoveryObject, pods: readonly string[] = []): void {
  const members = status?.replicas?.map(({ name }) => name);
  const strange = pods.filter((pod) => members?.includes(pod) === false);
  if (members === undefined || strange.length === 0) return;
  const text = `${spec?.clusterName ?? ''} has no member ${strange.join(', ')}; nothing was changed`;
  throw new PluginError(`${text}; its members are ${members.join(', ')}`);
}

function requireMembers(cluster: string, pods: readonly string[]): void {
  const strange = pods.filter((pod) => ordinalOf(cluster, pod) === undefined);
  if (strange.length === 0) return;
  throw new PluginError(
    `${strange.join(', ')} is not a member of ${cluster}: members are named ${cluster}-0, ` +
      `${cluster}-1 and so on; nothing was changed`,
  );
}

/**
 * Throws if the cluster has a leader or was never bootstrapped. Asks the recorded leader directly,
 * because the status is stale if the operator went down with the majority.
 */
async function requireLost(
  { metadata: { name }, status }: AtomicClusterObject,
  { namespace, readPage }: Pick<PluginPorts, 'namespace' | 'readPage'>,
): Promise<void> {
  const { leader, lineage } = status ?? {};
  const refused = (why: string): PluginError =>
    new PluginError(`no recovery is needed: ${why}; nothing was changed`);
  if (lineage === undefined) throw refused('the cluster has not been bootstrapped yet');
  if (leader === undefined) return;
  const pod = new Map([[0, { namespace, name: leader }]]);
  const { read } = await readPages(pod, { readPage }, new Rights());
  if (typeof read.get(0)?.leader === 'string') throw refused(`${leader} is the leader of ${name}`);
}
