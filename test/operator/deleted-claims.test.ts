// Claims that are deleted under running pods. test/model/deleted-claims.test.ts follows the remedy.
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import type { V1PodDisruptionBudget } from '@kubernetes/client-node';
import { ATOMIC_BACKUP, type AtomicBackupObject } from '../../operator/api/atomic-backup.ts';
import type { Resource } from '../../operator/controller/kubernetes-object.ts';
import { CLAIMS, DISRUPTION_BUDGETS } from '../../operator/resources/resource-types.ts';
import { settleGuarded } from '../support/operator/lost-majority.ts';
import { PluginRun } from '../support/operator/plugin-run.ts';

const namespace = 'demo';

let rig: PluginRun;

beforeEach(async () => {
  rig = new PluginRun();
  rig.kubernetes.protectClaims();
  await settleGuarded(rig);
});

afterEach(() => rig.stop());

async function deleteClaims(...ordinals: readonly number[]): Promise<void> {
  for (const ordinal of ordinals)
    rig.kubernetes.api.remove(CLAIMS, { namespace, name: `data-c0-${ordinal}` });
  await rig.clock.advance(5_000);
}

it('postpones hibernation and evictions, and still takes a backup', async () => {
  const { kubernetes, clock } = rig;
  await deleteClaims(0, 1, 2);
  const { out, err } = await rig.run('hibernate', 'c0');
  expect(out).toContain('once a majority has claims that stay, all pods terminate');
  expect(err).toContain('The operator postpones hibernation');
  await clock.advance(60_000);
  expect(kubernetes.cluster(0)?.status?.readyReplicas).toBe(3);
  expect(kubernetes.problem('LastCopyDeleted')).toContain('replace these members one at a time');
  const budget = kubernetes.api.peek<Resource<V1PodDisruptionBudget>>(DISRUPTION_BUDGETS, {
    namespace,
    name: 'c0',
  });
  expect(budget?.spec?.minAvailable).toBe(3);
  expect((await rig.run('backup', 'c0', '--claim=backups', '--no-wait')).code).toBe(0);
  await clock.advance(10_000);
  const backups = kubernetes.api.peekAll<AtomicBackupObject>(ATOMIC_BACKUP);
  expect(backups.map(({ status }) => status?.phase)).toEqual(['Running']);
});

it("warns in a recovery's plan of a claim that is being deleted", async () => {
  await deleteClaims(1, 2);
  rig.kubernetes.replacePods('c0-1', 'c0-2');
  rig.kubernetes.runControllers();
  rig.kubernetes.runControllers();
  await rig.clock.advance(20_000);
  await deleteClaims(0);
  const { out } = await rig.follow(['recover', 'plan', 'c0']);
  expect(out).toMatch(/warning:? +Kubernetes is deleting data-c0-0,/);
});

it('says that the cluster is down, and advises no deletion of the pod with the last copy', async () => {
  await deleteClaims(0, 1, 2);
  rig.kubernetes.replacePods('c0-1', 'c0-2');
  rig.kubernetes.runControllers();
  rig.kubernetes.runControllers();
  await rig.clock.advance(5_000);
  const { message } = rig.kubernetes.condition('Stalled') ?? {};
  expect(message).toMatch(/cluster is down.*Delete no pod.* c0-0 may hold the last copy/);
  expect((await rig.run('explain', 'c0')).out).not.toMatch(/delete one|take a backup/i);
});
