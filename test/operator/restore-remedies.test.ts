// Follows the remedies that delete claims or the cluster, in the states whose status names them.
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { ATOMIC_CLUSTER } from '../../operator/api/atomic-cluster.ts';
import { CLAIMS, PODS, SERVICE_ACCOUNTS } from '../../operator/resources/resource-types.ts';
import {
  BackupRecoveryWorld,
  SOURCE,
  WITH_POLICY,
} from '../support/operator/backup-recovery-world.ts';
import { copiedDisk, exitWith, RESTORED_CLUSTER } from '../support/operator/fake-restore-jobs.ts';
import { RestoreRun } from '../support/operator/restore-run.ts';
import { restoreState } from '../support/operator/problems.ts';

const location = { s3: { url: SOURCE } };
const SINGLE = { replicas: 1 };

let run: RestoreRun;
beforeEach(() => {
  run = new RestoreRun();
});
afterEach(() => run[Symbol.asyncDispose]());

function isNamed(remedy: string): boolean {
  const { conditions, problems } = run.kubernetes.cluster(0)?.status ?? {};
  return JSON.stringify([conditions, problems]).includes(remedy);
}

const untilNamed = (remedy: string) => run.until(() => isNamed(remedy));

function applyPolicy(fields: { readonly ignoreBackupsFor?: string } = {}): void {
  const bootstrap = { ...WITH_POLICY.bootstrap, ...fields };
  run.kubernetes.applyClusters(1, { ...WITH_POLICY, ...SINGLE, bootstrap });
}

async function deleteCluster(): Promise<void> {
  const { api } = run.kubernetes;
  api.remove(ATOMIC_CLUSTER, RESTORED_CLUSTER);
  for (const { metadata } of api.peekAll(PODS)) api.remove(PODS, metadata);
  await run.step();
  // Unlike Kubernetes, the fake keeps an object that is recreated after its owner is gone.
  api.remove(SERVICE_ACCOUNTS, RESTORED_CLUSTER);
}

async function deleteClaims(): Promise<void> {
  const { api } = run.kubernetes;
  for (const { metadata } of api.peekAll(CLAIMS)) await api.delete(CLAIMS, metadata);
  run.jobs.copies.clear();
}

function loseStatusAndVolume(): void {
  run.kubernetes.loseNodes(0);
  run.jobs.staged.clear();
  const cluster = run.kubernetes.cluster(0);
  if (cluster !== undefined) run.kubernetes.api.put(ATOMIC_CLUSTER, { ...cluster, status: {} });
}

async function expectStart(reason = 'Restored'): Promise<void> {
  await run.untilReady();
  expect(restoreState(run.kubernetes.cluster(0)?.status)).toBe(reason);
}

it('restores once the claims of an earlier cluster are deleted', async () => {
  run.create({ location }, SINGLE);
  await run.untilReady();
  await deleteCluster();
  run.create({ location }, SINGLE);
  await untilNamed('lose their data for good, delete the claims');
  await deleteClaims();
  await expectStart();
});

it('restores once a claim with other data is deleted', async () => {
  run.kubernetes.api.put(CLAIMS, { metadata: { namespace: 'demo', name: 'data-c0-0' } });
  run.jobs.copies.set('data-c0-0', copiedDisk(0));
  run.create({ location }, SINGLE);
  await untilNamed('delete the claim data-c0-0');
  await deleteClaims();
  await expectStart();
});

it('restores another backup instead of a corrupt one', async () => {
  run.jobs.fault = exitWith({ ok: false, reason: 'Corrupt', message: 'it is corrupt' });
  applyPolicy();
  run.jobs.newest = `${SOURCE}/newest`;
  await untilNamed('create it again with spec.bootstrap.restoreFrom.location');
  await deleteCluster();
  run.jobs.fault = undefined;
  run.create({ location }, SINGLE);
  await expectStart();
});

it('restores a minority of the volumes with allowStale', async () => {
  run.copyVolumes('c0', [copiedDisk(0)]);
  run.create({ volumes: {} }, SINGLE);
  await untilNamed('create it again with restoreFrom.volumes.allowStale: true');
  await deleteCluster();
  run.create({ volumes: { allowStale: true } }, SINGLE);
  await expectStart();
});

it('repeats a restoreFrom after the loss of the status and the claims', async () => {
  run.create({ location }, SINGLE);
  await run.untilReady();
  loseStatusAndVolume();
  await untilNamed('no empty group is created: delete the AtomicCluster');
  await deleteCluster();
  run.create({ location }, SINGLE);
  await expectStart();
});

it('restores by policy after the loss of the status and the claims', async () => {
  applyPolicy();
  await run.untilReady();
  run.jobs.newest = SOURCE;
  loseStatusAndVolume();
  await untilNamed('delete the AtomicCluster and the claims data-c0-*');
  await deleteCluster();
  await deleteClaims();
  applyPolicy();
  await expectStart();
});

it('starts empty if a restored namespace has only corrupt backups', async () => {
  applyPolicy();
  await run.untilReady();
  const world = new BackupRecoveryWorld(run.kubernetes);
  world.faults.set('find_backup', 'it is corrupt');
  run.jobs.newest = SOURCE;
  run.jobs.fault = exitWith({ ok: false, reason: 'Corrupt', message: 'it is corrupt' });
  world.restoreNamespace([0]);
  await run.until(() => {
    world.run();
    return isNamed('again. Then set spec.bootstrap.ignoreBackupsFor');
  });
  await deleteCluster();
  await deleteClaims();
  applyPolicy();
  const ignoreBackupsFor = run.kubernetes.cluster(0)?.metadata.uid ?? '';
  await untilNamed(`ignoreBackupsFor: ${ignoreBackupsFor}`);
  applyPolicy({ ignoreBackupsFor });
  await expectStart('Ignored');
});
