// Compares the replies of a follower of a real group with those of Valkey and Redis.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { readFileSync } from 'node:fs';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { connect } from '../../../client/atomic-client.ts';
import { utf8Bytes } from '../../../server/ports/resp/protocol/reply.ts';
import { budget } from '../../support/budget.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { requires } from '../../support/requires.ts';
import { DIFFERENCES, firstMismatch, signaturesOf } from '../../support/resp/differences.ts';
import {
  comparingSequences,
  DATABASES,
  hashSequences,
  increxSequences,
  KEYS,
  valkeySequences,
  type Words,
} from '../../support/resp/random-commands.ts';
import { chunkLengths, encodeAll, encodings, split } from '../../support/resp/random-encoding.ts';
import { RawClient, elementsOf, encodeRequest } from '../../support/resp/raw-client.ts';
import { isRetryable, loadLua, replyTo } from '../../support/resp/retried-calls.ts';
import { SLEEP, recordedSequences, type Step } from '../../support/resp/recorded-replies.ts';
import { ReferenceServer } from '../../support/resp/reference-server.ts';

/** The long search uses a new seed each time, which fast-check prints after a failure. */
const FULL_REPORT = {
  noDefaultPlugins: true,
  plugins: [fc.defaultReporter({ includeErrorInReport: true })],
};
const SEED = budget({ short: { seed: 1 }, long: {} });
const ATTEMPTS_MAX = 3;

const cluster = new ClusterProcess({ size: 3, electionTimeoutMs: 3_000, resp: true });
let ourPort = 0;

beforeAll(async () => {
  await cluster.start();
  ourPort = cluster.server(((await cluster.leader()).number + 1) % 3).respPort;
  using client = await RawClient.connect(ourPort);
  await cluster.until(
    'the follower serves commands',
    async () => (await client.call('DBSIZE')) === ':0\r\n',
  );
  await loadLua(client);
});

afterAll(async () => {
  await cluster.stop();
});

/** Returns the encoded keys of a full iteration, sorted and without repetitions. */
async function scanAll(client: RawClient, ...options: Words): Promise<string[]> {
  const keys = new Set<string>();
  let cursor = '0';
  do {
    const [next = '', page = ''] = elementsOf(await replyTo(client, ['SCAN', cursor, ...options]));
    cursor = contentOf(next);
    for (const key of elementsOf(page)) keys.add(contentOf(key));
  } while (cursor !== '0');
  return [...keys].sort();
}

function contentOf(bulk: string): string {
  if (!bulk.startsWith('$')) throw new Error(`expected a bulk string, got ${JSON.stringify(bulk)}`);
  return bulk.slice(bulk.indexOf('\n') + 1, -2);
}

async function connectToEmpty(port: number): Promise<RawClient> {
  const client = await RawClient.connect(port);
  await replyTo(client, ['DEL', 'k', ...(await scanAll(client, 'COUNT', '1000'))]);
  return client;
}

