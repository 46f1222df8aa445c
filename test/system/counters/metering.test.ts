// `spend`, `once` and reports through the JavaScript client and the command, on a real server.
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { execFile } from 'node:child_process';
import process from 'node:process';
import { promisify } from 'node:util';
import {
  connect,
  type AtomicClient,
  type ConnectOptions,
  type Hold,
} from '../../../client/index.ts';
import { OTHER_PROCESSES } from '../../../scripts/until.ts';
import { recordWarnings } from '../../support/client/warnings.ts';
import { leasePort } from '../../support/network/port-lease.ts';
import { TcpProxy } from '../../support/network/tcp-proxy.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';

const HOUR_MS = 3_600_000;
const PATIENT = { timeoutMs: 60_000 };
const LONG = { ttlMs: HOUR_MS, ...PATIENT };
const IMPATIENT = { timeoutMs: 200 };

const cluster = new ClusterProcess({ size: 1 });
const client = connect({ servers: cluster.conf, ...PATIENT });
const warnings = recordWarnings();
let resources = new AsyncDisposableStack();

beforeAll(() => cluster.start());

afterEach(async () => {
  await resources.disposeAsync();
  resources = new AsyncDisposableStack();
});

afterAll(async () => {
  await client.close();
  await cluster.stop();
});

const one = (key: string): Hold[] => [{ key, amount: 50n, max: 1_000n }];
const untilValue = (key: string, value: bigint) =>
  cluster.until(`${key} is ${value}`, async () => (await client.get(key)) === value);
const containing = (text: string) => expect.stringContaining(text);

async function behindProxy(options: ConnectOptions): Promise<[AtomicClient, TcpProxy]> {
  const port = leasePort();
  const proxy = resources.use(await TcpProxy.listen(port, () => cluster.ports.first));
  const servers = `127.0.0.1:${port}`;
  return [resources.use(connect({ servers, direct: false, ...options })), proxy];
}

