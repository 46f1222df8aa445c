import { join, resolve } from 'node:path';
import type { AtomicClient } from '../../../client/atomic-client.ts';
import { buildGoProgram } from './go-program.ts';
import { fillBy, firstReadOf, loadBy, benchClient } from './atomicraft-client.ts';
import { AtomicraftServers, type AtomicraftOptions } from './atomicraft-servers.ts';
import { EtcdServers } from './etcd-servers.ts';
import { GoClient } from './go-client.ts';
import type { FillableTarget, Target } from './target.ts';

/** Offset of etcd's ports from those of our servers. */
const ETCD_PORTS = 200;

export type TargetOptions = {
  /** Number of servers in a group. */
  readonly servers: number;
  readonly firstPort: number;
  readonly stop: AbortSignal;
};

export type AtomicraftTarget = FillableTarget & {
  readonly servers: AtomicraftServers;
  readonly client: AtomicClient;
};

/** Starts our servers and returns a target that uses our client. */
export async function atomicraft(
  running: AsyncDisposableStack,
  { servers: size, stop, ...options }: TargetOptions & Omit<AtomicraftOptions, 'size'>,
): Promise<AtomicraftTarget> {
  const servers = running.use(await AtomicraftServers.start({ size, ...options }));
  const { conf } = servers.cluster;
  const client = running.use(benchClient(conf));
  return {
    system: 'atomicraft',
    operations: ['cas', 'get', 'exchange'],
    servers,
    client,
    load: (plan) => loadBy(client, plan, stop),
    fill: (counters) => fillBy(client, { counters, stop }),
    firstRead: () => firstReadOf(conf, stop),
  };
}

/** Returns a target that calls the same servers with a stock Go gRPC client. */
export function atomicraftUnary(
  running: AsyncDisposableStack,
  program: string,
  servers: AtomicraftServers,
): Target {
  const client = running.use(new GoClient(program, 'atomic-load'));
  return {
    system: 'atomicraft-unary',
    operations: ['cas', 'get'],
    servers,
    load: async (plan) => {
      const { port } = await servers.cluster.leader();
      return client.load(`127.0.0.1:${String(port)}`, plan);
    },
  };
}

/**
 * Starts etcd and returns a target that uses etcd's client, connected directly to the leader for
 * the lowest latency.
 */
export async function etcd(
  running: AsyncDisposableStack,
  program: string,
  { servers: size, firstPort }: TargetOptions,
): Promise<FillableTarget> {
  const servers = running.use(
    new EtcdServers(program, { size, firstPort: firstPort + ETCD_PORTS }),
  );
  await servers.healthy();
  const client = running.use(new GoClient(program, 'etcd-load'));
  return {
    system: 'etcd',
    operations: ['cas', 'get'],
    servers,
    load: async (plan) =>
      // A client that retries after a timeout needs all addresses to fail over.
      client.load(
        plan.tryMs === undefined ? await servers.leaderAddress() : servers.addresses,
        plan,
      ),
    fill: (keys) => client.fill(servers.addresses, keys),
    firstRead: () => client.firstRead(servers.addresses),
  };
}

/** Builds the program that contains etcd and the Go clients, and resolves with its path. */
export function buildPeers(print: (line: string) => void): Promise<string> {
  const source = join(import.meta.dirname, '../peers');
  const folder = resolve(import.meta.dirname, '../../../.cache/bench');
  return buildGoProgram({ name: 'peers', source, folder }, print);
}
