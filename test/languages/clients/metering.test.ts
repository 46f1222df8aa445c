// Ordinary events must not give a wrong bill. Each scenario runs all clients at the same time.
import { afterEach, beforeEach, describe, expect } from '@jest/globals';
import { setTimeout as pause } from 'node:timers/promises';
import { OTHER_PROCESSES, until } from '../../../scripts/until.ts';
import { budget } from '../../support/budget.ts';
import { requires } from '../../support/requires.ts';
import type { Driver, Terms } from './driver.ts';
import { each, Stage } from './stage.ts';

const ESTIMATE = 1_000;
const LONG_TTL_MS = 600_000;
const SHORT_TTL_MS = 2_000;
/** The long one is more than the two minutes of a request ID. */
const REDELIVERY_MS = budget({ short: 0, long: 130_000 });
const WEEK_MS = 7 * 86_400_000;

const it = requires('go', 'python3');
let stage: Stage;

beforeEach(() => {
  stage = new Stage();
});

afterEach(() => stage[Symbol.asyncDispose]());

async function start(size = 1) {
  const group = stage.group({ size });
  const [drivers] = await Promise.all([stage.drivers(`atomicraft://${group.conf}`), group.start()]);
  const observer = stage.observer(group.conf);
  /** Waits until the key holds nothing, and expects what it has counted when the driver has ended. */
  async function expectCounted(driver: Driver, used: number): Promise<void> {
    const key = driver.name;
    await group.until(`${key} has settled`, async () => {
      const held = await Array.fromAsync(observer.reservations({ key }));
      return held.length === 0 && (await observer.get(key)) >= used;
    });
    await driver.close();
    expect(await observer.get(key)).toBe(BigInt(used));
  }
  return { group, drivers, observer, expectCounted };
}

function terms({ name }: Driver, ttlMs = LONG_TTL_MS): Terms {
  return { key: name, amount: ESTIMATE, max: 100 * ESTIMATE, ttlMs };
}

describe('a stream', () => {
  it('whose caller hangs up is charged what it has used, and logs nothing', async () => {
    const { drivers, expectCounted } = await start();
    await each(drivers, async (driver) => {
      const stream = { ...terms(driver), chunks: [10, 30], pauseMs: 1, hangsUp: true };
      const replies = await Promise.all(Array.from({ length: 10 }, () => driver.stream(stream)));
      expect(replies).toEqual(replies.map(() => ({})));
      await expectCounted(driver, 400);
      expect(driver.stderr).toBe('');
    });
  });

  it('that outlasts its reservation is charged, even above the maximum', async () => {
    const { drivers, observer, expectCounted } = await start();
    await each(drivers, async (driver) => {
      const reserved = await driver.reserve({ ...terms(driver, SHORT_TTL_MS), max: ESTIMATE });
      await reserved.spend(60);
      const hasExpired = async () => (await observer.describe(driver.name)).holderCount === 0;
      await until(hasExpired, 'the reservation expires', OTHER_PROCESSES);
      await observer.add(driver.name, ESTIMATE);
      expect(await reserved.spend(40)).toEqual({});
      await reserved.release();
      await expectCounted(driver, ESTIMATE + 100);
    });
  });

  it('that renews keeps its hold beyond the TTL', async () => {
    const { drivers, observer, expectCounted } = await start();
    await each(drivers, async (driver) => {
      const reserved = await driver.reserve({ ...terms(driver, 2 * SHORT_TTL_MS), renew: true });
      await pause(3 * SHORT_TTL_MS);
      expect(await observer.get(driver.name)).toBe(BigInt(ESTIMATE));
      expect(await reserved.settle(100)).toEqual({});
      await expectCounted(driver, 100);
    });
  });

  it('whose process is terminated is charged all but its last two seconds', async () => {
    const { drivers, observer } = await start();
    await each(drivers, async (driver) => {
      const reserved = await driver.reserve(terms(driver));
      const spentAt: number[] = [];
      for (const end = performance.now() + 3_500; performance.now() < end;) {
        await pause(100);
        await reserved.spend(100);
        spentAt.push(performance.now());
      }
      const owed = 100 * spentAt.filter((at) => at < performance.now() - 2_000).length;
      await driver.terminate();
      for await (const { id } of observer.reservations({ key: driver.name }))
        await observer.extend(id, 1);
      const hasExpired = async () => (await observer.describe(driver.name)).holderCount === 0;
      await until(hasExpired, 'the reservation expires', OTHER_PROCESSES);
      const counted = await observer.get(driver.name);
      expect(counted).toBeGreaterThanOrEqual(Math.max(100, owed));
      expect(counted).toBeLessThanOrEqual(100 * spentAt.length);
    });
  });

  it('whose client is closed just after the leader has frozen is charged', async () => {
    const { group, drivers } = await start(3);
    const leader = await group.leader();
    const reservations = await each(drivers, (driver) => driver.reserve(terms(driver)));
    leader.child.kill('SIGSTOP');
    await each(drivers, async (driver) => {
      await reservations[drivers.indexOf(driver)]?.spend(700);
      await driver.close();
      expect(driver.stderr).toBe('');
    });
    leader.child.kill('SIGCONT');
    const observer = stage.observer(group.conf);
    for (const { name } of drivers)
      expect(await observer.describe(name)).toMatchObject({ value: 700n, held: 0n });
  });

  it('is charged if its client is closed with thousands of others open', async () => {
    const { drivers, observer } = await start();
    for (const driver of drivers) {
      const streams = driver.name === 'asyncio' ? 10_000 : budget({ short: 1_200, long: 10_000 });
      const held = { ...terms(driver), amount: 2 };
      for (let left = streams; left > 0; left -= 200) {
        const some = await Promise.all(Array.from({ length: 200 }, () => driver.reserve(held)));
        await Promise.all(some.map(({ spend }) => spend(1)));
      }
      await driver.close();
      const counted = { value: BigInt(streams), held: 0n };
      expect([await observer.describe(driver.name), driver.stderr]).toMatchObject([counted, '']);
    }
  });

  it('with a chosen ID cannot spend, because two workers can hold it', async () => {
    const { drivers } = await start();
    await each(drivers, async (driver) => {
      const reserved = await driver.reserve({ ...terms(driver), chosenId: `job-${driver.name}` });
      const error = { code: 'invalidArgument', message: expect.stringContaining('two callers') };
      expect(await reserved.spend(700)).toMatchObject({ error });
    });
  });

  it('that was denied cannot spend', async () => {
    const { drivers, expectCounted } = await start();
    await each(drivers, async (driver) => {
      const stream = { ...terms(driver), max: 1, chunks: [100], pauseMs: 1 };
      const error = { mayBeApplied: false, message: expect.stringContaining('denied') };
      expect(await driver.stream(stream)).toMatchObject({ error });
      await expectCounted(driver, 0);
    });
  });
});

