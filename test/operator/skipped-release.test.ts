import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { OLDEST_PEER_RELEASE } from '../../common/model/oldest-release.ts';
import { ATOMIC_CLUSTER } from '../../operator/api/atomic-cluster.ts';
import { ApiError } from '../../operator/controller/api-error.ts';
import {
  serverContainerOf,
  type PodObject,
  type StatefulSetObject,
} from '../../operator/observation/kubernetes-objects.ts';
import { imageName } from '../../operator/resources/image.ts';
import { PODS, STATEFUL_SETS } from '../../operator/resources/resource-types.ts';
import { SimulationRandom } from '../simulation/random.ts';
import { BackupRig } from '../support/operator/backup-rig.ts';
import { FakeRestoreJobs } from '../support/operator/fake-restore-jobs.ts';
import { listed, ORDERS } from '../support/operator/sequence-rules.ts';
import { RECOVERY } from '../../operator/api/conditions/recorded-problems.ts';

const KEY = { namespace: 'demo', name: 'c0' };
const MEMBERS = ['c0-0', 'c0-1', 'c0-2'];
const DIGEST = `sha256:${'5'.repeat(64)}`;
const OPERATOR_TAG = '1.0.0';
const REQUIRED = OLDEST_PEER_RELEASE.version;
const MINOR = Number(REQUIRED.split('.')[1]);
const [EARLIER, PATCHED, LATER] = [`0.${MINOR - 1}.0`, `0.${MINOR}.1`, `0.${MINOR + 1}.0`];
const REMEDY = `first set spec.version or spec.image to release ${REQUIRED}`;
/** Only guards against a hang. */
const STEPS_MAX = 900;

let rig: BackupRig;
/** The release in each image whose tag or digest is not that release. */
let releases: Record<string, string>;
/** The releases that the pods have started with, by UID. */
let started: Map<string | undefined, string>;

beforeEach(() => {
  releases = { old: EARLIER, '2026.1.1': REQUIRED, new: LATER, [DIGEST]: LATER };
  started = new Map();
  rig = new BackupRig();
  rig.kubernetes.enableRevisions();
  rig.kubernetes.members.versionOf = versionOf;
  rig.kubernetes.members.areCompatible = (...pods) =>
    pods.every((pod) => versionOf(pod) < LATER) || pods.every((pod) => versionOf(pod) >= REQUIRED);
  rig.start();
});
afterEach(() => rig.stop());

const podOf = (name: string) => rig.api.peek<PodObject>(PODS, { namespace: 'demo', name });
const uids = () => MEMBERS.map((name) => podOf(name)?.metadata.uid);
const versions = () => [...new Set(MEMBERS.filter(podOf).map(versionOf))].join();
const statefulSet = () => rig.api.peek<StatefulSetObject>(STATEFUL_SETS, KEY);
const templateImage = () => serverContainerOf(statefulSet()?.spec?.template.spec)?.image;
const stalled = () => rig.kubernetes.condition('Stalled');

function versionOf(name: string): string {
  const { metadata, spec } = podOf(name) ?? {};
  const { tag = '', digest = tag } = imageName(serverContainerOf(spec)?.image ?? '');
  const version = started.get(metadata?.uid) ?? releases[digest] ?? tag;
  if (metadata !== undefined) started.set(metadata.uid, version);
  return version;
}

async function until(holds: () => boolean): Promise<void> {
  for (let step = 0; step < STEPS_MAX; step++) {
    await rig.clock.advance(1_000);
    rig.kubernetes.replacePods();
    new FakeRestoreJobs(rig.kubernetes).run();
    if (holds()) return;
  }
  throw new Error(`never reached: ${JSON.stringify(rig.kubernetes.condition('Ready'))}`);
}

function apply(spec: object): void {
  const updateStrategy = { minReadySeconds: 1, canaryDeadline: '1m' };
  rig.configure({ suspend: true }, { replicas: 3, updateStrategy, ...spec });
}

async function reach(spec: object, version: string): Promise<void> {
  apply(spec);
  await until(() => rig.kubernetes.settled() === 1);
  expect(versions()).toBe(version);
}

async function startEarlier(spec: object = {}): Promise<void> {
  apply({ version: 'old', ...spec });
  await until(() => stalled()?.reason === 'ActionRequired');
  expect(versions()).toBe(EARLIER);
}

/** Also checks that the group keeps its quorum meanwhile. */
async function expectRefusal(reason: string): Promise<void> {
  let steps = 0;
  await until(() => {
    expect(rig.kubernetes.condition('Available')?.status).toBe('True');
    return ++steps === 20;
  });
  expect(stalled()).toMatchObject({
    status: 'True',
    reason,
    message: expect.stringContaining(REMEDY),
  });
}