describe('spend', () => {
  it('is settled when an exception leaves the block, without a warning', async () => {
    const work = async () => {
      await using hold = await client.reserve([...one('tokens'), ...one('slots')], LONG);
      hold.spend([700, 0]);
      hold.spend([400n, 0n]);
      throw new Error('the caller has hung up');
    };
    await expect(work()).rejects.toThrow('hung up');
    expect([await client.get('tokens'), await client.get('slots'), warnings]).toEqual([
      1_100n,
      0n,
      [],
    ]);
  });

  it('is replaced by settle, and fails afterwards or after a denial', async () => {
    const hold = await client.reserve(one('replaced'), LONG);
    hold.spend(5);
    expect(await hold.settle(7)).toBe(true);
    expect(() => {
      hold.spend(1);
    }).toThrow('was settled or released');
    await hold.release();
    const denied = await client.reserve([{ key: 'replaced', amount: 1, max: 7 }], LONG);
    expect(() => {
      denied.spend(1);
    }).toThrow('was denied');
    expect(await client.get('replaced')).toBe(7n);
  });

  it('is settled without a warning although the caller of settle hangs up', async () => {
    const hold = await client.reserve(one('hung-up'), LONG);
    const settled = hold.settle(7, { signal: AbortSignal.abort() });
    await expect(settled).rejects.toMatchObject({ code: 'cancelled' });
    await untilValue('hung-up', 7n);
    expect(warnings).toEqual([]);
  });

  it('continues after a settle with invalid amounts', async () => {
    const hold = await client.reserve(one('continues'), LONG);
    await expect(hold.settle(-1)).rejects.toMatchObject({ code: 'invalidArgument' });
    hold.spend(3);
    await hold.release();
    expect(await client.get('continues')).toBe(3n);
  });

  it('fails with a chosen ID, which two workers can hold at once', async () => {
    await using hold = await client.reserve(one('twins'), { ...LONG, id: 'twins' });
    expect(() => {
      hold.spend(9);
    }).toThrow('reserve without `id`');
  });

  it('is reported once it is a second old, for all reservations in one write', async () => {
    const [other, proxy] = await behindProxy(PATIENT);
    const holds = await Promise.all([1, 2, 3].map(() => other.reserve(one('reported'), LONG)));
    const [brief, ...lasting] = holds;
    const messages: string[][] = [];
    proxy.onSent = (_socket, bytes) => {
      const ids = holds.map(({ id }) => id).filter((id) => bytes.includes(id));
      if (ids.length > 0) messages.push(ids);
    };
    for (const hold of holds) hold.spend(70);
    await brief?.release();
    await untilValue('reported', 210n);
    expect(messages).toEqual([[brief?.id], lasting.map(({ id }) => id)]);
    expect(await Array.fromAsync(client.reservations({ key: 'reported' }))).toMatchObject(
      lasting.map(() => ({ holds: [{ amount: 70n, recorded: 70n }] })),
    );
    await Promise.all(lasting.map((hold) => hold.settle(1)));
    expect([await client.get('reported'), warnings]).toEqual([72n, []]);
  });

  it('adds after the expiry only what was not reported, and refunds nothing', async () => {
    const settled = [100, 30].map(async (cost) => {
      const key = `late-${cost}`;
      const hold = await client.reserve(one(key), LONG);
      hold.spend(70);
      await untilValue(key, 70n);
      await hold.extend(1);
      await cluster.until('it expires', async () => (await client.describe(key)).held === 0n);
      return [await hold.settle(cost), await client.get(key)];
    });
    expect(await Promise.all(settled)).toEqual([
      [true, 100n],
      [false, 70n],
    ]);
    expect(warnings).toEqual([
      containing('("late-30": 30 with 70 recorded) was exceeded: the expiry has charged 40 more'),
    ]);
  });

  it('is named in a warning if the process exits with it', async () => {
    const program = `
      import { connect } from './client/index.ts';
      const client = connect({ servers: '${cluster.conf}', timeoutMs: 1e5 });
      const reserve = (key) => client.reserve([{ key, amount: 1, max: 9 }], { ttlMs: 1e6 });
      const [open, settling, settled] = await Promise.all(['open', 'settling', 'done'].map(reserve));
      await settled.settle(3);
      open.spend(9);
      void settling.settle(4);
      process.exit();`;
    const args = ['--input-type=module', '--eval', program];
    const { stderr } = await promisify(execFile)(process.execPath, args);
    expect(stderr.match(/\("\w+".*/g)).toEqual([
      '("open": 9 with 0 recorded) was dropped, because the process is exiting',
      '("settling": 4) was dropped, because the process is exiting',
    ]);
  });

  it('is settled when the event loop empties', async () => {
    const program = `
      import { connect } from './client/index.ts';
      const client = connect({ servers: '${cluster.conf}', timeoutMs: 1e5 });
      (await client.reserve([{ key: 'forgotten', amount: 50, max: 50 }], { ttlMs: 1e6 })).spend(9);`;
    await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program]);
    expect(await client.get('forgotten')).toBe(9n);
  });

  it('is settled when the client is closed', async () => {
    const other = connect({ servers: cluster.conf, ...PATIENT });
    // The client then has the session for its settlements, and needs only one round trip.
    await (await other.reserve(one('closed'), LONG)).release();
    const hold = await other.reserve(one('closed'), LONG);
    hold.spend(9);
    await other.close();
    expect(() => {
      hold.spend(1);
    }).toThrow('the client was closed');
    await hold.release();
    await untilValue('closed', 9n);
    expect(hold.signal.aborted).toBe(true);
  });

  it.each([
    ['all of it', false, 2_000, 2_000n],
    ['what exceeds a kept estimate', true, 80, 80n],
    ['nothing below a kept estimate', true, 20, 50n],
  ])('charges %s after the expiry', async (key, keepOnExpiry, used, counted) => {
    const holds = [{ key, amount: 50, max: 50, ttlMs: HOUR_MS }];
    const hold = await client.reserve(holds, { ttlMs: 1, keepOnExpiry });
    await cluster.until(
      'it has expired',
      async () => (await client.describe(key)).holderCount === 0,
    );
    hold.spend(used);
    await Promise.all([hold.release(), hold.release()]);
    expect(await hold.settle(used)).toBe(true);
    expect(await client.lookup(key)).toMatchObject({ value: counted, ttlMs: expect.any(Number) });
    expect(warnings).toEqual([]);
  });

  it('charges nothing to a deleted key', async () => {
    const hold = await client.reserve(one('deleted'), LONG);
    hold.spend(9);
    await client.delete('deleted');
    await hold.release();
    expect(await client.lookup('deleted')).toMatchObject({ exists: false });
  });

  it('only warns if the reservation has ended before its TTL', async () => {
    const hold = await client.reserve(one('ended'), LONG);
    hold.spend(9);
    await client.settle(hold.id, 3);
    await hold.release();
    expect(await client.get('ended')).toBe(3n);
    expect(warnings).toEqual([containing(`"${hold.id}" ("ended": 9 with 0 recorded) is in doubt`)]);
  });

  it('warns if the group rejects the late charge of a key, and charges the others', async () => {
    const hold = await client.reserve([...one('overflows'), ...one('fits')], { ttlMs: 1 });
    await untilValue('overflows', 0n);
    await client.set('overflows', 2n ** 63n - 1n);
    hold.spend([1, 2]);
    await hold.release();
    expect(warnings).toEqual([containing('("overflows": 1 with 0 recorded) was rejected')]);
    expect(await client.get('fits')).toBe(2n);
  });
});

