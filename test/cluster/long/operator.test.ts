import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { programFile } from '../../support/processes/programs.ts';
import { requires } from '../../support/requires.ts';
import { readReport } from '../../support/operator/report-archive.ts';
import { runInCluster } from '../support/cluster-access.ts';
import { ClusterUnderTest } from '../support/cluster-under-test.ts';
import { installCrds } from '../support/install.ts';
import {
  apply,
  defaultsOnlyLimitRange,
  kubectlError,
  restrictedNamespace,
} from '../support/kubectl.ts';
import { startLoadPod, underLoad } from '../support/load.ts';
import { OperatorProcess } from '../support/operator-process.ts';
import { forwardPort } from '../support/port-forward.ts';
import { loseWriteOfMajority } from '../support/stale-majority.ts';
import { whileStockClientAdds } from '../support/stock-client.ts';

const NAMESPACE = 'operator-test';
const PLUGIN = resolve(import.meta.dirname, '../../../operator/plugin/main.ts');
const MINUTES = 60_000;

const cluster = new ClusterUnderTest(NAMESPACE);
const operator = new OperatorProcess('operator');

const spec = { replicas: 1, raft: { electionTimeout: '1s' } };

beforeAll(async () => {
  await installCrds();
  await apply(restrictedNamespace(NAMESPACE));
  await apply(defaultsOnlyLimitRange(NAMESPACE));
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
    'serves operations after it is created',
    async () => {
      expect(await cluster.operation('counters-0', 'exchange', '7', '42')).toBe('0');
      expect(await cluster.operation('counters-0', 'get', '7')).toBe('42');
      expect(await cluster.status()).toMatchObject({
        voters: 1,
        leader: 'counters-0',
        faultTolerance: 0,
      });
      const protocols = '-o=jsonpath={.spec.ports[*].appProtocol}';
      expect(await cluster.kubectl('get', 'svc/counters', protocols)).toBe('kubernetes.io/h2c tcp');
    },
    5 * MINUTES,
  );

  it('has the default memory, although a LimitRange has other defaults', async () => {
    const path = '-o=jsonpath={.spec.containers[0].resources.*.memory}';
    expect(await cluster.kubectl('get', 'pod/counters-0', path)).toBe('512Mi 512Mi');
    expect(await cluster.events('NoMemoryLimit')).toEqual([]);
  });

  it('has no NetworkPolicy, because its spec lists no sources', async () => {
    const policy = ['networkpolicy/counters', '--ignore-not-found', '-o=name'];
    expect(await cluster.kubectl('get', ...policy)).toBe('');
  });

  requires('expendableNodes')(
    'is saved in a report, with the log of a previous container',
    async () => {
      using resources = new DisposableStack();
      const folder = resources.adopt(mkdtempSync(join(tmpdir(), 'atomicraft-')), (path) => {
        rmSync(path, { recursive: true, force: true });
      });
      await cluster.kill('counters-0', 'TERM');
      await cluster.eventually('the server restarts', async () => {
        return ((await cluster.pod(0))?.status.containerStatuses?.[0]?.restartCount ?? 0) > 0;
      });
      await cluster.ready(1);
      const file = join(folder, 'report.tar.gz');
      await runInCluster([
        process.execPath,
        PLUGIN,
        'report',
        'counters',
        '-n',
        NAMESPACE,
        '--file',
        file,
      ]);

      const files = await readReport(file);
      expect(files['report.json']).toContain('"kubernetes": "v1.');
      expect(files['report.json']).not.toMatch(/"item": "(?!operator)/);
      expect(files['members/counters-0/previous.log']).toContain('"message":"stopping"');
      expect(files['members/counters-0/current.log']).toContain('"message":"serving"');
      expect(files['members/counters-0/current.log']).not.toContain('"message":"stopping"');
      expect(files['members/counters-0/metrics.txt']).toContain('# TYPE');
      expect(files['events.json']).toContain('Successfully assigned');
      expect(Object.values(files).join()).not.toContain('managedFields');
    },
    5 * MINUTES,
  );

  it(
    'scales from 1 to 3 to 5 and back to 3 members under load',
    async () => {
      for (const replicas of [3, 5, 3]) {
        await underLoad(cluster, `scale to ${String(replicas)}`, async () => {
          await cluster.scale(replicas);
          await cluster.ready(replicas);
        });
      }
      expect(await cluster.operation('counters-2', 'get', '7')).toBe('42');
      expect(await cluster.events('ChangePeers')).toEqual([
        'change_peers: adding counters-1, counters-2',
        'change_peers: adding counters-3, counters-4',
        'change_peers: removing counters-3, counters-4',
      ]);
    },
    10 * MINUTES,
  );
});

