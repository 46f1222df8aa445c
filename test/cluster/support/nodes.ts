import { runningPrograms } from '../../../scripts/local-kubernetes/test-cluster.ts';
import { restartApiServer } from '../../../scripts/local-kubernetes/control-plane.ts';
import { powerOff, powerOn } from '../../../scripts/local-kubernetes/node-power.ts';
import { eventually } from '../../../scripts/local-kubernetes/wait.ts';
import { kubectl } from './kubectl.ts';

const HANG_GUARD_MS = 300_000;

/** Nodes that tests have stopped. */
const stopped = new Set<string>();

/** Simulates a power failure: kills all processes of a node and keeps its disk. */
export function crashNode(name: string): Promise<void> {
  stopped.add(name);
  return powerOff(name);
}

/** Restarts a node; resolves when it is Ready. */
export async function restartNode(name: string): Promise<void> {
  stopped.add(name);
  await powerOn(name);
  stopped.delete(name);
}

/** Restarts the nodes that a failed test left stopped, because the next test needs all of them. */
export async function restartStoppedNodes(): Promise<void> {
  await Promise.all([...stopped].map(restartNode));
}

/** Simulates the permanent loss of a node: crashes it and deletes its Node object. */
export async function loseNode(name: string): Promise<void> {
  await crashNode(name);
  await kubectl('delete', 'node', name, '--wait=true');
}

/** Waits until a node's Ready condition has the given status. */
export async function waitForNode(
  name: string,
  ready: 'True' | 'Unknown',
  hangGuardMs = HANG_GUARD_MS,
): Promise<void> {
  const path = '-o=jsonpath={.status.conditions[?(@.type=="Ready")].status}';
  const hasStatus = async (): Promise<boolean> =>
    (await kubectl('get', 'node', name, path, '--ignore-not-found')) === ready;
  await eventually(`node ${name} is ${ready}`, hasStatus, hangGuardMs);
}

/** Runs `kubectl drain` on a node. */
export async function drain(name: string): Promise<void> {
  const flags = ['--ignore-daemonsets', '--delete-emptydir-data', '--timeout=240s'];
  await kubectl('drain', name, ...flags);
}

/** Kills and restarts the API server; resolves when it is ready. */
export function restartApi(): Promise<void> {
  return restartApiServer(programs());
}

function programs(): string {
  const folder = runningPrograms();
  if (folder === undefined) throw new Error('no test cluster is running');
  return folder;
}