describe('in an outage', () => {
  it('a settlement and an unlock outlast their callers', async () => {
    const [other, proxy] = await behindProxy(IMPATIENT);
    const hold = await other.reserve(one('outage'), LONG);
    const lock = await other.lock('outage-lock', { ttlMs: HOUR_MS });
    proxy.cut();
    await expect(hold.settle(700)).rejects.toMatchObject({ code: 'timeout', outcome: 'unknown' });
    await Promise.all([hold.release(), lock.release()]);
    expect(warnings).toEqual([
      containing('("outage": 700) is postponed'),
      containing(`"${lock.token}" is postponed`),
    ]);
    proxy.restore();
    await untilValue('outage', 700n);
    expect(await client.withLock('outage-lock', { waitMs: 60_000 }, () => 'free')).toBe('free');
  });

  it.each(['down', 'frozen'])(
    'a process ends and reports its lost usage while the server is %s',
    async (fault) => {
      const port = leasePort();
      const proxy = resources.use(await TcpProxy.listen(port, () => cluster.ports.first));
      proxy.onSent = (_socket, bytes) => {
        if (!bytes.includes('last-call')) return;
        if (fault === 'down') proxy.cut();
        else proxy.block('toClient', 'toTarget');
      };
      const program = `
        import { connect } from './client/index.ts';
        // This shortens the minute for which usage keeps the process alive.
        const timer = setTimeout;
        globalThis.setTimeout = (run, ms, ...rest) => timer(run, ms === 60_000 ? 500 : ms, ...rest);
        const client = connect({ servers: '127.0.0.1:${port}', direct: false, timeoutMs: 200 });
        const reserve = () =>
          client.reserve([{ key: 'exits', amount: 1, max: 9 }], { ttlMs: 1e6, timeoutMs: 1e6 });
        const [unused, used] = [await reserve(), await reserve()];
        await client.reserve([{ key: 'last-call', amount: 1, max: 9 }], { ttlMs: 1 }).catch(String);
        await used.extend(1e6).catch(String);
        used.spend(9);
        await Promise.all([unused.release(), used.release()]);`;
      const { stderr } = await promisify(execFile)(
        process.execPath,
        ['--input-type=module', '--eval', program],
        { timeout: OTHER_PROCESSES.hangGuardMs },
      );
      expect(stderr).toMatch(
        /\("exits": 9 with 0( to 9)? recorded\) was dropped, because the process is ending/,
      );
    },
  );

  it('a full queue and close drop settlements, with a warning', async () => {
    const [other, proxy] = await behindProxy({ ...IMPATIENT, operationsWaitingMax: 1 });
    const holds = [
      await other.reserve(one('first'), LONG),
      await other.reserve(one('second'), LONG),
    ];
    proxy.cut();
    for (const hold of holds) {
      hold.spend(9);
      await hold.release();
    }
    await other.close();
    await holds[0]?.release();
    expect(warnings).toEqual([
      containing('("first": 9 with 0 recorded) is postponed'),
      containing('("second": 9 with 0 recorded) was dropped'),
      containing('("first": 9 with 0 recorded) was dropped, because the client was closed'),
    ]);
  });

  it("the release of a caller's ID does not continue, and its next reserve waits for it", async () => {
    const [other, proxy] = await behindProxy(IMPATIENT);
    const reserve = (id: string) => other.reserve(one(id), { ...LONG, id });
    const [cart, job] = [await reserve('cart'), await reserve('job')];
    proxy.cut();
    const settled = job.settle(9, PATIENT);
    await cart.release();
    expect(warnings).toContainEqual(containing('("cart": 0) was dropped'));
    const again = Promise.all([reserve('cart'), reserve('job')]);
    proxy.restore();
    await Promise.all([settled, again]);
    await other.close();
    expect(await client.describe('cart')).toMatchObject({ value: 50n, held: 50n });
    expect(await client.describe('job')).toMatchObject({ value: 59n, held: 50n });
  });

  it('a grant or renewal that is resent after its expiry does not restart the signal', async () => {
    const [other, proxy] = await behindProxy(PATIENT);
    const renewed = await other.reserve(one('renewed'), LONG);
    await renewed.extend(HOUR_MS);
    proxy.block('toClient');
    const granted = other.reserve(one('granted'), { ttlMs: 300, renew: true });
    const extended = renewed.extend(300);
    await untilValue('renewed', 0n);
    await untilValue('granted', 0n);
    proxy.restore();
    expect([await extended, renewed.signal.aborted]).toEqual([true, true]);
    const { applied, signal } = await granted;
    expect([applied, signal.aborted]).toEqual([true, true]);
  });
});

