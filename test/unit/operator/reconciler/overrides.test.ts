import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import type { StatefulSetObject } from '../../../../operator/observation/kubernetes-objects.ts';
import { imageName } from '../../../../operator/resources/image.ts';
import {
  CLAIMS,
  SERVICE_ACCOUNTS,
  STATEFUL_SETS,
} from '../../../../operator/resources/resource-types.ts';
import { FakeClock } from '../../../support/kubernetes/fake-clock.ts';
import { FakeKubernetes } from '../../../support/operator/fake-kubernetes.ts';
import { RunningOperator } from '../../../support/operator/running-operator.ts';
import { stepUntilSettled } from '../../../support/operator/settling.ts';

const CLUSTER = { namespace: 'demo', name: 'c0' };
const CLAIM = { namespace: 'demo', name: 'data-c0-0' };
const OLD = `sha256:${'a'.repeat(64)}`;
const NEW = `sha256:${'b'.repeat(64)}`;
const REJECTED = { podTemplate: { spec: { hostNetwork: true } } };

let clock: FakeClock;
let kubernetes: FakeKubernetes;
let operator: RunningOperator;

function startOperator(image: string): void {
  const { api, members } = kubernetes;
  operator = new RunningOperator({ api, clock, connect: members.connect }, 1, imageName(image));
}

beforeEach(() => {
  clock = new FakeClock();
  kubernetes = new FakeKubernetes(clock);
  startOperator(`own:1@${OLD}`);
});

afterEach(() => operator.stop());

const statefulSet = () => kubernetes.api.peek<StatefulSetObject>(STATEFUL_SETS, CLUSTER);
const image = () => statefulSet()?.spec?.template.spec?.containers[0]?.image;

async function settleOn(spec: object): Promise<void> {
  kubernetes.applyClusters(1, spec);
  expect(await stepUntilSettled(kubernetes, clock)).toBe(1);
}

async function runForAMinute(): Promise<void> {
  for (let second = 0; second < 60; second++) await clock.advance(1_000);
}

describe('a rejected override', () => {
  it('starts no cluster until it is corrected', async () => {
    kubernetes.applyClusters(1, REJECTED);
    await runForAMinute();
    expect(statefulSet()).toBeUndefined();
    expect(kubernetes.condition('Stalled')).toMatchObject({
      status: 'True',
      reason: 'SpecInvalid',
      message: expect.stringContaining('spec.podTemplate.spec.hostNetwork'),
    });
    await settleOn({});
  });

  it('leaves the template and the version as they are, while the cluster still scales', async () => {
    await settleOn({});
    const { metadata, spec } = statefulSet() ?? {};
    kubernetes.applyClusters(1, {
      ...REJECTED,
      version: '2',
      replicas: 5,
      storage: { size: '2Gi' },
    });
    await runForAMinute();
    expect(statefulSet()?.metadata.uid).toBe(metadata?.uid);
    expect(statefulSet()?.spec?.template).toEqual(spec?.template);
    expect(kubernetes.cluster(0)?.status).toMatchObject({ voters: 5, version: '1' });
    expect(kubernetes.condition('Available')?.status).toBe('True');
    expect(kubernetes.condition('Ready')?.status).toBe('False');
    expect(kubernetes.cluster(0)?.status?.updatedReplicas).toBe(0);
    expect(kubernetes.condition('Stalled')).toMatchObject({
      status: 'True',
      reason: 'SpecInvalid',
    });
  });
});

describe('custom labels and annotations', () => {
  it("follow the spec on existing claims, and leave other tools' alone", async () => {
    await settleOn({ storage: { labels: { a: '1', b: '1' }, annotations: { note: 'x' } } });
    expect(statefulSet()?.spec?.volumeClaimTemplates?.[0]?.metadata?.labels).toMatchObject({
      a: '1',
    });
    await kubernetes.api.patch(CLAIMS, CLAIM, { body: { metadata: { labels: { other: '1' } } } });
    await settleOn({ storage: { labels: { a: '2' } }, version: '2' });
    const { labels, annotations } = kubernetes.api.peek(CLAIMS, CLAIM)?.metadata ?? {};
    expect(labels).toMatchObject({ a: '2', other: '1' });
    expect(labels).not.toHaveProperty('b');
    expect(annotations).not.toHaveProperty('note');
    expect(annotations).toHaveProperty(['atomicraft.dev/cluster-id']);
    expect(image()).toBe('own:2');
  });

  it('are set on the service account', async () => {
    const serviceAccount = { labels: { team: 'a' }, annotations: { role: 'b' } };
    await settleOn({ serviceAccount });
    expect(kubernetes.api.peek(SERVICE_ACCOUNTS, CLUSTER)?.metadata).toMatchObject(serviceAccount);
  });
});

describe('a cluster without a version', () => {
  it('keeps its image when the operator is upgraded', async () => {
    await settleOn({});
    await operator.stop();
    startOperator(`moved:2@${NEW}`);
    await runForAMinute();
    expect(image()).toBe(`own:1@${OLD}`);
    expect(kubernetes.cluster(0)?.status).toMatchObject({ version: '1', imageDigest: OLD });
  });
});
