import { Metadata, credentials } from '@grpc/grpc-js';
import { describe, expect, it } from '@jest/globals';
import { setTimeout } from 'node:timers/promises';
import type { PeerId } from '../../../../proto/model/ids.ts';
import { parsePeerId } from '../../../../proto/model/peer-id.ts';
import { ClockSkews } from '../../../../server/atomic/clock-skews.ts';
import { HashClient } from '../../../../server/ports/grpc/counters/hash-client.ts';
import { PeerObserver } from '../../../../server/observability/peer-observer.ts';
import { systemClock } from '../../../../server/raft/index.ts';
import { FakeAtomicServer } from '../../../support/fake-atomic-server.ts';
import { TcpProxy } from '../../../support/tcp-proxy.ts';

/** Guards against hangs; far longer than the test takes. */
const HANG_MS = 15_000;

/** Calls a member until it gets a second connection. The first one never gets a response. */
async function connectionsAfterCalls(
  port: number,
  call: (peer: PeerId) => Promise<unknown>,
): Promise<number> {
  await using server = await FakeAtomicServer.start({ port });
  await using proxy = await TcpProxy.listen(port + 1, () => server.port);
  proxy.block('toTarget', 'toClient');
  const parsed = parsePeerId(`127.0.0.1:${port + 1}`);
  if (!parsed.ok) throw new Error(parsed.reason);
  const deadline = Date.now() + HANG_MS;
  while (proxy.connections < 2 && Date.now() < deadline) {
    call(parsed.peer).catch(() => undefined);
    await setTimeout(50);
  }
  return proxy.connections;
}

describe('a connection attempt to another member that gets no response', () => {
  it.concurrent('is replaced by the client of the self-check', async () => {
    using client = new HashClient(
      'Atomic',
      credentials.createInsecure(),
      () => new Metadata(),
      new ClockSkews(systemClock),
    );
    const connections = await connectionsAfterCalls(23_384, (peer) => client.fetchHash(peer, 1));
    expect(connections).toBeGreaterThan(1);
  });

  it.concurrent('is replaced by the observer of the status page', async () => {
    using cleanUp = new DisposableStack();
    const observer = new PeerObserver({
      secret: undefined,
      credentials: credentials.createInsecure(),
    });
    cleanUp.defer(() => {
      observer.close();
    });
    const connections = await connectionsAfterCalls(23_386, (peer) =>
      observer.query('Atomic', peer, 1),
    );
    expect(connections).toBeGreaterThan(1);
  });
});