it('a lost lock causes one warning', async () => {
  const lock = await client.lock('broken');
  await client.unlock(lock.token);
  expect([await lock.release(), await lock.release()]).toEqual([false, false]);
  expect(warnings).toEqual([expect.stringMatching(/lost.*"broken"/)]);
});

describe('once', () => {
  const event = (once: string) => ({ once, onceTtlMs: HOUR_MS });

  it('counts concurrent deliveries once, and gives a duplicate no value', async () => {
    const deliver = () => client.add('credit', 50, event('paid'));
    const counted = expect.objectContaining({ applied: true, duplicate: false, value: 50n });
    const duplicate = { applied: true, duplicate: true, value: undefined };
    expect(await Promise.all([deliver(), deliver()])).toEqual([counted, duplicate]);
    expect(await client.get('credit')).toBe(50n);
  });

  it('recognizes a transaction in any order, and rejects one that has gained a key', async () => {
    const adds = ['b', 'a', 7n, 'é', 'a'].map((key) => ({ type: 'add', key }) as const);
    const first = await client.transaction(adds, event('evt_1'));
    expect([first.duplicate, first.results.map(({ value }) => value)]).toEqual([
      false,
      [1n, 1n, 1n, 1n, 2n],
    ]);
    expect(await client.transaction(adds.toReversed(), event('evt_1'))).toEqual({
      applied: true,
      duplicate: true,
      failedIndex: undefined,
      results: [],
    });
    const grown = client.transaction([...adds, { type: 'add', key: 'c' }], event('evt_1'));
    await expect(grown).rejects.toMatchObject({ code: 'alreadyCounted', outcome: 'notProposed' });
    expect([await client.get('a'), await client.get('c')]).toEqual([2n, 0n]);
  });

  it('is not drawn again after a top-up', async () => {
    const sources = [{ key: 'd:plan', max: 10 }, { key: 'd:credit', min: 0 }, { key: 'd:over' }];
    const draw = () => client.draw(sources, 25, event('drawn'));
    const amounts = [10n, 0n, 15n];
    expect(await draw()).toEqual({ applied: true, duplicate: false, amounts, values: amounts });
    await client.add('d:credit', 100);
    expect(await draw()).toEqual({ applied: true, duplicate: true });
    expect(await client.get('d:credit')).toBe(100n);
  });

  it('leaves no marker if a bound rejects the write', async () => {
    const rejected = { applied: false, duplicate: false };
    await client.add('bounded', 3);
    expect(await client.add('bounded', 5, { max: 4, ...event('e') })).toMatchObject({
      ...rejected,
      value: 3n,
    });
    const adds = [
      { type: 'add', key: 'bounded' },
      { type: 'add', key: 'bounded', max: 4 },
    ] as const;
    expect(await client.transaction(adds, event('e'))).toMatchObject({
      ...rejected,
      failedIndex: 1,
    });
    expect(await client.add('bounded', 5, event('e'))).toMatchObject({
      duplicate: false,
      value: 8n,
    });
  });

  it.each([
    [{ once: 'e' }, /^onceTtlMs: is required/],
    [{ once: undefined, onceTtlMs: 1 }, /^once: /],
    [{ once: 7, onceTtlMs: 1 }, /^once: /],
    [{ once: 'e'.repeat(513), onceTtlMs: 1 }, /^once: /],
    [{ once: 'e', onceTtlMs: 0 }, /^onceTtlMs: /],
    [{ once: 'e', onceTtlMs: null }, /^onceTtlMs: /],
  ])('rejects invalid options (%#)', async (options, message) => {
    await expect(client.add('invalid', 1, options as never)).rejects.toThrow(message);
    const adds = [{ type: 'add', key: 'invalid' }] as const;
    await expect(client.transaction(adds, options as never)).rejects.toThrow(message);
  });

  it('takes 127 operations', async () => {
    const adds = Array.from({ length: 128 }, () => ({ type: 'add', key: 'many' }) as const);
    await expect(client.transaction(adds, event('many'))).rejects.toThrow('are 129, counting once');
    await client.transaction(adds.slice(1), event('many'));
    expect(await client.get('many')).toBe(127n);
  });
});

