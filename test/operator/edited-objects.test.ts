// What the operator does about edits of the objects that it owns.
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { ATOMIC_CLUSTER } from '../../operator/api/atomic-cluster.ts';
import type { ResourceType } from '../../operator/controller/kubernetes-object.ts';
import {
  serverContainerOf,
  type PodObject,
  type StatefulSetObject,
} from '../../operator/observation/kubernetes-objects.ts';
import {
  DISRUPTION_BUDGETS,
  NETWORK_POLICIES,
  PODS,
  SERVICES,
  STATEFUL_SETS,
} from '../../operator/resources/resource-types.ts';
import { FakeClock } from '../support/kubernetes/fake-clock.ts';
import { FakeKubernetes } from '../support/operator/fake-kubernetes.ts';
import { RunningOperator } from '../support/operator/running-operator.ts';
import { stepUntilSettled } from '../support/operator/settling.ts';

const KEY = { namespace: 'demo', name: 'c0' };
const REPOSITORY = 'registry.example/atomicraft';
const ORIGINAL = `${REPOSITORY}:1.0.0`;
const EDITED = `${REPOSITORY}:1.1.0`;
const NO_NODE = '0/3 nodes are available: 3 Insufficient memory';

let clock: FakeClock;
let kubernetes: FakeKubernetes;
let operator: RunningOperator;

beforeEach(async () => {
  clock = new FakeClock();
  kubernetes = new FakeKubernetes(clock);
  kubernetes.enableRevisions();
  start('1.0.0');
  kubernetes.applyClusters(1, { networkPolicy: { allowedSources: [] } });
  expect(await stepUntilSettled(kubernetes, clock)).toBe(1);
});

afterEach(() => operator.stop());

function start(tag: string): void {
  const deps = { api: kubernetes.api, clock, connect: kubernetes.members.connect };
  operator = new RunningOperator(deps, 1, { repository: REPOSITORY, tag });
}

async function run(seconds: number): Promise<void> {
  for (let second = 0; second < seconds; second++) {
    await clock.advance(1_000);
    kubernetes.runControllers();
  }
}

const specOf = (type: ResourceType) => kubernetes.api.peek<PodObject>(type, KEY)?.spec;
const statefulSet = () => kubernetes.api.peek<StatefulSetObject>(STATEFUL_SETS, KEY);
const templateImage = () => serverContainerOf(statefulSet()?.spec?.template.spec)?.image;
const pods = () => kubernetes.api.peekAll<PodObject>(PODS, { namespace: KEY.namespace });
const podUids = () => pods().map(({ metadata }) => metadata.uid);
const stalled = () => kubernetes.condition('Stalled');

/** Changes fields of the server's container, and records their manager as the API server does. */
async function editServer(fields: object, manager = 'kubectl-set'): Promise<void> {
  const server = { ...serverContainerOf(statefulSet()?.spec?.template.spec), ...fields };
  const owned = Object.fromEntries(Object.keys(fields).map((name) => [`f:${name}`, {}]));
  const containers = { 'f:containers': { 'k:{"name":"server"}': owned } };
  const fieldsV1 = { 'f:spec': { 'f:template': { 'f:spec': containers } } };
  const body = {
    metadata: { managedFields: [{ manager, operation: 'Update', fieldsV1 }] },
    spec: { template: { spec: { containers: [server] } } },
  };
  await kubernetes.api.patch(STATEFUL_SETS, KEY, { body, fieldManager: manager });
}

describe('the operator undoes', () => {
  it.each([
    ['an added selector key', SERVICES, { selector: { team: 'a' } }],
    ['a local traffic policy', SERVICES, { internalTrafficPolicy: 'Local' }],
    ['endpoints that are not ready', SERVICES, { publishNotReadyAddresses: true }],
    ['an external name', SERVICES, { type: 'ExternalName', externalName: 'example.com' }],
    ['maxUnavailable', DISRUPTION_BUDGETS, { minAvailable: null, maxUnavailable: 3 }],
    ['a narrower budget', DISRUPTION_BUDGETS, { selector: { matchLabels: { team: 'a' } } }],
    ['a narrower policy', NETWORK_POLICIES, { podSelector: { matchLabels: { team: 'a' } } }],
    ['a rolling StatefulSet', STATEFUL_SETS, { updateStrategy: { type: 'RollingUpdate' } }],
    [
      'deleted claims',
      STATEFUL_SETS,
      { persistentVolumeClaimRetentionPolicy: { whenScaled: 'Delete' } },
    ],
  ])('%s', async (_, type, spec) => {
    const before = specOf(type);
    await kubernetes.api.patch(type, KEY, { body: { spec }, fieldManager: 'kubectl-patch' });
    await run(5);
    expect(specOf(type)).toEqual(before);
    expect(kubernetes.settled()).toBe(1);
  });
});

