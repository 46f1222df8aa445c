import { afterEach, describe, expect, it } from '@jest/globals';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { CallerMemory } from '../../../../../server/ports/resources/caller-memory.ts';
import { leaderSender } from '../../../../support/counters/leader-sender.ts';
import { type RespPortLimits, RespPort } from '../../../../../server/ports/resp/resp-port.ts';
import { newRespStats } from '../../../../../server/ports/resp/stats.ts';
import { HandshakeQueue } from '../../../../../server/ports/tls/handshake-queue.ts';
import { ManualClock } from '../../../../support/manual-clock.ts';
import { serverFacts } from '../../../../support/resp/server-facts.ts';
import { usersWith } from '../../../../support/processes/users.ts';
import { until } from '../../../../../scripts/until.ts';
import { Calls } from '../../../../../server/ports/calls/calls.ts';

const PONG = '+PONG\r\n';
const cleanups: (() => unknown)[] = [];

afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

class Client {
  readonly socket: Socket;
  readonly closed: Promise<unknown>;
  received = '';

  constructor(port: number) {
    this.socket = connect(port, '127.0.0.1').on('error', () => undefined);
    this.socket.on('data', (chunk: Buffer) => (this.received += chunk.toString()));
    this.closed = new Promise((resolve) => this.socket.once('close', resolve));
    cleanups.push(() => this.socket.destroy());
  }

  /** Returns the reply, or what has arrived before the connection was closed. */
  async ask(command: string): Promise<string> {
    this.received = '';
    this.socket.write(`${command}\r\n`);
    await until(() => this.received.endsWith('\n') || this.socket.closed);
    return this.received;
  }
}

/** Opens a port on a real socket. Its calls never complete, and WAIT throws. */
async function open(
  { callerBytes, ...limits }: Partial<RespPortLimits> & { callerBytes?: number },
  password?: string,
) {
  const clock = new ManualClock();
  const stats = newRespStats();
  const log: string[] = [];
  const sender = leaderSender(clock, {});
  const facts = serverFacts({
    quorumSize: () => {
      throw new Error('a bug');
    },
  });
  const port = new RespPort({
    clock,
    stats,
    input: { arrivalOf: Math.floor },
    tls: undefined,
    handshakes: new HandshakeQueue(clock),
    memory: new CallerMemory(callerBytes),
    onUnsupported: () => undefined,
    onWrongPassword: (address) => log.push(`wrong password: ${address}`),
    senderOf: () => sender,
    users: await usersWith(
      clock,
      password === undefined ? undefined : [{ name: 'default', password }],
    ),
    serverOf: () => facts,
    calls: new Calls(),
    limits: {
      connectionsMax: 100,
      connectionsSetting: '--resp_connections_max',
      affordable: () => Infinity,
      authenticationTimeoutMs: 10_000,
      ...limits,
    },
    onRejected: (reason, _address, detail) => log.push(`${reason}: ${detail}`),
    onUnencrypted: () => undefined,
  });
  const number = await port.listen('127.0.0.1', 0);
  cleanups.push(() => Promise.all([port.close(10), clock.advance(10)]));
  const client = async (): Promise<Client> => {
    const created = new Client(number);
    await once(created.socket, 'connect');
    return created;
  };
  return { port, clock, stats, log, client };
}