it('a draw is one operation of a transaction, and an error names its source', async () => {
  await client.throttle('t:rate', { count: 1, periodMs: HOUR_MS });
  const draw = (amount: number, key = 't:b') =>
    ({
      type: 'draw',
      amount,
      sources: [
        { key: 't:a', max: 3 },
        { key, max: 3 },
      ],
    }) as const;
  expect(await client.transaction([draw(4), draw(3)])).toMatchObject({ failedIndex: 1 });
  await expect(client.transaction([draw(1), draw(1, 't:rate')])).rejects.toThrow(
    /^operations\[1\]: "t:rate": the key is a rate/,
  );
  expect(await client.execute(draw(4))).toEqual({
    applied: true,
    amounts: [3n, 1n],
    values: [3n, 1n],
  });
  await expect(client.draw([{ key: 't:a', limit: 1 } as never], 1)).rejects.toThrow('use max');
});

it('the command draws, also in a transaction', async () => {
  const atomic = (...args: string[]) =>
    cluster.atomic(...args, `--conf=${cluster.conf}`, '--timeout-ms=60000');
  const sources = '--from x:plan --max 10 --ttl 1d --from x:credit --min 0';
  const draw = (rest: string) => atomic('draw', ...rest.split(' '));
  const event = '--once evt_x --once-ttl 1d';
  const first = await atomic(
    'transaction',
    'add x:credit 30',
    `draw 15 ${sources}`,
    ...event.split(' '),
  );
  expect(first).toEqual({ code: 0, stdout: '30\n10 5\n', stderr: '' });
  const commands = [
    `15 ${sources} ${event}`,
    `1 --from x:new ${event}`,
    `26 ${sources}`,
    '1 --max 1 --from x:plan',
  ];
  expect(await Promise.all(commands.map(draw))).toMatchObject([
    { code: 0, stdout: 'duplicate\n' },
    { code: 5, stderr: containing('already counted') },
    { code: 7, stdout: '', stderr: containing('x:plan holds 10, x:credit holds 25') },
    { code: 2, stderr: containing('after the --from') },
  ]);
});

it('a report gives the spent amount of each counter', async () => {
  const keys = Array.from({ length: 100 }, (_, at) => `2027-01/${at}`);
  await Promise.all(keys.map((key) => client.add(key, 10)));
  await Promise.all(keys.slice(20).map((key) => client.reserve(one(key), LONG)));
  await client.throttle('2027-01/rate', { count: 1, periodMs: HOUR_MS });
  const report = await Array.fromAsync(client.list({ prefix: '2027-01/', withSpent: true }));
  expect(Object.fromEntries(report.map(({ name, spent }) => [name, spent]))).toStrictEqual({
    ...Object.fromEntries(keys.map((key) => [key, 10n])),
    '2027-01/rate': undefined,
  });
});

it('the command counts an event once, and reports what is spent', async () => {
  const atomic = (...args: string[]) =>
    cluster.atomic(...args, `--conf=${cluster.conf}`, '--timeout-ms=60000');
  const event = ['--once=evt_2', '--once-ttl=3d'];
  const first = await atomic('add', 'c:credit', '50', '--json', ...event);
  expect(JSON.parse(first.stdout)).toMatchObject({ value: '50', duplicate: false });
  await client.reserve(one('c:credit'), LONG);
  const [repeat, incomplete, report] = await Promise.all([
    atomic('transaction', 'add c:credit 50', ...event),
    atomic('add', 'c:credit', '--once=evt_3'),
    atomic('list', '--prefix=c:', '--spent'),
  ]);
  expect(repeat).toEqual({ code: 0, stdout: 'duplicate\n', stderr: '' });
  expect(incomplete).toMatchObject({ code: 2, stderr: containing('--once-ttl') });
  expect(report.stdout).toBe('c:credit\t50\tnone\tcounter\n');
});
