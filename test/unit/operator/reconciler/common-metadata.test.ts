import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { ATOMIC_BACKUP } from '../../../../operator/api/atomic-backup.ts';
import { ATOMIC_CLUSTER_RECOVERY } from '../../../../operator/api/atomic-cluster-recovery.ts';
import { ApiError } from '../../../../operator/controller/api-error.ts';
import type { ObjectMeta } from '../../../../operator/controller/kubernetes-object.ts';
import type { StatefulSetObject } from '../../../../operator/observation/kubernetes-objects.ts';
import { withCustomMetadata } from '../../../../operator/resources/custom-metadata.ts';
import { jobPodTemplate } from '../../../../operator/resources/job-pod.ts';
import { rangeJob } from '../../../../operator/jobs/kinds/range-job.ts';
import { readerJob } from '../../../../operator/jobs/kinds/reader-job.ts';
import * as types from '../../../../operator/resources/resource-types.ts';
import { BackupRig, BUCKET } from '../../../support/operator/backup-rig.ts';
import { spec } from '../../../support/operator/observed.ts';

const CLUSTER = { namespace: 'demo', name: 'c0' };
const commonMetadata = { labels: { team: 'a' }, annotations: { 'example.com/owner': 'team a' } };
const EVERY_OBJECT = {
  monitoring: { serviceMonitor: 'Enabled' },
  networkPolicy: { enabled: true },
} as const;
const UPDATED_TYPES = [
  ATOMIC_BACKUP,
  types.CLAIMS,
  types.CONFIG_MAPS,
  types.DISRUPTION_BUDGETS,
  types.JOBS,
  types.NETWORK_POLICIES,
  types.SECRETS,
  types.SERVICES,
  types.SERVICE_ACCOUNTS,
  types.SERVICE_MONITORS,
  types.STATEFUL_SETS,
];

let rig: BackupRig;

beforeEach(() => {
  rig = new BackupRig();
  rig.start();
});

afterEach(() => rig.stop());

const statefulSet = () => rig.api.peek<StatefulSetObject>(types.STATEFUL_SETS, CLUSTER);

/** Returns the metadata of the objects by kind and name. Every kind must have one. */
function objects(): Readonly<Record<string, ObjectMeta>> {
  const all = UPDATED_TYPES.flatMap((type) => {
    const found = rig.api.peekAll(type);
    expect([type.kind, found.length > 0]).toEqual([type.kind, true]);
    return found.map(({ metadata }) => [`${type.kind} ${metadata.name}`, metadata] as const);
  });
  return Object.fromEntries(all);
}

/** Secrets get only the labels. */
function expectedOn(object: string) {
  return object.startsWith('Secret') ? { labels: commonMetadata.labels } : commonMetadata;
}

function customOf({ labels = {}, annotations = {} }: ObjectMeta): object {
  return { labels, annotations };
}

