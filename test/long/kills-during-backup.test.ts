import { describe, expect, it } from '@jest/globals';
import { ATOMIC_BACKUP, type AtomicBackupObject } from '../../operator/api/atomic-backup.ts';
import type { KubernetesApi } from '../../operator/controller/api-client.ts';
import { JOBS } from '../../operator/resources/resource-types.ts';
import { BackupRig } from '../support/operator/backup-rig.ts';

type Scenario = (rig: BackupRig) => Promise<void>;

/**
 * Returns an API on which the write number `fatal` takes effect but never returns, and no later
 * call has an effect. A kill after a read is equivalent to a kill after the previous write.
 */
function killedAfter(api: KubernetesApi, fatal: number, onKill: () => void): KubernetesApi {
  let writes = 0;
  const never = new Promise<never>(() => undefined);
  const read = <T>(call: () => Promise<T>): Promise<T> => (writes >= fatal ? never : call());
  const write = <T>(call: () => Promise<T>): Promise<T> => {
    if (writes >= fatal) return never;
    if (++writes < fatal) return call();
    void call().then(onKill, onKill);
    return never;
  };
  return {
    get: (...args) => read(() => api.get(...args)),
    list: (...args) => read(() => api.list(...args)),
    watch: (...args) => api.watch(...args),
    create: (...args) => write(() => api.create(...args)),
    apply: (...args) => write(() => api.apply(...args)),
    patch: (...args) => write(() => api.patch(...args)),
    delete: (...args) => write(() => api.delete(...args)),
    evict: (...args) => write(() => api.evict(...args)),
  };
}

/** Runs a scenario in which a new operator takes over after the kill. Returns the final state. */
async function run(scenario: Scenario, fatal: number) {
  const rig = new BackupRig();
  rig.start();
  await rig.create({ schedule: '* * * * *', retention: { count: 1 } });
  await rig.stop();
  const writesBefore = rig.api.writes.length;
  let wasKilled = false;
  rig.start(
    killedAfter(rig.api, fatal, () => {
      wasKilled = true;
      rig.start();
    }),
  );
  await scenario(rig);
  await rig.stop();
  const backups = rig.api.peekAll<AtomicBackupObject>(ATOMIC_BACKUP);
  const complete = backups.filter(({ status }) => status?.phase === 'Complete');
  const urls = complete.map(({ status }) => status?.location?.s3?.url ?? '');
  expect(urls.toSorted()).toEqual(rig.jobs.stored);
  const creations = rig.api.writes
    .slice(writesBefore)
    .filter(({ verb, type }) => verb === 'create' && type === JOBS);
  const state = {
    backups: backups.map(({ metadata }) => rig.state(metadata.name).replace(/: .*/, '')),
    jobsCreated: creations.length,
    jobsActive: rig.jobs.active.length,
    lastComplete: rig.kubernetes.cluster(0)?.status?.backup?.lastComplete?.name,
  };
  return { wasKilled, state };
}

/** Each step requires exactly one active Job, so a missing or a second one fails the test. */
const retained: Scenario = async (rig) => {
  await rig.request('manual-1');
  await rig.request('manual-2');
  rig.jobs.fail({ reason: 'AccessDenied', message: 'wrong key' });
  await rig.poll();
  rig.jobs.succeed();
  for (const time of ['00:01:10', '00:02:10']) {
    await rig.until(time);
    rig.jobs.succeed();
  }
  await rig.poll();
};

const abandoned: Scenario = async (rig) => {
  rig.configure();
  await rig.request('manual');
  rig.jobs.addPod({ waiting: { reason: 'ImagePullBackOff' } });
  await rig.until('00:11');
};

describe.each([
  [
    'queued, scheduled and expired',
    retained,
    {
      backups: ['Complete/Verified', 'Failed/AccessDenied', 'Complete/Verified'],
      jobsCreated: 4,
      jobsActive: 0,
      lastComplete: 'c0-20260101-0002',
    },
  ],
  [
    'abandoned',
    abandoned,
    {
      backups: ['Failed/CannotStart'],
      jobsCreated: 1,
      jobsActive: 0,
      lastComplete: expect.stringMatching(/^c0-first-/),
    },
  ],
])('backups that are %s', (_, scenario, expected) => {
  it('reach the same state with the operator killed after each of its writes', async () => {
    let fatal = 0;
    for (let isKilled = true; isKilled;) {
      const { wasKilled, state } = await run(scenario, ++fatal);
      expect({ fatal, ...state }).toEqual({ fatal, ...expected });
      isKilled = wasKilled;
    }
    expect(fatal).toBeGreaterThan(8);
  });
});
