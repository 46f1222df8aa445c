import { describe, expect, it } from '@jest/globals';
import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { Incarnation, MonotonicMs } from '../../../../../../common/model/ids.ts';
import { systemClock } from '../../../../../../server/raft/clock/clock.ts';
import { NetworkTransport } from '../../../../../../server/raft/transport/peer/network-transport.ts';
import type { SharedSecret } from '../../../../../../server/raft/transport/shared-secret.ts';
import { leasePort } from '../../../../../support/network/port-lease.ts';
import { TcpProxy } from '../../../../../support/network/tcp-proxy.ts';
import {
  addressed,
  append,
  heartbeatUntil,
  heartbeat,
  heartbeatResponse,
  peerId,
  RecordingLogger,
  RecordingReceiver,
  rounds,
  TransportHost,
} from '../../../../../support/raft/transport-host.ts';
import { until } from '../../../../../../scripts/until.ts';

const REJECTIONS = [
  'clusterMismatch',
  'lineageMismatch',
  'incarnationMismatch',
  'notActive',
] as const;

describe('NetworkTransport between two servers', () => {
  it('announces each side to the other in the handshake', async () => {
    await using a = await TransportHost.start({ formatVersions: [1, 3] });
    await using b = await TransportHost.start({ formatVersions: [2, 4] });
    a.send(heartbeat(a.peer, b.peer));
    await until(
      () => a.receiver.announcements.length > 0 && b.receiver.announcements.length > 0,
      'both were announced',
    );
    expect(a.receiver.announcements).toEqual([
      {
        peer: b.peer,
        announcement: { incarnation: `disk-${b.port}`, formatVersionMin: 2, formatVersionMax: 4 },
      },
    ]);
    expect(b.receiver.announcements[0]?.announcement).toEqual({
      incarnation: `disk-${a.port}`,
      // The caller enforces its minimum itself.
      formatVersionMin: 0,
      formatVersionMax: 3,
    });
  });

  it('announces a node that registers later over the open connection', async () => {
    await using a = await TransportHost.start();
    await using b = await TransportHost.start();
    a.send(heartbeat(a.peer, b.peer));
    await until(() => a.receiver.announcements.length > 0, 'the handshake completed');
    const late = new RecordingReceiver();
    const announcement = { incarnation: 'x' as never, formatVersionMin: 1, formatVersionMax: 1 };
    const peer = peerId(`127.0.0.1:${b.port}:1`);
    const unregister = b.transport.register({ group: 'g', peer, announcement }, late);
    await until(
      () => a.receiver.announcements.some((each) => each.peer === peer),
      'the late node was announced',
    );
    unregister();
  });

  it('rejects a server without a common format version, and both sides log why', async () => {
    await using a = await TransportHost.start({ formatVersions: [1, 1] });
    await using b = await TransportHost.start({ formatVersions: [2, 3] });
    a.send(heartbeat(a.peer, b.peer));
    await until(() => a.receiver.unreachablePeers.length > 0, 'the connection was rejected');
    expect(b.receiver.messages).toEqual([]);
    const why = /format versions .* cannot be combined with ours, .*: upgrade the older server/;
    expect(a.logger.lines.some((line) => why.test(line))).toBe(true);
    await until(() => b.logger.lines.some((line) => why.test(line)), 'the other side logged it');
  });

  it('learns the version of a server that is too old, and sends it nothing', async () => {
    await using a = await TransportHost.start({ formatVersions: [2, 3] });
    await using b = await TransportHost.start({ formatVersions: [1, 1] });
    a.send(heartbeat(a.peer, b.peer));
    await until(() => a.receiver.unreachablePeers.length > 0, 'the connection was rejected');
    expect(a.receiver.announcements[0]?.announcement).toMatchObject({ formatVersionMax: 1 });
    expect(b.receiver.messages).toEqual([]);
  });

  it('delivers appends and heartbeats in order', async () => {
    await using a = await TransportHost.start();
    await using b = await TransportHost.start();
    for (let index = 1; index <= 50; index++) {
      a.send(append(a.peer, b.peer, index, 1_000), heartbeat(a.peer, b.peer, index));
    }
    await until(() => b.receiver.messages.length === 100, 'all arrived');
    const kinds = b.receiver.messages.map(({ message }) =>
      message.type === 'appendRequest' ? message.previous.index + 1 : -1,
    );
    expect(kinds).toEqual(Array.from({ length: 100 }, (_, at) => (at % 2 === 0 ? at / 2 + 1 : -1)));
  });

  it('sends the messages of one turn in one frame', async () => {
    await using a = await TransportHost.start();
    await using b = await TransportHost.start();
    await heartbeatUntil(a, b.peer, () => b.receiver.messages.length > 0);
    await until(() => a.receiver.announcements.length > 0, 'the connection is open');
    const framesBefore = a.transport.counts().framesSent ?? 0;
    const messagesBefore = a.transport.counts().messagesSent ?? 0;
    a.send(append(a.peer, b.peer, 1, 10));
    a.send(heartbeat(a.peer, b.peer, 7));
    // Microtasks belong to the same turn.
    await Promise.resolve().then(() => {
      a.send(append(a.peer, b.peer, 2, 10));
    });
    await until(() => (a.transport.counts().messagesSent ?? 0) >= messagesBefore + 3, 'sent');
    expect(a.transport.counts().framesSent).toBe(framesBefore + 1);
  });

  it('sends urgent messages at once, unless other groups could share the frame', async () => {
    await using a = await TransportHost.start();
    await using b = await TransportHost.start();
    await heartbeatUntil(a, b.peer, () => b.receiver.messages.length > 0);
    await until(() => a.receiver.announcements.length > 0, 'the connection is open');
    const sentAtOnce = async (): Promise<number> => {
      // A frame also waits while an earlier write is pending.
      const received = b.receiver.messages.length;
      a.send(append(a.peer, b.peer, 1, 10));
      await until(() => b.receiver.messages.length > received, 'the stream is idle');
      const before = a.transport.counts().framesSent ?? 0;
      a.transport.send([addressed(append(a.peer, b.peer, 1, 10))], true);
      return (a.transport.counts().framesSent ?? 0) - before;
    };
    expect(await sentAtOnce()).toBe(1);
    const announcement = {
      incarnation: Incarnation('i'),
      formatVersionMin: 1,
      formatVersionMax: 1,
    };
    const unregister = a.transport.register(
      { group: 'other', peer: a.peer, announcement },
      new RecordingReceiver(),
    );
    expect(await sentAtOnce()).toBe(0);
    unregister();
    expect(await sentAtOnce()).toBe(1);
  });

  it('sends responses on the stream of their request', async () => {
    await using a = await TransportHost.start();
    await using b = await TransportHost.start();
    b.receiver.onMessage = ({ message }) => {
      if (message.type !== 'heartbeatRequest') return;
      b.send(heartbeatResponse(b.peer, a.peer, message.round));
    };
    a.send(heartbeat(a.peer, b.peer, 1), heartbeat(a.peer, b.peer, 2));
    await until(() => a.receiver.messages.length === 2, 'both responses arrived');
    expect(rounds(a.receiver)).toEqual([1, 2]);
    // The responding side never opened a connection.
    expect(b.transport.counts().connected).toBeUndefined();
  });

  it('reports a dead leader to its follower', async () => {
    const a = await TransportHost.start();
    await using b = await TransportHost.start();
    await heartbeatUntil(a, b.peer, () => b.receiver.messages.length > 0);
    expect(b.receiver.disconnectedPeers).toEqual([]);
    await a.kill();
    await until(() => b.receiver.disconnectedPeers.length > 0, 'the leader was reported');
    expect(b.receiver.disconnectedPeers).toEqual([a.peer]);
  });

  it('reports a dead leader behind a proxy that still accepts connections', async () => {
    const proxyPort = leasePort();
    const a = await TransportHost.start({ peer: peerId(`127.0.0.1:${proxyPort}`) });
    await using proxy = await TcpProxy.listen(proxyPort, () => a.port);
    await using b = await TransportHost.start();
    await heartbeatUntil(a, b.peer, () => b.receiver.messages.length > 0);
    await a.kill();
    await until(() => b.receiver.disconnectedPeers.length > 0, 'the leader was reported');
    expect(proxy.connections).toBe(1);
  });

  it('does not report a leader that responds to the probe after a cut', async () => {
    const limits = { connectTimeoutMs: 20_000 };
    const portToA = leasePort();
    await using a = await TransportHost.start({ peer: peerId(`127.0.0.1:${portToA}`) });
    await using toA = await TcpProxy.listen(portToA, () => a.port);
    const portToB = leasePort();
    const peer = peerId(`127.0.0.1:${portToB}`);
    await using b = await TransportHost.start({ peer, limits });
    await using toB = await TcpProxy.listen(portToB, () => b.port);
    await heartbeatUntil(a, b.peer, () => b.receiver.messages.length > 0);
    toB.cut();
    await until(() => toA.connections === 1 && toA.openConnections === 0, 'the probe has ended');
    expect(b.receiver.disconnectedPeers).toEqual([]);
  });

  it('does not probe a peer that is not the leader of a local node', async () => {
    const portToA = leasePort();
    await using a = await TransportHost.start({ peer: peerId(`127.0.0.1:${portToA}`) });
    await using toA = await TcpProxy.listen(portToA, () => a.port);
    const portToB = leasePort();
    const peer = peerId(`127.0.0.1:${portToB}`);
    await using b = await TransportHost.start({ peer });
    await using toB = await TcpProxy.listen(portToB, () => b.port);
    b.receiver.isFollower = false;
    await heartbeatUntil(a, b.peer, () => b.receiver.messages.length > 0);
    toB.reset();
    await heartbeatUntil(a, b.peer, () => a.transport.counts().connected === 2);
    expect(toA.connections).toBe(0);
  });

  it('drops a response if there was no request', async () => {
    await using a = await TransportHost.start();
    await using b = await TransportHost.start();
    b.send(heartbeatResponse(b.peer, a.peer));
    expect(b.transport.counts().responsesDropped).toBe(1);
    expect(a.receiver.messages).toEqual([]);
  });

  it('carries several groups over one connection', async () => {
    await using a = await TransportHost.start();
    await using b = await TransportHost.start();
    const proxyPort = leasePort();
    await using proxy = await TcpProxy.listen(proxyPort, () => b.port);
    const other = new RecordingReceiver();
    const announcement = { incarnation: 'x' as never, formatVersionMin: 1, formatVersionMax: 1 };
    const peer = peerId(`127.0.0.1:${proxyPort}`);
    b.transport.register({ group: 'other', peer, announcement }, other);
    b.transport.register({ group: 'g', peer, announcement }, b.receiver);
    a.transport.send([
      addressed(heartbeat(a.peer, peer, 1)),
      addressed(heartbeat(a.peer, peer, 2), 'other'),
    ]);
    await until(() => b.receiver.messages.length + other.messages.length === 2, 'both arrived');
    expect([rounds(b.receiver), rounds(other)]).toEqual([[1], [2]]);
    expect([proxy.openConnections, proxy.connections]).toEqual([1, 1]);
  });

  it.each(REJECTIONS)('reports a rejection to the sender: %s', async (reason) => {
    await using a = await TransportHost.start();
    await using b = await TransportHost.start();
    b.receiver.rejection = reason;
    a.send(heartbeat(a.peer, b.peer));
    await until(() => (a.transport.counts().rejectedByPeer ?? 0) > 0, 'the rejection arrived');
    expect(a.logger.lines.join('\n')).toContain(`warn a peer rejected our messages: ${reason}`);
    expect(b.logger.lines.join('\n')).toContain(`warn rejected messages from a peer: ${reason}`);
  });

  it('reports an unknown group or peer to the sender', async () => {
    await using a = await TransportHost.start();
    await using b = await TransportHost.start();
    a.transport.send([addressed(heartbeat(a.peer, b.peer), 'elsewhere')]);
    a.send(heartbeat(a.peer, peerId(`127.0.0.1:${b.port}:5`)));
    await until(() => (a.transport.counts().rejectedByPeer ?? 0) === 2, 'both rejections arrived');
    expect(a.logger.lines).toContain('warn a peer rejected our messages: unknownGroup');
  });

  it('drops the messages for a node that has stopped without a warning', async () => {
    await using a = await TransportHost.start();
    await using b = await TransportHost.start();
    b.stopNode();
    a.send(heartbeat(a.peer, b.peer));
    // The rejection of a later message shows that the first one has arrived.
    a.transport.send([addressed(heartbeat(a.peer, b.peer), 'elsewhere')]);
    await until(() => a.transport.counts().rejectedByPeer !== undefined, 'a rejection arrives');
    expect(b.transport.counts().rejectedByUs).toBe(1);
  });

  it('logs a repeated rejection once and counts every occurrence', async () => {
    await using a = await TransportHost.start();
    await using b = await TransportHost.start();
    b.receiver.rejection = 'lineageMismatch';
    await heartbeatUntil(a, b.peer, () => (a.transport.counts().rejectedByPeer ?? 0) >= 20);
    const lines = a.logger.lines.filter((line) => line.includes('rejected our messages'));
    expect(lines).toHaveLength(1);
  });
});

