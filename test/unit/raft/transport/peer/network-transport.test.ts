import { describe, expect, it } from '@jest/globals';
import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { Incarnation, MonotonicMs } from '../../../../../common/model/ids.ts';
import { systemClock } from '../../../../../server/raft/clock/clock.ts';
import { NetworkTransport } from '../../../../../server/raft/transport/peer/network-transport.ts';
import type { SharedSecret } from '../../../../../server/raft/transport/shared-secret.ts';
import { TcpProxy } from '../../../../support/network/tcp-proxy.ts';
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
} from '../../../../support/raft/transport-host.ts';
import { until } from '../../../../../scripts/until.ts';

const REJECTIONS = [
  'clusterMismatch',
  'lineageMismatch',
  'incarnationMismatch',
  'notActive',
] as const;

describe('NetworkTransport between two servers', () => {
  it('announces each side to the other in the handshake', async () => {
    await using a = await TransportHost.start({ port: 21010, formatVersions: [1, 3] });
    await using b = await TransportHost.start({ port: 21011, formatVersions: [2, 4] });
    a.send(heartbeat(a.peer, b.peer));
    await until(
      () => a.receiver.announcements.length > 0 && b.receiver.announcements.length > 0,
      'both were announced',
    );
    expect(a.receiver.announcements).toEqual([
      {
        peer: b.peer,
        announcement: { incarnation: 'disk-21011', formatVersionMin: 2, formatVersionMax: 4 },
      },
    ]);
    expect(b.receiver.announcements[0]?.announcement).toEqual({
      incarnation: 'disk-21010',
      formatVersionMin: 1,
      formatVersionMax: 3,
    });
  });

  it('announces a node that registers later over the open connection', async () => {
    await using a = await TransportHost.start({ port: 21012 });
    await using b = await TransportHost.start({ port: 21013 });
    a.send(heartbeat(a.peer, b.peer));
    await until(() => a.receiver.announcements.length > 0, 'the handshake completed');
    const late = new RecordingReceiver();
    const announcement = { incarnation: 'x' as never, formatVersionMin: 1, formatVersionMax: 1 };
    const peer = peerId('127.0.0.1:21013:1');
    const unregister = b.transport.register({ group: 'g', peer, announcement }, late);
    await until(
      () => a.receiver.announcements.some((each) => each.peer === peer),
      'the late node was announced',
    );
    unregister();
  });

  it('rejects a server without a common format version, and both sides log why', async () => {
    await using a = await TransportHost.start({ port: 21014, formatVersions: [1, 1] });
    await using b = await TransportHost.start({ port: 21015, formatVersions: [2, 3] });
    a.send(heartbeat(a.peer, b.peer));
    await until(() => a.receiver.unreachablePeers.length > 0, 'the connection was rejected');
    expect(b.receiver.messages).toEqual([]);
    const why = /format versions .* cannot be combined with ours, .*: upgrade the older server/;
    expect(a.logger.lines.some((line) => why.test(line))).toBe(true);
    await until(() => b.logger.lines.some((line) => why.test(line)), 'the other side logged it');
  });

  it('delivers appends and heartbeats in order', async () => {
    await using a = await TransportHost.start({ port: 21016 });
    await using b = await TransportHost.start({ port: 21017 });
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
    await using a = await TransportHost.start({ port: 21018 });
    await using b = await TransportHost.start({ port: 21019 });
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
    await using a = await TransportHost.start({ port: 21072 });
    await using b = await TransportHost.start({ port: 21073 });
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
    await using a = await TransportHost.start({ port: 21020 });
    await using b = await TransportHost.start({ port: 21021 });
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
    const a = await TransportHost.start({ port: 21027 });
    await using b = await TransportHost.start({ port: 21028 });
    await heartbeatUntil(a, b.peer, () => b.receiver.messages.length > 0);
    expect(b.receiver.disconnectedPeers).toEqual([]);
    await a.kill();
    await until(() => b.receiver.disconnectedPeers.length > 0, 'the leader was reported');
    expect(b.receiver.disconnectedPeers).toEqual([a.peer]);
  });

  it('reports a dead leader behind a proxy that still accepts connections', async () => {
    const a = await TransportHost.start({ port: 21042, peer: peerId('127.0.0.1:21043') });
    await using proxy = await TcpProxy.listen(21043, () => 21042);
    await using b = await TransportHost.start({ port: 21044 });
    await heartbeatUntil(a, b.peer, () => b.receiver.messages.length > 0);
    await a.kill();
    await until(() => b.receiver.disconnectedPeers.length > 0, 'the leader was reported');
    expect(proxy.connections).toBe(1);
  });

  it('does not report a leader that responds to the probe after a cut', async () => {
    const limits = { connectTimeoutMs: 20_000 };
    await using a = await TransportHost.start({ port: 21045, peer: peerId('127.0.0.1:21046') });
    await using toA = await TcpProxy.listen(21046, () => 21045);
    const peer = peerId('127.0.0.1:21048');
    await using b = await TransportHost.start({ port: 21047, peer, limits });
    await using toB = await TcpProxy.listen(21048, () => 21047);
    await heartbeatUntil(a, b.peer, () => b.receiver.messages.length > 0);
    toB.cut();
    await until(() => toA.connections === 1 && toA.openConnections === 0, 'the probe has ended');
    expect(b.receiver.disconnectedPeers).toEqual([]);
  });

  it('does not probe a peer that is not the leader of a local node', async () => {
    await using a = await TransportHost.start({ port: 21074, peer: peerId('127.0.0.1:21075') });
    await using toA = await TcpProxy.listen(21075, () => 21074);
    const peer = peerId('127.0.0.1:21077');
    await using b = await TransportHost.start({ port: 21076, peer });
    await using toB = await TcpProxy.listen(21077, () => 21076);
    b.receiver.isFollower = false;
    await heartbeatUntil(a, b.peer, () => b.receiver.messages.length > 0);
    toB.reset();
    await heartbeatUntil(a, b.peer, () => a.transport.counts().connected === 2);
    expect(toA.connections).toBe(0);
  });

  it('drops a response if there was no request', async () => {
    await using a = await TransportHost.start({ port: 21022 });
    await using b = await TransportHost.start({ port: 21023 });
    b.send(heartbeatResponse(b.peer, a.peer));
    expect(b.transport.counts().responsesDropped).toBe(1);
    expect(a.receiver.messages).toEqual([]);
  });

  it('carries several groups over one connection', async () => {
    await using a = await TransportHost.start({ port: 21024 });
    await using b = await TransportHost.start({ port: 21025 });
    await using proxy = await TcpProxy.listen(21026, () => 21025);
    const other = new RecordingReceiver();
    const announcement = { incarnation: 'x' as never, formatVersionMin: 1, formatVersionMax: 1 };
    const peer = peerId('127.0.0.1:21026');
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
    const port = 21030 + 2 * REJECTIONS.indexOf(reason);
    await using a = await TransportHost.start({ port });
    await using b = await TransportHost.start({ port: port + 1 });
    b.receiver.rejection = reason;
    a.send(heartbeat(a.peer, b.peer));
    await until(() => (a.transport.counts().rejectedByPeer ?? 0) > 0, 'the rejection arrived');
    expect(a.logger.lines.join('\n')).toContain(`warn a peer rejected our messages: ${reason}`);
    expect(b.logger.lines.join('\n')).toContain(`warn rejected messages from a peer: ${reason}`);
  });

  it('reports an unknown group or peer to the sender', async () => {
    await using a = await TransportHost.start({ port: 21038 });
    await using b = await TransportHost.start({ port: 21039 });
    a.transport.send([addressed(heartbeat(a.peer, b.peer), 'elsewhere')]);
    a.send(heartbeat(a.peer, peerId('127.0.0.1:21039:5')));
    await until(() => (a.transport.counts().rejectedByPeer ?? 0) === 2, 'both rejections arrived');
    expect(a.logger.lines).toContain('warn a peer rejected our messages: unknownGroup');
  });

  it('drops the messages for a node that has stopped without a warning', async () => {
    await using a = await TransportHost.start({ port: 21038 });
    await using b = await TransportHost.start({ port: 21039 });
    b.stopNode();
    a.send(heartbeat(a.peer, b.peer));
    // The rejection of a later message shows that the first one has arrived.
    a.transport.send([addressed(heartbeat(a.peer, b.peer), 'elsewhere')]);
    await until(() => a.transport.counts().rejectedByPeer !== undefined, 'a rejection arrives');
    expect(b.transport.counts().rejectedByUs).toBe(1);
  });

  it('logs a repeated rejection once and counts every occurrence', async () => {
    await using a = await TransportHost.start({ port: 21040 });
    await using b = await TransportHost.start({ port: 21041 });
    b.receiver.rejection = 'lineageMismatch';
    await heartbeatUntil(a, b.peer, () => (a.transport.counts().rejectedByPeer ?? 0) >= 20);
    const lines = a.logger.lines.filter((line) => line.includes('rejected our messages'));
    expect(lines).toHaveLength(1);
  });
});

