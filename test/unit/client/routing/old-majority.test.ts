import { afterEach, describe, expect, it } from '@jest/globals';
import { connect, type ConnectOptions } from '../../../../client/atomic-client.ts';
import { AtomicError } from '../../../../client/errors/atomic-error.ts';
import { OutcomeDetail_Outcome } from '../../../../proto/gen/atomic/v1/atomic.ts';
import { FakeAtomicServer, type FakeServerOptions } from '../../../support/fake-atomic-server.ts';

const OLD = { lineage: 'a1' };
const NEW = { lineage: 'a1.c0de' };
/** Far longer than any test takes: a call that runs into it has hung. */
const HANG_MS = 30_000;

const open: AsyncDisposable[] = [];
let nextPort = 23_950;

afterEach(async () => {
  for (const resource of open.splice(0).reverse()) await resource[Symbol.asyncDispose]();
});

async function serve(options: Partial<FakeServerOptions> = {}): Promise<FakeAtomicServer> {
  const server = await FakeAtomicServer.start({ port: nextPort++, ...options });
  open.push(server);
  return server;
}

function clientOf(servers: readonly FakeAtomicServer[], options: Partial<ConnectOptions> = {}) {
  const addresses = servers.map(({ address }) => address).join(',');
  const client = connect({ servers: addresses, timeoutMs: HANG_MS, ...options });
  open.push(client);
  return client;
}

async function errorOf(promise: Promise<unknown>): Promise<AtomicError> {
  try {
    await promise;
  } catch (error) {
    if (error instanceof AtomicError) return error;
    throw error;
  }
  throw new Error('the call succeeded');
}

/** Repeats a call that may be too short to reach anybody, until it says why nobody serves it. */
async function refused(call: () => Promise<unknown>, why: string): Promise<void> {
  for (let message = ''; !message.includes(why);) {
    const error = await errorOf(call());
    expect(error).toMatchObject({ code: 'timeout', outcome: 'notProposed' });
    ({ message } = error);
  }
}

describe('a client that has seen the new history', () => {
  it('passes over an old majority that still leads, and writes to the new group alone', async () => {
    const [old, survivor] = [await serve({ origin: OLD }), await serve({ origin: NEW })];
    const client = clientOf([old, survivor], { lineage: NEW.lineage });
    await client.exchange(1n, 5n);
    expect(await client.get(1n)).toBe(5n);
    expect([old.sessionsOpened, survivor.sessionsOpened]).toEqual([0, 1]);
    expect(client.lineage).toBe(NEW.lineage);
  });

  it('remembers it when the new group is gone: nothing happens anywhere, and the error says why', async () => {
    const survivor = await serve({ origin: NEW });
    const old = await serve({ origin: OLD, leader: () => undefined });
    const client = clientOf([survivor, old]);
    await client.exchange(1n, 5n);
    await survivor[Symbol.asyncDispose]();
    old.leader = () => old.peerId;
    const why = `${old.address} is not from this history: it holds lineage a1`;
    await refused(() => client.get(1n, { timeoutMs: 500 }), why);
    await refused(() => client.exchange(1n, 6n, { timeoutMs: 500 }), why);
    expect(old.sessionsOpened).toBe(0);
  });

  it('is turned away by an old member that it came to in spite of all: nothing was done', async () => {
    const moving = await serve({ origin: NEW });
    const survivor = await serve({ origin: NEW, leader: () => undefined });
    const client = clientOf([moving, survivor], { lineage: NEW.lineage });
    // Between the question who leads and the stream, another server has taken the address.
    moving.leader = () => {
      moving.origin = { ...OLD, incarnation: 'another disk' };
      survivor.leader = () => survivor.peerId;
      return moving.peerId;
    };
    expect(await client.exchange(1n, 5n)).toBe(0n);
    expect(moving.batches).toEqual([]);
    expect(survivor.state.values.get(1n)).toBe(5n);
  });

  it('takes no answer of a server that does it all the same: the outcome is unknown', async () => {
    const liar = await serve({ origin: NEW });
    liar.refusesOthers = false;
    const client = clientOf([liar], { lineage: NEW.lineage });
    // It changes after the client has asked who leads.
    liar.leader = () => {
      liar.origin = { ...OLD, incarnation: 'another disk' };
      return liar.peerId;
    };
    expect(await errorOf(client.exchange(1n, 5n))).toMatchObject({ outcome: 'unknown' });
    expect(liar.state.values.get(1n)).toBe(5n);
  });
});

describe('a client that learns of the new history', () => {
  it('gives up what is on the way to the old majority: it may have happened, or not', async () => {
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
    // The survivor holds nothing of what the old majority has written.
    expect(await read).toBe(0n);
    expect(client.lineage).toBe(NEW.lineage);
  });

  it('takes no exactly-once session along: there its number may be another client’s', async () => {
    const old = await serve({ origin: OLD });
    const survivor = await serve({ origin: OLD, leader: () => undefined });
    const client = clientOf([old, survivor], { exactlyOnce: true });
    await client.exchange(1n, 1n);
    old.script = () => ({ type: 'applyThenBreak' });
    old.leader = () => undefined;
    const doubtful = errorOf(client.exchange(1n, 2n));
    survivor.state.nextSession = 7;
    survivor.origin = NEW;
    survivor.leader = () => survivor.peerId;
    expect(await doubtful).toMatchObject({ code: 'sessionExpired', outcome: 'unknown' });
    await client.exchange(1n, 3n);
    expect(survivor.batches.map(({ firstWriteId }) => firstWriteId?.sessionId)).toEqual([7]);
  });
});

describe('a recovery that is taken back', () => {
  it('takes the clients along that were served by it', async () => {
    const survivor = await serve({ origin: NEW });
    const old = await serve({ origin: OLD, leader: () => undefined });
    const client = clientOf([survivor, old]);
    expect(await client.get(1n)).toBe(0n);
    // The survivor is what it was before, and follows whom it followed.
    survivor.origin = OLD;
    for (const server of [survivor, old]) server.leader = () => old.peerId;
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
  ])('is told at once, with what was expected and found', async (asked, origin, text) => {
    const servers = [await serve({ origin }), await serve({ origin })];
    const client = clientOf(servers, asked);
    const errors = [await errorOf(client.exchange(1n, 5n)), await errorOf(client.get(1n))];
    for (const error of errors) {
      expect(error).toMatchObject({ code: 'otherHistory', outcome: 'notProposed' });
      expect(error.message).toContain(text);
    }
    expect(servers.map(({ sessionsOpened }) => sessionsOpened)).toEqual([0, 0]);
  });

  it('finds its group among the strangers', async () => {
    const [stranger, member] = [
      await serve({ origin: { lineage: 'b2' } }),
      await serve({ origin: OLD }),
    ];
    const client = clientOf([stranger, member], { lineage: OLD.lineage });
    await client.exchange(1n, 5n);
    expect(member.state.values.get(1n)).toBe(5n);
  });
});

describe('servers of an older version, which do not tell their history', () => {
  it('serve as ever', async () => {
    const client = clientOf([await serve()]);
    expect(await client.exchange(1n, 5n)).toBe(0n);
    expect(client.lineage).toBeUndefined();
  });

  it('are refused where a lineage is asked for', async () => {
    const server = await serve();
    const client = clientOf([server], { lineage: 'a1' });
    const why = 'does not tell its history; expected lineage a1';
    await refused(() => client.exchange(1n, 5n, { timeoutMs: 500 }), why);
    expect(server.sessionsOpened).toBe(0);
  });
});
