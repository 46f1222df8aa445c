import { nodeAddresses, NODES_MAX, type NodeAddress } from './addresses.ts';
import { runClient } from './clients.ts';
import { killDaemon } from './daemon.ts';
import { nodeDaemon, startNode } from './node.ts';
import { PROGRAMS_FOLDER } from './paths.ts';
import { eventually } from './wait.ts';

const BOOT_MS = 120_000;
const BOOTS_MAX = 3;

/** Simulates a power failure: kills all processes of a node and keeps its disk. */
export function powerOff(name: string): Promise<void> {
  return killDaemon(nodeDaemon(addressOf(name)));
}

/** Starts or restarts a node; resolves when it is Ready. */
export async function powerOn(name: string): Promise<void> {
  // Retry if the node does not become Ready.
  for (let boot = 1; ; boot++) {
    await powerOff(name);
    startNode(addressOf(name), PROGRAMS_FOLDER);
    try {
      await eventually(`node ${name} is ready`, () => isReady(name), BOOT_MS);
      return;
    } catch (error) {
      if (boot === BOOTS_MAX) throw error;
    }
  }
}

async function isReady(name: string): Promise<boolean> {
  const path = '-o=jsonpath={.status.conditions[?(@.type=="Ready")].status}';
  return (await runClient('kubectl', ['get', 'node', name, path, '--ignore-not-found'])) === 'True';
}

function addressOf(name: string): NodeAddress {
  const address = nodeAddresses(NODES_MAX).find((one) => one.name === name);
  if (address === undefined) throw new Error(`${name} is not a node of the local cluster`);
  return address;
}
