import { nodeAddress } from '../../../scripts/local-kubernetes/addresses.ts';
import { run } from '../../../scripts/local-kubernetes/command.ts';
import { inNamespace } from '../../../scripts/local-kubernetes/network.ts';
import { goPrograms, pythonPrograms, type Command } from '../../languages/programs.ts';
import type { ClusterUnderTest } from './cluster-under-test.ts';
import { LOAD_POD, startLoadPod } from './load.ts';

const JAVASCRIPT = `
  import { connect } from '/app/dist/client/index.js';
  const client = connect();
  console.log('page views:', String((await client.add('page-views')).value));
  await client.close();`;

/** The mount is private to the process, which then resolves names as a pod does. */
const WITH_RESOLVER = `
  file=$(mktemp) && printf '%s\\n' "$0" >"$file" && mount --bind "$file" /etc/resolv.conf
  rm "$file" && exec env -i "$@"`;

/**
 * Runs an application in JavaScript, Go and Python whose only setting is the key `url` of the user
 * `default`. Each adds to `page-views`. Returns the first line of each one's output.
 */
export async function runWithOnlyUrl(cluster: ClusterUnderTest): Promise<readonly string[]> {
  const [go, python] = await Promise.all([goPrograms(), pythonPrograms(), startLoadPod(cluster)]);
  const setting = `ATOMIC_URL=${await cluster.credential('default', 'url')}`;
  const inPod = (...command: string[]) => cluster.kubectl('exec', LOAD_POD, '--', ...command);
  const resolver = await inPod('cat', '/etc/resolv.conf');
  // No image has Go or Python programs, but a node reaches the Services and the pods too.
  const onNode = (application: Command): Promise<string> => {
    const command = ['unshare', '--mount', 'sh', '-ec', WITH_RESOLVER, resolver, setting];
    const [program = '', ...args] = inNamespace(nodeAddress(1).namespace, command);
    return run(program, [...args, ...application]);
  };
  const node = ['sh', '-c', 'export "$0" && exec node --input-type=module --eval "$1"'];
  const outputs = [
    await inPod(...node, setting, JAVASCRIPT),
    await onNode(go.example),
    await onNode(python.example),
  ];
  await cluster.kubectl('delete', 'pod', LOAD_POD);
  return outputs.map((output) => output.split('\n')[0] ?? '');
}
