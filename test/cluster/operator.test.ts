import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { ClusterUnderTest } from './support/cluster-under-test.ts';
import { installDefinition } from './support/install.ts';
import { apply, refusal, restrictedNamespace } from './support/kubectl.ts';
import { startLoadPod, underLoad } from './support/load.ts';
import { OperatorProcess } from './support/operator-process.ts';

const NAMESPACE = 'operator-test';
const MINUTES = 60_000;

const cluster = new ClusterUnderTest(NAMESPACE);
const operator = new OperatorProcess('operator');

const spec = { replicas: 1, raft: { electionTimeout: '1s' } };

beforeAll(async () => {
  await installDefinition();
  await apply(restrictedNamespace(NAMESPACE));
  operator.start();
  await cluster.apply(spec);
  await cluster.ready(1);
  await startLoadPod(cluster);
}, 5 * MINUTES);

afterAll(async () => {
  await cluster.kubectl('delete', 'namespace', NAMESPACE, '--wait=true');
  await operator.stop();
}, 5 * MINUTES);

describe('an AtomicCluster on a real cluster', () => {
  it(
    'counts soon after it is applied',
    async () => {
      expect(await cluster.operation('counters-0', 'exchange', '7', '42')).toBe('0');
      expect(await cluster.operation('counters-0', 'get', '7')).toBe('42');
      expect(await cluster.status()).toMatchObject({
        voters: 1,
        leader: 'counters-0',
        faultTolerance: 0,
        quorum: 1,
      });
    },
    5 * MINUTES,
  );

  it(
    'grows from 1 to 3 to 5 and shrinks to 3 under load',
    async () => {
      for (const replicas of [3, 5, 3]) {
        await underLoad(cluster, `scale to ${String(replicas)}`, async () => {
          await cluster.scale(replicas);
          await cluster.ready(replicas);
        });
      }
      expect(await cluster.operation('counters-2', 'get', '7')).toBe('42');
    },
    10 * MINUTES,
  );
});

describe('a rolling change', () => {
  it(
    'restarts all members, the leader last, while clients are served',
    async () => {
      const uids = async (): Promise<readonly (string | undefined)[]> =>
        Promise.all([0, 1, 2].map(async (at) => (await cluster.pod(at))?.metadata.uid));
      const before = await uids();
      await underLoad(cluster, 'rolling upgrade', async () => {
        await cluster.patch({ version: 'test-next' });
        await cluster.eventually('the roll begins', async () => {
          return (await cluster.condition('Ready')) === 'False/Rolling';
        });
        await cluster.ready(3);
      });
      const after = await uids();
      expect(after.filter((uid) => before.includes(uid))).toEqual([]);
      expect((await cluster.pod(0))?.spec.containers[0]?.image).toMatch(/:test-next$/);
    },
    10 * MINUTES,
  );
});

describe('a lost disk', () => {
  it(
    'costs a member its identity: it is removed and joins anew',
    async () => {
      const before = await cluster.incarnation(1);
      await underLoad(cluster, 'replace a lost disk', async () => {
        await cluster.kubectl('exec', 'counters-1', '--', 'rm', '-rf', '/data/atomic');
        await cluster.kill('counters-1', 'KILL');
        await cluster.conditionIs('Ready', 'False/Replacing');
        await cluster.replaced(1, before);
      });
      expect(await cluster.operation('counters-1', 'get', '7')).toBe('42');
    },
    10 * MINUTES,
  );
});

describe('bad input', () => {
  const bad = (fields: object): object => ({
    apiVersion: 'atomicraft.dev/v1alpha1',
    kind: 'AtomicCluster',
    metadata: { name: 'bad', namespace: NAMESPACE },
    spec: fields,
  });

  it.each([
    ['no members', { replicas: 0 }, 'replicas 0 is not a size: set spec.hibernate: true'],
    ['too many members', { replicas: 11 }, 'spec.replicas'],
    ['an unknown field', { replicaCount: 3 }, 'unknown field "spec.replicaCount"'],
    ['a bad duration', { raft: { electionTimeout: '1 second' } }, 'spec.raft.electionTimeout'],
    ['a hasty election', { raft: { electionTimeout: '5ms' } }, 'between 100ms and 1m'],
    ['a roll that has no time', { updateStrategy: { canaryDeadline: '0s' } }, '10s and 24h'],
    ['an endless stop', { lifecycle: { drainTimeout: '11m' } }, 'between 0s and 10m'],
    ['a snapshot in a year', { raft: { snapshotInterval: '8760h' } }, 'between 0s and 240h'],
    ['a bad size', { storage: { size: 'much' } }, 'spec.storage.size'],
  ])('refuses %s', async (_name, fields, expected) => {
    const said = await refusal(bad(fields), 'apply', '--dry-run=server', '-f', '-');
    expect(said).toContain(expected);
  });

  it.each([
    ['is too long for host names', 'c'.repeat(41), 'at most 40'],
    ['Kubernetes has a Service of', 'kubernetes', 'names of objects of Kubernetes itself'],
    ['Kubernetes has an account of', 'default', 'names of objects of Kubernetes itself'],
  ])('refuses a name that %s', async (_what, name, expected) => {
    const object = { ...bad({}), metadata: { name, namespace: NAMESPACE } };
    expect(await refusal(object, 'apply', '--dry-run=server', '-f', '-')).toContain(expected);
  });

  it.each([
    ['a shrinking volume', { storage: { size: '1Mi' } }, 'a volume cannot shrink'],
    ['another storage class', { storage: { storageClassName: 'x' } }, 'storageClassName cannot'],
    ['another access mode', { storage: { accessMode: 'ReadWriteOncePod' } }, 'accessMode cannot'],
  ])('refuses %s of a cluster that exists', async (_name, fields, expected) => {
    const patch = JSON.stringify({ spec: fields });
    const args = ['patch', 'ac', 'counters', '-n', NAMESPACE, '--type=merge', '-p', patch];
    expect(await refusal({}, ...args)).toContain(expected);
  });
});
