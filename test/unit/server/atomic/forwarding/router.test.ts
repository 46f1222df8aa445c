import { describe, expect, it } from '@jest/globals';
import { decodeRows } from '../../../../../common/counters/row-reader.ts';
import { encodeRows } from '../../../../../common/counters/row-writer.ts';
import { KEYSPACES_MAX } from '../../../../../common/model/keyspace.ts';
import { LogIndex, Term } from '../../../../../common/model/ids.ts';
import { toPeerId } from '../../../../../common/model/peer-id.ts';
import { CALL_BYTES } from '../../../../../common/session/sender.ts';
import type {
  LeaderConnection,
  LeaderStream,
} from '../../../../../server/atomic/forwarding/leader-link.ts';
import {
  ForwardingRouter,
  SENDERS_MAX,
  type RouterLimits,
} from '../../../../../server/atomic/forwarding/router.ts';
import {
  SESSION_EXPIRED,
  failureOfWrite,
  notLeader,
} from '../../../../../server/atomic/service/failures.ts';
import {
  DEADLINE_PASSED,
  STOPPING,
  TOO_MANY_OPERATIONS,
  exhausted,
  type Failure,
} from '../../../../../common/counters/failure.ts';
import type { Call } from '../../../../../common/counters/service.ts';
import type { WriteBatch } from '../../../../../common/counters/write-batch.ts';
import { RaftError, type PeerId } from '../../../../../server/raft/index.ts';
import { ManualClock, settled } from '../../../../support/manual-clock.ts';

const SELF = toPeerId('self:1');
const A = toPeerId('a:1');
const B = toPeerId('b:1');
const NONE = new Uint8Array(0);
const RESULTS = { statuses: Uint8Array.of(1), values: NONE, ttls: NONE };
const STEPPED_DOWN = failureOfWrite(
  new RaftError('EPERM', 'stepped down', { outcome: 'unknown' }),
  undefined,
);
const READONLY = failureOfWrite(new RaftError('EREADONLY', 'read-only'), undefined);
/** Longer than any backoff. */
const RETRY_MS = 250;

/** A call as a member's local service receives it. */
type Received = Pick<Call<never>, 'failed'> & {
  readonly at: PeerId;
  readonly keyspace: string;
  readonly method: string;
  readonly batch: WriteBatch | undefined;
  readonly succeed: (sessionId?: number) => void;
};

type Outcome = { result?: 'succeeded' | Failure };

/** A router whose node, local service and links the test controls. */
class Member {
  readonly clock = new ManualClock();
  readonly router: ForwardingRouter;
  readonly received: Received[] = [];
  readonly closedLinks: PeerId[] = [];
  leader: PeerId | undefined = A;
  lineage = 'first';
  rejection: Failure | undefined;
  candidates: PeerId[] = [];
  isBehind = false;
  isQueued = false;
  /** The keyspace of the next calls. */
  keyspace = 'shop';

  constructor(limits: Partial<RouterLimits> = {}) {
    this.router = new ForwardingRouter({
      node: {
        peer: SELF,
        leaderId: () => this.leader,
        lastLogId: () => ({ term: Term(1), index: LogIndex(0) }),
        origin: () => ({ clusterId: '', lineage: this.lineage, incarnation: '' }),
      },
      local: (keyspace) => this.#serviceAt(SELF, keyspace),
      connect: (leader) => this.#connect(leader),
      availability: {
        rejection: () => this.rejection,
        leaderCandidates: () => this.candidates,
        isBehind: () => this.isBehind,
      },
      clock: this.clock,
      limits,
    });
  }

  /** Returns a member that has registered the forwarder session 7 and used its number 1. */
  static async registered(limits: Partial<RouterLimits> = {}): Promise<Member> {
    const member = new Member(limits);
    member.write();
    await member.register(7);
    member.next('write').succeed();
    return member;
  }

  async register(sessionId: number): Promise<void> {
    await settled();
    this.next('registerMember').succeed(sessionId);
    await settled();
  }

  write(batch: Partial<WriteBatch> & { count?: number } = {}, timeoutMs = 60_000): Outcome {
    const add = { type: 'add', key: 'k', delta: 1n } as const;
    const rows = encodeRows(Array.from({ length: batch.count ?? 1 }, () => add));
    return this.call((call) => {
      this.router.senderOf(this.keyspace).write({ ...call, batch: { rows, ...batch } });
    }, timeoutMs);
  }

