import { describe, expect, it } from '@jest/globals';
import { Duplex } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import type { ResultColumns } from '../../../../../common/counters/results.ts';
import { decodeRows } from '../../../../../common/counters/row-reader.ts';
import type { Rows } from '../../../../../common/counters/rows.ts';
import { exhausted, type Failure } from '../../../../../common/counters/failure.ts';
import type { Call, CounterService } from '../../../../../common/counters/service.ts';
import { AtomicState } from '../../../../../server/atomic/state/atomic-state.ts';
import { Results } from '../../../../../server/atomic/state/results.ts';
import type { ConnectionContext } from '../../../../../server/ports/resp/connection-context.ts';
import { Connection } from '../../../../../server/ports/resp/connection.ts';
import { newRespStats } from '../../../../../server/ports/resp/stats.ts';
import { leaderSender } from '../../../../support/counters/leader-sender.ts';
import { CallerMemory } from '../../../../../server/ports/resources/caller-memory.ts';
import { Users } from '../../../../../server/ports/access/users.ts';
import { PLAINTEXT_CALLER } from '../../../../../server/ports/tls/caller-role.ts';
import { TurnQueue, TurnQueues } from '../../../../../common/scheduling/turn-queue.ts';
import { ManualClock, settled } from '../../../../support/manual-clock.ts';
import { serverFacts } from '../../../../support/resp/server-facts.ts';
import { defaultOf, inDefault } from '../../../../support/counters/default-keyspace.ts';
import { withoutPauses } from '../../../../support/counters/without-pauses.ts';
import { Calls } from '../../../../../server/ports/calls/calls.ts';

const BARRIER = 'write get';
const SETTINGS = {
  memoryBudgetBytes: 1 << 30,
  requestWindowMs: 1,
  requestBytesMax: 1,
  keyspaceLimits: new Map(),
};

type ServiceCall = Call<ResultColumns> & { readonly kind: string; readonly rows: Rows };

/** Connections to a leader whose calls complete only when the test says so. */
class Server {
  readonly clock = new ManualClock();
  readonly calls: ServiceCall[] = [];
  readonly context: ConnectionContext;
  readonly #state = new AtomicState();