describe('random command sequences', () => {
  const deliveries = fc.record({
    protocol: fc.constantFrom('2', '3'),
    isPipelined: fc.constantFrom(true, true, true, false),
    inTurn: encodings,
    lengths: chunkLengths,
  });
  /** Shows the data that a sequence has left, and removes it. */
  const LAST: readonly Words[] = [
    ['RESET'],
    ...DATABASES.flatMap((database) => [
      ['SELECT', database],
      ['MGET', 'f', ...KEYS],
      ...KEYS.map((key) => ['PTTL', key]),
      ...['f', ...KEYS].map((key) => ['HGETALL', key]),
      ['DBSIZE'],
      ['DEL', 'f', ...KEYS],
    ]),
    ['SCRIPT', 'FLUSH'],
    ['QUIT'],
  ];

  /** Sends each group of requests after the replies to the previous group have arrived. */
  async function send(
    port: number,
    groups: readonly Words[],
    lengths: readonly number[],
  ): Promise<string[]> {
    using client = await RawClient.connect(port);
    const replies: string[] = [];
    for (const group of groups) {
      for (const chunk of split(group.join(''), lengths)) {
        client.write(chunk);
        await nextTurn();
      }
      replies.push(...(await client.replies(group.length)));
    }
    expect(await client.rest()).toBe('');
    return replies;
  }

  /** On a busy machine, a pipeline can miss its deadline. The sequence then starts again without data. */
  async function sendInTime(
    groups: readonly Words[],
    lengths: readonly number[],
  ): Promise<string[]> {
    const isInTime = (replies: Words) => !replies.join().includes('the deadline has passed');
    const cleanUp = [LAST.map((command) => encodeRequest(command))];
    for (let attempt = 1; ; attempt++) {
      const replies = await send(ourPort, groups, lengths);
      if (isInTime(replies) || attempt === ATTEMPTS_MAX) return replies;
      await cluster.until('the data is removed', async () =>
        isInTime(await send(ourPort, cleanUp, [])),
      );
    }
  }

  async function compare(
    theirPort: number,
    sequences: typeof valkeySequences,
    numRuns: number,
  ): Promise<void> {
    (await connectToEmpty(ourPort))[Symbol.dispose]();
    const property = fc.property(sequences, deliveries, async (sequence, delivery) => {
      const commands = [['HELLO', delivery.protocol], ...sequence, ...LAST];
      const requests = encodeAll(commands, delivery.inTurn);
      const groups = delivery.isPipelined ? [requests] : requests.map((request) => [request]);
      const ours = await sendInTime(groups, delivery.lengths);
      const theirs = await send(theirPort, [requests], []);
      const exchanges = commands.map((command, at) => ({
        command,
        ours: ours[at] ?? '',
        theirs: theirs[at] ?? '',
      }));
      expect(firstMismatch(exchanges)).toBeUndefined();
    });
    await fc.assert(property, { ...SEED, numRuns, ...FULL_REPORT });
  }

  requires('valkey')('get the replies of Valkey', async () => {
    await using valkey = await ReferenceServer.start('valkey');
    await compare(valkey.port, valkeySequences, budget({ short: 150, long: 500 }));
  });

  requires('valkey')('on hashes get the replies of Valkey', async () => {
    await using valkey = await ReferenceServer.start('valkey');
    await compare(valkey.port, hashSequences, budget({ short: 100, long: 500 }));
  });

  requires('redis')('with INCREX get the replies of Redis', async () => {
    await using redis = await ReferenceServer.start('redis');
    await compare(redis.port, increxSequences, budget({ short: 50, long: 150 }));
  });

  requires('redis')('with DELEX and IFNE get the replies of Redis', async () => {
    await using redis = await ReferenceServer.start('redis');
    await compare(redis.port, comparingSequences, budget({ short: 50, long: 150 }));
  });
});

requires('valkey')('a full SCAN returns the same keys as in Valkey', async () => {
  await using valkey = await ReferenceServer.start('valkey');
  using ours = await connectToEmpty(ourPort);
  using theirs = await connectToEmpty(valkey.port);
  const letters = ['a', 'b', 'z', '1', '-', '^', ']', '[', '\\', '*', utf8Bytes('é')];
  const keys = letters.flatMap((first) => ['', ...letters].map((second) => first + second));
  for (const client of [ours, theirs])
    await client.call('MSET', ...keys.flatMap((key) => [key, '1']));
  for (const client of [ours, theirs]) await client.call('HSET', 'hash', 'f', '1');
  expect(await scanAll(ours)).toEqual([...keys, 'hash'].sort());
  for (const type of ['string', 'HASH', 'set'])
    expect(await scanAll(ours, 'TYPE', type)).toEqual(await scanAll(theirs, 'TYPE', type));

  const letter = fc.constantFrom(...letters);
  const members = fc.string({ unit: fc.oneof(letter, fc.constant('-')), maxLength: 4 });
  const unit = fc.oneof(
    letter,
    fc.constantFrom('*', '*', '?'),
    members.map((text) => `[${text}]`),
  );
  const patterns = fc.array(unit, { maxLength: 4 }).map((units) => units.join(''));
  const property = fc.property(
    patterns,
    fc.integer({ min: 20, max: 300 }),
    async (pattern, count) => {
      // Valkey compares the ends of a range as `char`, whose sign depends on the processor.
      fc.pre(!/-[^ -~]|[^ -~]-/.test(pattern));
      const options = ['MATCH', pattern, 'COUNT', String(count)];
      expect(await scanAll(ours, ...options)).toEqual(await scanAll(theirs, ...options));
    },
  );
  await fc.assert(property, {
    ...SEED,
    numRuns: budget({ short: 200, long: 2_000 }),
    ...FULL_REPORT,
  });
});