  read(): Outcome {
    const rows = encodeRows([{ type: 'get', key: 'k' }]);
    return this.call((call) => {
      this.router.senderOf(this.keyspace).read({ ...call, rows, consistency: 'linearizable' });
    });
  }

  call(start: (call: Call<unknown>) => void, timeoutMs = 60_000): Outcome {
    const outcome: Outcome = {};
    const finish = (result: 'succeeded' | Failure): void => {
      expect(outcome.result).toBeUndefined();
      outcome.result = result;
    };
    start({
      deadline: this.clock.now() + timeoutMs,
      succeeded: () => {
        finish('succeeded');
      },
      failed: finish,
    });
    return outcome;
  }

  /** Removes and returns the oldest received call, which must be `method`. */
  next(method: string): Received {
    const call = this.received.shift();
    if (call?.method !== method) throw new Error(`expected ${method}, got ${String(call?.method)}`);
    return call;
  }

  #connect(leader: PeerId): LeaderConnection {
    const open = new Map<Received['failed'], number>();
    const streams = new Map<string, LeaderStream>();
    return {
      stream: (keyspace) => {
        const stream = streams.get(keyspace) ?? this.#serviceAt(leader, keyspace, open);
        streams.set(keyspace, stream);
        return stream;
      },
      silentMs: () => this.clock.now() - Math.min(this.clock.now(), ...open.values()),
      isQueued: () => this.isQueued,
      close: (message) => {
        this.closedLinks.push(leader);
        const failures = [...open.keys()];
        open.clear();
        for (const failed of failures) failed({ ...STEPPED_DOWN, message });
      },
    };
  }

  /** @param open - receives the calls without a result, and when they were sent. */
  #serviceAt(
    at: PeerId,
    keyspace: string,
    open = new Map<Received['failed'], number>(),
  ): LeaderStream {
    const record =
      <Value>(method: string, valueOf: (sessionId: number) => Value) =>
      ({ succeeded, failed, batch }: Call<Value> & { batch?: WriteBatch }) => {
        open.set(failed, this.clock.now());
        this.received.push({
          at,
          keyspace,
          method,
          batch,
          succeed: (sessionId = 0) => {
            if (open.delete(failed)) succeeded(valueOf(sessionId));
          },
          failed: (failure) => {
            if (open.delete(failed)) failed(failure);
          },
        });
      };
    return {
      lock: record('lock', () => ({ status: 1, value: 1n })),
      ping: record('ping', () => undefined),
      write: record('write', () => RESULTS),
      evaluate: record('evaluate', () => []),
      read: record('read', () => RESULTS),
      list: record('list', () => ({ counters: [], nextPosition: undefined })),
      registerSession: (call) => {
        record(call.isMember === true ? 'registerMember' : 'registerSession', (id) => id)(call);
      },
      closeSession: record('closeSession', () => undefined),
    };
  }
}

