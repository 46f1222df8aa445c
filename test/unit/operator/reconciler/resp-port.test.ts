import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import type { KubernetesObject } from '../../../../operator/controller/kubernetes-object.ts';
import type { StatefulSetObject } from '../../../../operator/observation/kubernetes-objects.ts';
import {
  NETWORK_POLICIES,
  SERVICES,
  STATEFUL_SETS,
} from '../../../../operator/resources/resource-types.ts';
import { FakeClock } from '../../../support/kubernetes/fake-clock.ts';
import { FakeKubernetes } from '../../../support/operator/fake-kubernetes.ts';
import { RunningOperator } from '../../../support/operator/running-operator.ts';
import { stepUntilSettled } from '../../../support/operator/settling.ts';

const CLUSTER = { namespace: 'demo', name: 'c0' };
const networkPolicy = { allowedSources: [] };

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

async function settleOn(spec: object): Promise<void> {
  kubernetes.applyClusters(1, { ...spec, networkPolicy });
  expect(await stepUntilSettled(kubernetes, clock)).toBe(1);
}

async function runFor(seconds: number): Promise<void> {
  for (let second = 0; second < seconds; second++) await clock.advance(1_000);
}

/** Returns the places that open the port. */
function exposures(): readonly string[] {
  const { api } = kubernetes;
  const hasPort = ({ spec }: WithSpec) => JSON.stringify(spec).includes('"port":6379');
  const objects = [SERVICES, NETWORK_POLICIES].flatMap((type) =>
    (api.peekAll(type, { namespace: 'demo' }) as readonly WithSpec[])
      .filter(hasPort)
      .map(({ metadata }) => `${type.kind} ${metadata.name}`),
  );
  return objects.sort();
}

const EXPOSED = ['NetworkPolicy c0', 'Service c0', 'Service c0-leader'];

describe('the Redis protocol port', () => {
  it('is exposed unless it is disabled, and enabling it restores the template', async () => {
    await settleOn({});
    const before = template();
    expect(exposures()).toEqual(EXPOSED);
    await settleOn({ resp: { enabled: false } });
    expect(exposures()).toEqual([]);
    expect(JSON.stringify(template())).not.toContain('resp');
    await settleOn({ resp: { enabled: true } });
    expect(exposures()).toEqual(EXPOSED);
    expect(template()).toEqual(before);
  });

  it('stays in the Services during hibernation, so that a node port is kept', async () => {
    await settleOn({ resp: { enabled: true } });
    kubernetes.applyClusters(1, { resp: { enabled: true }, hibernate: true, networkPolicy });
    await runFor(10);
    expect(kubernetes.condition('Ready')).toMatchObject({ status: 'True', reason: 'Hibernated' });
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