requires('valkey')(
  'malformed input gets the error of Valkey and closes only its connection',
  async () => {
    await using valkey = await ReferenceServer.start('valkey');
    using bystander = await connectToEmpty(ourPort);
    const inputs = [
      ...['*x\r\n', '*+1\r\n', '*01\r\n', '*\r\n', '*1\r\n:1\r\n', '*1\r\nPING\r\n'],
      ...['*1\r\n$x\r\n', '*1\r\n$-1\r\n', '*1\r\n$\r\n', '*1\r\n$4\r\nPINGPONG\r\n'],
      ...['ECHO "a\r\n', "ECHO 'a\r\n", 'ECHO "a\\"b\r\n'],
      // These are unusual, but valid.
      ...[
        '*0\r\n',
        '*-1\r\n',
        '\n',
        ' \t\r\n',
        `ECHO a"b c"'d'e\n`,
        'ECHO \va\v\n',
        'ECHO "\\x4g\\q\\a"\n',
        "ECHO '\\n'\n",
        '$4\r\n',
      ],
    ];
    const outputOf = async (port: number, input: string): Promise<string> => {
      using client = await RawClient.connect(port);
      client.write(`SET k 1\r\n${input}QUIT\r\n`);
      return await client.rest();
    };
    const outputsOf = (port: number): Promise<string[][]> =>
      Promise.all(inputs.map(async (input) => [input, await outputOf(port, input)]));
    expect(await outputsOf(ourPort)).toEqual(await outputsOf(valkey.port));
    expect(await bystander.call('INCR', 'k')).toBe(':2\r\n');
  },
);

requires('valkey')('COMMAND gives the arity and key positions that Valkey gives', async () => {
  await using valkey = await ReferenceServer.start('valkey');
  using ours = await RawClient.connect(ourPort);
  using theirs = await RawClient.connect(valkey.port);
  const all = elementsOf(await ours.call('COMMAND'));
  expect(await ours.call('COMMAND', 'COUNT')).toBe(`:${all.length}\r\n`);
  const names = all.map((command) => contentOf(elementsOf(command)[0] ?? ''));
  expect(names).toEqual(expect.arrayContaining(['get', 'evalsha', 'script', 'watch', 'exec']));
  const shared = names.filter((name) => !/^(increx$|delex$|cl\.|atomic\.)/.test(name));
  const request = ['COMMAND', 'INFO', ...shared];
  expect(signaturesOf(await ours.call(...request))).toEqual(
    signaturesOf(await theirs.call(...request)),
  );
});

describe('the differences from Valkey', () => {
  it('are the ones that docs/reference/redis-commands.md lists', () => {
    const [, section = ''] =
      /## Differences from Valkey(.*?)\n## /s.exec(
        readFileSync('docs/reference/redis-commands.md', 'utf8'),
      ) ?? [];
    const examples = Array.from(section.matchAll(/^\| `(.*?)` +\|/gm), ([, example]) => example);
    expect(examples).toEqual(DIFFERENCES.map(({ example }) => example));
  });

  requires('valkey')('all still exist', async () => {
    await using valkey = await ReferenceServer.start('valkey');
    for (const { example } of DIFFERENCES) {
      const [ours, theirs] = await Promise.all(
        [ourPort, valkey.port].map(async (port) => {
          using client = await connectToEmpty(port);
          client.write(`${example}; QUIT;`.replaceAll(';', '\n'));
          return { example, output: await client.rest() };
        }),
      );
      expect(ours).not.toEqual(theirs);
    }
  });
});

