import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { ATOMIC_CLUSTER } from '../../../../operator/api/atomic-cluster.ts';
import { ApiError } from '../../../../operator/controller/api-error.ts';
import { PluginRun } from '../../../support/operator/plugin-run.ts';

let run: PluginRun;
beforeEach(() => {
  run = new PluginRun();
});
afterEach(() => run.stop());

describe('transfer-leader', () => {
  beforeEach(() => run.settle());

  it('transfers leadership and waits until the target is leader', async () => {
    const { out, code } = await run.run('transfer-leader', 'c0', '--to', 'c0-2');
    expect(out).toBe('c0-2 is the leader in term 2; the previous leader was c0-0');
    expect(code).toBe(0);
    expect(run.secrets).toHaveLength(1);
    expect(run.secrets[0]).toMatch(/^[\w-]{43}$/);
  });

  it('needs the issued certificate if only the status says that TLS is on', async () => {
    await run.stop();
    const cluster = { ...run.kubernetes.cluster(0), metadata: { namespace: 'demo', name: 'c0' } };
    const status = { ...cluster.status, tlsMode: 'Require' };
    run.kubernetes.api.put(ATOMIC_CLUSTER, { ...cluster, spec: {}, status });
    expect((await run.run('status', 'c0')).out).toContain('TLS mode Require');
    const { err } = await run.run('transfer-leader', 'c0', '--to', 'c0-2');
    expect(err).toContain('cannot use the Secret c0-issued-tls');
  });

  it('calls no member while the status has no TLS mode', async () => {
    await run.stop();
    const cluster = { ...run.kubernetes.cluster(0), metadata: { namespace: 'demo', name: 'c0' } };
    const status = { ...cluster.status, tlsMode: undefined };
    run.kubernetes.api.put(ATOMIC_CLUSTER, { ...cluster, status });
    const { err } = await run.run('transfer-leader', 'c0', '--to', 'c0-2');
    expect(err).toContain('c0 has no status.tlsMode');
    expect(run.secrets).toEqual([]);
  });

  it('does nothing if the target is already the leader', async () => {
    const { out, code } = await run.run('transfer-leader', 'c0', '--to', 'c0-0');
    expect({ out, code }).toEqual({ out: 'c0-0 is already the leader', code: 0 });
    expect(run.secrets).toEqual([]);
  });

  it.each(['c0-7', 'other-0', 'c0'])('rejects %s, which is not a member', async (pod) => {
    const { err, code } = await run.run('transfer-leader', 'c0', '--to', pod);
    expect(err).toBe(`kubectl atomic: ${pod} is not a voter of c0; choose one of c0-0, c0-1, c0-2`);
    expect(code).toBe(1);
  });

  it('rejects a member that is not participating', async () => {
    run.down.add('c0-1');
    const { err, code } = await run.run('transfer-leader', 'c0', '--to', 'c0-1');
    expect(err).toContain('c0-1 is Unreachable and cannot become leader now');
    expect(code).toBe(1);
  });

  it('fails when there is no leader', async () => {
    run.down.add('c0-0').add('c0-1');
    await run.clock.advance(10_000);
    const { err, code } = await run.run('transfer-leader', 'c0', '--to', 'c0-2');
    expect(err).toMatch(/c0 has no leader|cannot become leader now/);
    expect(code).toBe(1);
  });

  it.each([
    ['get secrets', 'kubectl auth can-i get secrets -n demo'],
    ['get pods/portforward', 'kubectl auth can-i get pods --subresource=portforward -n demo'],
  ])('reports the missing permission %s', async (permission, command) => {
    run.denied.add(permission);
    const { err, code } = await run.run('transfer-leader', 'c0', '--to', 'c0-2');
    expect(code).toBe(1);
    expect(err).toContain(command);
  });
});