describe('spec.commonMetadata', () => {
  it('is on every object, pod template and claim template when it is created', async () => {
    const disasterRecovery = { quorumLossGracePeriod: '15s' };
    await rig.createReady({}, { ...EVERY_OBJECT, replicas: 3, disasterRecovery, commonMetadata });
    await rig.poll();
    rig.kubernetes.loseNodes(1, 2);
    await rig.clock.advance(30_000);
    const written = rig.api.writes.filter(
      ({ verb, type }) => (verb === 'create' || verb === 'apply') && type.kind !== 'Event',
    );
    for (const { body, type } of written)
      expect(body).toMatchObject({ metadata: expectedOn(type.kind) });
    for (const { body } of written.filter(({ type }) => type === types.JOBS)) {
      expect(body).toMatchObject({ spec: { template: { metadata: commonMetadata } } });
    }
    expect(statefulSet()?.spec).toMatchObject({
      template: { metadata: commonMetadata },
      volumeClaimTemplates: [{ metadata: commonMetadata }],
    });
    const expected = [...UPDATED_TYPES, ATOMIC_CLUSTER_RECOVERY].filter(
      (type) => type !== types.CLAIMS,
    );
    expect(written.map(({ type }) => type)).toEqual(expect.arrayContaining(expected));
  });

  it("is on the Jobs for ranges and volumes, even before the members' template has it", () => {
    const template = { metadata: {}, spec: {} };
    const source = { ...CLUSTER, spec: spec({ commonMetadata }), template };
    const owner = { apiVersion: 'v1', kind: 'AtomicCluster', name: 'c0', uid: '1' };
    const task = { job: 'job', owner, image: 'a:1', tls: undefined, clusterId: 'id' };
    const labelled = { metadata: commonMetadata, spec: { template: { metadata: commonMetadata } } };
    const attempt = { members: [0], generation: 1 };
    expect(rangeJob(source, { ...task, ...attempt, destination: BUCKET })).toMatchObject(labelled);
    expect(readerJob(source, { ...task, ordinal: 0 })).toMatchObject(labelled);
  });

  it("replaces on a Job's pod what the members' template still has of an earlier one", () => {
    const pod = { labels: { tier: 'pod' } };
    const earlier = { labels: { team: 'earlier', removed: 'earlier', tier: 'common' } };
    const template = { metadata: withCustomMetadata(pod, earlier), spec: {} };
    const changed = spec({ pod, commonMetadata: { labels: { team: 'a', tier: 'common' } } });
    const task = { labels: {}, container: 'job', image: 'a:1', command: [], access: [] };
    const { metadata } = jobPodTemplate({ ...CLUSTER, spec: changed, template }, task);
    expect(metadata.labels).toEqual({ team: 'a', tier: 'pod' });
  });

  it('reaches existing objects, and leaves no trace when it is removed', async () => {
    await rig.createReady({}, EVERY_OBJECT);
    await rig.poll();
    const before = Object.values(objects()).map(customOf);
    const template = statefulSet()?.spec?.template;

    rig.configure({}, { ...EVERY_OBJECT, commonMetadata });
    await rig.poll();
    for (const [name, metadata] of Object.entries(objects()))
      expect(metadata).toMatchObject(expectedOn(name));
    expect(statefulSet()?.spec?.template.metadata).toMatchObject(commonMetadata);

    await rig.stop();
    rig.configure({}, EVERY_OBJECT);
    rig.start();
    await rig.poll();
    expect(Object.values(objects()).map(customOf)).toEqual(before);
    expect(statefulSet()?.spec?.template).toEqual(template);
  });

  it('yields to the fields for particular objects', async () => {
    const own = { labels: { team: 'b' }, annotations: { 'example.com/owner': 'team b' } };
    const service = { annotations: own.annotations };
    await rig.createReady(
      {},
      { commonMetadata, pod: own, storage: own, serviceAccount: own, service },
    );
    expect(statefulSet()?.spec?.template.metadata).toMatchObject(own);
    expect(rig.api.peekAll(types.CLAIMS)).toMatchObject([{ metadata: own }]);
    expect(rig.api.peek(types.SERVICE_ACCOUNTS, CLUSTER)?.metadata).toMatchObject(own);
    expect(rig.api.peek(types.SERVICES, CLUSTER)?.metadata).toMatchObject(service);
  });

  it('causes no further writes', async () => {
    await rig.create({}, { commonMetadata });
    const writes = () => rig.api.writes.filter(({ type }) => UPDATED_TYPES.includes(type));
    const { length } = writes();
    rig.start();
    await rig.clock.advance(30_000);
    expect(writes().slice(length)).toEqual([]);
  });

  it('does not change a shared secret that a user has created', async () => {
    const secret = { metadata: { ...CLUSTER, name: 'c0-auth' }, data: { secret: btoa('secret') } };
    const before = rig.api.put(types.SECRETS, secret, 'user');
    await rig.createReady();
    rig.configure({}, { commonMetadata });
    await rig.poll();
    expect(rig.api.peek(types.SECRETS, secret.metadata)?.metadata).toEqual(before.metadata);
  });

  it.each(['data-c0-0', 'c0-auth'])('is reported while a policy rejects it on %s', async (name) => {
    await rig.createReady();
    const denied = new ApiError('unknown team', { code: 422, reason: 'Invalid' });
    rig.kubernetes.beforeRequest = ({ verb, key }) =>
      verb === 'patch' && key?.name === name ? denied : undefined;
    rig.configure({}, { commonMetadata });
    await rig.poll();
    expect(rig.kubernetes.condition('Stalled')?.message).toContain('unknown team');
    rig.kubernetes.beforeRequest = () => undefined;
    await rig.clock.advance(30_000);
    const all = [...rig.api.peekAll(types.CLAIMS), ...rig.api.peekAll(types.SECRETS)];
    for (const { metadata } of all) expect(metadata.labels).toMatchObject(commonMetadata.labels);
  });
});
