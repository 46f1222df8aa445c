// The recipe of docs/guides/rates.md, with a real Envoy and two real groups.
import { afterAll, beforeAll, describe, expect } from '@jest/globals';
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { leasePort } from '../support/network/port-lease.ts';
import type { ServerProcess } from '../support/processes/cluster-process.ts';
import { requires } from '../support/requires.ts';
import { EnvoyProxy, type EnvoyOptions } from '../support/resp/envoy-proxy.ts';
import { elementsOf, encodeRequest, type RawClient } from '../support/resp/raw-client.ts';
import { ServiceGroup } from '../support/resp/service-group.ts';

const USER = { name: 'limiter', password: 'hunter2' };
const KEYS = 32;
const CALLERS = 8;
const UPSTREAM_FAILURE = '-upstream failure\r\n';

const a = new ServiceGroup('limits-a', USER);
const b = new ServiceGroup('limits-b', USER);
const test = requires('envoy');
const caFile = join(a.cluster.folder, 'both.crt');

beforeAll(async () => {
  await Promise.all([a.start(), b.start()]);
  writeFileSync(caFile, a.ca + b.ca);
});
afterAll(() => Promise.all([a[Symbol.asyncDispose](), b[Symbol.asyncDispose]()]));

function startEnvoy(options: Partial<EnvoyOptions> = {}): Promise<EnvoyProxy> {
  const backendPorts = [a.servicePort, b.servicePort] as const;
  const { password } = USER;
  return EnvoyProxy.start({ port: leasePort(), backendPorts, password, caFile, ...options });
}

const keysWith = (prefix: string) => Array.from({ length: KEYS }, (_, at) => `${prefix}:${at}`);
const valuesOf = (key: string) => Promise.all([a.valueOf(key), b.valueOf(key)]);

/** Sends commands in one write, and returns their replies. */
function pipeline(client: RawClient, ...commands: readonly string[]): Promise<string[]> {
  client.write(commands.map((command) => encodeRequest(command.split(' '))).join(''));
  return client.replies(commands.length);
}

/** Returns a key of each group. Both have the value 1. */
async function keyOfEachGroup(client: RawClient, prefix: string) {
  const keys = keysWith(prefix);
  await pipeline(client, ...keys.map((key) => `INCR ${key}`));
  const values = await Promise.all(keys.map((key) => a.valueOf(key)));
  const inA = keys[values.indexOf(1)];
  const inB = keys[values.indexOf(undefined)];
  if (inA === undefined || inB === undefined) throw new Error('one group has every key');
  return { inA, inB };
}

type Tally = { readonly key: string; readonly values: number[]; readonly errors: string[] };

/** Callers that send INCREX for each key in turn, and never resend it. */
class Load implements AsyncDisposable {
  readonly tallies: readonly Tally[];
  readonly #callers: Promise<unknown>;
  #isRunning = true;

  constructor(envoy: EnvoyProxy, prefix: string) {
    this.tallies = keysWith(prefix).map((key) => ({ key, values: [], errors: [] }));
    this.#callers = Promise.all(Array.from({ length: CALLERS }, () => this.#call(envoy)));
  }

  get errors(): string[] {
    return this.tallies.flatMap(({ errors }) => errors);
  }

  /** Waits until every key has been counted 20 more times. */
  progress(): Promise<void> {
    const goal = Math.max(...this.tallies.map(({ values }) => values.length)) + 20;
    return a.cluster.until('every key is counted', () =>
      Promise.resolve(this.tallies.every(({ values }) => values.length >= goal)),
    );
  }

  async stop(): Promise<void> {
    this.#isRunning = false;
    await this.#callers;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async #call(envoy: EnvoyProxy): Promise<void> {
    using client = await envoy.connect();
    while (this.#isRunning) {
      for (const { key, values, errors } of this.tallies) {
        const reply = await client.call('INCREX', key, 'EX', '3600', 'ENX');
        if (reply.startsWith('-')) errors.push(reply);
        else values.push(Number(elementsOf(reply)[0]?.slice(1)));
      }
    }
  }
}