describe('numbering', () => {
  it('registers one session at the first write and numbers writes in order', async () => {
    const member = new Member();
    member.write({ count: 3 });
    member.write({ requestId: 'r' });
    await member.register(7);
    expect(member.received.map(({ at, batch }) => [at, batch?.writeId])).toEqual([
      [A, { sessionId: 7, sequence: 1, lowestPending: 1 }],
      [A, { sessionId: 7, sequence: 4, lowestPending: 1 }],
    ]);
    expect(member.received[1]?.batch?.requestId).toBe('r');
  });

  it("numbers the leader's own writes and resends them after it steps down", async () => {
    const member = await Member.registered();
    member.leader = SELF;
    const write = member.write();
    const first = member.next('write');
    member.leader = B;
    first.failed(STEPPED_DOWN);
    await member.clock.advance(RETRY_MS);
    const second = member.next('write');
    expect([first.at, second.at]).toEqual([SELF, B]);
    expect(first.batch?.writeId).toEqual({ sessionId: 7, sequence: 2, lowestPending: 2 });
    expect(second.batch).toEqual(first.batch);
    second.succeed();
    expect(write.result).toBe('succeeded');
    expect(member.router.stats()).toEqual({ forwarded: 3, resent: 1, rejected: 0, held: 0 });
  });

  it("does not number a write that has the caller's own write ID", () => {
    const member = new Member();
    const writeId = { sessionId: 3, sequence: 1, lowestPending: 1 };
    member.write({ writeId });
    expect(member.next('write').batch).toMatchObject({ writeId });
  });

  it('holds writes beyond the window until the oldest write completes', async () => {
    const member = await Member.registered({ window: 4 });
    member.write();
    member.write({ count: 2 });
    member.write({ count: 2 });
    member.write();
    const oldest = member.next('write');
    member.next('write').succeed();
    await member.clock.advance(RETRY_MS);
    expect(member.received).toEqual([]);
    oldest.succeed();
    await member.clock.advance(RETRY_MS);
    expect(member.received.map(({ batch }) => batch?.writeId)).toEqual([
      { sessionId: 7, sequence: 5, lowestPending: 5 },
      { sessionId: 7, sequence: 7, lowestPending: 5 },
    ]);
  });

  it('renumbers after the session is lost only the writes that cannot have been applied', async () => {
    const member = await Member.registered();
    const uncertain = member.write();
    member.next('write').failed(STEPPED_DOWN);
    const fresh = member.write();
    await member.clock.advance(RETRY_MS);
    member.next('write').failed(SESSION_EXPIRED);
    member.next('write').failed(SESSION_EXPIRED);
    await member.clock.advance(RETRY_MS);
    await member.register(9);
    expect(uncertain.result).toMatchObject({ outcome: 'unknown' });
    const renumbered = member.next('write');
    expect(renumbered.batch?.writeId).toMatchObject({ sessionId: 9, sequence: 1 });
    renumbered.succeed();
    expect(fresh.result).toBe('succeeded');
    expect(member.received).toEqual([]);
  });

  it('fails calls when the lineage changes, and then registers a new session', async () => {
    const member = await Member.registered();
    const sent = member.write();
    member.write();
    const late = member.next('write');
    member.next('write').failed(notLeader(undefined));
    const unsent = member.write();
    member.lineage = 'first.second';
    late.succeed();
    expect(sent.result).toMatchObject({ outcome: 'unknown', reason: 'ESTALE' });
    expect(unsent.result).toMatchObject({ outcome: 'notProposed', reason: 'ESTALE' });
    member.write();
    await member.clock.advance(RETRY_MS);
    member.next('registerMember');
  });

  it('fails waiting writes if the group rejects the registration for good', async () => {
    const member = new Member();
    const write = member.write();
    await settled();
    member.next('registerMember').failed(READONLY);
    expect(write.result).toEqual(READONLY);
  });
});

describe('a barrier', () => {
  it('waits for older writes, so that its lowest pending number is above an abandoned one', async () => {
    const member = await Member.registered();
    member.write();
    const abandoned = member.write({}, 100);
    const older = member.next('write');
    member.next('write');
    await member.clock.advance(RETRY_MS);
    expect(abandoned.result).toMatchObject({ outcome: 'unknown' });
    member.call((call) => {
      member.router.senderOf('shop').enqueue({ ...call, path: 'barrier' });
    });
    await member.clock.advance(RETRY_MS);
    expect(member.received).toEqual([]);
    older.succeed();
    await member.clock.advance(RETRY_MS);
    const { batch } = member.next('write');
    expect(batch?.writeId).toEqual({ sessionId: 7, sequence: 4, lowestPending: 4 });
  });
});