describe('a cluster that is older than the required release', () => {
  it('serves, and is stalled until it runs that release', async () => {
    await startEarlier();
    await expectRefusal('ActionRequired');
    expect(stalled()?.message).toContain(`c0-2 (${EARLIER})`);
    await reach({ version: '2026.1.1' }, REQUIRED);
  });

  it.each([LATER, OPERATOR_TAG])('restarts no member for %s', async (version) => {
    await startEarlier();
    const before = uids();
    apply({ version });
    await expectRefusal('SpecInvalid');
    expect(uids()).toEqual(before);
    rig.kubernetes.replacePods('c0-1');
    expect(versions()).toBe(EARLIER);
    await reach({ version: PATCHED }, PATCHED);
    await reach({ version }, version);
  });

  it('does not skip that release with only one member', async () => {
    await startEarlier({ replicas: 1 });
    apply({ version: LATER, replicas: 1 });
    await expectRefusal('SpecInvalid');
    expect(versions()).toBe(EARLIER);
  });

  it.each([{ version: 'new' }, { version: REQUIRED, image: { digest: DIGEST } }])(
    'rolls %j back once its first member responds, and accepts it after the required release',
    async (spec) => {
      await startEarlier();
      const before = uids();
      apply(spec);
      await expectRefusal('RolloutFailed');
      expect(versions()).toBe(EARLIER);
      expect(uids().slice(0, 2)).toEqual(before.slice(0, 2));
      await reach({ version: REQUIRED }, REQUIRED);
      await reach(spec, LATER);
    },
  );

  it('refuses the next release until the last member runs the required release', async () => {
    await startEarlier();
    const updateStrategy = { type: 'OnDelete' };
    apply({ version: REQUIRED, updateStrategy });
    await rig.poll();
    rig.kubernetes.replacePods('c0-1', 'c0-2');
    apply({ version: LATER, updateStrategy });
    await expectRefusal('SpecInvalid');
    // The rolling update to the required release ends first.
    await reach({ version: LATER }, LATER);
  });

  it("does not get the operator's image after the loss of its status", async () => {
    await startEarlier();
    const before = uids();
    rig.api.put(ATOMIC_CLUSTER, { metadata: { namespace: 'demo', name: 'c0' }, spec: {} });
    await expectRefusal('ActionRequired');
    expect(uids()).toEqual(before);
    await reach({ version: REQUIRED }, REQUIRED);
  });

  it('can still be changed if its own tag looks like a later release', async () => {
    releases['0.99.0'] = EARLIER;
    await startEarlier({ version: '0.99.0' });
    const before = uids();
    apply({ version: '0.99.0', pod: { annotations: { changed: 'yes' } } });
    await until(() => uids().every((uid) => !before.includes(uid)));
  });

  it('reports a moved tag, and heals with the required release', async () => {
    await startEarlier();
    releases['old'] = LATER;
    rig.kubernetes.replacePods('c0-2');
    await expectRefusal('PodFailing');
    await reach({ version: REQUIRED }, REQUIRED);
  });

  it('goes on if a majority already runs the later release', async () => {
    await startEarlier();
    apply({ version: 'new', updateStrategy: { type: 'OnDelete' } });
    await rig.poll();
    rig.kubernetes.replacePods('c0-0', 'c0-1');
    await reach({ version: 'new' }, LATER);
  });

  it('gets ranges and backups with its own image during a refusal', async () => {
    const finishJob = async (command: string): Promise<void> => {
      await until(() => rig.jobs.active.length > 0);
      expect(rig.jobs.only.spec.template.spec.containers[0]).toMatchObject({
        image: expect.stringMatching(/:old$/),
        args: expect.arrayContaining([command]),
      });
      rig.kubernetes.members.sequences = [listed()];
      rig.jobs.succeed();
      await rig.poll();
    };
    rig.kubernetes.members.sequences = [listed({ state: 'closed', ceiling: 0n })];
    apply({ version: 'old', sequences: [ORDERS] });
    await finishJob('take_ranges');
    apply({ version: LATER, sequences: [ORDERS] });
    await expectRefusal('SpecInvalid');
    rig.kubernetes.members.sequences = [listed({ highest: 600n })];
    await finishJob('take_ranges');
    await rig.request('manual');
    await finishJob('backup');
    expect(rig.backup('manual')?.status?.phase).toBe('Complete');
  });
});

