// Runs the Python and Go load generators of examples/ against a cluster that changes under them.
import { afterAll, beforeAll, expect } from '@jest/globals';
import { nodeAddress } from '../../../../scripts/local-kubernetes/addresses.ts';
import { inNamespace } from '../../../../scripts/local-kubernetes/network.ts';
import { Load } from '../../../languages/load.ts';
import { goPrograms, pythonPrograms, type Command } from '../../../languages/programs.ts';
import { requires } from '../../../support/requires.ts';
import { ClusterUnderTest } from '../../support/cluster-under-test.ts';
import { installCrds } from '../../support/install.ts';
import { apply, kubectl, restrictedNamespace } from '../../support/kubectl.ts';
import { LOAD_POD, startLoadPod } from '../../support/load.ts';
import { confinedTo, OperatorProcess } from '../../support/operator-process.ts';

const NAMESPACE = 'stock-clients';
const MINUTES = 60_000;

const WRITE_SECRET = `fs.writeFileSync('/tmp/secret', Buffer.from(process.argv[1], 'base64'))`;

/** Adds new keys, 256 at a time, until one is rejected or there are more than 96 MiB could hold. */
const FILL = `
import { connect } from '/app/dist/client/index.js';
const client = connect({ servers: process.argv[1], timeoutMs: 60000 });
const codes = new Set();
let next = 0;
const caller = async () => {
  while (codes.size === 0 && next < 3e6) {
    await client.add('key-' + next++).catch((error) => codes.add(error.code));
  }
};
await Promise.all(Array.from({ length: 256 }, caller));
await client.close();
process.stdout.write([...codes].join());
`;

const operator = new OperatorProcess('stock-clients', [
  ...confinedTo(NAMESPACE),
  '--no-leader-elect',
]);

beforeAll(async () => {
  await installCrds();
  await apply(restrictedNamespace(NAMESPACE));
  operator.start();
  await startLoadPod(new ClusterUnderTest(NAMESPACE));
}, 5 * MINUTES);

afterAll(async () => {
  await kubectl('delete', 'namespace', NAMESPACE, '--wait=true');
  await operator.stop();
}, 5 * MINUTES);

/** A Service's address is reachable from the network namespace of a node, through kube-proxy. */
function onNode(command: Command): Command {
  const [first = '', ...args] = inNamespace(nodeAddress(1).namespace, command);
  return [first, ...args];
}

const confOf = ({ name }: ClusterUnderTest): string => `${name}.${NAMESPACE}.svc:8100`;

requires(
  'expendableNodes',
  'root',
  'go',
  'python3',
)(
  'applies each add of Python and Go clients once, without errors, during a rolling update and scaling',
  async () => {
    const [go, python] = await Promise.all([goPrograms(), pythonPrograms()]);
    const cluster = new ClusterUnderTest(NAMESPACE);
    await cluster.apply({ replicas: 3 });
    await cluster.ready(3);
    const valueOf = async (name: string): Promise<number> =>
      Number(await cluster.operation(LOAD_POD, 'get', name, `--conf=${confOf(cluster)}`));
    expect(await valueOf('go')).toBe(0);

    const ip = await cluster.kubectl('get', 'service/counters', '-o=jsonpath={.spec.clusterIP}');
    using goLoad = new Load(onNode([...go.load, '--callers=4']), `${ip}:8100`, 'go');
    using pythonLoad = new Load(onNode([...python.load, '--callers=4']), `${ip}:8100`, 'python');
    const additionsContinue = async (): Promise<void> => {
      for (const { name } of [goLoad, pythonLoad]) {
        const before = await valueOf(name);
        await cluster.eventually(`${name} grows`, async () => (await valueOf(name)) > before);
      }
    };

    await additionsContinue();
    await cluster.patch({ version: 'test-next' });
    await cluster.conditionIs('Ready', 'False/Rolling');
    await cluster.ready(3);
    for (const replicas of [5, 3]) {
      await additionsContinue();
      await cluster.scale(replicas);
      await cluster.ready(replicas);
    }
    await additionsContinue();

    const reports = await Promise.all([goLoad.stop(), pythonLoad.stop()]);
    expect(reports).toEqual(reports.map(({ calls }) => ({ calls, errors: {}, total: calls })));
    await cluster.kubectl('delete', 'ac', cluster.name);
  },
  20 * MINUTES,
);

requires('expendableNodes')(
  'rejects new keys in a pod with a memory limit of 96Mi, which is not OOM-killed',
  async () => {
    const cluster = new ClusterUnderTest(NAMESPACE, 'small');
    const amounts = { memory: '96Mi' };
    await cluster.apply({
      replicas: 1,
      pod: { resources: { requests: amounts, limits: amounts } },
    });
    await cluster.ready(1);
    const conf = `--conf=${confOf(cluster)}`;
    const atomic = (...args: readonly string[]) => cluster.operation(LOAD_POD, ...args, conf);

    const fill = ['node', '--input-type=module', '--eval', FILL, confOf(cluster)];
    expect(await cluster.kubectl('exec', LOAD_POD, '--', ...fill)).toBe('memoryFull');
    await expect(atomic('add', 'a-key-that-does-not-fit')).rejects.toThrow('memory budget');
    expect(await atomic('add', 'key-0')).toBe('2');
    // A snapshot needs memory too.
    const secret = await cluster.kubectl('get', 'secret/small-auth', '-o=jsonpath={.data.secret}');
    await cluster.kubectl('exec', LOAD_POD, '--', 'node', '--eval', WRITE_SECRET, secret);
    await atomic('admin', 'backup', '--to=/tmp/backup', '--auth-secret-file=/tmp/secret');

    const [container] = (await cluster.pod(0))?.status.containerStatuses ?? [];
    expect(container?.restartCount).toBe(0);
  },
  10 * MINUTES,
);
