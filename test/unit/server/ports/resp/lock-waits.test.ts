// Connections to a real service, on a manual clock.
import { expect, it } from '@jest/globals';
import { Duplex } from 'node:stream';
import { TurnQueues } from '../../../../../common/scheduling/turn-queue.ts';
import { ForwardingRouter } from '../../../../../server/atomic/forwarding/router.ts';
import { Users } from '../../../../../server/ports/access/users.ts';
import { CallerMemory } from '../../../../../server/ports/resources/caller-memory.ts';
import type { ConnectionContext } from '../../../../../server/ports/resp/connection-context.ts';
import { Connection } from '../../../../../server/ports/resp/connection.ts';
import { ScriptCaches } from '../../../../../server/ports/resp/commands/script-cache.ts';
import { StepEvaluator } from '../../../../../server/ports/resp/procedures/evaluator.ts';
import { newRespStats } from '../../../../../server/ports/resp/stats.ts';
import { PLAINTEXT_CALLER } from '../../../../../server/ports/tls/caller-role.ts';
import { fail, silentLogger } from '../../../../../server/raft/index.ts';
import { ServiceRig } from '../../../../support/counters/service-rig.ts';
import { ManualClock } from '../../../../support/manual-clock.ts';
import { serverFacts } from '../../../../support/resp/server-facts.ts';
import { Calls } from '../../../../../server/ports/calls/calls.ts';

type Send = (command: string) => Promise<string>;

const NIL = '$-1';
const wait = (token: string, options = 'WAIT 2000') => `ATOMIC.LOCK k ${token} 600000 ${options}`;

const scripted = (command: string) => `EVAL "return redis.call(unpack(ARGV))" 0 ${command}`;
const { evaluate } = new StepEvaluator({
  scripts: new ScriptCaches(),
  entryBytesMax: 1 << 20,
  clock: new ManualClock(),
  logger: silentLogger,
});

async function server() {
  const { node, core, clock } = await ServiceRig.configured({ evaluator: evaluate });
  const local = (keyspace: string) => core.serviceOf(keyspace);
  const router = new ForwardingRouter({ node, clock, local, connect: () => fail('not used') });
  const facts = serverFacts();
  const context: ConnectionContext = {
    senderOf: (keyspace) => router.senderOf(keyspace),
    clock,
    serverOf: () => facts,
    calls: new Calls(),
    turns: new TurnQueues(clock),
    input: { arrivalOf: Math.floor },
    memory: new CallerMemory(),
    users: new Users(clock),
    stats: newRespStats(),
    onRejected: (_reason, _address, detail) => fail(detail),
    onWrongPassword: () => undefined,
    onUnsupported: () => undefined,
  };
  const pass = (ms: number) => clock.advance(ms, 1);
  const holder = openConnection(context);
  void holder(wait('holder'));
  await pass(50);
  return { node, pass, holder, connect: () => openConnection(context) };
}

/** The commands must have replies of one line. */
function openConnection(context: ConnectionContext): Send {
  const callers: ((reply: string) => void)[] = [];
  const socket = new Duplex({
    read: () => undefined,
    write: (chunk: Buffer, _encoding, done) => {
      for (const line of chunk.toString().split('\r\n').slice(0, -1)) callers.shift()?.(line);
      done();
    },
  });
  const connection = new Connection(socket, 1, context, PLAINTEXT_CALLER);
  return (command) => {
    connection.receive(Buffer.from(`${command}\r\n`));
    return new Promise((resolve) => {
      callers.push(resolve);
    });
  };
}

/** Returns an array that fills with the replies. */
function pipeline(send: Send, ...commands: readonly string[]): string[] {
  const replies: string[] = [];
  for (const command of commands) void send(command).then((reply) => replies.push(reply));
  return replies;
}

/** Repeats a command after each nil, and returns an array that fills with the replies. */
function repeat(send: Send, command: string, replies: string[] = []): string[] {
  void send(command).then((reply) => {
    replies.push(reply);
    return reply === NIL && repeat(send, command, replies);
  });
  return replies;
}

it('lets a wait last until another command arrives, and the next wait last again', async () => {
  const { pass, holder } = await server();
  for (const count of [':1', ':2']) {
    const replies = pipeline(holder, wait('a'));
    await pass(200);
    expect(replies).toEqual([]);
    const other = pipeline(holder, 'INCR other');
    await pass(10);
    expect([replies, other]).toEqual([[NIL], [count]]);
  }
});