describe.each([2, 3] as const)('the recorded sequences in RESP%i', (protocol) => {
  /** Some compare TTLs to the second, so a slow attempt may fail. A unit test has no real time. */
  const ATTEMPTS = 10;

  async function replay(steps: readonly Step[]): Promise<Step[]> {
    using client = await connectToEmpty(ourPort);
    await client.call('HELLO', String(protocol));
    const seen: Step[] = [];
    for (const { command, expected } of steps) {
      if (command === SLEEP) {
        await cluster.until(
          'k expires',
          async () => (await client.call('EXISTS', 'k')) === ':0\r\n',
        );
      } else {
        client.write(`${command}\r\n`);
      }
      const reply = command === SLEEP ? '' : await client.reply();
      seen.push({ command, expected: expected === undefined ? undefined : reply });
    }
    return seen;
  }

  it('get the recorded replies when sent one by one', async () => {
    for (const steps of recordedSequences(protocol)) {
      let seen = await replay(steps);
      for (
        let attempt = 1;
        attempt < ATTEMPTS && JSON.stringify(seen) !== JSON.stringify(steps);
        attempt++
      ) {
        seen = await replay(steps);
      }
      expect(seen).toEqual(steps);
    }
  });
});

describe('the counters behind the keys', () => {
  it('are the ones that gRPC clients see', async () => {
    using redis = await connectToEmpty(ourPort);
    await using grpc = connect({ servers: cluster.conf, timeoutMs: 60_000 });
    await redis.call('MSET', '7', '70', '07', '71');
    await redis.call('SET', utf8Bytes('zähler'), '72', 'EX', '1000');
    expect(await Promise.all([7n, '07', 'zähler'].map((key) => grpc.get(key)))).toEqual([
      70n,
      71n,
      72n,
    ]);
    expect((await grpc.lookup('zähler')).ttlMs).toBeGreaterThan(0);
    await grpc.add(-5n, 3n);
    expect(await redis.call('INCR', '-5')).toBe(':4\r\n');
    expect(await scanAll(redis)).toEqual(['-5', '07', '7', utf8Bytes('zähler')]);
  });

  it('can be set, read and deleted with the largest commands', async () => {
    using client = await connectToEmpty(ourPort);
    const keys = Array.from({ length: 8_191 }, (_, at) => String(at).padStart(120, 'k'));
    const padded = [...keys, ...keys.map(() => 'k')];
    let deleted: string;
    // A DEL that has timed out may have been applied, so the keys are set again before the next.
    do {
      expect(await replyTo(client, ['MSET', ...keys.flatMap((key) => [key, '1'])])).toBe('+OK\r\n');
      expect(await replyTo(client, ['EXISTS', ...padded])).toBe(':8191\r\n');
      deleted = await client.call('DEL', ...padded);
    } while (isRetryable(deleted));
    expect(deleted).toBe(':8191\r\n');
  });

  it('change in one step for a transaction of 1,024 operations', async () => {
    using writer = await connectToEmpty(ourPort);
    await using grpc = connect({ servers: cluster.conf, timeoutMs: 60_000 });
    const transaction = [
      'MULTI\r\n',
      ...Array<string>(1_024).fill(encodeRequest(['INCR', 'k'])),
      'EXEC\r\n',
    ];
    for (let round = 0; round < 5;) {
      writer.write(transaction.join(''));
      const others = Array.from({ length: 20 }, () => grpc.add('k', 1n));
      const executed = (await writer.replies(transaction.length)).at(-1) ?? '';
      await Promise.all(others);
      if (isRetryable(executed)) continue;
      const values = elementsOf(executed).map((reply) => Number(reply.slice(1)));
      expect(values).toEqual(Array.from({ length: 1_024 }, (_, at) => (values[0] ?? 0) + at));
      round++;
    }
  });
});

// test/system/redis/transaction-limits.test.ts expects the same reply from our server.
requires('valkey')('Valkey discards a queued transaction once its memory is full', async () => {
  await using valkey = await ReferenceServer.start('valkey');
  using client = await RawClient.connect(valkey.port);
  using admin = await RawClient.connect(valkey.port);
  await client.call('MULTI');
  await client.call('DECRBY', 'alice', '30');
  await client.call('INCRBY', 'bob', '30');
  await admin.call('CONFIG', 'SET', 'maxmemory', '1');
  expect(await client.call('EXEC')).toMatch(
    /^-EXECABORT Transaction discarded because of: OOM [^\r]+\r\n$/,
  );
});