describe('a settlement', () => {
  it('without spend charges nothing after the expiry', async () => {
    const { drivers, observer, expectCounted } = await start();
    await each(drivers, async (driver) => {
      const reserved = await driver.reserve(terms(driver, SHORT_TTL_MS));
      const hasExpired = async () => (await observer.get(driver.name)) === 0n;
      await until(hasExpired, 'the reservation expires', OTHER_PROCESSES);
      expect(await reserved.settle(100)).toEqual({ rejected: true });
      await reserved.release();
      await expectCounted(driver, 0);
    });
  });

  it('in an outage that outlasts its caller is logged, and charged afterwards', async () => {
    const { group, drivers, expectCounted } = await start(3);
    const reservations = await each(drivers, (driver) => driver.reserve(terms(driver)));
    await Promise.all(group.servers.map((server) => group.kill(server)));
    const outage = pause(budget({ short: 0, long: 25_000 }));
    await each(drivers, async (driver) => {
      const reserved = reservations[drivers.indexOf(driver)];
      expect(await reserved?.settle(700)).toEqual({ error: expect.anything() });
      expect(await reserved?.release()).toEqual({});
      await until(() => driver.stderr.includes('postponed'), 'it logs', OTHER_PROCESSES);
      expect(driver.stderr).toContain('700');
    });
    await outage;
    for (const server of group.servers) group.restart(server);
    await each(drivers, (driver) => expectCounted(driver, 700));
  });
});

describe('an event', () => {
  it('that any client delivers again counts once, also with other keys', async () => {
    const { drivers, observer } = await start();
    const event = { delta: 50, once: 'evt_é', onceTtlMs: WEEK_MS };
    const deliver = (key: string) => each(drivers, (driver) => driver.add(key, event));
    const first = await deliver('credit');
    expect(first.filter(({ duplicate }) => !duplicate)).toEqual([{ value: 50 }]);
    await pause(REDELIVERY_MS);
    expect(await deliver('credit')).toEqual(drivers.map(() => ({ duplicate: true })));
    // As after midnight, if the key has the month of the clock.
    for (const { error } of await deliver('next month')) {
      expect(error).toMatchObject({ code: 'alreadyCounted', mayBeApplied: false });
      expect(error?.message).toContain('the event was already counted');
    }
    expect([await observer.get('credit'), await observer.get('next month')]).toEqual([50n, 0n]);
  });
});

describe('a saturating add', () => {
  it('does not lower the usage after a downgrade', async () => {
    const { drivers, observer } = await start();
    await each(drivers, async (driver) => {
      const add = (delta: number) => driver.add(driver.name, { delta, max: 1_000, saturate: true });
      await observer.add(driver.name, 4_812);
      expect(await add(1)).toEqual({ value: 4_812 });
      expect(await observer.get(driver.name)).toBe(4_812n);
      expect(await add(-3_900)).toEqual({ value: 912 });
      expect(await add(100)).toEqual({ value: 1_000 });
    });
  });
});

describe('a usage report', () => {
  it('leaves out the held amounts', async () => {
    const { drivers, observer } = await start();
    await observer.add('2027-01/ada', 7);
    await observer.add('2027-01/bob', 3);
    await observer.add('2027-02/ada', 100);
    for (const key of ['2027-01/ada', '2027-01/eve']) {
      await observer.reserve([{ key, amount: 2_000, max: 10_000 }], { ttlMs: LONG_TTL_MS });
    }
    await each(drivers, async (driver) => {
      expect(await driver.report('2027-01/')).toEqual({ value: 10 });
    });
  });
});