describe('merged calls', () => {
  function add(member: Member, key: string, timeoutMs?: number): Outcome {
    const operations = [{ type: 'add', key, delta: 1n }] as const;
    return member.call((call) => {
      member.router
        .senderOf('shop')
        .enqueue({ ...call, path: 'write', rows: encodeRows(operations) });
    }, timeoutMs);
  }
  const keysOf = ({ batch }: Received) => batch && decodeRows(batch.rows).map(({ key }) => key);

  it('leave a batch when they expire before it may have been applied', async () => {
    const member = await Member.registered();
    const short = add(member, 'short', 1_000);
    const long = add(member, 'long');
    await settled();
    member.leader = undefined;
    member.next('write').failed(notLeader(undefined));
    await member.clock.advance(1_000);
    expect(short.result).toMatchObject({ outcome: 'notProposed' });
    member.leader = B;
    await member.clock.advance(RETRY_MS);
    const resent = member.next('write');
    expect([keysOf(resent), resent.batch?.writeId?.sequence]).toEqual([['long'], 2]);
    resent.succeed();
    expect(long.result).toBe('succeeded');
  });

  it('stay in a batch that may have been applied, and delay a barrier until it ends', async () => {
    const member = await Member.registered();
    const short = add(member, 'short', 1_000);
    add(member, 'long');
    await settled();
    const first = member.next('write');
    await member.clock.advance(1_000);
    expect(short.result).toMatchObject({ outcome: 'unknown' });
    member.call((call) => member.router.senderOf('shop').enqueue({ ...call, path: 'barrier' }));
    first.failed(STEPPED_DOWN);
    await member.clock.advance(RETRY_MS);
    const second = member.next('write');
    expect([second.batch, member.received]).toEqual([first.batch, []]);
    second.succeed();
    await settled();
    expect(member.next('write').batch?.writeId).toMatchObject({ sequence: 4, lowestPending: 4 });
  });
});

describe('resending', () => {
  it.each<[string, Failure]>([
    ['an unknown outcome', STEPPED_DOWN],
    ['a redirect', notLeader(B)],
    ['a missing leader', notLeader(undefined)],
    ['a busy leader', exhausted('EBUSY', 'busy')],
    ['a transfer', failureOfWrite(new RaftError('ETRANSFERLEADERSHIP', 'transfer'), undefined)],
    ['a leader that is stopping', STOPPING],
  ])('resends the same numbers after %s', async (_name, failure) => {
    const member = await Member.registered();
    const write = member.write();
    const first = member.next('write');
    first.failed(failure);
    await member.clock.advance(RETRY_MS);
    expect(write.result).toBeUndefined();
    expect(member.next('write').batch).toEqual(first.batch);
  });

  it('leaves a silent leader as soon as the node knows another, and keeps the order', async () => {
    const member = await Member.registered();
    const first = member.write();
    member.write();
    const stale = member.received.splice(0);
    member.leader = undefined;
    member.write();
    await member.clock.advance(1_000);
    expect(member.closedLinks).toEqual([A]);
    expect(member.router.stats().held).toBe(3);
    member.leader = B;
    await member.clock.advance(10);
    stale[0]?.failed(READONLY);
    expect(first.result).toBeUndefined();
    const resent = member.received.map(({ at, batch }) => [at, batch?.writeId?.sequence]);
    expect(resent).toEqual([2, 3, 4].map((sequence) => [B, sequence]));
  });

  it('replaces a silent link to an unchanged leader', async () => {
    const member = await Member.registered();
    member.write();
    const first = member.next('write');
    await member.clock.advance(4_000, 100);
    expect(member.closedLinks).toEqual([A]);
    expect(member.next('write').batch).toEqual(first.batch);
  });

  it.each<[string, Failure]>([
    ['an expired session', SESSION_EXPIRED],
    ['a read-only group', READONLY],
  ])('reports %s as not proposed only if no attempt may have applied', async (_name, failure) => {
    const member = new Member();
    const writeId = { sessionId: 3, sequence: 1, lowestPending: 1 };
    const once = member.write({ writeId });
    member.next('write').failed(failure);
    expect(once.result).toEqual(failure);
    const twice = member.write({ writeId });
    member.next('write').failed(STEPPED_DOWN);
    await member.clock.advance(RETRY_MS);
    member.next('write').failed(failure);
    expect(twice.result).toMatchObject({ outcome: 'unknown' });
  });

  it('forwards the opening and the closing of a session', () => {
    const member = new Member();
    member.call((call) => {
      member.router.senderOf('shop').registerSession(call);
    });
    member.call((call) => {
      member.router.senderOf('shop').closeSession({ ...call, sessionId: 3 });
    });
    expect([member.next('registerSession').at, member.next('closeSession').at]).toEqual([A, A]);
  });
});

