import { describe, expect, it } from '@jest/globals';
import { OutcomeDetail_Outcome } from '../../../../proto/gen/atomic/v1/atomic.ts';
import { notProposed } from '../../../support/client/fake-atomic-server.ts';
import { errorOf, fakeServers } from '../../../support/client/fake-servers.ts';
import { until } from '../../../../scripts/until.ts';

const OLD = { lineage: 'a1' };
const NEW = { lineage: 'a1.c0de' };

const { serve, clientOf } = fakeServers({ exactlyOnce: false });

/** Retries a call until its timeout message contains `why`. A short call may reach no server. */
async function expectRejection(call: () => Promise<unknown>, why: string): Promise<void> {
  for (let message = ''; !message.includes(why);) {
    const error = await errorOf(call());
    expect(error).toMatchObject({ code: 'timeout', outcome: 'notProposed' });
    ({ message } = error);
  }
}

describe('a client that has seen the new lineage', () => {
  it('skips an old majority that still has a leader and writes only to the new group', async () => {
    const [old, survivor] = [await serve({ origin: OLD }), await serve({ origin: NEW })];
    const client = clientOf([old, survivor], { lineage: NEW.lineage });
    await client.exchange(1n, 5n);
    expect(await client.get(1n)).toBe(5n);
    expect([old.sessionsOpened, survivor.sessionsOpened]).toEqual([0, 1]);
    expect(client.lineage).toBe(NEW.lineage);
  });

  it('still rejects the old majority when the new group is down, and reports why', async () => {
    const survivor = await serve({ origin: NEW });
    const old = await serve({ origin: OLD, leader: () => undefined });
    const client = clientOf([survivor, old]);
    await client.exchange(1n, 5n);
    await survivor[Symbol.asyncDispose]();
    old.leader = () => old.peerId;
    const why = `${old.address} has a superseded lineage: it holds lineage a1`;
    await expectRejection(() => client.get(1n, { timeoutMs: 500 }), why);
    await expectRejection(() => client.exchange(1n, 6n, { timeoutMs: 500 }), why);
    expect(old.sessionsOpened).toBe(0);
  });

  it('retries elsewhere when an old member rejects its stream', async () => {
    const moving = await serve({ origin: NEW });
    const survivor = await serve({ origin: NEW, leader: () => undefined });
    const client = clientOf([moving, survivor], { lineage: NEW.lineage });
    // Another server takes over the address between leader discovery and the opening of the stream.
    moving.leader = () => {
      moving.origin = { ...OLD, incarnation: 'another disk' };
      survivor.leader = () => survivor.peerId;
      return moving.peerId;
    };
    expect(await client.exchange(1n, 5n)).toBe(0n);
    expect(moving.batches).toEqual([]);
    expect(survivor.state.values.get(1n)).toBe(5n);
  });

  it('reports an unknown outcome when an old member applies the write anyway', async () => {
    const unchecked = await serve({ origin: NEW });
    unchecked.rejectsOtherLineages = false;
    const client = clientOf([unchecked], { lineage: NEW.lineage });
    // The origin changes after leader discovery.
    unchecked.leader = () => {
      unchecked.origin = { ...OLD, incarnation: 'another disk' };
      return unchecked.peerId;
    };
    expect(await errorOf(client.exchange(1n, 5n))).toMatchObject({ outcome: 'unknown' });
    expect(unchecked.state.values.get(1n)).toBe(5n);
  });
});

describe('a client that learns of the new lineage', () => {
  it('fails writes in flight to the old majority with an unknown outcome', async () => {
    const old = await serve({ origin: OLD });
    const survivor = await serve({ origin: OLD, leader: () => undefined });
    const client = clientOf([old, survivor], { stallMs: 50 });
    await client.exchange(1n, 1n);
    old.script = () => ({ type: 'silence' });
    old.leader = () => undefined;
    const [write, read] = [errorOf(client.exchange(1n, 2n)), client.get(1n)];
    survivor.origin = NEW;
    survivor.leader = () => survivor.peerId;
    expect(await write).toMatchObject({ outcome: 'unknown' });
    // The survivor has none of the old majority's writes.
    expect(await read).toBe(0n);
    expect(client.lineage).toBe(NEW.lineage);
  });

  it('drops its exactly-once session, whose latest results the new lineage may lack', async () => {
    const old = await serve({ origin: OLD });
    const survivor = await serve({ origin: OLD, leader: () => undefined });
    const client = clientOf([old, survivor], { exactlyOnce: true });
    await client.exchange(1n, 1n);
    old.script = () => ({ type: 'applyThenBreak' });
    old.leader = () => undefined;
    const ambiguous = errorOf(client.exchange(1n, 2n));
    survivor.state.nextSession = 7;
    survivor.origin = NEW;
    survivor.leader = () => survivor.peerId;
    expect(await ambiguous).toMatchObject({ code: 'sessionExpired', outcome: 'unknown' });
    await client.exchange(1n, 3n);
    expect(survivor.batches.map(({ firstWriteId }) => firstWriteId?.sessionId)).toEqual([7]);
  });
});