describe('pause, resume, hibernate and wake', () => {
  beforeEach(() => run.settle());

  it.each([
    [
      'pause',
      'paused',
      'paused: the operator only observes and takes ranges for sequences; any operation in progress is suspended',
    ],
    [
      'hibernate',
      'hibernate',
      'hibernating: all pods terminate, and no requests are served until you run kubectl atomic wake',
    ],
  ] as const)('%s sets its field once', async (command, field, text) => {
    const object = 'atomiccluster.atomicraft.dev/c0';
    expect((await run.run(command, 'c0')).out).toBe(`${object} ${text}`);
    expect(run.kubernetes.cluster(0)?.spec?.[field]).toBe(true);
    expect(run.writes).toBe(1);
    expect((await run.run(command, 'c0')).out).toMatch(/ unchanged \(already /);
    expect(run.writes).toBe(1);
  });

  it.each([
    ['pause', 'resume', 'paused'],
    ['hibernate', 'wake', 'hibernate'],
  ] as const)('%s is undone by %s', async (set, unset, field) => {
    await run.run(set, 'c0');
    expect((await run.run(unset, 'c0')).code).toBe(0);
    expect(run.kubernetes.cluster(0)?.spec?.[field]).toBe(false);
  });

  it('warn that the change waits for an operator', async () => {
    await run.stop();
    const { err, code } = await run.run('hibernate', 'c0');
    expect(code).toBe(0);
    expect(err).toContain('takes effect only when an operator runs');
  });

  it('hibernate states the price for sequences', async () => {
    run.changeCluster({ spec: { sequences: [{ keyspace: 'shop', prefix: 'orders', step: 10 }] } });
    expect((await run.run('hibernate', 'c0')).out).toMatch(/skips the rest of its range.*bucket/);
  });

  it('hibernate warns that it has no effect on a paused cluster', async () => {
    await run.run('pause', 'c0');
    expect((await run.run('hibernate', 'c0')).out).toContain(
      'takes effect only after kubectl atomic resume',
    );
  });

  it('report the missing permission', async () => {
    run.denied.add('patch atomicclusters');
    const { err, code } = await run.run('pause', 'c0');
    expect(code).toBe(1);
    expect(err).toContain('kubectl auth can-i patch atomicclusters.atomicraft.dev -n demo');
  });
});

describe('errors and usage', () => {
  it.each([
    [['status', 'nope'], 'AtomicCluster nope not found in namespace demo; the namespace has c0'],
    [['explain', 'nope'], 'AtomicCluster nope not found in namespace demo'],
    [['explain', 'c0', '-n', 'empty'], 'the namespace has none; use -n for another namespace'],
    [['status', '-n', 'empty'], 'no AtomicCluster found in namespace empty'],
  ])('%p exits with 1 and suggests a remedy', async (argv, text) => {
    await run.settle();
    const { out, err, code } = await run.run(...argv);
    expect({ out, code }).toEqual({ out: '', code: 1 });
    expect(err).toContain(text);
  });

  it.each([['status'], ['status', 'c0'], ['pause', 'c0']])(
    '%s reports that the CRD is not installed',
    async (...argv) => {
      run.kubernetes.servesAtomicClusters = false;
      const { err, code } = await run.run(...argv);
      expect(code).toBe(1);
      expect(err).toContain(
        'the AtomicCluster CRD is not installed; install the atomic-operator chart',
      );
    },
  );

  it.each([
    [0, 'cannot reach the API server: injected failure; try kubectl cluster-info'],
    [401, 'the API server rejected the credentials; log in again'],
    [500, 'injected failure'],
  ])('reports API error code %d', async (status, text) => {
    run.outage = new ApiError('injected failure', { code: status });
    const { err, code } = await run.run('status', 'c0');
    expect(code).toBe(1);
    expect(err).toContain(text);
  });

  it.each([
    [[], 'missing command'],
    [['bogus'], "unknown command 'bogus'"],
    [['pause'], "missing required argument 'NAME'"],
    [['restore', 'c0', '--replicas', '0'], 'expected 1 to 9'],
    [['restore', 'c0', '--replicas', '11'], 'expected 1 to 9'],
    [['restore', 'c0', '--version', 'a b'], 'expected an image tag'],
    [['plan', 'c0', '--replicas', '5'], 'the plan command was removed'],
    [['plan', '--help'], 'kubectl atomic recover plan NAME'],
    [['transfer-leader', 'c0'], "required option '--to <pod>' not specified"],
    [['transfer-leader', 'c0', '--to', 'c0-1', '--timeout', 'soon'], 'expected a duration'],
    [['status', '-A', 'c0'], 'cannot use NAME together with -A'],
    [['status', '-o', 'yaml'], 'Allowed choices are text, json'],
  ])('%p exits with 2 for invalid arguments', async (argv, text) => {
    const { out, err, code } = await run.run(...argv);
    expect({ out, code }).toEqual({ out: '', code: 2 });
    expect(err).toContain(text);
    expect(err).toContain('--help');
  });

  it('prints its version and help', async () => {
    expect(await run.run('version')).toMatchObject({ out: '1.0.0', code: 0 });
    const { out, code } = await run.run('status', '--help');
    expect(code).toBe(0);
    expect(out).toContain('--kubeconfig');
  });
});