describe('holding', () => {
  it('reports at the deadline whether the write was sent', async () => {
    const member = await Member.registered();
    const sent = member.write({}, 100);
    member.leader = undefined;
    const unsent = member.write({}, 100);
    await member.clock.advance(90);
    expect([sent.result, unsent.result]).toEqual([undefined, undefined]);
    await member.clock.advance(10);
    expect(sent.result).toMatchObject({ outcome: 'unknown', reason: 'ETIMEDOUT' });
    expect(unsent.result).toMatchObject({
      outcome: 'notProposed',
      code: 'timeout',
    });
    expect(member.router.operationsInFlight).toBe(0);
  });

  it.each([{ operationsMax: 2 }, { bytesMax: 2 * CALL_BYTES + 30 }])(
    'rejects calls beyond %o',
    async (limits) => {
      const member = await Member.registered(limits);
      member.leader = undefined;
      expect([member.write().result, member.write().result]).toEqual([undefined, undefined]);
      expect(member.write().result).toMatchObject({ outcome: 'notProposed', reason: 'EBUSY' });
    },
  );

  it('holds the writes of a new member until it has a lineage and a leader', async () => {
    const member = new Member();
    member.lineage = '';
    member.leader = undefined;
    const write = member.write();
    await member.clock.advance(RETRY_MS);
    expect(member.received).toEqual([]);
    member.lineage = 'first';
    member.leader = A;
    await member.clock.advance(10);
    await member.register(7);
    member.next('write').succeed();
    expect(write.result).toBe('succeeded');
  });

  it('rejects new and held calls once the member is cut off', async () => {
    const member = await Member.registered();
    const sent = member.write();
    member.leader = undefined;
    const held = member.write();
    member.rejection = notLeader(undefined);
    expect(member.write().result).toEqual(member.rejection);
    await member.clock.advance(10);
    expect(held.result).toEqual(member.rejection);
    expect(sent.result).toMatchObject({ outcome: 'unknown' });
  });

  it('fails the calls of a member that knows the leader but cannot reach it', async () => {
    const member = await Member.registered();
    const write = member.write();
    member.next('write').failed(STOPPING);
    member.rejection = notLeader(undefined);
    await member.clock.advance(10);
    expect(write.result).toEqual(member.rejection);
  });

  it('searches for the leader to complete the calls of a removed member', async () => {
    const member = await Member.registered();
    const write = member.write();
    member.leader = undefined;
    member.candidates = [A, B];
    member.rejection = STOPPING;
    member.next('write').failed(notLeader(B));
    await member.clock.advance(RETRY_MS);
    const second = member.next('write');
    expect(second.at).toBe(B);
    second.succeed();
    expect(write.result).toBe('succeeded');
  });

  it('fails its calls and closes its link when it closes', async () => {
    const member = await Member.registered();
    const sent = member.write();
    member.router.close();
    expect(sent.result).toMatchObject({ outcome: 'unknown', reason: 'ESHUTDOWN' });
    expect(member.write().result).toEqual(STOPPING);
    expect(member.closedLinks).toEqual([A]);
  });
});

describe('reads', () => {
  it('are served locally, and forwarded at once if the local service redirects', () => {
    const member = new Member();
    const read = member.read();
    const local = member.next('read');
    local.failed(notLeader(A));
    const forwarded = member.next('read');
    expect([local.at, forwarded.at]).toEqual([SELF, A]);
    forwarded.succeed();
    expect(read.result).toBe('succeeded');
  });

  it('are held through an election and never have an unknown outcome', async () => {
    const member = new Member();
    member.leader = undefined;
    const read = member.read();
    member.next('read').failed(notLeader(undefined));
    member.leader = B;
    await member.clock.advance(RETRY_MS);
    member.next('read').failed(STEPPED_DOWN);
    member.router.close();
    expect(read.result).toEqual(STOPPING);
  });

  it('of a page go to the leader if the local attempt fails', () => {
    const member = new Member();
    member.call((call) => {
      member.router.senderOf('shop').list({ ...call, prefix: '', position: 0, pageSize: 1 });
    });
    member.next('list').failed(notLeader(undefined));
    expect(member.next('list').at).toBe(A);
  });

  it.each([SELF, A])('of a cancelled page are not repeated and delay no write', async (leader) => {
    const member = await Member.registered();
    member.leader = leader;
    const list = member.call((call) => {
      member.router.senderOf('shop').list({ ...call, prefix: '', position: 0, pageSize: 1 });
    });
    member.next('list').failed(DEADLINE_PASSED);
    member.write();
    expect(list.result).toEqual(DEADLINE_PASSED);
    expect(member.received.map(({ method }) => method)).toEqual(['write']);
  });

  it('go to the leader at once while the member is behind', () => {
    const member = new Member();
    member.isBehind = true;
    member.read();
    expect(member.next('read').at).toBe(A);
  });
});

