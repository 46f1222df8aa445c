import { existsSync } from 'node:fs';
import {
  CONTROL_PLANE_IP,
  CONTROL_PLANE_NAMESPACE,
  NODE_NETWORK_BITS,
  nodeAddresses,
  NODES_MAX,
  type NodeAddress,
} from './addresses.ts';
import { run } from './command.ts';

const BRIDGE = 'br0';

/**
 * Wraps a command to run in a network namespace. `ip netns exec` is avoided because it remounts
 * /sys.
 */
export function inNamespace(namespace: string, command: readonly string[]): readonly string[] {
  return ['nsenter', `--net=/run/netns/${namespace}`, ...command];
}

/**
 * Creates the network namespaces of the control plane and the nodes, joined by a bridge and
 * isolated from the host.
 */
export async function createNetwork(nodes: readonly NodeAddress[]): Promise<void> {
  await run('ip', ['netns', 'add', CONTROL_PLANE_NAMESPACE]);
  const controlPlane = ipIn(CONTROL_PLANE_NAMESPACE);
  await controlPlane('link', 'set', 'lo', 'up');
  await controlPlane('link', 'add', BRIDGE, 'type', 'bridge');
  await controlPlane('addr', 'add', withBits(CONTROL_PLANE_IP), 'dev', BRIDGE);
  await controlPlane('link', 'set', BRIDGE, 'up');
  for (const { podRange, ip } of nodes) await controlPlane('route', 'add', podRange, 'via', ip);
  for (const node of nodes) await connectNode(node, nodes);
}

async function connectNode(node: NodeAddress, nodes: readonly NodeAddress[]): Promise<void> {
  const { namespace, name, ip } = node;
  await run('ip', ['netns', 'add', namespace]);
  const [controlPlane, inNode] = [ipIn(CONTROL_PLANE_NAMESPACE), ipIn(namespace)];
  const port = `to-${name}`;
  await run('ip', [
    'link',
    'add',
    port,
    'netns',
    CONTROL_PLANE_NAMESPACE,
    'type',
    'veth',
    'peer',
    'name',
    'eth0',
    'netns',
    namespace,
  ]);
  await controlPlane('link', 'set', port, 'master', BRIDGE, 'up');
  await inNode('link', 'set', 'lo', 'up');
  await inNode('addr', 'add', withBits(ip), 'dev', 'eth0');
  await inNode('link', 'set', 'eth0', 'up');
  await inNode('route', 'add', 'default', 'via', CONTROL_PLANE_IP);
  for (const other of nodes) {
    if (other !== node) await inNode('route', 'add', other.podRange, 'via', other.ip);
  }
  await runIn(namespace, ['sysctl', '-qw', 'net.ipv4.ip_forward=1']);
}

/** Removes the network namespaces and their links. */
export async function removeNetwork(): Promise<void> {
  for (const name of existingNamespaces()) await run('ip', ['netns', 'del', name]);
}

/** Returns the IDs of the processes in the network namespaces of the control plane and the nodes. */
export async function processesInNetwork(): Promise<readonly number[]> {
  const lists = await Promise.all(
    existingNamespaces().map((name) => run('ip', ['netns', 'pids', name])),
  );
  return lists.flatMap((list) => list.match(/\d+/g) ?? []).map(Number);
}

function existingNamespaces(): readonly string[] {
  const ofNodes = nodeAddresses(NODES_MAX).map(({ namespace }) => namespace);
  return [CONTROL_PLANE_NAMESPACE, ...ofNodes].filter((name) => existsSync(`/run/netns/${name}`));
}

function ipIn(namespace: string): (...args: readonly string[]) => Promise<string> {
  return (...args) => runIn(namespace, ['ip', ...args]);
}

function runIn(namespace: string, command: readonly string[]): Promise<string> {
  const [program = '', ...args] = inNamespace(namespace, command);
  return run(program, args);
}

function withBits(ip: string): string {
  return `${ip}/${String(NODE_NETWORK_BITS)}`;
}
