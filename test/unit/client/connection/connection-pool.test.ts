import { describe, expect, it } from '@jest/globals';
import { MembershipClient } from '../../../../client/admin/membership-client.ts';
import { connect } from '../../../../client/atomic-client.ts';
import { leasePort } from '../../../support/network/port-lease.ts';
import { FakeAtomicServer } from '../../../support/client/fake-atomic-server.ts';
import { TcpProxy } from '../../../support/network/tcp-proxy.ts';

/** Guards against hangs; far longer than the test takes. */
const HANG_MS = 20_000;

describe('a connection attempt that gets no response', () => {
  it('is replaced by a new attempt', async () => {
    await using server = await FakeAtomicServer.start({ port: leasePort() });
    // The proxy drops the traffic of the first two connections and forwards the third.
    const proxyPort = leasePort();
    await using proxy = await TcpProxy.listen(proxyPort, () => {
      if (proxy.connections > 2) proxy.restore();
      return server.port;
    });
    proxy.block('toTarget', 'toClient');
    await using client = connect({ servers: `127.0.0.1:${proxyPort}`, timeoutMs: HANG_MS });
    expect(await client.exchange(7n, 42n)).toBe(0n);
    expect(await client.get(7n)).toBe(42n);
    expect(proxy.connections).toBeGreaterThan(2);
  });

  it('is replaced if it follows an attempt that failed', async () => {
    await using server = await FakeAtomicServer.start({ port: leasePort() });
    const proxyPort = leasePort();
    await using client = connect({ servers: `127.0.0.1:${proxyPort}`, timeoutMs: HANG_MS });
    await expect(client.get(7n, { timeoutMs: 200 })).rejects.toMatchObject({ code: 'timeout' });
    await using proxy = await TcpProxy.listen(proxyPort, () => {
      if (proxy.connections > 1) proxy.restore();
      return server.port;
    });
    proxy.block('toTarget', 'toClient');
    expect(await client.get(7n)).toBe(0n);
  });
});

describe('a server that could not be reached', () => {
  it('is reached by the first administrative call after it has started', async () => {
    const serverPort = leasePort();
    const address = `127.0.0.1:${serverPort}`;
    await using admin = new MembershipClient({
      group: 'Atomic',
      conf: address,
      timeoutMs: HANG_MS,
    });
    await expect(admin.getStatusAt(address)).rejects.toMatchObject({ code: 'EHOSTDOWN' });
    await using server = await FakeAtomicServer.start({ port: serverPort });
    expect((await admin.getStatusAt(address)).peerId).toContain(String(server.port));
  });
});
