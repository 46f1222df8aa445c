// Connections with steady arrivals, at a leader whose commits are slow. Time is simulated.
import { describe, expect, it } from '@jest/globals';
import { Duplex } from 'node:stream';
import type { Payload } from '../../../../../common/counters/procedures.ts';
import { DONE } from '../../../../../common/counters/results.ts';
import type { LinkService } from '../../../../../common/counters/service.ts';
import { TurnQueues } from '../../../../../common/scheduling/turn-queue.ts';
import { Results } from '../../../../../server/atomic/state/results.ts';
import { Users } from '../../../../../server/ports/access/users.ts';
import { Calls } from '../../../../../server/ports/calls/calls.ts';
import { CallerMemory } from '../../../../../server/ports/resources/caller-memory.ts';
import { Connection } from '../../../../../server/ports/resp/connection.ts';
import { StepWriter, stepsOf } from '../../../../../server/ports/resp/procedures/step.ts';
import { newRespStats } from '../../../../../server/ports/resp/stats.ts';
import { PLAINTEXT_CALLER } from '../../../../../server/ports/tls/caller-role.ts';
import { leaderSender } from '../../../../support/counters/leader-sender.ts';
import { ManualClock } from '../../../../support/manual-clock.ts';
import { serverFacts } from '../../../../support/resp/server-facts.ts';

const STEP_MS = 10;
/** A command is written as its lines, and has as many one-line replies. */
const LOADS = {
  INCR: [['INCR k']],
  scripts: [['EVAL script 0']],
  transactions: [['MULTI', 'INCR k', 'EXEC']],
  'a mix': [['INCR k'], ['EXISTS k'], ['MULTI', 'INCR k', 'EXEC'], ['EVAL script 0'], ['INCR k']],
};
type Load = keyof typeof LOADS;
const KINDS = Object.keys(LOADS) as Load[];

type Call = { readonly sentAt: number; lines: number; reply?: string; latencyMs?: number };
type Traffic = { readonly load?: Load; readonly everyMs?: number; readonly count?: number };

/** A leader whose writes and procedures take `commitMs()`, and its clients. */
class Group {
  readonly clock = new ManualClock();
  readonly #clients: { readonly socket: Duplex; readonly waiting: Call[] }[] = [];
  commitMs: () => number;

  constructor(commitMs: () => number, connections = 1) {
    this.commitMs = commitMs;
    const { clock } = this;
    const sender = leaderSender(clock, this.#service());
    const facts = serverFacts();
    const context = {
      senderOf: () => sender,
      clock,
      serverOf: () => facts,
      calls: new Calls(),
      turns: new TurnQueues(clock),
      input: { arrivalOf: Math.floor },
      memory: new CallerMemory(),
      users: new Users(clock),
      stats: newRespStats(),
      onRejected: (_reason: string, _address: string, detail: string) => {
        throw new Error(detail);
      },
      onWrongPassword: () => undefined,
      onUnsupported: () => undefined,
    };
    for (let id = 0; id < connections; id++) {
      const waiting: Call[] = [];
      let partialLine = '';
      const socket = new Duplex({
        read: () => undefined,
        write: (chunk: Buffer, _encoding, done) => {
          const lines = (partialLine + chunk.toString()).split('\r\n');
          partialLine = lines.pop() ?? '';
          for (const line of lines) this.#receive(waiting, line);
          done();
        },
      });
      new Connection(socket, id, context, PLAINTEXT_CALLER).checkProgress();
      this.#clients.push({ socket, waiting });
    }
  }

  /** Sends `count` commands at each interval, on the connections in turn, without waiting for replies. */
  async send(durationMs: number, traffic: Traffic = {}): Promise<Call[]> {
    const { load = 'INCR', everyMs = 50, count = 1 } = traffic;
    const calls: Call[] = [];
    for (let turn = 0; turn * everyMs < durationMs; turn++) {
      const client = this.#clients[turn % this.#clients.length];
      const round = Math.floor(turn / this.#clients.length);
      const lines = LOADS[load][round % LOADS[load].length] ?? [];
      for (let each = 0; each < count; each++) {
        const call = { sentAt: this.clock.now(), lines: lines.length };
        calls.push(call);
        client?.waiting.push(call);
      }
      client?.socket.push(`${lines.join('\r\n')}\r\n`.repeat(count));
      await this.clock.advance(everyMs, STEP_MS);
    }
    return calls;
  }

  /** Like `send`, and then checks what holds at any speed: replies in time, and errors that name slowness. */
  async run(durationMs: number, traffic?: Traffic): Promise<Call[]> {
    const calls = await this.send(durationMs, traffic);
    await this.clock.advance(3_000, STEP_MS);
    expect(calls.filter(({ latencyMs = Infinity }) => latencyMs > 2_900)).toEqual([]);
    const errors = new Set(calls.filter(hasFailed).map(({ reply }) => reply));
    expect([...errors].filter((reply) => reply?.includes('too slowly') !== true)).toEqual([]);
    return calls;
  }

  #receive(waiting: Call[], line: string): void {
    const [call] = waiting;
    if (call === undefined || line === '' || line.startsWith('*') || --call.lines > 0) return;
    waiting.shift();
    call.reply = line;
    call.latencyMs = this.clock.now() - call.sentAt;
  }

  #service(): Partial<LinkService> {
    const commit = (respond: () => void) => this.clock.after(this.commitMs(), respond);
    const resultsOf = (count: number): Results => {
      const results = new Results(count);
      results.statuses.fill(DONE);
      return results;
    };
    const outputOf = (procedure: Payload): Uint8Array => {
      const steps = [...stepsOf(procedure)];
      const writer = new StepWriter();
      for (const { requests } of steps)
        writer.outcome({ status: 'done', unsupported: '', replies: requests.map(() => ':1\r\n') });
      return writer.finish();
    };
    return {
      read: ({ rows, succeeded }) => {
        succeeded(resultsOf(rows.count));
      },
      write: ({ batch, succeeded }) =>
        commit(() => {
          succeeded(resultsOf(batch.rows.count));
        }),
      evaluate: ({ procedures, succeeded }) =>
        commit(() => {
          succeeded(procedures.map(outputOf));
        }),
    };
  }
}