describe('NetworkTransport when the network fails', () => {
  it('reports an unreachable peer and connects once it starts', async () => {
    await using a = await TransportHost.start({ port: 21050 });
    const peer = peerId('127.0.0.1:21051');
    a.send(heartbeat(a.peer, peer));
    await until(() => a.receiver.unreachablePeers.length > 0, 'unreachable was reported');
    expect(a.receiver.unreachablePeers[0]).toBe(peer);
    await using b = await TransportHost.start({ port: 21051 });
    await heartbeatUntil(a, peer, () => b.receiver.messages.length > 0);
  });

  it("rejects a different server that listens at the peer's address", async () => {
    const port = 21_096;
    await using a = await TransportHost.start({ port: 21_095 });
    await using other = await TransportHost.start({ port, peer: peerId('127.0.0.1:21097') });
    const peer = peerId(`127.0.0.1:${port}`);
    a.send(heartbeat(a.peer, peer));
    await until(() => a.receiver.unreachablePeers.includes(peer), 'the peer was reported');
    expect(a.logger.lines).toContain(
      'warn cannot use a server: the address leads to 127.0.0.1:21097',
    );
    expect(other.receiver.messages).toEqual([]);
  });

  it('delivers a message that was queued while disconnected', async () => {
    await using a = await TransportHost.start({ port: 21052 });
    const peer = peerId('127.0.0.1:21053');
    a.send(heartbeat(a.peer, peer, 1));
    await until(() => a.receiver.unreachablePeers.length > 0, 'unreachable was reported');
    // Sent during the backoff before the next connection attempt.
    a.send(heartbeat(a.peer, peer, 42));
    await using b = await TransportHost.start({ port: 21053 });
    await until(() => rounds(b.receiver).includes(42), 'the queued heartbeat arrived');
  });

  it('reconnects after the peer was killed and restarted', async () => {
    await using a = await TransportHost.start({ port: 21054 });
    const first = await TransportHost.start({ port: 21055 });
    await heartbeatUntil(a, first.peer, () => first.receiver.messages.length > 0);
    await first.kill();
    await until(() => a.receiver.unreachablePeers.includes(first.peer), 'the break was reported');
    await using second = await TransportHost.start({ port: 21055 });
    await heartbeatUntil(a, second.peer, () => second.receiver.messages.length > 0);
  });

  it('reconnects after resets, cuts and half-open connections, without leaking any', async () => {
    await using a = await TransportHost.start({ port: 21056, limits: { silenceMaxMs: 200 } });
    const peer = peerId('127.0.0.1:21058');
    await using b = await TransportHost.start({ port: 21057, peer });
    await using proxy = await TcpProxy.listen(21058, () => 21057);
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
    await using a = await TransportHost.start({ port: 21060, limits: { connectTimeoutMs: 100 } });
    const peer = peerId('127.0.0.1:21062');
    await using b = await TransportHost.start({ port: 21061, peer });
    await using proxy = await TcpProxy.listen(21062, () => 21061);
    proxy.block('toTarget', 'toClient');
    await heartbeatUntil(a, peer, () => a.receiver.unreachablePeers.length >= 2);
    expect(a.logger.lines.join()).toContain('no connection within 100 ms');
    proxy.restore();
    await heartbeatUntil(a, peer, () => b.receiver.messages.length > 0);
  });

  it('closes the socket of an attempt that has timed out', async () => {
    await using a = await TransportHost.start({ port: 21104, limits: { connectTimeoutMs: 500 } });
    // Like a frozen process: the kernel accepts the connection, and nothing is ever sent or closed.
    await using frozen = createServer({ allowHalfOpen: true }).listen(21105, '127.0.0.1');
    a.send(heartbeat(a.peer, peerId('127.0.0.1:21105')));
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
    await using a = await TransportHost.start({ port: 21063, limits });
    await using b = await TransportHost.start({ port: 21064, limits });
    // The receiving node accepts every message and never responds.
    const enough = (): boolean => b.receiver.messages.length >= 200;
    await heartbeatUntil(a, b.peer, enough);
    expect(a.receiver.unreachablePeers).toEqual([]);
  });

  it('drops appends above the buffer limit, reports the peer and still delivers a heartbeat', async () => {
    const limits = { bufferedBytesMax: 300_000, frameBytesMax: 50_000 };
    await using a = await TransportHost.start({ port: 21065, limits });
    const peer = peerId('127.0.0.1:21067');
    await using b = await TransportHost.start({ port: 21066, peer });
    await using proxy = await TcpProxy.listen(21067, () => 21066);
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
    await using a = await TransportHost.start({ port: 21068 });
    const peer = peerId('localhost:21069');
    await using b = await TransportHost.start({ port: 21069, peer });
    await heartbeatUntil(a, peer, () => b.receiver.messages.length > 0);
    const nowhere = peerId('no-such-host.invalid:21069');
    await heartbeatUntil(a, nowhere, () => a.receiver.unreachablePeers.includes(nowhere));
  });

  it('delivers the last messages before close resolves', async () => {
    await using a = await TransportHost.start({ port: 21106 });
    await using b = await TransportHost.start({ port: 21107 });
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
    const peer = peerId('127.0.0.1:21070');
    const announcement = { incarnation: 'x' as never, formatVersionMin: 1, formatVersionMax: 1 };
    transport.register({ group: 'g', peer, announcement }, receiver);
    // Accepts connections and never responds.
    await using silent = createServer((socket) => socket.on('error', () => undefined).resume());
    silent.listen(21072, '127.0.0.1');
    for (const target of ['127.0.0.1:21071', '127.0.0.1:21072', 'no-such-host.invalid:1']) {
      transport.send([addressed(heartbeat(peer, peerId(target)))]);
    }
    await until(() => receiver.unreachablePeers.length > 0, 'one attempt failed');
    await transport.close();
    const reported = receiver.unreachablePeers.length;
    transport.send([addressed(heartbeat(peer, peerId('127.0.0.1:21071')))]);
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
    await using a = await TransportHost.start({ port: 21090, secret: secret(next, old) });
    await using b = await TransportHost.start({ port: 21091, secret: secret(old, next) });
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
      port: 21092,
      clock,
      ...(theirs !== undefined && { secret: theirs }),
    });
    await using b = await TransportHost.start({ port: 21093, secret: secret('right') });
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
    await using b = await TransportHost.start({ port: 21094, secret: secret('right') });
    await using a = await TransportHost.start({ port: 21095 });
    const from = { group: 'g', local: a.peer, peer: b.peer, copyId: 'c' };
    const copy = a.transport.openCopy(from);
    const { signal } = new AbortController();
    await expect(copy.list(signal)).rejects.toMatchObject({ code: 'EACCES' });
    const read = copy.read('file', 0, { bytesMax: 10, signal });
    await expect(read).rejects.toMatchObject({ code: 'EACCES' });
    copy.close();
    await using c = await TransportHost.start({ port: 21096, secret: secret('right') });
    const authenticated = c.transport.openCopy({ ...from, local: c.peer });
    await expect(authenticated.list(signal)).rejects.toMatchObject({ code: 'ENOENT' });
    authenticated.close();
  });

  it("falls back to a peer's source address while its name does not resolve", async () => {
    const peer = peerId('moved.invalid:21098');
    await using a = await TransportHost.start({ port: 21097, secret: secret('right') });
    await using b = await TransportHost.start({ port: 21098, peer, secret: secret('right') });
    await heartbeatUntil(a, b.peer, () => (a.transport.counts().disconnected ?? 0) > 0);
    expect(b.receiver.messages).toEqual([]);
    await heartbeatUntil(b, a.peer, () => a.receiver.messages.length > 0);
    await heartbeatUntil(a, b.peer, () => b.receiver.messages.length > 0);
  });

  it('does not trust the source address of a peer without a shared secret', async () => {
    const peer = peerId('moved.invalid:21100');
    await using a = await TransportHost.start({ port: 21099 });
    await using b = await TransportHost.start({ port: 21100, peer });
    await heartbeatUntil(b, a.peer, () => a.receiver.messages.length > 0);
    await heartbeatUntil(a, b.peer, () => (a.transport.counts().disconnected ?? 0) > 2);
    expect(b.receiver.messages).toEqual([]);
  });
});
