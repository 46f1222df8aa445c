import { randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, relative, resolve } from 'node:path';
import { stringify } from 'yaml';
import { readRestoreRequest } from '../../server/data-dir/restore.ts';
import { nodeFileSystem } from '../../server/raft/storage/fs/node-file-system.ts';
import { readIdentity } from '../../server/raft/storage/meta/identity-file.ts';
import type { StartFlags } from './start-flags.ts';

const HTTP_PORT_OFFSET = 100;

/** The files and addresses of one server of `npm start`. */
export type LocalServer = {
  readonly number: number;
  readonly folder: string;
  readonly configFile: string;
  readonly pidFile: string;
  readonly log: string;
  readonly dataPath: string;
  readonly port: number;
  readonly httpPort: number;
  /** 0 if the server does not serve Redis clients. */
  readonly respPort: number;
  readonly peer: string;
};

/** Returns the path of the pid file of `npm start` itself. */
export function startPidFile(runtimeDir: string): string {
  return join(runtimeDir, 'start.pid');
}

/** Returns the servers that `npm start` runs with these flags. */
export function plannedServers(flags: StartFlags, firstRespPort: number): readonly LocalServer[] {
  return Array.from({ length: flags.serverNum }, (_, number) => {
    const folder = resolve(flags.runtimeDir, String(number));
    const port = flags.port + number;
    return {
      number,
      folder,
      configFile: join(folder, 'server.yaml'),
      pidFile: join(folder, 'server.pid'),
      log: join(folder, 'std.log'),
      dataPath: join(folder, 'data'),
      port,
      httpPort: port + HTTP_PORT_OFFSET,
      respPort: firstRespPort === 0 ? 0 : firstRespPort + number,
      peer: `127.0.0.1:${String(port)}`,
    };
  });
}

/**
 * Creates the folders and writes each server's config file.
 *
 * The group is new only if no server has data. A server that lost its data and bootstrapped the
 * group again would forget its votes.
 */
export async function prepareFolders(
  servers: readonly LocalServer[],
  flags: StartFlags,
): Promise<{ readonly isNewGroup: boolean; readonly empty: readonly LocalServer[] }> {
  for (const server of servers) {
    if (flags.clean) rmSync(server.folder, { recursive: true, force: true });
    mkdirSync(server.folder, { recursive: true });
  }
  const empty = servers.filter((server) => isEmpty(server.dataPath));
  const isNewGroup = empty.length === servers.length;
  const conf = servers.map((server) => server.peer).join(',');
  const clusterId = await clusterIdOf(servers);
  for (const server of servers) {
    writeFileSync(server.configFile, configOf(server, flags, { conf, clusterId }));
  }
  return { isNewGroup, empty };
}

/** Returns the cluster ID of a pending restore or of the servers' data, or a new one. */
async function clusterIdOf(servers: readonly LocalServer[]): Promise<string> {
  // A server reports its unreadable identity or request itself.
  const identities = await Promise.all(
    servers.map(({ dataPath }) => readIdentity(nodeFileSystem, dataPath).catch(() => undefined)),
  );
  const stored = identities.find((identity) => identity !== undefined && identity.clusterId !== '');
  const requests = await Promise.all(
    servers.map(({ dataPath }) => readRestoreRequest(dataPath).catch(() => undefined)),
  );
  const prepared = requests.find((request) => request?.newClusterId !== undefined);
  return prepared?.newClusterId ?? stored?.clusterId ?? `local-${randomUUID().slice(0, 8)}`;
}

/** Returns the last lines of a server's log. */
export function lastLines(server: LocalServer, count: number): readonly string[] {
  if (!existsSync(server.log)) return [];
  return readFileSync(server.log, 'utf8').trimEnd().split('\n').slice(-count);
}

/** Returns the shell command, run from the project root, that restarts this server. */
export function restartCommand(server: LocalServer): string {
  const config = relative(process.cwd(), server.configFile);
  const log = relative(process.cwd(), server.log);
  return `npm run -s atomic-server -- --config=${config} >>${log} 2>&1 &`;
}

function isEmpty(folder: string): boolean {
  return !existsSync(folder) || readdirSync(folder).length === 0;
}

/**
 * Renders a server's config. It omits initial_state, so that a manual restart cannot bootstrap a
 * new group.
 */
function configOf(
  server: LocalServer,
  flags: StartFlags,
  { conf, clusterId }: { readonly conf: string; readonly clusterId: string },
): string {
  return stringify({
    port: server.port,
    peer: server.peer,
    conf,
    group: 'Atomic',
    'cluster-id': clusterId,
    'data-path': server.dataPath,
    'pid-file': server.pidFile,
    'http-port': server.httpPort,
    'resp-port': server.respPort,
    'raft-max-segment-size': flags.maxSegmentSize,
    'raft-sync': flags.sync,
    'log-format': 'human',
  });
}
