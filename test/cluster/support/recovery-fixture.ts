// The cluster and the steps that the recovery tests share. The tests compare the data loss that a
// recovery plan predicts with a client's journal of acknowledged writes.
import { afterAll, beforeAll, expect } from '@jest/globals';
import type { RecoveryStatus } from '../../../operator/api/atomic-cluster-recovery.ts';
import { externalKubeconfig } from './cluster-access.ts';
import { ClusterUnderTest } from './cluster-under-test.ts';
import { installCrds } from './install.ts';
import { Journal } from './journal.ts';
import { apply, kubectl, restrictedNamespace } from './kubectl.ts';
import { restartStoppedNodes } from './nodes.ts';
import { OperatorProcess } from './operator-process.ts';
import { guardApprovals, RecoveriesUnderTest, unguardApprovals } from './recoveries-under-test.ts';

const NAMESPACE = 'recovery-test';
const MINUTES = 60_000;

export const cluster = new ClusterUnderTest(NAMESPACE);
export const recoveries = new RecoveriesUnderTest(cluster);
export const journal = new Journal(cluster);
export const operator = new OperatorProcess('operator-recovery', ['--no-leader-elect']);

type Plan = NonNullable<RecoveryStatus['plan']>;
type Member = { readonly ordinal: number; readonly pod: string; readonly node: string };

/**
 * Splits the members into the survivors, which share the journal pod's node, and the others with
 * their nodes.
 */
export async function members(): Promise<{
  readonly survivors: readonly Member[];
  readonly others: readonly Member[];
  readonly nodes: readonly string[];
}> {
  const { members: all = [] } = await cluster.status();
  const journalNode = await journal.node();
  const placed = await Promise.all(
    all.map(async ({ name }) => {
      const ordinal = Number(name.split('-').at(-1));
      const node = (await cluster.pod(ordinal))?.spec.nodeName ?? '';
      return { ordinal, pod: name, node };
    }),
  );
  const others = placed.filter(({ node }) => node !== journalNode);
  return {
    survivors: placed.filter(({ node }) => node === journalNode),
    others,
    nodes: [...new Set(others.map(({ node }) => node))],
  };
}

export const podsOf = (some: readonly Member[]): readonly string[] => some.map(({ pod }) => pod);

export async function forAllNodes(
  nodes: readonly string[],
  act: (node: string) => Promise<void>,
): Promise<void> {
  await Promise.all(nodes.map(act));
}

/** Checks that no acknowledged write is lost that the plan promised to keep. */
export async function checkDataLoss(what: string, plan: Plan): Promise<void> {
  const acknowledged = await journal.acknowledged();
  const lost = await journal.lost();
  const { kept, loss } = plan;
  const counted = `${String(acknowledged.length)} acknowledged, ${String(lost.length)} lost`;
  process.stderr.write(`${what}: ${counted}; the plan: ${loss}\n`);
  expect(acknowledged.length).toBeGreaterThan(0);
  expect(kept.what).not.toBe('Unknown');
  if (kept.what === 'Everything') expect(lost).toEqual([]);
  const promised = await promisedBy(plan);
  expect(lost.filter(({ id }) => promised.includes(id))).toEqual([]);
}

/**
 * Returns the IDs of the writes acknowledged before the time up to which the plan keeps all writes.
 */
export async function promisedBy({ kept }: Plan): Promise<readonly string[]> {
  const seenAt = new Date(kept.seenAt ?? 0);
  return (await journal.acknowledged()).filter(({ at }) => at < seenAt).map(({ id }) => id);
}

/**
 * Waits for the read-only state, checks that writes are rejected, and reopens the cluster for
 * writes.
 */
export async function reopen(name: string): Promise<void> {
  await recoveries.waitForState(name, 'ReadOnly');
  // The Service gets its endpoints shortly after the operator sees the ready members.
  await cluster.eventually('writes are rejected as read-only', async () => {
    return (await journal.write()).includes('read-only');
  });
  await recoveries.patchSpec(name, { resolution: 'Reopen' });
  await recoveries.waitForState(name, 'Reopened', 'Rejoining', 'Completed');
  await cluster.eventually('writes are accepted again', async () => (await journal.write()) === '');
}

export async function waitForCompletion(name: string, voters: number): Promise<void> {
  await recoveries.waitForState(name, 'Completed');
  await cluster.ready(voters);
}

/** Registers the hooks that create a three-member cluster before the tests and delete it afterwards. */
export function setUpRecoveryTests(): void {
  beforeAll(async () => {
    if (externalKubeconfig !== undefined) return;
    await installCrds();
    await guardApprovals();
    await apply(restrictedNamespace(NAMESPACE));
    operator.start();
    const disasterRecovery = { quorumLossGracePeriod: '15s' };
    await cluster.apply({ replicas: 3, memberLossGracePeriod: '15s', disasterRecovery });
    await cluster.ready(3);
    await journal.open();
  }, 5 * MINUTES);

  afterAll(async () => {
    if (externalKubeconfig !== undefined) return;
    await restartStoppedNodes();
    await journal.close();
    await kubectl('delete', 'namespace', NAMESPACE, '--wait=true');
    await operator.stop();
    await unguardApprovals();
  }, 5 * MINUTES);
}
