import { nodeAddresses } from '../environment/addresses.ts';
import { runningPrograms } from '../environment/test-cluster.ts';
import { restartApiServer } from '../environment/control-plane.ts';
import { killDaemon } from '../environment/daemon.ts';
import { nodeDaemon, startNode } from '../environment/node.ts';
import { eventually } from '../environment/wait.ts';
import { kubectl } from './kubectl.ts';

/** More nodes than any bed has. */
const NODES_MAX = 9;
const HANG_GUARD_MS = 300_000;
const BOOT_MS = 120_000;
const BOOTS_MAX = 3;

/** Nodes that tests have switched off. */
const off = new Set<string>();

/** Cuts the power of a node: every process on it is gone at once, and its disk stays. */
export function crashNode(name: string): Promise<void> {
  off.add(name);
  return killDaemon(nodeDaemon(addressOf(name)));
}

/** Switches a node on again; resolves when it is Ready. */
export async function returnNode(name: string): Promise<void> {
  // A machine that does not come up is switched off and on again.
  for (let boot = 1; ; boot++) {
    await crashNode(name);
    startNode(addressOf(name), programs());
    try {
      await nodeIs(name, 'True', BOOT_MS);
      off.delete(name);
      return;
    } catch (error) {
      if (boot === BOOTS_MAX) throw error;
    }
  }
}

/** Switches on what a test that failed has left off: the next one needs all nodes. */
export async function returnAll(): Promise<void> {
  await Promise.all([...off].map(returnNode));
}

/** The node is gone for good, and its administrator says so. */
export async function loseNode(name: string): Promise<void> {
  await crashNode(name);
  await kubectl('delete', 'node', name, '--wait=true');
}

/** Waits until the cluster has noticed that a node is up (`True`) or is not heard (`Unknown`). */
export async function nodeIs(
  name: string,
  ready: 'True' | 'Unknown',
  hangGuardMs = HANG_GUARD_MS,
): Promise<void> {
  const path = '-o=jsonpath={.status.conditions[?(@.type=="Ready")].status}';
  const says = async (): Promise<boolean> =>
    (await kubectl('get', 'node', name, path, '--ignore-not-found')) === ready;
  await eventually(`node ${name} is ${ready}`, says, hangGuardMs);
}

/** Empties a node as an administrator does before work on it. */
export async function drain(name: string): Promise<void> {
  const flags = ['--ignore-daemonsets', '--delete-emptydir-data', '--timeout=240s'];
  await kubectl('drain', name, ...flags);
}

/** Kills the API server and starts it again; resolves when it answers. */
export function restartApi(): Promise<void> {
  return restartApiServer(programs());
}

function addressOf(name: string): ReturnType<typeof nodeAddresses>[number] {
  const address = nodeAddresses(NODES_MAX).find((one) => one.name === name);
  if (address === undefined) throw new Error(`${name} is no node of the test bed`);
  return address;
}

function programs(): string {
  const folder = runningPrograms();
  if (folder === undefined) throw new Error('no test bed runs');
  return folder;
}
