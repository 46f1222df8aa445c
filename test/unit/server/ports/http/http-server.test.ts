import { afterEach, describe, expect, it } from '@jest/globals';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { connect } from 'node:net';
import { CallerMemory } from '../../../../../server/ports/resources/caller-memory.ts';
import { MonitoringHttpServer } from '../../../../../server/ports/http/http-server.ts';
import {
  monitoringRoutes,
  type MonitoringSource,
} from '../../../../../server/ports/http/routes.ts';
import { callsView } from '../../../../../server/ports/http/calls-view.ts';
import type { ClusterView } from '../../../../../server/ports/http/view.ts';
import { silentLogger } from '../../../../../server/raft/index.ts';
import { leasePort } from '../../../../support/network/port-lease.ts';

const servers: MonitoringHttpServer[] = [];

afterEach(async () => {
  await Promise.all(servers.splice(0).map((server) => server.close()));
});

const VIEW: ClusterView = {
  health: { level: 'good', title: 'Healthy', text: '' },
  calls: callsView([], 0),
  group: 'A<B',
  groups: ['A<B'],
  server: { peer: 'p', version: '1', pid: 1, ready: true, reason: '' },
  leader: null,
  term: 1,
  configurationIndex: 0,
  changing: false,
  members: [],
  keyspaces: [],
};

async function serve(changes: Partial<MonitoringSource> = {}): Promise<string> {
  const source: MonitoringSource = {
    groups: () => ['A<B'],
    failure: () => undefined,
    notReady: () => [],
    view: (group) => (group === 'A<B' ? Promise.resolve(VIEW) : undefined),
    raftStat: (group) => (group === 'A<B' ? `[${group}]\npeer_id: p\n` : undefined),
    metrics: () => Promise.resolve({ contentType: 'text/plain', body: 'raft_term 1\n' }),
    ...changes,
  };
  const server = new MonitoringHttpServer(monitoringRoutes(source), {
    logger: silentLogger,
    memory: new CallerMemory(),
    connectionsMax: 100,
  });
  const port = leasePort();
  await server.listen(port, '127.0.0.1');
  servers.push(server);
  return `http://127.0.0.1:${String(port)}`;
}

describe('the HTTP port', () => {
  it('serves the page and all its assets from its own origin', async () => {
    const home = await serve();
    const page = await fetch(`${home}/`);
    expect(page.headers.get('content-security-policy')).toContain("default-src 'self'");
    const paths = [...(await page.text()).matchAll(/(?:href|src)="(\/assets\/[^"]+)"/g)];
    expect(paths.length).toBeGreaterThanOrEqual(4);
    for (const [, path = ''] of paths) {
      const asset = await fetch(home + path);
      expect(asset.status).toBe(200);
      expect((await asset.text()).length).toBeGreaterThan(100);
    }
  });

  it.each([
    [{}, '/healthz', 200, 'ok\n'],
    [{ failure: () => 'the disk failed' }, '/healthz', 503, 'the disk failed\n'],
    [{}, '/readyz', 200, 'ok\n'],
    [{ notReady: () => ['no leader'] }, '/readyz', 503, 'no leader\n'],
    [{ notReady: () => ['no leader'] }, '/healthz', 200, 'ok\n'],
    [{}, '/metrics', 200, 'raft_term 1\n'],
    [{}, '/raft_stat', 200, '[A<B]\r\npeer_id: p\r\n'],
    [{}, '/raft_stat/A%3CB', 200, '[A<B]\r\npeer_id: p\r\n'],
    [{}, '/raft_stat/unknown', 200, ''],
    [{}, '/status.json?group=unknown', 404, 'no such group on this server\n'],
    [{}, '/status.json?samples=-1', 400, 'samples: expected a whole number\n'],
    [{}, '/%E0%A4%A', 400, 'the path is not valid\n'],
    [{}, '/assets/../../package.json', 404, 'not found; see / for the status page\n'],
  ] as const)('with %j responds to %s with %d', async (changes, path, status, body) => {
    const home = await serve(changes);
    const response = await fetch(home + path, { headers: { accept: '*/*' } });
    expect(response.status).toBe(status);
    expect(await response.text()).toBe(body);
  });

  it('serves raft_stat to browsers as escaped HTML', async () => {
    const home = await serve();
    const response = await fetch(`${home}/raft_stat`, { headers: { accept: 'text/html' } });
    expect(await response.text()).toContain('[A&lt;B]<br>');
  });

  it('allows only GET and HEAD', async () => {
    const home = await serve();
    const response = await fetch(`${home}/healthz`, { method: 'POST' });
    expect(response.status).toBe(405);
    expect(response.headers.get('allow')).toBe('GET, HEAD');
  });

  it('stops parsing a flood of pipelined requests, which needs a private API', async () => {
    const { port } = new URL(await serve());
    let parsed = 0;
    const count = (): void => {
      parsed++;
    };
    subscribe('http.server.request.start', count);
    const socket = connect(Number(port), '127.0.0.1').on('error', () => undefined);
    socket.resume().write('GET /healthz HTTP/1.1\r\n\r\n'.repeat(1_000));
    await new Promise((resolve) => socket.once('close', resolve));
    unsubscribe('http.server.request.start', count);
    expect(parsed).toBeGreaterThan(0);
    expect(parsed).toBeLessThan(100);
  });

  it('responds to an internal error with 500 and keeps serving', async () => {
    const home = await serve({ metrics: () => Promise.reject(new Error('broken')) });
    expect((await fetch(`${home}/metrics`)).status).toBe(500);
    expect((await fetch(`${home}/healthz`)).status).toBe(200);
  });
});