  constructor(batchBytesMax = Infinity) {
    const { clock } = this;
    withoutPauses(this.#state.configure({ low: 1, high: 2 }, SETTINGS));
    const service: Partial<CounterService> = {
      write: (call) => this.calls.push({ ...call, kind: 'write', rows: call.batch.rows }),
      read: (call) => this.calls.push({ ...call, kind: 'read' }),
      list: (call) => {
        call.succeeded(defaultOf(this.#state).list(call));
      },
    };
    const sender = leaderSender(clock, service, { batchBytesMax });
    const facts = serverFacts();
    const turns = new TurnQueues(clock);
    const limits = { memory: new CallerMemory(), users: new Users(clock) };
    this.context = {
      senderOf: () => sender,
      clock,
      serverOf: () => facts,
      calls: new Calls(),
      turns,
      input: { arrivalOf: Math.floor },
      ...limits,
      stats: newRespStats(),
      onRejected: (reason, _address, detail) => {
        if (reason === 'bug') throw new Error(detail);
      },
      onWrongPassword: () => undefined,
      onUnsupported: () => undefined,
    };
  }

  /** Describes the calls in flight, such as `write add get`. */
  inFlight(): string[] {
    return this.calls.map(({ kind, rows }) =>
      [kind, ...decodeRows(rows).map(({ type }) => type)].join(' '),
    );
  }

  /** Executes the oldest call. */
  async commit(): Promise<void> {
    const { rows, succeeded } = this.#oldest();
    const results = new Results(rows.count);
    withoutPauses(this.#state.applyWrites(inDefault([{ rows }]), 1, results));
    succeeded(results);
    await settled();
  }

  async commitAll(): Promise<void> {
    while (this.calls.length > 0) await this.commit();
  }

  async fail(failure: Failure): Promise<void> {
    this.#oldest().failed(failure);
    await settled();
  }

  /** Lets the deadlines of the calls in flight pass. */
  async timeOut(): Promise<void> {
    this.calls.length = 0;
    await this.clock.advance(2_900, 100);
  }

  #oldest(): ServiceCall {
    const call = this.calls.shift();
    if (call === undefined) throw new Error('no call is in flight');
    return call;
  }
}

/** The client's end of a connection. */
class Client {
  readonly socket: Duplex;
  readonly connection: Connection;
  #received = '';
  #isReading = true;
  #finishWrite: (() => void) | undefined;

  constructor(server: Server) {
    this.socket = new Duplex({
      read: () => undefined,
      write: (chunk: Buffer, _encoding, done) => {
        this.#received += chunk.toString('latin1');
        if (this.#isReading) done();
        else this.#finishWrite = done;
      },
    });
    this.connection = new Connection(this.socket, 1, server.context, PLAINTEXT_CALLER);
  }

  write(...commands: string[]): void {
    this.socket.push(Buffer.from(commands.map((command) => `${command}\r\n`).join('')));
  }

  async send(...commands: string[]): Promise<void> {
    this.write(...commands);
    await settled();
  }

  /** Returns the lines that have arrived since the last call. */
  lines(): string[] {
    const lines = this.#received.split('\r\n').slice(0, -1);
    this.#received = '';
    return lines;
  }

  stopReading(): void {
    this.#isReading = false;
  }

  async resumeReading(): Promise<void> {
    this.#isReading = true;
    this.#finishWrite?.();
    await settled();
  }
}

function connected(): { server: Server; client: Client } {
  const server = new Server();
  return { server, client: new Client(server) };
}

const NOT_APPLIED = expect.stringMatching(/^-ERR not applied: /);
const UNKNOWN = expect.stringMatching(/^-ERR outcome unknown: /);

describe('order', () => {
  it('sends the reads of a pipeline with writes through the log', async () => {
    const { server, client } = connected();
    await client.send('GET k', 'INCR k', 'PING', 'GET k');
    expect(server.inFlight()).toEqual(['write get add get']);
    await server.commit();
    expect(client.lines()).toEqual(['$-1', ':1', '+PONG', '$1', '1']);
  });

  it('keeps one batch of a connection in flight', async () => {
    const { server, client } = connected();
    await client.send('INCR k');
    await client.send('PING', 'GET k');
    expect([server.inFlight(), client.lines()]).toEqual([['write add'], []]);
    await server.commit();
    await server.clock.advance(20);
    expect([server.inFlight(), client.lines()]).toEqual([['read get'], [':1', '+PONG']]);
  });

  it('starts a scan only after the earlier writes', async () => {
    const { server, client } = connected();
    await client.send('INCR k', 'SCAN 0', 'DEL k');
    await server.commitAll();
    expect(client.lines()).toEqual([':1', '*2', '$1', '0', '*1', '$1', 'k', ':1']);
  });

  it('replies to a transaction with one write', async () => {
    const { server, client } = connected();
    await client.send('MULTI', 'INCR k', 'EXEC');
    expect(client.lines()).toEqual([]);
    await server.commit();
    await server.clock.advance(20);
    expect(client.lines()).toEqual(['+OK', '+QUEUED', '*1', ':1']);
  });

  it('reads under the lease, if the leader has one', async () => {
    const { server, client } = connected();
    await client.send('GET k');
    expect(server.calls).toMatchObject([{ consistency: 'lease' }]);
  });

  it('replies to MULTI and the queued commands before a slow commit', async () => {
    const { server, client } = connected();
    await client.send('MULTI', 'INCR k', 'EXEC');
    await server.clock.advance(20);
    expect(client.lines()).toEqual(['+OK', '+QUEUED']);
    await server.commit();
    expect(client.lines()).toEqual(['*1', ':1']);
  });

  it('encodes each reply in the protocol that applied to its command', async () => {
    const { server, client } = connected();
    await client.send('GET k', 'HELLO 3', 'GET k');
    await server.commit();
    const lines = client.lines();
    expect([lines[0], lines.at(-1)]).toEqual(['$-1', '_']);
  });

  it('replies to the commands before malformed input, and then closes', async () => {
    const { server, client } = connected();
    await client.send('INCR k', '*x', 'INCR k');
    await server.commit();
    expect(client.lines()).toEqual([':1', '-ERR Protocol error: invalid multibulk length']);
    expect([server.inFlight(), client.socket.writableEnded]).toEqual([[], true]);
  });
});

describe('timeouts', () => {
  it.each(['SET k 5', 'GET k', 'SCAN 0'])(
    'commits a barrier between an unknown outcome and %s',
    async (command) => {
      const { server, client } = connected();
      await client.send('INCR k');
      await server.timeOut();
      await client.send(command);
      expect([server.inFlight(), client.lines()]).toEqual([[BARRIER], [UNKNOWN]]);
      await server.commitAll();
      expect(client.lines()).not.toEqual([]);
      await client.send('INCR k');
      expect(server.inFlight()).toEqual(['write add']);
    },
  );

  it('reports commands as not applied until a barrier succeeds', async () => {
    const { server, client } = connected();
    await client.send('INCR k');
    await server.timeOut();
    await client.send('INCR k');
    await server.timeOut();
    await client.send('INCR k');
    expect([server.inFlight(), client.lines()]).toEqual([[BARRIER], [UNKNOWN, NOT_APPLIED]]);
  });

  it('needs no barrier after a write that was not proposed', async () => {
    const { server, client } = connected();
    await client.send('INCR k');
    await server.fail(exhausted('ENOSPC', 'the disk is full'));
    await client.send('INCR k');
    expect([server.inFlight(), client.lines()]).toEqual([['write add'], [NOT_APPLIED]]);
  });

  it('counts the timeout from the arrival of each command', async () => {
    const { server, client } = connected();
    await client.send('INCR k');
    await server.clock.advance(1_000, 1_000);
    await client.send('INCR k');
    await server.clock.advance(1_000, 1_000);
    await client.send('INCR k');
    await server.commit();
    expect(server.calls.map(({ deadline }) => deadline)).toEqual([3_800]);
    await server.commit();
    expect(server.calls.map(({ deadline }) => deadline)).toEqual([4_800]);
  });

  it('does not send a write whose deadline is about to pass', async () => {
    const { server, client } = connected();
    await client.send('INCR k');
    await client.send('INCR k');
    await server.clock.advance(2_790, 2_790);
    await server.commit();
    expect([server.inFlight(), client.lines()]).toEqual([[], [':1', NOT_APPLIED]]);
  });

  it('does not time out a very long pipeline while it gets results', async () => {
    const { server, client } = connected();
    const commands = Array.from({ length: 100 }, () => `INCR ${'k'.repeat(200)}`);
    for (let count = 0; count < 60; count++) client.write(...commands);
    await settled();
    while (server.calls.length > 0) {
      await server.clock.advance(1_000, 1_000);
      await server.commit();
    }
    expect(client.lines().at(-1)).toBe(':6000');
  });

  it('fails a batch that is still waiting for other calls at its deadline', async () => {
    const { server, client } = connected();
    // Only large calls make later ones wait for long.
    const pipeline = Array.from({ length: 1_024 }, () => 'INCR k');
    for (let count = 0; count < 4; count++) await new Client(server).send(...pipeline);
    await client.send('INCR k');
    await server.clock.advance(2_900, 100);
    expect(client.lines()).toEqual([NOT_APPLIED]);
  });
});

describe('merging', () => {
  it('sends the writes of one turn in one call, and the reads in another', async () => {
    const { server, client: reader } = connected();
    const writers = [new Client(server), new Client(server)];
    for (const writer of writers) writer.write('INCR k', 'INCR k');
    await reader.send('GET k');
    expect(server.inFlight().toSorted()).toEqual(['read get', 'write add add add add']);
    await server.commitAll();
    expect(writers.map((writer) => writer.lines().join())).toEqual([':1,:2', ':3,:4']);
  });
});

describe('many busy connections', () => {
  it('leave the one that comes last its share of each round', async () => {
    const server = new Server();
    const others = Array.from({ length: 63 }, () => new Client(server));
    const last = new Client(server);
    const pipeline = Array.from({ length: 1_000 }, () => 'INCR a');
    for (const client of [...others, last]) client.write(...pipeline);
    await settled();
    let replies: string[] = [];
    while (replies.length === 0) {
      await server.commit();
      replies = last.lines();
    }
    expect(replies).toHaveLength(4_096 / 64);
  });

  it('never makes a call larger than the leader accepts', async () => {
    const server = new Server(65_536);
    const commands = Array.from({ length: 200 }, () => `SET ${'k'.repeat(512)} 1 IFEQ 2 EX 3`);
    for (let count = 0; count < 3; count++) new Client(server).write(...commands);
    await settled();
    for (let [call] = server.calls; call !== undefined; [call] = server.calls) {
      expect(call.rows.bytes.length).toBeLessThan(65_000);
      await server.commit();
    }
  });

  it('defers connections to a later turn when the time of this one is used up', async () => {
    const clock = new ManualClock();
    const turns = new TurnQueue(clock);
    const steps: number[] = [];
    for (const step of [1, 2, 3]) {
      turns.run('shop', () => {
        steps.push(step);
        void clock.advance(15, 15);
      });
    }
    expect(steps).toEqual([1, 2]);
    await settled();
    expect(steps).toEqual([1, 2, 3]);
  });

  it('serves a short command while long input waits for its turn', async () => {
    const { server, client } = connected();
    const other = new Client(server);
    await settled();
    const step = (): void => void server.clock.advance(30, 30);
    server.context.turns.runAfterInput({ keyspace: 'shop', inputBytes: Infinity, step });
    other.socket.emit('data', Buffer.from('PING\r\n'.repeat(500)));
    client.socket.emit('data', Buffer.from('PING\r\n'));
    await setImmediate();
    expect([client.lines(), other.lines()]).toEqual([['+PONG'], []]);
    await settled();
    expect(other.lines()).toHaveLength(500);
  });

  it('counts a decoded command that waits for its step as input', async () => {
    const { client } = connected();
    await client.send('INCR k', `EVAL ${'x'.repeat(2_000)} 0`);
    expect(client.connection.inputBytes).toBeGreaterThan(2_000);
  });

  it('counts the batch as input, because a step may submit it again', async () => {
    const { client } = connected();
    await client.send(`DEL ${'key '.repeat(700)}`);
    expect(client.connection.inputBytes).toBeGreaterThan(2_000);
  });

  it('shortens the batches, so that a single command does not wait for all pipelines', async () => {
    const { server, client } = connected();
    for (let count = 0; count < 40; count++) new Client(server).write('INCR k\r\n'.repeat(1_024));
    await client.send('INCR k');
    for (let count = 0; count < 8; count++) {
      await server.commit();
      await server.clock.advance(1);
    }
    expect(client.lines()).toEqual([expect.stringMatching(/^:/)]);
  });

  it('rejects large commands, but not small ones, while very many operations wait', async () => {
    const { server, client } = connected();
    const large = `MGET${' k'.repeat(16_000)}`;
    for (let count = 0; count < 20; count++) await new Client(server).send(large);
    await client.send(large, 'INCR k');
    await settled();
    expect([client.lines(), server.calls.at(-1)?.kind]).toEqual([[NOT_APPLIED], 'write']);
  });
});

describe('backpressure', () => {
  it('stops reading while much input waits, and loses none of it', async () => {
    const { server, client } = connected();
    const commands = Array.from({ length: 100 }, () => `INCR ${'k'.repeat(500)}`);
    for (let count = 0; count < 50; count++) await client.send(...commands);
    expect(client.socket.isPaused()).toBe(true);
    await server.commitAll();
    expect(client.lines()).toEqual(Array.from({ length: 5_000 }, (_, index) => `:${index + 1}`));
  });

  it('stops executing for a client that does not read, without timing its commands out', async () => {
    const { server, client } = connected();
    client.stopReading();
    const text = 'x'.repeat(1_000_000);
    for (let count = 0; count < 40; count++) {
      await client.send('*2', '$4', 'ECHO', `$${text.length}`, text);
    }
    await client.send('INCR k');
    await server.clock.advance(10_000, 10_000);
    expect(server.inFlight()).toEqual([]);
    await client.resumeReading();
    // The queued commands can take one turn each.
    for (let count = 0; count < 40; count++) await settled();
    expect(server.calls.map(({ deadline }) => deadline)).toEqual([12_800]);
  });
});

describe('closing', () => {
  it('replies to a client that has ended its input', async () => {
    const { server, client } = connected();
    client.write('INCR k');
    client.socket.push(null);
    await settled();
    await server.commit();
    expect([client.lines(), client.socket.writableEnded]).toEqual([[':1'], true]);
  });

  it('drains only after an open transaction has its reply', async () => {
    const { server, client } = connected();
    await client.send('MULTI', 'INCR k');
    client.connection.drain();
    await client.send('EXEC');
    expect(client.socket.writableEnded).toBe(false);
    await server.commit();
    expect([client.lines().at(-1), client.socket.writableEnded]).toEqual([':1', true]);
  });

  it('drains only after a pipeline whose parts end with a command', async () => {
    const { server, client } = connected();
    const part = Array.from({ length: 200 }, () => 'PING');
    await client.send(...part);
    client.connection.drain();
    for (let parts = 1; parts < 10; parts++) {
      await server.clock.advance(100, 50);
      expect(client.socket.writableEnded).toBe(false);
      await client.send(...part);
    }
    await server.clock.advance(500, 50);
    expect([client.lines().length, client.socket.writableEnded]).toEqual([2_000, true]);
  });

  it('rejects the rest of a pipeline when the time to execute it is over', async () => {
    const { server, client } = connected();
    await client.send('INCR k');
    await client.send('INCR k');
    client.connection.drain(0);
    await settled();
    await server.commit();
    await settled();
    expect(client.lines()).toEqual([':1', '-ERR not applied: the server is stopping']);
    expect(client.socket.writableEnded).toBe(true);
  });

  it('finishes the batch in flight and executes nothing after it', async () => {
    const { server, client } = connected();
    await client.send('INCR k');
    await client.send('INCR k');
    client.connection.finish();
    await server.commit();
    expect([client.lines(), server.inFlight(), client.socket.writableEnded]).toEqual([
      [':1'],
      [],
      true,
    ]);
  });
});