describe('calls in flight at the local service', () => {
  it('move to the new leader once the member is behind, with the same write ID', async () => {
    const member = await Member.registered();
    member.leader = SELF;
    const outcomes = [member.read(), member.write()];
    const [read, write] = [member.next('read'), member.next('write')];
    member.isBehind = true;
    await member.clock.advance(RETRY_MS);
    member.isBehind = false;
    member.leader = B;
    await member.clock.advance(RETRY_MS);
    expect(member.received).toEqual([]);

    member.isBehind = true;
    await member.clock.advance(RETRY_MS);
    read.succeed();
    write.failed(READONLY);
    expect(outcomes).toEqual([{}, {}]);
    expect(member.received).toMatchObject([{ at: B }, { at: B, batch: write.batch }]);
    member.next('read').succeed();
    member.next('write').succeed();
    expect(outcomes).toEqual([{ result: 'succeeded' }, { result: 'succeeded' }]);
  });
});

describe('a ping', () => {
  const ping = (member: Member): Outcome =>
    member.call((call) => {
      member.router.ping(call);
    });

  it.each(['is silent', 'fails'])('replaces a link that %s', async (fault) => {
    const member = new Member();
    member.rejection = STOPPING;
    ping(member);
    if (fault === 'fails') member.next('ping').failed(STOPPING);
    await member.clock.advance(3_000, 1_000);
    ping(member);
    expect(member.closedLinks).toEqual([A]);
  });

  it('waits longer and longer for a link that is queued at a slow leader', async () => {
    const member = new Member();
    member.isQueued = true;
    const secondsUntilReplaced = async (): Promise<number> => {
      const closed = member.closedLinks.length;
      let seconds = 0;
      for (ping(member); member.closedLinks.length === closed; seconds++) {
        await member.clock.advance(1_000, 1_000);
        ping(member);
      }
      return seconds;
    };
    const waits = [];
    for (let link = 0; link < 4; link++) waits.push(await secondsUntilReplaced());
    expect(waits).toEqual([12, 24, 48, 48]);
    member.received.at(-1)?.succeed();
    expect(await secondsUntilReplaced()).toBe(12);
  });

  it.each([
    ['keeps a queued link if the same leader returns', A, []],
    ['closes a queued link if another member becomes the leader', B, [A]],
  ])('%s', async (_name, next, closedLinks) => {
    const member = new Member();
    member.isQueued = true;
    for (const leader of [A, undefined, next]) {
      member.leader = leader;
      ping(member);
      await member.clock.advance(4_000, 1_000);
    }
    expect(member.closedLinks).toEqual(closedLinks);
  });

  it('does not wait longer for a voter that may be frozen', async () => {
    const member = new Member();
    member.isQueued = true;
    member.leader = undefined;
    member.candidates = [A, B];
    ping(member);
    await member.clock.advance(3_000, 1_000);
    ping(member);
    expect(member.closedLinks).toEqual([A]);
  });

  it('succeeds at once at the leader', () => {
    const member = new Member();
    member.leader = SELF;
    expect(ping(member).result).toBe('succeeded');
  });
});