describe('an idle client', () => {
  it('learns the new lineage from the trailers of a rejected stream', async () => {
    const server = await serve({ origin: OLD });
    const client = clientOf([server], { exactlyOnce: true });
    await client.add('a');
    await until(() => server.openStreams === 0);
    server.origin = NEW;
    expect(await client.add('a')).toMatchObject({ value: 2n });
    expect(client.lineage).toBe(NEW.lineage);
    expect(server.batches.map(({ firstWriteId }) => firstWriteId?.sessionId)).toEqual([1, 2]);
  });

  it('drops its session when the group is created again with the same lineage', async () => {
    const first = await serve({ origin: OLD });
    const client = clientOf([first], { exactlyOnce: true });
    await client.add('a');
    await first[Symbol.asyncDispose]();
    await until(() => client.server === undefined);
    const second = await serve({ origin: OLD, port: first.port });
    second.incarnations.set(second.peerId, 'a new disk');
    await clientOf([second], { exactlyOnce: true }).add('a');
    await client.add('a');
    expect(second.batches.map(({ firstWriteId }) => firstWriteId?.sessionId)).toEqual([1, 2]);
  });
});

describe('rollback of a recovery', () => {
  it('returns the clients of the new lineage to the old one', async () => {
    const survivor = await serve({ origin: NEW });
    const old = await serve({ origin: OLD, leader: () => undefined });
    const client = clientOf([survivor, old]);
    expect(await client.get(1n)).toBe(0n);
    // The survivor returns to its old lineage and its old leader.
    survivor.origin = OLD;
    for (const server of [survivor, old]) server.leader = () => old.peerId;
    survivor.script = () => notProposed({ leader: old.peerId });
    survivor.endStreams({ outcome: OutcomeDetail_Outcome.OUTCOME_NOT_PROPOSED });
    expect(await client.exchange(1n, 5n)).toBe(0n);
    expect(old.state.values.get(1n)).toBe(5n);
    expect(client.lineage).toBe(OLD.lineage);
  });
});

describe('a client of another cluster or a restored group', () => {
  it.each([
    [{ lineage: 'a1' }, { lineage: 'b2', clusterId: 'one' }, 'expected lineage a1'],
    [{ clusterId: 'one' }, { lineage: 'a1', clusterId: 'two' }, 'found lineage a1 of cluster two'],
  ])(
    'fails immediately with the expected and the actual origin',
    async (required, origin, text) => {
      const servers = [await serve({ origin }), await serve({ origin })];
      const client = clientOf(servers, required);
      const errors = [await errorOf(client.exchange(1n, 5n)), await errorOf(client.get(1n))];
      for (const error of errors) {
        expect(error).toMatchObject({ code: 'lineageMismatch', outcome: 'notProposed' });
        expect(error.message).toContain(text);
      }
      expect(servers.map(({ sessionsOpened }) => sessionsOpened)).toEqual([0, 0]);
    },
  );

  it('finds its group among unrelated servers', async () => {
    const [foreign, member] = [
      await serve({ origin: { lineage: 'b2' } }),
      await serve({ origin: OLD }),
    ];
    const client = clientOf([foreign, member], { lineage: OLD.lineage });
    await client.exchange(1n, 5n);
    expect(member.state.values.get(1n)).toBe(5n);
  });
});

describe('servers that do not report their lineage', () => {
  it('are accepted by default', async () => {
    const client = clientOf([await serve()]);
    expect(await client.exchange(1n, 5n)).toBe(0n);
    expect(client.lineage).toBeUndefined();
  });

  it('are rejected when a lineage is required', async () => {
    const server = await serve();
    const client = clientOf([server], { lineage: 'a1' });
    const why = 'does not report its lineage or cluster ID; expected lineage a1';
    await expectRejection(() => client.exchange(1n, 5n, { timeoutMs: 500 }), why);
    expect(server.sessionsOpened).toBe(0);
  });
});

describe('a new client that first reaches a server without a leader', () => {
  it('uses an unrelated lineage that has one, because the first server may be a leftover', async () => {
    const leftover = await serve({ origin: { lineage: 'b2' }, leader: () => undefined });
    const member = await serve({ leader: () => undefined });
    const client = clientOf([leftover, member]);
    const write = client.exchange(1n, 5n);
    await until(() => client.lineage === 'b2');
    member.origin = OLD;
    member.leader = () => member.peerId;
    expect(await write).toBe(0n);
    expect(client.lineage).toBe(OLD.lineage);
  });

  it('still rejects the old majority of that server', async () => {
    const survivor = await serve({ origin: NEW, leader: () => undefined });
    const old = await serve({ origin: OLD, leader: () => undefined });
    const client = clientOf([survivor, old]);
    const why = `${old.address} has a superseded lineage`;
    await expectRejection(() => client.get(1n, { timeoutMs: 500 }), why);
    old.leader = () => old.peerId;
    await expectRejection(() => client.exchange(1n, 6n, { timeoutMs: 500 }), why);
    expect(old.sessionsOpened).toBe(0);
  });
});