it.each(['c0', 'c0-leader', 'c0-1'])('takes the Service %s off a load balancer', async (name) => {
  const key = { ...KEY, name };
  const before = kubernetes.api.peek<PodObject>(SERVICES, key)?.spec;
  for (const ranges of [undefined, ['10.0.0.0/8']]) {
    const spec = { type: 'LoadBalancer', loadBalancerSourceRanges: ranges };
    await kubernetes.api.patch(SERVICES, key, { body: { spec }, fieldManager: 'kubectl-patch' });
    await run(5);
    expect(kubernetes.api.peek<PodObject>(SERVICES, key)?.spec).toEqual(before);
  }
});

it.each([
  ['atomicraft.dev/cluster', 'c0'],
  ['app.kubernetes.io/instance', 'c0'],
  ['app.kubernetes.io/name', 'atomicraft'],
])("restores the label %s if it was removed from a member's pod", async (label, value) => {
  const key = { ...KEY, name: 'c0-0' };
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data-c0-0' } }];
  const body = { metadata: { labels: { [label]: null } }, spec: { volumes } };
  await kubernetes.api.patch(PODS, key, { body, fieldManager: 'kubectl-label' });
  await clock.advance(5_000);
  expect(kubernetes.api.peek(PODS, key)?.metadata.labels?.[label]).toBe(value);
});

it('reports a webhook that repeats an edit, and still updates the other fields', async () => {
  const patch = kubernetes.api.patch.bind(kubernetes.api);
  const local = { body: { spec: { internalTrafficPolicy: 'Local' } }, fieldManager: 'webhook' };
  jest
    .spyOn(kubernetes.api, 'patch')
    .mockImplementation((type, key, options) =>
      patch(type, key, type === SERVICES ? local : options),
    );
  await patch(SERVICES, KEY, local);
  await run(5);
  kubernetes.applyClusters(1, { service: { annotations: { team: 'a' } } });
  await run(5);
  expect(stalled()?.message).toContain('changes spec.internalTrafficPolicy of the Service');
  expect(kubernetes.api.peek(SERVICES, KEY)?.metadata.annotations).toMatchObject({ team: 'a' });
});

describe('an edited image', () => {
  it('is reported, and neither rolled out nor reverted, until the edit is undone', async () => {
    const before = podUids();
    await editServer({ image: EDITED });
    await run(200);
    expect(stalled()).toMatchObject({
      reason: 'StatefulSetEdited',
      message: expect.stringContaining(`server=${ORIGINAL}`),
    });
    expect(kubernetes.cluster(0)?.status?.updatedReplicas).toBe(0);
    expect([templateImage(), podUids()]).toEqual([EDITED, before]);
    await editServer({ image: ORIGINAL });
    await run(10);
    expect([kubernetes.settled(), podUids()]).toEqual([1, before]);
  });

  it('is not blamed on the spec if its pod fails', async () => {
    await editServer({ image: EDITED });
    kubernetes.members.silent.add('c0-2');
    kubernetes.replacePods('c0-2');
    await run(300);
    expect(stalled()?.reason).toBe('StatefulSetEdited');
    expect(stalled()?.message).not.toContain('correct the spec');
    expect(kubernetes.cluster(0)?.status?.failedTemplate).toBeUndefined();
    expect(templateImage()).toBe(EDITED);
  });

  it.each(['1.1.0', '1.2.0'])(
    'outlasts other changes of the spec, but not the version %s',
    async (version) => {
      await editServer({ image: EDITED });
      kubernetes.applyClusters(1, { pod: { labels: { team: 'a' } }, storage: { size: '5Gi' } });
      await run(60);
      expect([stalled()?.reason, templateImage()]).toEqual(['StatefulSetEdited', EDITED]);
      kubernetes.applyClusters(1, { version });
      await run(60);
      expect([kubernetes.settled(), templateImage()]).toEqual([1, `${REPOSITORY}:${version}`]);
    },
  );

  it('is not overwritten by a version that has failed before', async () => {
    kubernetes.failScheduling(NO_NODE);
    kubernetes.applyClusters(1, { version: '1.0.1' });
    await run(620);
    kubernetes.failScheduling(undefined);
    await run(60);
    expect(stalled()?.reason).toBe('RolloutFailed');
    await editServer({ image: EDITED });
    await run(60);
    expect(templateImage()).toBe(EDITED);
  });

  it("is not what a webhook makes of the operator's own write", async () => {
    await editServer({ image: `mirror.example/${ORIGINAL}` }, 'atomicraft-operator');
    await run(60);
    expect(kubernetes.settled()).toBe(1);
  });
});