describe('NetworkTransport when the network fails', () => {
  it('reports an unreachable peer and connects once it starts', async () => {
    await using a = await TransportHost.start();
    const portOfB = leasePort();
    const peer = peerId(`127.0.0.1:${portOfB}`);
    a.send(heartbeat(a.peer, peer));
    await until(() => a.receiver.unreachablePeers.length > 0, 'unreachable was reported');
    expect(a.receiver.unreachablePeers[0]).toBe(peer);
    await using b = await TransportHost.start({ port: portOfB });
    await heartbeatUntil(a, peer, () => b.receiver.messages.length > 0);
  });

  it("rejects a different server that listens at the peer's address", async () => {
    const port = leasePort();
    await using a = await TransportHost.start();
    const closedPort = leasePort();
    await using other = await TransportHost.start({
      port,
      peer: peerId(`127.0.0.1:${closedPort}`),
    });
    const peer = peerId(`127.0.0.1:${port}`);
    a.send(heartbeat(a.peer, peer));
    await until(() => a.receiver.unreachablePeers.includes(peer), 'the peer was reported');
    expect(a.logger.lines).toContain(
      `warn cannot use a server: the address leads to 127.0.0.1:${closedPort}`,
    );
    expect(other.receiver.messages).toEqual([]);
  });

  it('delivers a message that was queued while disconnected', async () => {
    await using a = await TransportHost.start();
    const portOfB = leasePort();
    const peer = peerId(`127.0.0.1:${portOfB}`);
    a.send(heartbeat(a.peer, peer, 1));
    await until(() => a.receiver.unreachablePeers.length > 0, 'unreachable was reported');
    // Sent during the backoff before the next connection attempt.
    a.send(heartbeat(a.peer, peer, 42));
    await using b = await TransportHost.start({ port: portOfB });
    await until(() => rounds(b.receiver).includes(42), 'the queued heartbeat arrived');
  });

  it('reconnects after the peer was killed and restarted', async () => {
    await using a = await TransportHost.start();
    const first = await TransportHost.start();
    await heartbeatUntil(a, first.peer, () => first.receiver.messages.length > 0);
    await first.kill();
    await until(() => a.receiver.unreachablePeers.includes(first.peer), 'the break was reported');
    await using second = await TransportHost.start({ port: first.port });
    await heartbeatUntil(a, second.peer, () => second.receiver.messages.length > 0);
  });

  it('reconnects after resets, cuts and half-open connections, without leaking any', async () => {
    await using a = await TransportHost.start({ limits: { silenceMaxMs: 200 } });
    const proxyPort = leasePort();
    const peer = peerId(`127.0.0.1:${proxyPort}`);
    await using b = await TransportHost.start({ peer });
    await using proxy = await TcpProxy.listen(proxyPort, () => b.port);
    const faults: (() => void)[] = [
      () => {
        proxy.reset();
      },
      () => {
        proxy.cut();
      },
      () => {
        proxy.block('toTarget', 'toClient');
      },
      () => {
        proxy.block('toClient');
      },
      () => {
        proxy.block('toTarget');
      },
    ];
    const arrives = async (): Promise<void> => {
      const before = b.receiver.messages.length;
      await heartbeatUntil(a, peer, () => b.receiver.messages.length > before);
    };
    await arrives();
    for (const fault of faults) {
      a.receiver.unreachablePeers.length = 0;
      fault();
      await heartbeatUntil(a, peer, () => a.receiver.unreachablePeers.length > 0);
      proxy.restore();
      await arrives();
    }
    await until(() => proxy.openConnections === 1, 'only one connection is left');
  });

  it('times out on a server that accepts the connection but never responds', async () => {
    await using a = await TransportHost.start({ limits: { connectTimeoutMs: 100 } });
    const proxyPort = leasePort();
    const peer = peerId(`127.0.0.1:${proxyPort}`);
    await using b = await TransportHost.start({ peer });
    await using proxy = await TcpProxy.listen(proxyPort, () => b.port);
    proxy.block('toTarget', 'toClient');
    await heartbeatUntil(a, peer, () => a.receiver.unreachablePeers.length >= 2);
    expect(a.logger.lines.join()).toContain('no connection within 100 ms');
    proxy.restore();
    await heartbeatUntil(a, peer, () => b.receiver.messages.length > 0);
  });

  it('connects although every handshake takes longer than the first timeout', async () => {
    const limits = { connectTimeoutMs: 100, connectTimeoutMaxMs: 20_000 };
    await using a = await TransportHost.start({ limits });
    const proxyPort = leasePort();
    const peer = peerId(`127.0.0.1:${proxyPort}`);
    await using b = await TransportHost.start({ peer });
    await using proxy = await TcpProxy.listen(proxyPort, () => b.port);
    proxy.delay(150);
    await heartbeatUntil(a, peer, () => b.receiver.messages.length > 0);
    expect(a.logger.lines.join()).toContain('no connection within 100 ms');
  });

  it('closes the socket of an attempt that has timed out', async () => {
    await using a = await TransportHost.start({ limits: { connectTimeoutMs: 500 } });
    // Like a frozen process: the kernel accepts the connection, and nothing is ever sent or closed.
    const frozenPort = leasePort();
    await using frozen = createServer({ allowHalfOpen: true }).listen(frozenPort, '127.0.0.1');
    a.send(heartbeat(a.peer, peerId(`127.0.0.1:${frozenPort}`)));
    const [socket] = (await once(frozen, 'connection')) as [Socket];
    frozen.on('connection', (later) => later.destroy());
    socket.on('error', () => undefined).resume();
    await until(() => a.receiver.unreachablePeers.length > 0, 'the attempt timed out');
    // Writing fails only if the other end has closed the socket, not merely shut down its side.
    await until(() => {
      socket.write(Buffer.alloc(1));
      return socket.destroyed;
    }, 'the socket was closed');
  });

  it('keeps a connection on which only the transport responds', async () => {
    const limits = { silenceMaxMs: 300, echoAfterMs: 50 };
    await using a = await TransportHost.start({ limits });
    await using b = await TransportHost.start({ limits });
    // The receiving node accepts every message and never responds.
    const enough = (): boolean => b.receiver.messages.length >= 200;
    await heartbeatUntil(a, b.peer, enough);
    expect(a.receiver.unreachablePeers).toEqual([]);
  });

  it('drops appends above the buffer limit, reports the peer and still delivers a heartbeat', async () => {
    const limits = { bufferedBytesMax: 300_000, frameBytesMax: 50_000 };
    await using a = await TransportHost.start({ limits });
    const proxyPort = leasePort();
    const peer = peerId(`127.0.0.1:${proxyPort}`);
    await using b = await TransportHost.start({ peer });
    await using proxy = await TcpProxy.listen(proxyPort, () => b.port);
    await heartbeatUntil(a, peer, () => b.receiver.messages.length > 0);
    proxy.delay(100);
    const appends = Array.from({ length: 40 }, (_, at) => append(a.peer, peer, at + 1, 20_000));
    a.send(...appends, heartbeat(a.peer, peer, 77_777));
    await until(() => a.receiver.unreachablePeers.includes(peer), 'the overload was reported');
    expect(a.transport.counts().appendsDropped).toBeGreaterThan(20);
    await until(() => rounds(b.receiver).includes(77_777), 'the heartbeat arrived');
    // It overtook the appends that did not fit the first frame.
    const kinds = b.receiver.messages.map(({ message }) => message.type);
    const at = b.receiver.messages.findIndex(
      ({ message }) => message.type === 'heartbeatRequest' && message.round === 77_777,
    );
    const first = kinds.slice(0, at).filter((kind) => kind === 'appendRequest');
    expect(first.length).toBeLessThanOrEqual(2);
  });

  it('resolves host names', async () => {
    await using a = await TransportHost.start();
    const portOfB = leasePort();
    const peer = peerId(`localhost:${portOfB}`);
    await using b = await TransportHost.start({ port: portOfB, peer });
    await heartbeatUntil(a, peer, () => b.receiver.messages.length > 0);
    const nowhere = peerId(`no-such-host.invalid:${portOfB}`);
    await heartbeatUntil(a, nowhere, () => a.receiver.unreachablePeers.includes(nowhere));
  });

  it('delivers the last messages before close resolves', async () => {
    await using a = await TransportHost.start();
    await using b = await TransportHost.start();
    a.send(heartbeat(a.peer, b.peer));
    await until(() => b.receiver.messages.length === 1, 'the stream is open');
    // The second message waits behind the pending write of the first.
    a.transport.send([addressed(heartbeat(a.peer, b.peer))], true);
    a.transport.send([addressed(heartbeat(a.peer, b.peer))], true);
    await a.transport.close();
    expect(b.receiver.messages).toHaveLength(3);
  });

  it('closes cleanly while connection attempts are in progress', async () => {
    const logger = new RecordingLogger();
    const transport = new NetworkTransport({ clock: systemClock, logger });
    const receiver = new RecordingReceiver();
    const peer = peerId(`127.0.0.1:${leasePort()}`);
    const announcement = { incarnation: 'x' as never, formatVersionMin: 1, formatVersionMax: 1 };
    transport.register({ group: 'g', peer, announcement }, receiver);
    // Accepts connections and never responds.
    await using silent = createServer((socket) => socket.on('error', () => undefined).resume());
    const silentPort = leasePort();
    silent.listen(silentPort, '127.0.0.1');
    const closedPort = leasePort();
    for (const target of [
      `127.0.0.1:${closedPort}`,
      `127.0.0.1:${silentPort}`,
      'no-such-host.invalid:1',
    ]) {
      transport.send([addressed(heartbeat(peer, peerId(target)))]);
    }
    await until(() => receiver.unreachablePeers.length > 0, 'one attempt failed');
    await transport.close();
    const reported = receiver.unreachablePeers.length;
    transport.send([addressed(heartbeat(peer, peerId(`127.0.0.1:${closedPort}`)))]);
    const before = systemClock.now();
    await until(
      () => systemClock.now() > MonotonicMs(before + 300),
      'any leftover timer has fired',
    );
    expect(receiver.unreachablePeers).toHaveLength(reported);
  });
});

