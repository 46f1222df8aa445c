import { describe, expect, it } from '@jest/globals';
import type { CounterPage } from '../../../../proto/counters/service.ts';
import { ServiceRig } from '../../../support/counters/service-rig.ts';
import { DEFAULT_KEYSPACE } from '../../../../proto/model/keyspace.ts';

const ADD = { type: 'add', key: 'views', delta: 1n } as const;

describe('a batch that exceeds the limit of bytes in flight by itself', () => {
  it('is rejected permanently, so that no router holds other writes behind it', async () => {
    const rig = await ServiceRig.configured({ limits: { inFlightBytesMax: 1_000 } });
    const failure = await rig.write(Array.from({ length: 100 }, () => ADD));
    expect(failure).toMatchObject({
      outcome: 'notProposed',
      code: 'invalid',
      message: expect.stringContaining('pending_bytes_max'),
    });
  });

  it('includes every batch whose entry the node would reject as too large', async () => {
    const writeId = { sessionId: 1, sequence: 1, lowestPending: 1 };
    const options = { writeId, requestId: '€'.repeat(21) };
    const unlimited = await ServiceRig.configured();
    await unlimited.write([ADD], options);
    const entryBytes = unlimited.node.proposed.at(-1)?.data.length ?? 0;
    const rig = await ServiceRig.configured({ limits: { inFlightBytesMax: entryBytes - 1 } });
    expect(await rig.write([ADD], options)).toMatchObject({ code: 'invalid' });
  });
});

describe('many concurrent list calls', () => {
  it('do not keep the event loop from a write that arrives after them', async () => {
    const rig = await ServiceRig.configured();
    let pages = 0;
    const lists = Array.from({ length: 100 }, async () => {
      await rig.call<CounterPage>((call) => {
        rig.core.list(DEFAULT_KEYSPACE, { ...call, prefix: '', position: 0, pageSize: 10 });
      });
      pages++;
    });
    await Promise.race(lists);
    await rig.write([ADD]);
    expect(pages).toBeLessThan(10);
    await Promise.all(lists);
    expect(rig.core.operationsInFlight).toBe(0);
  });
});

describe('a keyspace that floods the leader', () => {
  it.each([{ inFlightOperationsMax: 10 }, { inFlightBytesMax: 1_650 }])(
    'leaves the others a share of %o',
    async (limits) => {
      const rig = await ServiceRig.configured({ limits });
      const flood = Array.from({ length: 20 }, () => rig.write([ADD], { keyspace: 'flood' }));
      const shop = Array.from({ length: 4 }, () => rig.write([ADD], { keyspace: 'shop' }));
      expect(await flood.at(-1)).toMatchObject({ reason: 'EBUSY' });
      expect(await Promise.all(shop)).toMatchObject([1n, 2n, 3n, 4n].map((value) => [{ value }]));
      expect(rig.core.operationsInFlight).toBe(0);
    },
  );

  it('and any number of others never have more bytes than the node accepts', async () => {
    const rig = await ServiceRig.configured({ limits: { inFlightBytesMax: 2_000 } });
    const write = (number: number): Promise<unknown> =>
      rig.write([{ ...ADD, key: 'k'.repeat(400) }], { keyspace: `k${number}` });
    const results = await Promise.all(Array.from({ length: 100 }, (_, number) => write(number)));
    expect(results.filter((result) => Array.isArray(result))).toHaveLength(4);
  });

  it("with sessions queues only about a thousand entries before another keyspace's", async () => {
    const rig = await ServiceRig.configured();
    const register = (keyspace: string) =>
      rig.call<number>((call) => {
        rig.core.registerSession(keyspace, call);
      });
    const flood = Array.from({ length: 1_100 }, () => register('flood'));
    expect(await register('shop')).toEqual(expect.any(Number));
    expect((await Promise.all(flood)).at(-1)).toMatchObject({ reason: 'EBUSY' });
    expect(rig.core.operationsInFlight).toBe(0);
  });

  it("with list calls delays another keyspace's by one page", async () => {
    const rig = await ServiceRig.configured();
    const pages: string[] = [];
    const list = async (keyspace: string): Promise<void> => {
      await rig.call<CounterPage>((call) => {
        rig.core.list(keyspace, { ...call, prefix: '', position: 0, pageSize: 10 });
      });
      pages.push(keyspace);
    };
    await Promise.all([...Array<string>(50).fill('flood'), 'shop'].map(list));
    expect(pages.indexOf('shop')).toBe(1);
  });
});