/** Adds the group and the stored value to each tally. Each key must be in exactly one group. */
async function locate(tallies: readonly Tally[]) {
  const located = [];
  for (const tally of tallies) {
    const [inA, inB] = await valuesOf(tally.key);
    expect([inA, inB].filter((value) => value !== undefined)).toHaveLength(1);
    located.push({ ...tally, group: inA === undefined ? 'b' : 'a', stored: inA ?? inB });
  }
  expect(new Set(located.map(({ group }) => group))).toEqual(new Set(['a', 'b']));
  return located;
}

function restart(server: ServerProcess): Promise<void> {
  a.cluster.restart(server);
  return a.cluster.serving(server);
}

describe('the recipe', () => {
  test('is tested with the documented version of Envoy', () => {
    expect(execFileSync('envoy', ['--version'], { encoding: 'utf8' })).toContain('/1.40.0/');
  });

  test('counts exactly over two groups through a leader kill', async () => {
    const leader = await a.cluster.leader();
    a.avoid(leader);
    await using envoy = await startEnvoy();
    await using load = new Load(envoy, 'exact');
    await load.progress();
    await using cleanup = new AsyncDisposableStack();
    cleanup.defer(() => restart(leader));
    await a.cluster.kill(leader);
    await load.progress();
    await load.stop();

    expect(load.errors).toEqual([]);
    for (const { values, stored } of await locate(load.tallies)) {
      expect(values.toSorted((x, y) => x - y)).toEqual(values.map((_, at) => at + 1));
      expect(stored).toBe(values.length);
    }
  });

  test('fails commands and moves no key when the member behind its connection dies', async () => {
    const leader = await a.cluster.leader();
    a.endpoint = leader.number;
    await using envoy = await startEnvoy();
    await using load = new Load(envoy, 'broken');
    await load.progress();
    await using cleanup = new AsyncDisposableStack();
    cleanup.defer(() => restart(leader));
    await a.cluster.kill(leader);
    // A Service also keeps a dead endpoint for a while. Outlier detection would act on these errors.
    await a.cluster.until('commands fail', () => Promise.resolve(load.errors.length >= 200));
    a.avoid(leader);
    await load.progress();
    await load.stop();

    expect(new Set(load.errors)).toEqual(new Set([UPSTREAM_FAILURE]));
    for (const { group, values, errors, stored } of await locate(load.tallies)) {
      if (group === 'b') expect(errors).toEqual([]);
      expect(new Set(values).size).toBe(values.length);
      expect(stored).toBeGreaterThanOrEqual(values.length);
      expect(stored).toBeLessThanOrEqual(values.length + errors.length);
    }
  });

  test('reconnects after a timeout, and does not resend the command', async () => {
    await using envoy = await startEnvoy();
    using client = await envoy.connect();
    const { inA } = await keyOfEachGroup(client, 'silent');
    a.service.block('toClient');
    const reply = await client.call('INCR', inA);
    await a.cluster.until('Envoy closes', () => Promise.resolve(a.service.openConnections === 0));
    a.service.restore();
    expect(reply).toBe(UPSTREAM_FAILURE);
    expect(await client.call('INCR', inA)).toBe(':3\r\n');
  });

  test('keeps each key in its group when the addresses change', async () => {
    const commands = keysWith('moved').map((key) => `INCR ${key}`);
    await using first = await startEnvoy();
    await using second = await startEnvoy({
      backendPorts: [a.memberPort, b.memberPort],
    });
    using firstClient = await first.connect();
    using secondClient = await second.connect();
    await pipeline(firstClient, ...commands);
    expect(await pipeline(secondClient, ...commands)).toEqual(commands.map(() => ':2\r\n'));
  });

  test('limits with INCREX, CL.THROTTLE and a script', async () => {
    await using envoy = await startEnvoy();
    using client = await envoy.connect();
    const increx = 'increx logins:ada ubound 1 ex 900 enx';
    const throttle = 'cl.throttle api:ada 0 1 3600';
    const script = 'eval return(redis.call("incr",KEYS[1])) 1 script:ada';
    const replies = await pipeline(client, increx, increx, throttle, throttle, script, script);
    expect(replies).toEqual([
      '*2\r\n:1\r\n:1\r\n',
      '*2\r\n:1\r\n:0\r\n',
      expect.stringMatching(/^\*5\r\n:0\r\n/),
      expect.stringMatching(/^\*5\r\n:1\r\n/),
      ':1\r\n',
      ':2\r\n',
    ]);
  });
});