it('delays the commands between 200 waits by less than 50 ms in total', async () => {
  const { pass, holder } = await server();
  const commands = Array.from({ length: 200 }, (_, n) => [wait(`t${n}`), 'INCR other']).flat();
  const replies = pipeline(holder, ...commands);
  await pass(49);
  expect(replies.slice(-2)).toEqual([NIL, ':200']);
});

it('ends a wait behind a grant at once', async () => {
  const { pass, holder } = await server();
  const replies = pipeline(holder, 'ATOMIC.LOCK free a 9000 WAIT 2000', wait('b'));
  await pass(10);
  expect(replies).toEqual([':2', NIL]);
});

it('keeps the order of callers that repeat, and gives each at most 50 nils a second', async () => {
  const { pass, holder, connect } = await server();
  const tokens = ['a', 'b', 'own', 'c', 'd'];
  const callers: string[][] = [];
  for (const token of tokens) {
    callers.push(repeat(token === 'own' ? connect() : holder, wait(token)));
    await pass(50);
  }
  for (const replies of callers) replies.length = 0;
  await pass(1_000);
  expect(Math.max(...callers.map(({ length }) => length))).toBeLessThanOrEqual(50);
  for (const token of ['holder', ...tokens]) {
    void holder(`ATOMIC.UNLOCK ${token}`);
    await pass(100);
  }
  expect(callers.map((replies) => replies.at(-1))).toEqual([':2', ':3', ':4', ':5', ':6']);
});

it('lets a caller that does not repeat block others for half a second', async () => {
  const { pass, holder, connect } = await server();
  const gone = pipeline(holder, wait('gone'), 'ATOMIC.UNLOCK holder');
  while (gone.length === 0) await pass(1);
  const next = pipeline(connect(), wait('next'));
  await pass(450);
  expect(next).toEqual([]);
  await pass(65);
  expect(next).toEqual([':2']);
});

it('takes a token that follows its unlock as a new request', async () => {
  const { pass, holder } = await server();
  const unlock = 'ATOMIC.UNLOCK holder';
  const replies = pipeline(holder, unlock, wait('holder', ''), unlock, wait('holder'));
  await pass(50);
  expect(replies).toEqual([':1', ':2', ':1', ':3']);
});

it.each([100, 2_000])(
  'grants a free lock although callers keep giving up after %i ms',
  async (waitMs) => {
    const { pass, holder, connect } = await server();
    const callers: string[][] = [];
    for (let n = 0; n < 13; n++) {
      if (n === 9) void holder('ATOMIC.UNLOCK holder');
      callers.push(pipeline(connect(), wait(`t${n}`, `WAIT ${waitMs}`)));
      await pass(300);
    }
    expect(callers.flat()).toContain(':2');
  },
);

it('grants all permits of a semaphore to one pipeline', async () => {
  const { pass, holder } = await server();
  const commands = Array.from(
    { length: 11 },
    (_, n) => `ATOMIC.LOCK s t${n} 9000 WAIT 2000 PERMITS 10`,
  );
  const replies = pipeline(holder, ...commands);
  await pass(50);
  expect(replies.indexOf(NIL)).toBe(10);
});

it.each([
  ['ATOMIC.LOCK free t 9000', scripted('ATOMIC.UNLOCK t')],
  ['ATOMIC.LOCK free t 9000 WAIT 2000', scripted('ATOMIC.UNLOCK t')],
  [scripted('ATOMIC.LOCK free t 9000'), 'ATOMIC.UNLOCK t'],
  [scripted('ATOMIC.UNLOCK t'), scripted('ATOMIC.LOCK free t 9000')],
])('leaves the lock free if %s and %s wait for the same entry', async (first, second) => {
  const { node, pass, holder, connect } = await server();
  void holder(scripted('INCR other'));
  await pass(50);
  node.held = true;
  void holder('INCR other');
  await pass(1);
  const replies = [pipeline(connect(), first), pipeline(connect(), second)];
  await pass(3);
  node.held = false;
  node.release();
  await pass(200);
  replies.push(pipeline(holder, 'EXISTS free'));
  await pass(20);
  expect(replies.flat()).toEqual([
    expect.stringMatching(/^[:$]/),
    expect.stringMatching(/^[:$]/),
    ':0',
  ]);
});
