import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import type { KubernetesObject } from '../../../../operator/controller/kubernetes-object.ts';
import type { StatefulSetObject } from '../../../../operator/observation/kubernetes-objects.ts';
import {
  NETWORK_POLICIES,
  SECRETS,
  SERVICES,
  STATEFUL_SETS,
} from '../../../../operator/resources/resource-types.ts';
import { FakeClock } from '../../../support/kubernetes/fake-clock.ts';
import { FakeKubernetes } from '../../../support/operator/fake-kubernetes.ts';
import { RunningOperator } from '../../../support/operator/running-operator.ts';
import { stepUntilSettled } from '../../../support/operator/settling.ts';

const CLUSTER = { namespace: 'demo', name: 'c0' };
const SECRET = { namespace: 'demo', name: 'access' };
const PASSWORD = 'a-password-for-this-test';
const WITH_PASSWORD = { resp: { enabled: true, passwordSecret: { name: SECRET.name } } };

type WithSpec = KubernetesObject & { readonly spec: Readonly<Record<string, unknown>> };

let clock: FakeClock;
let kubernetes: FakeKubernetes;
let operator: RunningOperator;

beforeEach(() => {
  clock = new FakeClock();
  kubernetes = new FakeKubernetes(clock);
  const { api, members } = kubernetes;
  operator = new RunningOperator({ api, clock, connect: members.connect }, 1);
});

afterEach(() => operator.stop());

const template = () =>
  kubernetes.api.peek<StatefulSetObject>(STATEFUL_SETS, CLUSTER)?.spec?.template;

function putSecret(data: Readonly<Record<string, string>>): void {
  const secret = { metadata: SECRET, data };
  kubernetes.api.put(SECRETS, secret, 'user');
}

async function settleOn(spec: object): Promise<void> {
  kubernetes.applyClusters(1, spec);
  expect(await stepUntilSettled(kubernetes, clock)).toBe(1);
}

async function runFor(seconds: number): Promise<void> {
  for (let second = 0; second < seconds; second++) await clock.advance(1_000);
}

/** Returns the places that announce or open the port. */
function exposures(): readonly string[] {
  const { api } = kubernetes;
  const hasPort = ({ spec }: WithSpec) => JSON.stringify(spec).includes('"port":6379');
  const objects = [SERVICES, NETWORK_POLICIES].flatMap((type) =>
    (api.peekAll(type, { namespace: 'demo' }) as readonly WithSpec[])
      .filter(hasPort)
      .map(({ metadata }) => `${type.kind} ${metadata.name}`),
  );
  const endpoint = kubernetes.cluster(0)?.status?.respEndpoint;
  return [...objects.sort(), ...(endpoint === undefined ? [] : [endpoint])];
}

const EXPOSED = ['NetworkPolicy c0', 'Service c0', 'Service c0-leader', 'c0.demo.svc:6379'];

describe('the Redis protocol port', () => {
  it('is exposed only while it is enabled, and disabling it restores the template', async () => {
    await settleOn({});
    const before = template();
    expect(exposures()).toEqual([]);
    await settleOn({ resp: { enabled: true } });
    expect(exposures()).toEqual(EXPOSED);
    await settleOn({ resp: { enabled: false, passwordSecret: { name: 'missing' } } });
    expect(exposures()).toEqual([]);
    expect(template()).toEqual(before);
  });

  it('stays in the Services during hibernation, so that a node port is kept', async () => {
    await settleOn({ resp: { enabled: true } });
    kubernetes.applyClusters(1, { resp: { enabled: true }, hibernate: true });
    await runFor(10);
    expect(kubernetes.condition('Hibernated')?.status).toBe('True');
    expect(exposures()).toEqual(EXPOSED);
  });
});

describe('an unusable password Secret', () => {
  it.each([
    ['does not exist: create it with the key password', undefined],
    ['has no key password: add it', { other: btoa(PASSWORD) }],
    ['is empty: store a password', { password: btoa('\n') }],
  ])('changes no pod until it is corrected: %s', async (problem, data) => {
    await settleOn({});
    const before = template();
    if (data !== undefined) putSecret(data);
    kubernetes.applyClusters(1, WITH_PASSWORD);
    await runFor(15);
    expect(kubernetes.condition('Stalled')).toMatchObject({
      status: 'True',
      reason: 'SpecInvalid',
      message: expect.stringMatching(`^spec.resp.passwordSecret: .*${problem}`),
    });
    expect(kubernetes.condition('Available')?.status).toBe('True');
    expect(template()).toEqual(before);
    expect(exposures()).toEqual([]);

    putSecret({ password: btoa(PASSWORD) });
    await runFor(20);
    expect(kubernetes.condition('Ready')?.status).toBe('True');
    expect(exposures()).toEqual(EXPOSED);
    expect(JSON.stringify([template(), kubernetes.cluster(0)])).not.toContain(PASSWORD);
  });

  it('starts no cluster, which would be open or unable to run', async () => {
    kubernetes.applyClusters(1, WITH_PASSWORD);
    await runFor(15);
    expect(template()).toBeUndefined();
    expect(kubernetes.condition('Stalled')?.reason).toBe('SpecInvalid');
  });

  it('is reported if it is deleted later, and holds back updates but keeps the port', async () => {
    putSecret({ password: btoa(PASSWORD) });
    await settleOn(WITH_PASSWORD);
    const before = template();
    kubernetes.api.remove(SECRETS, SECRET);
    await runFor(70);
    kubernetes.applyClusters(1, { ...WITH_PASSWORD, version: '2' });
    await runFor(10);
    expect(kubernetes.condition('Stalled')?.message).toContain('access does not exist');
    expect(template()).toEqual(before);
    expect(exposures()).toEqual(EXPOSED);
  });
});

it('leaves the health port out of the NetworkPolicy', async () => {
  await settleOn({ resp: { enabled: true } });
  const ports = [8100, 8200, 6379].map((port) => ({ port, protocol: 'TCP' }));
  expect(kubernetes.api.peek(NETWORK_POLICIES, CLUSTER)).toMatchObject({
    spec: { ingress: [{ ports }] },
  });
});
