import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import {
  JOBS,
  PODS,
  SERVICE_ACCOUNTS,
  STATEFUL_SETS,
} from '../../../../operator/resources/resource-types.ts';
import { BackupRig, BUCKET } from '../../../support/operator/backup-rig.ts';
import { stepUntilSettled } from '../../../support/operator/settling.ts';

const SECOND_MS = 1_000;
const CLUSTER = { namespace: 'demo', name: 'c0' };

let rig: BackupRig;

beforeEach(() => {
  rig = new BackupRig();
  rig.start();
});

afterEach(() => rig.stop());

/** Gives the cluster's name to a ServiceAccount of another application. */
function occupy(): void {
  if (rig.api.peek(SERVICE_ACCOUNTS, CLUSTER) !== undefined) release();
  rig.api.put(SERVICE_ACCOUNTS, { metadata: CLUSTER }, 'other');
}

function release(): void {
  rig.api.remove(SERVICE_ACCOUNTS, CLUSTER);
}

const podUids = () => rig.api.peekAll(PODS).map(({ metadata }) => metadata.uid);

describe("while another owner has the cluster's ServiceAccount", () => {
  it('no StatefulSet is created', async () => {
    occupy();
    rig.configure();
    await rig.clock.advance(20 * SECOND_MS);
    expect(rig.api.peekAll(STATEFUL_SETS)).toEqual([]);
    expect(rig.kubernetes.condition('Stalled')).toMatchObject({
      reason: 'ForeignObject',
      message: expect.stringContaining('ServiceAccount demo/c0'),
    });
    release();
    expect(await stepUntilSettled(rig.kubernetes, rig.clock)).toBe(1);
  });

  it('no pod is added', async () => {
    await rig.create();
    const before = podUids();
    occupy();
    rig.configure({}, { replicas: 3 });
    await rig.clock.advance(60 * SECOND_MS);
    expect(podUids()).toEqual(before);
    release();
    expect(await stepUntilSettled(rig.kubernetes, rig.clock)).toBe(1);
    expect(podUids()).not.toEqual(before);
  });

  it('no pod is restarted', async () => {
    await rig.create();
    const before = podUids();
    occupy();
    const labels = { 'controller-revision-hash': 'outdated' };
    await rig.api.patch(PODS, { ...CLUSTER, name: 'c0-0' }, { body: { metadata: { labels } } });
    await rig.clock.advance(60 * SECOND_MS);
    expect(podUids()).toEqual(before);
    release();
    await rig.clock.advance(60 * SECOND_MS);
    expect(podUids()).not.toEqual(before);
  });

  it('pods can still be stopped', async () => {
    await rig.create();
    occupy();
    rig.configure({}, { hibernate: true });
    await rig.clock.advance(10 * SECOND_MS);
    expect(podUids()).toEqual([]);
  });

  it('a backup fails without a Job', async () => {
    await rig.create();
    occupy();
    await rig.request('now');
    expect(rig.api.peekAll(JOBS)).toEqual([]);
    expect(rig.state('now')).toMatch(/^Failed\/CannotStart: the ServiceAccount c0 /);
  });

  it('a restore waits without a Job', async () => {
    occupy();
    rig.configure({}, { bootstrap: { restoreFrom: { location: BUCKET } } });
    await rig.clock.advance(20 * SECOND_MS);
    expect(rig.api.peekAll(JOBS)).toEqual([]);
    release();
    await rig.clock.advance(20 * SECOND_MS);
    expect(rig.api.peekAll(JOBS)).toHaveLength(1);
  });
});