describe('any member serves', () => {
  const follower = async (): Promise<number> => ((await cluster.leader()) === 'counters-0' ? 1 : 0);

  const onLocalNodes = requires('expendableNodes');

  onLocalNodes('accepts every write of a stock gRPC client through the Service', async () => {
    // With this many connections, it is practically certain that some reach a follower.
    await whileStockClientAdds(cluster, { service: 'counters', connections: 16 });
  });

  onLocalNodes(
    'keeps a channel to the leader Service working after a leadership transfer',
    async () => {
      await cluster.eventually('the leader Service selects the leader', async () => {
        const selector = '--selector=kubernetes.io/service-name=counters-leader';
        const path = '-o=jsonpath={.items[*].endpoints[*].targetRef.name}';
        const selected = await cluster.kubectl('get', 'endpointslices', selector, path);
        return selected === (await cluster.leader());
      });
      const next = await follower();
      await whileStockClientAdds(cluster, { service: 'counters-leader', connections: 1 }, () =>
        cluster.transferLeadership(next),
      );
    },
  );

  it('runs get, add, status and admin backup through a port-forward to a follower', async () => {
    await using resources = new AsyncDisposableStack();
    const folder = resources.adopt(mkdtempSync(join(tmpdir(), 'atomicraft-')), (path) => {
      rmSync(path, { recursive: true, force: true });
    });
    const { address } = resources.use(await forwardPort(cluster, `counters-${await follower()}`));
    // The CLI runs outside the pods, where the members' names do not resolve.
    const cli = [process.execPath, programFile('server/cli/main.ts')];
    const atomic = (...args: readonly string[]): Promise<string> =>
      runInCluster([...cli, ...args, `--conf=${address}`, '--timeout-ms=60000']);

    expect(await atomic('get', '7')).toBe('42');
    expect(await atomic('add', 'forwarded')).toBe('1');
    const secret = await cluster.kubectl(
      'get',
      'secret/counters-auth',
      '-o=jsonpath={.data.secret}',
    );
    writeFileSync(join(folder, 'secret'), Buffer.from(secret, 'base64'), { mode: 0o600 });
    const asAdministrator = `--auth-secret-file=${join(folder, 'secret')}`;
    const status = await atomic('status', asAdministrator);
    expect(status.match(/\b(LEADER|FOLLOWER) +\d/g)).toHaveLength(3);
    expect(status).toMatch(new RegExp(`^${await cluster.leader()}\\.\\S+ +LEADER`, 'm'));
    const backup = await atomic(
      'admin',
      'backup',
      `--to=${join(folder, 'backup')}`,
      asAdministrator,
    );
    expect(backup).toContain('up to log index');
  });
});

