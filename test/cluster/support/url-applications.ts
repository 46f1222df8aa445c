import { run } from '../../../scripts/local-kubernetes/command.ts';
import { goPrograms, pythonPrograms, type Command } from '../../languages/programs.ts';
import type { ClusterUnderTest } from './cluster-under-test.ts';
import { LOAD_POD, startLoadPod } from './load.ts';
import { onNodeAsPod } from './node-command.ts';

const JAVASCRIPT = `
  import { connect } from '/app/dist/client/index.js';
  const client = connect();
  console.log('page views:', String((await client.add('page-views')).value));
  await client.close();`;

/**
 * Runs an application in JavaScript, Go and Python whose only setting is the key `url` of the user
 * `default`. Each adds to `page-views`. Returns the first line of each one's output.
 */
export async function runWithOnlyUrl(cluster: ClusterUnderTest): Promise<readonly string[]> {
  const [go, python] = await Promise.all([goPrograms(), pythonPrograms(), startLoadPod(cluster)]);
  const setting = `ATOMIC_URL=${await cluster.credential('default', 'url')}`;
  const inPod = (...command: string[]) => cluster.kubectl('exec', LOAD_POD, '--', ...command);
  const resolver = await inPod('cat', '/etc/resolv.conf');
  const onNode = (application: Command): Promise<string> => {
    const [program, ...args] = onNodeAsPod(resolver, [setting, ...application]);
    return run(program, args);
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