const hasFailed = ({ reply }: Call): boolean => reply?.startsWith(':') !== true;

/** Returns the lowest share of successes among the calls of each 10 s, apart from the first. */
function steadyShare(calls: readonly Call[]): number {
  const periods = Map.groupBy(calls, ({ sentAt }) => Math.floor(sentAt / 10_000));
  const shares = [...periods.values()].map(
    (some) => 1 - some.filter(hasFailed).length / some.length,
  );
  return Math.min(...shares.slice(1));
}

/** Returns times that vary evenly from `fromMs` to `toMs`, in an irregular but fixed order. */
function varying(fromMs: number, toMs: number): () => number {
  let count = 0;
  return () => fromMs + (toMs - fromMs) * ((++count * 0.618) % 1);
}

describe.each([1, 5])('with %d connections', (connections) => {
  it.each(KINDS)('fails none of %s with commits of up to a second', async (load) => {
    for (const commitMs of [() => 400, varying(400, 800), () => 1_000]) {
      const calls = await new Group(commitMs, connections).run(10_000, { load });
      expect(calls.filter(hasFailed)).toEqual([]);
    }
  });

  it.each([
    { fromMs: 1_400, toMs: 1_400, share: 0.35 },
    { fromMs: 1_000, toMs: 2_000, share: 0.15 },
    { fromMs: 2_000, toMs: 2_000, share: 0.1 },
    { fromMs: 2_500, toMs: 2_500, share: 0.03 },
  ])('keeps serving with commits of $fromMs to $toMs ms', async ({ fromMs, toMs, share }) => {
    for (const load of ['INCR', 'a mix'] as const) {
      const calls = await new Group(varying(fromMs, toMs), connections).run(30_000, { load });
      expect(steadyShare(calls)).toBeGreaterThan(share);
    }
  });

  it('drains the backlog of a stall while commits stay slow', async () => {
    const group = new Group(() => 6_000, connections);
    await group.send(6_000);
    group.commitMs = () => 600;
    await group.send(6_000);
    expect((await group.run(5_000)).filter(hasFailed)).toEqual([]);
  });

  it('fails nothing because of a single slow commit, however often that happens', async () => {
    const group = new Group(() => 10, connections);
    group.commitMs = () => (group.clock.now() % 6_000 < 50 ? 2_200 : 10);
    expect((await group.run(20_000)).filter(hasFailed)).toEqual([]);
  });
});

it('uses most of its capacity if more scripts arrive than the batches can take', async () => {
  const calls = await new Group(() => 400).run(20_000, { load: 'scripts', count: 64 });
  // A batch takes 256 of the 512 scripts that arrive during a commit.
  expect(steadyShare(calls)).toBeGreaterThan(0.4);
  expect(calls.filter(({ reply }) => reply?.includes('outcome unknown'))).toEqual([]);
});

it('recovers from an unknown outcome if only a barrier or a write fits in the timeout', async () => {
  const group = new Group(() => 4_000);
  await group.send(3_000, { everyMs: 3_000 });
  group.commitMs = () => 2_000;
  const calls = await group.run(15_000, { everyMs: 3_000 });
  expect(calls.slice(1).filter(hasFailed)).toEqual([]);
});