describe('a rolling update', () => {
  it(
    'replaces all pods under load',
    async () => {
      const uids = async (): Promise<readonly (string | undefined)[]> =>
        Promise.all([0, 1, 2].map(async (at) => (await cluster.pod(at))?.metadata.uid));
      const before = await uids();
      await underLoad(cluster, 'rolling upgrade', async () => {
        await cluster.patch({ version: 'test-next' });
        await cluster.eventually('the rolling update starts', async () => {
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

describe('a member that loses its disk', () => {
  it(
    'is removed and rejoins with a new incarnation',
    async () => {
      const before = await cluster.incarnation(1);
      await underLoad(cluster, 'replace a lost disk', async () => {
        await cluster.kubectl('exec', 'counters-1', '--', 'rm', '-rf', '/data/atomic');
        await cluster.kill('counters-1', 'KILL');
        await cluster.conditionIs('Ready', 'False/Replacing');
        await cluster.replaced(1, before);
      });
      expect(await cluster.operation('counters-1', 'get', '7')).toBe('42');
      expect(await cluster.events('RemovePeer')).toEqual([
        'remove_peer: counters-1 has lost its disk: removing counters-1 from the group',
      ]);
      expect(await cluster.events('AddPeer')).toEqual(['add_peer: adding counters-1']);
    },
    10 * MINUTES,
  );
});

describe('older copies of two volumes that form a majority', () => {
  requires('expendableNodes')(
    'stall the operator, which keeps the intact member until an administrator decides',
    async () => {
      const intact = await cluster.incarnation(1);
      await loseWriteOfMajority(cluster);
      expect(await cluster.condition('Stalled')).toBe('True/HistoryConflict');
      expect(await cluster.problem('HistoryConflict')).not.toBe('');
      const { historyConflict } = await cluster.status();
      expect(historyConflict?.disks).toEqual([{ member: 'counters-1', incarnation: intact }]);

      const backup = ['admin', 'backup', '--data-path=/data/atomic', '--to=/data/conflict'];
      expect(await cluster.client('counters-1', ...backup)).toContain('up to log index');

      const decision = `atomicraft.dev/accept-history=${historyConflict?.id ?? ''}`;
      await cluster.kubectl('annotate', 'ac/counters', decision);
      await cluster.replaced(1, intact);
      expect(await cluster.events('HistoryAccepted')).toHaveLength(1);
      expect((await cluster.status()).watermark?.position).toBeDefined();
    },
    10 * MINUTES,
  );
});

describe('validation', () => {
  const bad = (fields: object): object => ({
    apiVersion: 'atomicraft.dev/v1alpha1',
    kind: 'AtomicCluster',
    metadata: { name: 'bad', namespace: NAMESPACE },
    spec: fields,
  });

  it.each([
    ['no members', { replicas: 0 }, 'to stop all pods, set spec.hibernate: true'],
    ['too many members', { replicas: 11 }, 'spec.replicas'],
    ['an unknown field', { replicaCount: 3 }, 'unknown field "spec.replicaCount"'],
    ['an invalid duration', { raft: { electionTimeout: '1 second' } }, 'spec.raft.electionTimeout'],
    [
      'an election timeout below the minimum',
      { raft: { electionTimeout: '5ms' } },
      'between 100ms and 1m',
    ],
    ['a canary deadline of zero', { updateStrategy: { canaryDeadline: '0s' } }, '10s and 24h'],
    [
      'a drain timeout above the maximum',
      { lifecycle: { drainTimeout: '11m' } },
      'between 0s and 10m',
    ],
    [
      'a snapshot interval above the maximum',
      { raft: { snapshotInterval: '8760h' } },
      'between 0s and 240h',
    ],
    ['an invalid size', { storage: { size: 'much' } }, 'spec.storage.size'],
  ])('rejects %s', async (_name, fields, expected) => {
    const message = await kubectlError(bad(fields), 'apply', '--dry-run=server', '-f', '-');
    expect(message).toContain(expected);
  });

  it.each([
    ['is too long for host names', 'c'.repeat(41), 'at most 40'],
    ['belongs to a built-in Service', 'kubernetes', 'names of built-in Kubernetes objects'],
    ['belongs to a built-in ServiceAccount', 'default', 'names of built-in Kubernetes objects'],
  ])('rejects a name that %s', async (_what, name, expected) => {
    const object = { ...bad({}), metadata: { name, namespace: NAMESPACE } };
    expect(await kubectlError(object, 'apply', '--dry-run=server', '-f', '-')).toContain(expected);
  });

  it('rejects another access mode for an existing cluster', async () => {
    const patch = JSON.stringify({ spec: { storage: { accessMode: 'ReadWriteOncePod' } } });
    const args = ['patch', 'ac', 'counters', '-n', NAMESPACE, '--type=merge', '-p', patch];
    expect(await kubectlError({}, ...args)).toContain('accessMode is immutable');
  });
});
