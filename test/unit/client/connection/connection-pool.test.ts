import { describe, expect, it } from '@jest/globals';
import { MembershipClient } from '../../../../client/admin/membership-client.ts';
import { connect } from '../../../../client/atomic-client.ts';
import { FakeAtomicServer } from '../../../support/client/fake-atomic-server.ts';
import { TcpProxy } from '../../../support/network/tcp-proxy.ts';

/** Guards against hangs; far longer than the test takes. */
const HANG_MS = 20_000;

describe('a connection attempt that gets no response', () => {
  it('is replaced by a new attempt', async () => {
    await using server = await FakeAtomicServer.start({ port: 23_380 });
    // The proxy drops the traffic of the first two connections and forwards the third.
    await using proxy = await TcpProxy.listen(23_381, () => {
      if (proxy.connections > 2) proxy.restore();
      return server.port;
    });
    proxy.block('toTarget', 'toClient');
    await using client = connect({ servers: '127.0.0.1:23381', timeoutMs: HANG_MS });
    expect(await client.exchange(7n, 42n)).toBe(0n);
    expect(await client.get(7n)).toBe(42n);
    expect(proxy.connections).toBeGreaterThan(2);
  });

  it('is replaced if it follows an attempt that failed', async () => {
    await using server = await FakeAtomicServer.start({ port: 23_380 });
    await using client = connect({ servers: '127.0.0.1:23381', timeoutMs: HANG_MS });
    await expect(client.get(7n, { timeoutMs: 200 })).rejects.toMatchObject({ code: 'timeout' });
    await using proxy = await TcpProxy.listen(23_381, () => {
      if (proxy.connections > 1) proxy.restore();
      return server.port;
    });
    proxy.block('toTarget', 'toClient');
    expect(await client.get(7n)).toBe(0n);
  });
});

describe('a server that could not be reached', () => {
  it('is reached by the first administrative call after it has started', async () => {
    const address = '127.0.0.1:23382';
    await using admin = new MembershipClient({
      group: 'Atomic',
      conf: address,
      timeoutMs: HANG_MS,
    });
    await expect(admin.getStatusAt(address)).rejects.toMatchObject({ code: 'EHOSTDOWN' });
    await using server = await FakeAtomicServer.start({ port: 23_382 });
    expect((await admin.getStatusAt(address)).peerId).toContain(String(server.port));
  });
});