describe('NetworkTransport with a secret', () => {
  const secret = (own: string, ...others: readonly string[]): SharedSecret => ({
    current: () => own,
    accepts: (given) => [own, ...others].includes(given),
  });

  it.each([
    ['typical length', 'new', 'old'],
    ['maximum length', 'n'.repeat(1_024), 'o'.repeat(1_024)],
  ])('accepts servers that present it, also during rotation: %s', async (_, next, old) => {
    await using a = await TransportHost.start({ secret: secret(next, old) });
    await using b = await TransportHost.start({ secret: secret(old, next) });
    await heartbeatUntil(a, b.peer, () => b.receiver.messages.length > 0);
    await heartbeatUntil(b, a.peer, () => a.receiver.messages.length > 0);
  });

  it.each([
    ['no secret', undefined],
    ['a wrong secret', secret('other')],
  ])('rejects a server with %s, and both sides log it once', async (_name, theirs) => {
    // Speeds up the clock, so that rate limiting alone would not suppress repeated log lines.
    const clock = { ...systemClock, now: () => MonotonicMs(1_000 * performance.now()) };
    await using a = await TransportHost.start({
      clock,
      ...(theirs !== undefined && { secret: theirs }),
    });
    await using b = await TransportHost.start({ secret: secret('right') });
    await heartbeatUntil(a, b.peer, () => (a.transport.counts().disconnected ?? 0) > 4);
    expect(b.receiver.messages).toEqual([]);
    expect(b.receiver.announcements).toEqual([]);
    expect(a.logger.lines).toEqual([
      expect.stringMatching(/^warn no connection to a server: authentication failed/),
    ]);
    expect(b.logger.lines).toEqual([
      expect.stringMatching(/^warn denied a call: authentication failed/),
    ]);
  });

  it('serves no snapshot files to a caller without it', async () => {
    await using b = await TransportHost.start({ secret: secret('right') });
    await using a = await TransportHost.start();
    const from = { group: 'g', local: a.peer, peer: b.peer, copyId: 'c' };
    const copy = a.transport.openCopy(from);
    const { signal } = new AbortController();
    await expect(copy.list(signal)).rejects.toMatchObject({ code: 'EACCES' });
    const read = copy.read('file', 0, { bytesMax: 10, signal });
    await expect(read).rejects.toMatchObject({ code: 'EACCES' });
    copy.close();
    await using c = await TransportHost.start({ secret: secret('right') });
    const authenticated = c.transport.openCopy({ ...from, local: c.peer });
    await expect(authenticated.list(signal)).rejects.toMatchObject({ code: 'ENOENT' });
    authenticated.close();
  });

  it("falls back to a peer's source address while its name does not resolve", async () => {
    const portOfB = leasePort();
    const peer = peerId(`moved.invalid:${portOfB}`);
    await using a = await TransportHost.start({ secret: secret('right') });
    await using b = await TransportHost.start({ port: portOfB, peer, secret: secret('right') });
    await heartbeatUntil(a, b.peer, () => (a.transport.counts().disconnected ?? 0) > 0);
    expect(b.receiver.messages).toEqual([]);
    await heartbeatUntil(b, a.peer, () => a.receiver.messages.length > 0);
    await heartbeatUntil(a, b.peer, () => b.receiver.messages.length > 0);
  });

  it('does not trust the source address of a peer without a shared secret', async () => {
    const portOfB = leasePort();
    const peer = peerId(`moved.invalid:${portOfB}`);
    await using a = await TransportHost.start();
    await using b = await TransportHost.start({ port: portOfB, peer });
    await heartbeatUntil(b, a.peer, () => a.receiver.messages.length > 0);
    await heartbeatUntil(a, b.peer, () => (a.transport.counts().disconnected ?? 0) > 2);
    expect(b.receiver.messages).toEqual([]);
  });
});
