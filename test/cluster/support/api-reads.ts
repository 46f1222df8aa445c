// The requests that tests repeat quickly. Starting kubectl for each would take a quarter of a core.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { get as httpGet, request as httpRequest, type IncomingMessage } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { pathOf, type ResourceType } from '../../../operator/controller/kubernetes-object.ts';
import { PODS } from '../../../operator/resources/resource-types.ts';
import { program, runInCluster, withClusterAccess } from './cluster-access.ts';

/** The variable that names the socket of `startApiProxy`. Without it, each read runs kubectl. */
export const PROXY_VARIABLE = 'API_PROXY_SOCKET';
const OK = 200;
const CREATED = 201;
const NOT_FOUND = 404;
/** The pod is gone, has been replaced, or is protected by its budget. */
const EVICTION_REFUSALS = [NOT_FOUND, 409, 429];

/** Starts `kubectl proxy` on a Unix socket, which is reachable from every network namespace. */
export async function startApiProxy(): Promise<Disposable & { readonly socket: string }> {
  const folder = mkdtempSync(join(tmpdir(), 'api-proxy-'));
  const socket = join(folder, 'socket');
  const proxy = [program('kubectl'), 'proxy', `--unix-socket=${socket}`];
  const { command, env } = withClusterAccess(proxy);
  const child = spawn('setpriv', ['--pdeathsig=KILL', ...command], {
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  const stop = (): void => {
    child.kill('SIGKILL');
    rmSync(folder, { recursive: true, force: true });
  };
  // It prints a line once it listens.
  await Promise.race([once(child.stdout, 'data'), once(child, 'close')]);
  if (child.exitCode === null) return { socket, [Symbol.dispose]: stop };
  stop();
  throw new Error(`${proxy.join(' ')}: exit ${String(child.exitCode)}`);
}

/** Returns an object, or undefined if it does not exist. @throws Error if the request fails. */
export function read<T>(type: ResourceType, name: string, namespace?: string) {
  return readPath<T>(pathOf(type, namespace, name));
}

/** Returns the objects of a namespace that match the selectors. @throws Error if the request fails. */
export async function list<T>(
  type: ResourceType,
  namespace: string,
  selectors: { readonly labelSelector?: string; readonly fieldSelector?: string } = {},
): Promise<readonly T[]> {
  const path = `${pathOf(type, namespace)}?${new URLSearchParams(selectors).toString()}`;
  const found = await readPath<{ readonly items: readonly T[] }>(path);
  if (found === undefined) throw new Error(`the API server has no ${type.plural}`);
  return found.items;
}

/** Returns whether the eviction of a pod is granted. It needs the proxy. @throws Error if the request fails. */
export async function evict(pod: {
  namespace: string;
  name: string;
  uid: string;
}): Promise<boolean> {
  const { uid, ...metadata } = pod;
  const path = `${pathOf(PODS, pod.namespace, pod.name)}/eviction`;
  const socketPath = process.env[PROXY_VARIABLE];
  if (socketPath === undefined) throw new Error('run this test with npm run test:cluster');
  const headers = { 'content-type': 'application/json' };
  const request = httpRequest({ socketPath, path, method: 'POST', headers, agent: false });
  const deleteOptions = { preconditions: { uid } };
  request.end(
    JSON.stringify({ apiVersion: 'policy/v1', kind: 'Eviction', metadata, deleteOptions }),
  );
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  const body = await text(response);
  const { statusCode = 0 } = response;
  if (statusCode === CREATED || EVICTION_REFUSALS.includes(statusCode))
    return statusCode === CREATED;
  throw new Error(`POST ${path}: status ${String(statusCode)}\n${body}`);
}

async function readPath<T>(path: string): Promise<T | undefined> {
  const socketPath = process.env[PROXY_VARIABLE];
  const body = await (socketPath === undefined ? byKubectl(path) : byProxy(socketPath, path));
  return body === undefined ? undefined : (JSON.parse(body) as T);
}

async function byProxy(socketPath: string, path: string): Promise<string | undefined> {
  const request = httpGet({ socketPath, path, agent: false });
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  const body = await text(response);
  if (response.statusCode === OK) return body;
  if (response.statusCode === NOT_FOUND) return undefined;
  throw new Error(`GET ${path}: status ${String(response.statusCode)}\n${body}`);
}

function byKubectl(path: string): Promise<string | undefined> {
  return runInCluster([program('kubectl'), 'get', '--raw', path]).catch((error: unknown) => {
    if (String(error).includes('(NotFound)')) return undefined;
    throw error;
  });
}