describe('the documented limits', () => {
  test('a wrong password fails every command with NOAUTH', async () => {
    await using envoy = await startEnvoy({ password: 'wrong' });
    using client = await envoy.connect();
    expect(await client.call('INCR', 'denied')).toMatch(/^-NOAUTH/);
  });

  test('a group whose CA is missing gets no command', async () => {
    const onlyB = join(b.cluster.folder, 'tls/ca.crt');
    const backendPorts = [a.servicePort, a.servicePort] as const;
    await using envoy = await startEnvoy({ caFile: onlyB, backendPorts });
    using client = await envoy.connect();
    expect(await client.call('INCR', 'untrusted')).toBe(UPSTREAM_FAILURE);
    expect(await a.valueOf('untrusted')).toBeUndefined();
  });

  test('the listener rejects RESP3', async () => {
    await using envoy = await startEnvoy();
    using client = await envoy.connect();
    expect(await client.call('HELLO', '3')).toMatch(/^-NOPROTO/);
  });

  test('INCREX needs custom_commands', async () => {
    await using envoy = await startEnvoy({ without: 'custom_commands: [increx, cl.throttle]' });
    using client = await envoy.connect();
    expect(await client.call('INCREX', 'unknown')).toMatch(/^-ERR unknown command 'INCREX'/);
  });

  test('a MULTI over keys of two groups creates a second counter without an error', async () => {
    await using envoy = await startEnvoy();
    using client = await envoy.connect();
    const { inA, inB } = await keyOfEachGroup(client, 'multi');
    const replies = await pipeline(client, 'MULTI', `INCR ${inA}`, `INCR ${inB}`, 'EXEC');
    expect(replies.at(-1)).toBe('*2\r\n:2\r\n:1\r\n');
    expect(await valuesOf(inB)).toEqual([1, 1]);
  });

  test('a script over keys of two groups does the same', async () => {
    await using envoy = await startEnvoy();
    using client = await envoy.connect();
    const { inA, inB } = await keyOfEachGroup(client, 'eval');
    await client.call('EVAL', 'return redis.call("incr", KEYS[2])', '2', inA, inB);
    expect(await valuesOf(inB)).toEqual([1, 1]);
  });

  test('a MULTI over keys with one hash tag finds their counters', async () => {
    await using envoy = await startEnvoy();
    using client = await envoy.connect();
    const commands = keysWith('{ada}').map((key) => `INCR ${key}`);
    await pipeline(client, ...commands);
    const replies = await pipeline(client, 'MULTI', ...commands, 'EXEC');
    expect(elementsOf(replies.at(-1) ?? '')).toEqual(commands.map(() => ':2\r\n'));
  });

  test('a command that is pipelined behind EXEC creates a second counter', async () => {
    await using envoy = await startEnvoy();
    using client = await envoy.connect();
    const { inA, inB } = await keyOfEachGroup(client, 'behind');
    const replies = await pipeline(client, 'MULTI', `INCR ${inA}`, 'EXEC', `INCR ${inB}`);
    expect(replies.at(-1)).toBe(':1\r\n');
    expect(await valuesOf(inB)).toEqual([1, 1]);
  });

  test('each MULTI opens a connection to the group', async () => {
    await using envoy = await startEnvoy();
    using client = await envoy.connect();
    const { inA } = await keyOfEachGroup(client, 'connections');
    const before = a.service.connections;
    for (let n = 0; n < 3; n++) await pipeline(client, 'MULTI', `INCR ${inA}`, 'EXEC');
    expect(a.service.connections - before).toBe(3);
  });
});
