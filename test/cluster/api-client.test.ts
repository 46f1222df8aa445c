// Tests, on a real API server, the behaviors of client-node that `ApiClient` works around.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { KubeConfig } from '@kubernetes/client-node';
import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { ATOMIC_BACKUP } from '../../operator/api/atomic-backup.ts';
import { ATOMIC_CLUSTER } from '../../operator/api/atomic-cluster.ts';
import { ATOMIC_CLUSTER_RECOVERY } from '../../operator/api/atomic-cluster-recovery.ts';
import { ApiClient, type WatchEvent } from '../../operator/controller/api-client.ts';
import { EVENTS } from '../../operator/controller/event-recorder.ts';
import { pathOf } from '../../operator/controller/kubernetes-object.ts';
import { LEASES } from '../../operator/controller/lease.ts';
import * as types from '../../operator/resources/resource-types.ts';
import { eventually } from '../../scripts/local-kubernetes/wait.ts';
import { BareApiServer } from './support/bare-api-server.ts';

const MINUTES = 60_000;
const namespace = 'default';
const MANAGER = { fieldManager: 'test' };
const MISSING = { namespace, name: 'missing' };
const { CONFIG_MAPS, NETWORK_POLICIES } = types;

let server: BareApiServer;

beforeAll(async () => {
  server = await BareApiServer.start({ controllers: false, authorization: 'RBAC' });
}, 20 * MINUTES);

afterAll(async () => {
  await server[Symbol.asyncDispose]();
});

/** Returns the administrator's client, behind a TCP proxy that counts and can silence connections. */
async function proxiedClient() {
  const config = new KubeConfig();
  config.loadFromFile(server.kubeconfigPath);
  const port = Number(new URL(config.getCurrentCluster()?.server ?? '').port);
  const connections: (readonly [Socket, Socket])[] = [];
  const proxy = createServer((near) => {
    const far = connect(port, '127.0.0.1');
    connections.push([near, far]);
    near.on('error', () => far.destroy()).pipe(far);
    far.on('error', () => near.destroy()).pipe(near);
  }).listen(0, '127.0.0.1');
  await once(proxy, 'listening');
  const address = `https://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  config.clusters = config.clusters.map((cluster) => ({ ...cluster, server: address }));
  const observed: { readonly code: number; readonly warning: string | undefined }[] = [];
  return {
    api: new ApiClient(config, (_request, code, warning) => observed.push({ code, warning })),
    config,
    observed,
    opened: () => connections.length,
    areAllClosed: () => Promise.resolve(connections.every(([near]) => near.destroyed)),
    /** Drops everything that the server sends on the existing connections. */
    silence: () => {
      for (const [near, far] of connections) far.unpipe(near);
    },
    [Symbol.dispose]: () => {
      proxy.close();
      for (const socket of connections.flat()) socket.destroy();
    },
  };
}

function watchOf(api: ApiClient, resourceVersion: string, type = CONFIG_MAPS) {
  const { signal } = new AbortController();
  return api.watch(type, { namespace, resourceVersion, signal });
}

async function firstOf(events: AsyncIterable<WatchEvent>): Promise<WatchEvent | undefined> {
  for await (const event of events) return event;
  return undefined;
}

describe('the fields of an object', () => {
  const ingressFrom = (app: string) => [{ from: [{ podSelector: { matchLabels: { app } } }] }];

  it('include the `from` of a NetworkPolicy in every write and read', async () => {
    const api = server.connect();
    const metadata = { namespace, name: 'policy' };
    const policy = (app: string) => ({
      metadata,
      spec: { podSelector: {}, ingress: ingressFrom(app) },
    });
    const path = pathOf(NETWORK_POLICIES, namespace, metadata.name);
    const { resourceVersion } = await api.list(NETWORK_POLICIES);
    const writes = {
      created: () => api.create(NETWORK_POLICIES, policy('created')),
      applied: () => api.apply(NETWORK_POLICIES, policy('applied'), MANAGER),
      patched: () => api.patch(NETWORK_POLICIES, metadata, { body: policy('patched') }),
    };
    for (const [app, write] of Object.entries(writes)) {
      const returned = await write();
      const stored = await api.request({ method: 'GET', path });
      expect(stored).toMatchObject(policy(app));
      expect(returned).toEqual(stored);
      expect(await api.get(NETWORK_POLICIES, metadata)).toEqual(stored);
      expect((await api.list(NETWORK_POLICIES)).items).toEqual([stored]);
    }
    const event = await firstOf(watchOf(api, resourceVersion, NETWORK_POLICIES));
    expect(event?.object).toMatchObject(policy('created'));
  });

  const clusterScoped = [
    types.VOLUMES,
    types.NODES,
    types.ADMISSION_POLICIES,
    types.ADMISSION_POLICY_BINDINGS,
    types.SUBJECT_ACCESS_REVIEWS,
  ];
  // This API server has no definition of ServiceMonitors.
  const builtIn = Object.values(types).filter((type) => type !== types.SERVICE_MONITORS);

  it.each([...builtIn, LEASES, EVENTS, ATOMIC_CLUSTER, ATOMIC_BACKUP, ATOMIC_CLUSTER_RECOVERY])(
    'reach the server even if the library does not know them: $plural in "$group"',
    async (type) => {
      using client = await proxiedClient();
      const key = { name: 'unknown', ...(!clusterScoped.includes(type) && { namespace }) };
      const object = { metadata: { ...key, tomorrow: 1 }, tomorrow: 1 };
      // The server warns of each unknown field that it receives, even if it rejects the object.
      await client.api.create(type, object, { dryRun: true }).catch(() => undefined);
      expect(client.observed).toHaveLength(1);
      expect(client.observed[0]?.warning).toContain(String.raw`unknown field \"tomorrow\"`);
      expect(client.observed[0]?.warning).toContain(
        String.raw`unknown field \"metadata.tomorrow\"`,
      );
    },
  );
});