describe('a cluster that hibernates in order to skip the required release', () => {
  const stopped = async (spec: object): Promise<void> => {
    apply({ ...spec, hibernate: true });
    await until(() => rig.kubernetes.condition('Ready')?.reason === 'Hibernated' && !versions());
  };
  const startedReleases = () => [...new Set(started.values())];

  async function wait(seconds: number): Promise<void> {
    let steps = 0;
    await until(() => {
      // Records the release of each new pod.
      versions();
      return ++steps === seconds;
    });
  }

  /** Wakes the cluster, and checks that no pod starts with another release. */
  async function wake(spec: object, version: string): Promise<void> {
    started.clear();
    apply(spec);
    await until(() => versions() !== '' && rig.kubernetes.settled() === 1);
    expect(startedReleases()).toEqual([version]);
  }

  it.each([
    [{ version: LATER }, LATER],
    [{ version: OPERATOR_TAG }, OPERATOR_TAG],
    [{ version: 'new' }, LATER],
    [{ version: REQUIRED, image: { digest: DIGEST } }, LATER],
    [{ version: LATER, updateStrategy: { type: 'OnDelete' } }, LATER],
  ])('wakes all members with %j', async (spec, version) => {
    await startEarlier();
    await stopped(spec);
    await wake(spec, version);
    expect(rig.kubernetes.cluster(0)?.status?.version).toBe(spec.version);
  });

  it('does so with an image whose rolling update was rolled back', async () => {
    await startEarlier();
    apply({ version: 'new' });
    await expectRefusal('RolloutFailed');
    await stopped({ version: 'new' });
    await wake({ version: 'new' }, LATER);
  });

  it('does so if only its tag tells the earlier release', async () => {
    await startEarlier({ version: EARLIER });
    await stopped({ version: EARLIER });
    const body = { status: { members: null } };
    await rig.api.patch(ATOMIC_CLUSTER, KEY, { body, subresource: 'status' });
    await wait(5);
    await wake({ version: LATER }, LATER);
  });

  it('waits for the last pod of the earlier release', async () => {
    await startEarlier();
    const last = { ...KEY, name: 'c0-0' };
    const keep = (finalizers: readonly string[]) =>
      rig.api.patch(PODS, last, { body: { metadata: { finalizers } } });
    await keep(['example.com/slow']);
    apply({ version: LATER, hibernate: true });
    await wait(10);
    apply({ version: LATER });
    await wait(30);
    expect(MEMBERS.filter(podOf)).toEqual(['c0-0']);
    expect(templateImage()).toMatch(/:old$/);
    await keep([]);
    await reach({ version: LATER }, LATER);
  });

  it.each([1, 3])('is not rolled back if its %i members fail', async (replicas) => {
    await startEarlier({ replicas });
    await stopped({ version: LATER, replicas });
    started.clear();
    for (const name of MEMBERS) rig.kubernetes.members.silent.add(name);
    apply({ version: LATER, replicas });
    await wait(400);
    expect([startedReleases(), rig.kubernetes.events('RollBack')]).toEqual([[LATER], []]);
    expect(stalled()?.status).toBe('True');
    rig.kubernetes.members.silent.clear();
    await reach({ version: LATER, replicas }, LATER);
  });

  it('stays stopped with a memory limit that nobody can check, and needs no recovery', async () => {
    await startEarlier();
    const spec = { version: LATER, pod: { resources: { limits: { memory: '300Mi' } } } };
    await stopped(spec);
    apply(spec);
    await wait(400);
    expect(versions()).toBe('');
    expect(stalled()).toMatchObject({
      reason: 'SpecInvalid',
      message: expect.stringContaining('keep the previous limit'),
    });
    expect(rig.kubernetes.problem(...RECOVERY)).toBe('');
    await wake({ version: LATER }, LATER);
  });

  it('wakes with its own release if the spec goes back before any pod has started', async () => {
    await startEarlier();
    await stopped({ version: LATER });
    started.clear();
    rig.kubernetes.beforeRequest = ({ type }) =>
      type === STATEFUL_SETS && templateImage()?.endsWith(LATER) === true
        ? new ApiError('unavailable', { code: 503, reason: 'ServiceUnavailable' })
        : undefined;
    apply({ version: LATER });
    await wait(10);
    expect([templateImage()?.endsWith(LATER), versions()]).toEqual([true, '']);
    apply({ version: 'old' });
    await wait(1);
    rig.kubernetes.beforeRequest = () => undefined;
    await until(() => stalled()?.reason === 'ActionRequired' && versions() !== '');
    expect(startedReleases()).toEqual([EARLIER]);
  });

  it.each([
    ['old', REQUIRED],
    [REQUIRED, LATER],
  ])('is rolled from %s to %s only after it has woken', async (from, to) => {
    await startEarlier();
    if (from === REQUIRED) await reach({ version: from }, from);
    await stopped({ version: to });
    started.clear();
    apply({ version: to });
    await until(() => versions() === to && rig.kubernetes.settled() === 1);
    expect(startedReleases()).toEqual([releases[from] ?? from, to]);
  });

  it.each([1, 2, 3, 4, 5, 6])(
    'never mixes the releases, whenever it is woken and the operator restarts (seed %i)',
    async (seed) => {
      const random = new SimulationRandom(seed);
      await startEarlier();
      apply({ version: LATER, hibernate: true });
      await until(() => statefulSet()?.spec?.replicas === 0);
      await wait(random.integer(1, 3));
      apply({ version: LATER });
      for (let round = 0; round < 12; round++) {
        await rig.clock.advance(random.integer(0, 700));
        await rig.stop();
        rig.start();
        rig.kubernetes.replacePods();
        expect([EARLIER, '', LATER]).toContain(versions());
      }
      await reach({ version: LATER }, LATER);
      expect([...started.values()].filter((one) => one === EARLIER)).toHaveLength(3);
    },
  );
});