describe('another edit of the pod template', () => {
  it('rolls the pods if it only adds a variable', async () => {
    const before = podUids();
    const { env = [] } = serverContainerOf(statefulSet()?.spec?.template.spec) ?? {};
    await editServer(
      { env: [...env, { name: 'STAKATER_C0_AUTH_SECRET', value: '1' }] },
      'Reloader',
    );
    await run(60);
    expect(podUids().filter((uid) => before.includes(uid))).toEqual([]);
    expect(kubernetes.settled()).toBe(1);
  });

  it('is reported if it changes a setting', async () => {
    await editServer({ resources: { requests: { memory: '1Gi' } } });
    await run(60);
    expect(stalled()).toMatchObject({
      reason: 'StatefulSetEdited',
      message: expect.stringContaining('(resources)'),
    });
  });

  it('is no longer reported once it is undone, in the form that the API server stores', async () => {
    kubernetes.applyClusters(1, {
      pod: { resources: { requests: { cpu: '0.5', memory: '1024Mi' } } },
    });
    await run(60);
    const { livenessProbe } = serverContainerOf(statefulSet()?.spec?.template.spec) ?? {};
    const stored = {
      livenessProbe: { ...livenessProbe, successThreshold: 1 },
      resources: { requests: { cpu: '500m', memory: '1Gi' } },
    };
    await editServer({
      livenessProbe: { ...stored.livenessProbe, failureThreshold: 99 },
      resources: { requests: { cpu: '600m', memory: '1Gi' } },
    });
    await run(60);
    expect(stalled()?.message).toContain('(livenessProbe, resources)');
    await editServer(stored, 'kubectl');
    await run(60);
    expect(kubernetes.settled()).toBe(1);
  });

  it('is rolled back if it fails, which does not count against the spec', async () => {
    kubernetes.failScheduling(NO_NODE);
    await editServer({ resources: { requests: { memory: '1Ti' } } });
    await run(590);
    kubernetes.failScheduling(undefined);
    await run(60);
    expect(kubernetes.events('RollBack')[0]?.note).toContain('undoing an edit of the StatefulSet');
    expect(kubernetes.settled()).toBe(1);
  });
});

describe('a cluster that is recreated without its status or a version', () => {
  it.each(['its StatefulSet', 'only its pods', 'its working pods'])(
    'keeps the image of %s',
    async (kept) => {
      await operator.stop();
      const clusterId = kubernetes.cluster(0)?.status?.clusterID ?? '';
      const before = podUids();
      if (kept === 'its working pods') await editServer({ image: EDITED }, 'atomicraft-operator');
      await run(1);
      kubernetes.api.remove(ATOMIC_CLUSTER, KEY, 'Orphan');
      if (kept === 'only its pods') kubernetes.api.remove(STATEFUL_SETS, KEY, 'Orphan');
      const annotations = { 'atomicraft.dev/adopt-cluster-id': clusterId };
      kubernetes.api.put(ATOMIC_CLUSTER, { metadata: { ...KEY, annotations }, spec: {} }, 'user');
      start('2.0.0');
      await run(60);
      expect(kubernetes.cluster(0)?.status?.version).toBe('1.0.0');
      if (kept === 'its working pods') return;
      expect([kubernetes.settled(), templateImage(), podUids()]).toEqual([1, ORIGINAL, before]);
    },
  );
});
