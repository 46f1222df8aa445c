import {
  existsSync,
  mkdirSync,
  rmSync,
  rmdirSync,
  readdirSync,
  writeFileSync,
  readFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { nodeAddresses, type NodeAddress } from './addresses.ts';
import { createCertificates } from './certificates.ts';
import { runClient } from './clients.ts';
import { startControlPlane } from './control-plane.ts';
import { hasRunningDaemons, isDaemon, killDaemons, killProcesses } from './daemon.ts';
import { packImages } from './images.ts';
import { createNetwork, processesInNetwork, removeNetwork } from './network.ts';
import { controlGroupsOf, startNode } from './node.ts';
import { RUN_FOLDER } from './paths.ts';
import { ALL_PROGRAMS, findPrograms } from './programs.ts';
import { prepareMachine } from './requirements.ts';
import { eventually } from './wait.ts';

const PROGRAMS_FILE = join(RUN_FOLDER, 'programs');
const STARTED_FILE = join(RUN_FOLDER, 'started');

export type Print = (line: string) => void;

/**
 * - `running`: this clone's cluster has started completely and has not been stopped.
 * - `foreign`: the cluster of another clone is running.
 * - `stopped`: no cluster is usable. A reboot or an interrupted start may have left state behind.
 */
export async function clusterState(): Promise<'running' | 'foreign' | 'stopped'> {
  if (hasRunningDaemons()) return existsSync(STARTED_FILE) ? 'running' : 'stopped';
  return (await processesInNetwork()).some(isDaemon) ? 'foreign' : 'stopped';
}

/**
 * Installs missing programs and starts a cluster of `nodes` nodes; resolves when all are Ready.
 * `signal` takes effect between steps, and removes what has been started.
 */
export async function startTestCluster(
  nodes: number,
  print: Print,
  signal?: AbortSignal,
): Promise<void> {
  const announce = (step: string): void => {
    signal?.throwIfAborted();
    print(step);
  };
  announce('checking for system packages and installing missing ones');
  await prepareMachine();
  const state = await clusterState();
  if (state !== 'stopped') {
    const origin = state === 'foreign' ? ' from another clone' : '';
    throw new Error(
      `a local Kubernetes cluster is already running${origin}; ` +
        'stop it and delete its data with: npm run cluster -- down',
    );
  }
  await stopTestCluster();
  const addresses = nodeAddresses(nodes);
  const programs = await findPrograms(ALL_PROGRAMS, announce);
  announce('building the image');
  await packImages();
  await createCertificates(addresses);
  announce('starting the control plane');
  mkdirSync(RUN_FOLDER, { recursive: true });
  writeFileSync(PROGRAMS_FILE, programs);
  try {
    await createNetwork(addresses);
    await startControlPlane(programs);
    announce(`starting ${String(nodes)} nodes`);
    for (const address of addresses) startNode(address, programs);
    await eventually(`all nodes are ready (their logs are in ${RUN_FOLDER})`, () => {
      signal?.throwIfAborted();
      return allReady(addresses);
    });
    writeFileSync(STARTED_FILE, '');
  } catch (error) {
    // After a failure, the logs are kept.
    await (signal?.aborted === true ? stopTestCluster() : killDaemons());
    throw error;
  }
}

/** Stops the cluster, even one that another clone started, and removes this clone's state. */
export async function stopTestCluster(): Promise<void> {
  await killDaemons();
  await killProcesses((await processesInNetwork()).filter(isDaemon));
  await removeNetwork();
  for (const group of controlGroupsOf('k8s')) removeControlGroup(group);
  rmSync(RUN_FOLDER, { recursive: true, force: true });
}

/** Returns the folder with the programs of the running cluster, or undefined if none is running. */
export function runningPrograms(): string | undefined {
  return existsSync(PROGRAMS_FILE) ? readFileSync(PROGRAMS_FILE, 'utf8') : undefined;
}

async function allReady(nodes: readonly NodeAddress[]): Promise<boolean> {
  const format =
    '-o=jsonpath={range .items[*].status.conditions[?(@.type=="Ready")]}{.status} {end}';
  const states = await runClient('kubectl', ['get', 'nodes', format]);
  return (
    states
      .trim()
      .split(' ')
      .filter((state) => state === 'True').length === nodes.length
  );
}

/** Removes a cgroup, children first, because only an empty cgroup can be removed. */
function removeControlGroup(group: string): void {
  if (!existsSync(group)) return;
  for (const entry of readdirSync(group, { withFileTypes: true })) {
    if (entry.isDirectory()) removeControlGroup(join(group, entry.name));
  }
  rmdirSync(group);
}