describe('requests', () => {
  it('do not confuse names that differ in case', async () => {
    const api = server.connect();
    await api.create(CONFIG_MAPS, { metadata: { namespace, name: 'shop' } });
    expect(await api.get(CONFIG_MAPS, { namespace, name: 'Shop' })).toBeUndefined();
  });

  it('reuse connections, and are all observed', async () => {
    using client = await proxiedClient();
    for (let count = 0; count < 30; count++) await client.api.get(CONFIG_MAPS, MISSING);
    expect(client.opened()).toBeLessThan(5);
    expect(client.observed.map(({ code }) => code)).toEqual(Array.from({ length: 30 }, () => 404));
  });

  it('use a new connection after a 401', async () => {
    using client = await proxiedClient();
    const { users } = client.config;
    client.config.users = users.map((user) => ({ ...user, token: 'expired' }));
    const object = { metadata: { namespace, name: 'unauthorized' } };
    await expect(client.api.create(CONFIG_MAPS, object)).rejects.toMatchObject({ code: 401 });
    const before = client.opened();
    client.config.users = users;
    await client.api.create(CONFIG_MAPS, object);
    expect(client.opened()).toBeGreaterThan(before);
  });
});

describe('a watch', () => {
  it('has the status and the cause of a refusal', async () => {
    await expect(firstOf(watchOf(server.connect('nobody'), '0'))).rejects.toMatchObject({
      code: 403,
      reason: 'Forbidden',
      message: expect.stringContaining('User "nobody" cannot watch resource "configmaps"'),
    });
  });

  it('delivers the error that makes the reflector list again', async () => {
    const event = await firstOf(watchOf(server.connect(), '1', ATOMIC_CLUSTER));
    expect(event).toMatchObject({ type: 'ERROR', object: { code: 410 } });
  });
});

// Each of these tests waits for about 30 seconds.
describe('after a long silence', () => {
  it.concurrent('a healthy watch ends without an error, and leaves no connection', async () => {
    using client = await proxiedClient();
    const { resourceVersion } = await client.api.list(ATOMIC_BACKUP);
    for await (const { type } of watchOf(client.api, resourceVersion, ATOMIC_BACKUP)) {
      expect(type).toBe('BOOKMARK');
    }
    expect(client.observed.map(({ code }) => code)).toEqual([200, 200]);
    await eventually('the idle connections are closed', client.areAllClosed);
  });

  it.concurrent('a watch on a dead connection fails', async () => {
    using client = await proxiedClient();
    const { resourceVersion } = await client.api.list(CONFIG_MAPS);
    await client.api.create(CONFIG_MAPS, { metadata: { namespace, name: 'watched' } });
    const events = watchOf(client.api, resourceVersion);
    const watching = async (): Promise<void> => {
      for await (const { type } of events) if (type === 'ADDED') client.silence();
    };
    await expect(watching()).rejects.toThrow('timeout');
  });

  it.concurrent('a request on a dead connection fails, and the next one reconnects', async () => {
    using client = await proxiedClient();
    await client.api.get(CONFIG_MAPS, MISSING);
    client.silence();
    await expect(client.api.get(CONFIG_MAPS, MISSING)).rejects.toThrow('timeout');
    await client.api.get(CONFIG_MAPS, MISSING);
    expect(client.observed.map(({ code }) => code)).toEqual([404, 0, 404]);
  });
});