describe('several keyspaces', () => {
  it.each([A, SELF])('each have their own session and link to %s', async (leader) => {
    const member = new Member();
    member.leader = leader;
    for (const [sessionId, keyspace] of ['shop', 'other'].entries()) {
      member.keyspace = keyspace;
      member.write();
      await member.register(sessionId);
      const batch = { writeId: { sessionId, sequence: 1 } };
      expect(member.next('write')).toMatchObject({ at: leader, keyspace, batch });
    }
  });

  it('register again in a new lineage, even if they were idle when it began', async () => {
    const member = await Member.registered();
    await member.clock.advance(20);
    member.lineage = 'second';
    member.keyspace = 'other';
    member.read();
    member.next('read').succeed();
    member.keyspace = 'shop';
    member.write();
    await member.register(8);
    expect(member.next('write').batch?.writeId?.sessionId).toBe(8);
  });

  it.each([{ operationsMax: 10 }, { bytesMax: 10 * (CALL_BYTES + 15) }])(
    'get an equal share of %o from one that has taken everything',
    (limits) => {
      const member = new Member(limits);
      const admitted = (keyspace: string): number => {
        member.keyspace = keyspace;
        const reads = Array.from({ length: 20 }, () => member.read());
        return reads.filter(({ result }) => result === undefined).length;
      };
      expect([admitted('flood'), admitted('shop')]).toEqual([10, 5]);
      for (const read of member.received.splice(0, 10)) read.succeed();
      expect(admitted('flood')).toBe(5);
    },
  );

  it('exceed a limit by at most half, however many they are', () => {
    const member = new Member({ operationsMax: 100 });
    for (let number = 0; number < KEYSPACES_MAX; number++) {
      member.keyspace = `k${number}`;
      for (let count = 0; count < 100; count++) member.read();
    }
    expect(member.router.operationsInFlight).toBe(150);
  });

  it('share the memory of the operations that wait to be merged', () => {
    const member = new Member({ bytesMax: 100_000 });
    const operations = Array(100).fill({ type: 'get', key: 'k' });
    const enqueue = (keyspace: string): Outcome =>
      member.call((call) => {
        member.router
          .senderOf(keyspace)
          .enqueue({ ...call, path: 'linearizable', rows: encodeRows(operations) });
      });
    const flood = Array.from({ length: 10 }, () => enqueue('flood'));
    expect(flood.at(-1)?.result).toMatchObject({ reason: 'EBUSY' });
    expect(enqueue('shop').result).toBeUndefined();
    for (let number = 0; number < KEYSPACES_MAX; number++) enqueue(`k${number}`);
    expect(member.router.operationsInFlight).toBe(600);
  });

  it('do not accumulate idle senders, and a forgotten one still serves until the end', () => {
    const member = new Member();
    const { router } = member;
    const [idle, busy] = [router.senderOf('idle'), router.senderOf('shop')];
    member.read();
    for (let number = 0; number < SENDERS_MAX; number++) router.senderOf(`k${number}`);
    expect([router.senderOf('idle') === idle, router.senderOf('shop') === busy]).toEqual([
      false,
      true,
    ]);
    const closing = member.call((call) => {
      idle.closeSession({ ...call, sessionId: 3 });
    });
    expect(router.operationsInFlight).toBe(2);
    router.close();
    expect(closing.result).toMatchObject({ code: STOPPING.code });
  });
});

describe("the leader's overload", () => {
  const BUSY = { ...TOO_MANY_OPERATIONS, message: 'a reworded text' };

  /** Fails each attempt for a while. Returns whether the leader counted as overloaded at any time. */
  async function failFor(member: Member, forMs: number, failure: Failure): Promise<boolean> {
    let wasOverloaded = false;
    for (let leftMs = forMs; leftMs > 0; leftMs -= 10) {
      for (const attempt of member.received.splice(0)) attempt.failed(failure);
      await member.clock.advance(10);
      wasOverloaded ||= member.router.isLeaderOverloaded('shop');
    }
    return wasOverloaded;
  }

  it('lasts while it keeps rejecting a batch as busy, which is still completed', async () => {
    const member = await Member.registered();
    const write = member.write();
    expect(await failFor(member, 450, BUSY)).toBe(false);
    expect(await failFor(member, 300, BUSY)).toBe(true);
    expect(member.router.isLeaderOverloaded('other')).toBe(false);
    await member.clock.advance(RETRY_MS);
    member.next('write').succeed();
    expect([write.result, member.router.isLeaderOverloaded('shop')]).toEqual(['succeeded', false]);
  });

  it('is not caused by a full disk, a failover, or the burst that follows it', async () => {
    const member = await Member.registered();
    member.write();
    expect(await failFor(member, 2_000, exhausted('EBUSY', 'short of space'))).toBe(false);
    expect(await failFor(member, 2_000, STEPPED_DOWN)).toBe(false);
    expect(await failFor(member, 300, BUSY)).toBe(false);
  });
});