describe('the RESP port', () => {
  it('rejects a client above the limit until another has left', async () => {
    const { client, stats, log } = await open({ connectionsMax: 1 });
    const first = await client();
    expect(await first.ask('PING')).toBe(PONG);
    const second = await client();
    await second.closed;
    expect(second.received).toBe('-ERR max number of clients reached\r\n');
    expect(log).toEqual([expect.stringContaining('--resp_connections_max')]);
    first.socket.end();
    await until(() => stats.connections === 0);
    expect(await (await client()).ask('PING')).toBe(PONG);
  });

  it('replaces and times out only connections without the password', async () => {
    const { client, clock } = await open({ connectionsMax: 2 }, 'pw');
    const known = await client();
    await known.ask('AUTH pw');
    const replaced = await client();
    await replaced.ask('PING');
    const late = await client();
    await replaced.closed;
    expect(await late.ask('PING')).toMatch(/^-NOAUTH/);
    await clock.advance(10_000, 10_000);
    await late.closed;
    expect(await known.ask('PING')).toBe(PONG);
  });

  it('makes an address wait after many wrong passwords, and then admits a valid one', async () => {
    const { client, clock, stats } = await open({}, 'pw');
    const guessers = await Promise.all(Array.from({ length: 10 }, client));
    for (const { socket } of guessers) socket.write('AUTH guess\r\n'.repeat(100));
    await until(() => stats.wrongPasswords === 21);
    const valid = await client();
    valid.socket.write('AUTH pw\r\n');
    // The clock stands still while a password is hashed, so a slow machine causes no timeout.
    for (let guesses = 22; guesses <= 30; guesses++) {
      await clock.advance(100, 100);
      await until(() => stats.wrongPasswords === guesses);
    }
    expect(valid.received).toBe('');
    await clock.advance(100, 100);
    await until(() => valid.received !== '');
    expect([stats.wrongPasswords, valid.received]).toEqual([30, '+OK\r\n']);
  });

  it('leaves descriptors free, and closes the newest connections if there are fewer', async () => {
    let affordable = 4;
    const { port, client } = await open({ affordable: () => affordable });
    const [oldest, second, third] = [await client(), await client(), await client()];
    await (
      await client()
    ).closed;
    expect(await third.ask('PING')).toBe(PONG);
    affordable = 2;
    port.enforceLimits();
    await Promise.all([second.closed, third.closed]);
    expect(await oldest.ask('PING')).toBe(PONG);
  });

  it.each([
    ['part of a request', (bytes: number) => `*2\r\n$4\r\nECHO\r\n$99999\r\n${'a'.repeat(bytes)}`],
    ['a transaction', (bytes: number) => `MULTI\r\nECHO ${'a'.repeat(bytes / 2)}\r\n`],
  ])('closes the connection that holds the most memory for %s', async (_what, input) => {
    const { port, client, stats } = await open({ callerBytes: 100_000 });
    const [large, small, idle] = [await client(), await client(), await client()];
    await idle.ask(`ECHO ${'a'.repeat(60_000)}`);
    large.socket.write(input(70_000));
    small.socket.write(input(40_000));
    await until(() => {
      port.enforceLimits();
      return large.socket.closed;
    });
    expect(stats.rejected.memory).toBe(1);
    expect(await idle.ask('PING')).toBe(PONG);
  });

  it('does not wait forever for a dismissed client that does not read', async () => {
    const { port, client, clock, stats } = await open({});
    const { socket } = await client();
    const command = `*2\r\n$4\r\nECHO\r\n$1000000\r\n${'a'.repeat(1_000_000)}\r\n`;
    await new Promise((resolve) => socket.pause().write(command.repeat(24), resolve));
    port.dismissClients();
    await clock.advance(40_000, 1_000);
    await until(() => stats.connections === 0);
    expect(port.isExecuting).toBe(false);
  });

  it('closes a connection whose replies stay unread', async () => {
    const { port, client, clock, stats, log } = await open({});
    const { socket } = await client();
    const command = `*2\r\n$4\r\nECHO\r\n$1000000\r\n${'a'.repeat(1_000_000)}\r\n`;
    await new Promise((resolve) => socket.pause().write(command.repeat(24), resolve));
    while (stats.connections > 0) {
      await clock.advance(30_000, 30_000);
      port.enforceLimits();
      await pause(2);
    }
    expect(log).toEqual([expect.stringContaining('has not read its replies')]);
  });

  it('rejects a long client name, which each CLIENT GETNAME would repeat', async () => {
    const caller = await (await open({})).client();
    expect(await caller.ask(`CLIENT SETNAME ${'a'.repeat(1_025)}`)).toContain('at most 1024 bytes');
    expect(await caller.ask(`HELLO 2 SETNAME ${'a'.repeat(1_025)}`)).toContain(
      'at most 1024 bytes',
    );
  });

  it('closes only the connection whose command throws', async () => {
    const { client, log } = await open({});
    const [unlucky, other] = [await client(), await client()];
    expect(await unlucky.ask('WAIT 1 0')).toBe('');
    expect(log).toEqual([expect.stringMatching(/^bug: Error: a bug/)]);
    expect(await other.ask('PING')).toBe(PONG);
  });
});
