// See docs/design/service.md#continuity.
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { fenceFloorAt, lockOperations, type LockResult } from '../../../common/counters/locks.ts';
import { DONE, resultAt, type ResultColumns } from '../../../common/counters/results.ts';
import { encodeRows } from '../../../common/counters/row-writer.ts';
import { Continuity } from '../../../server/atomic/service/sequences/continuity.ts';
import { SequenceSync } from '../../../server/atomic/service/sequences/sequence-sync.ts';
import { Sequence } from '../../../server/atomic/state/sequences/sequence.ts';
import { configurationOf } from '../../../server/raft/core/configuration.ts';
import { Node, Term, type LogContinuity } from '../../../server/raft/index.ts';
import { budget } from '../../support/budget.ts';
import { peer } from '../../support/raft/core-cluster.ts';
import { Group, RULE, type Draw, type Member } from './group.ts';
import { runRandomFaults } from './random-faults.ts';

const SEEDS = budget({ short: 32, long: 1_000 });
/** A seed takes about a second, and several on a busy machine. */
const SEARCH_TIMEOUT_MS = budget({ short: undefined, long: 10_800_000 });

type Election = NonNullable<LogContinuity['election']>;

type Trap = {
  readonly letters: string;
  /** Issues the number 1, and returns a leader whose log lacks it. */
  readonly lose: (group: Group) => Promise<Member>;
  /** Skips the rule that prevents a repeat. */
  readonly mutate: () => void;
};

afterEach(() => {
  jest.restoreAllMocks();
});

const peers = (letters: string) => new Set(letters.split('').map(peer));

function changeLogs(change: (log: LogContinuity) => Partial<LogContinuity>): void {
  const real = Reflect.get(Node.prototype, 'logContinuity');
  jest.spyOn(Node.prototype, 'logContinuity').mockImplementation(function (this: Node) {
    const log = real.call(this);
    return log && { ...log, ...change(log) };
  });
}

function changeElections(change: (election: Election) => Partial<Election>): void {
  changeLogs(({ election }) => ({ election: election && { ...election, ...change(election) } }));
}

function trustDisks(): void {
  jest.spyOn(Continuity.prototype, 'status').mockReturnValue('intact');
}

function admitAllWrites(): void {
  jest.spyOn(SequenceSync.prototype, 'isPaused').mockReturnValue(false);
}

/** Waits for the check of continuity, takes a range if one is due, and draws. */
async function next(group: Group, leader: Member, draw?: Draw): Promise<bigint | undefined> {
  await group.takeRange(leader);
  return group.draw(leader, draw);
}

/** Issues a number without the members `lagging`, and gives the members `restored` their disks of before. */
async function loseNumber(group: Group, lagging: string, restored: string): Promise<void> {
  const copies = group.copyDisks();
  group.isolate(lagging);
  expect(await group.draw(group.member('a'))).toBe(1n);
  await group.putBack(restored, copies);
  group.isolate('');
}

/** Restarts each member as soon as the one before is ready, and returns the last leader. */
async function restartInTurn(group: Group, letters: string): Promise<Member> {
  group.favour(undefined);
  for (const letter of letters) {
    group.kill(letter);
    await group.start(letter);
    const { sequences } = group.member(letter).core;
    await group.until(`${letter} is ready`, () => sequences.notReadyReason() === undefined);
  }
  return group.member(group.leaders()[0]?.letter ?? '');
}

/** Two snapshots, because the log keeps the entries since the one before the last. */
async function compact(group: Group, member: Member, leader = member): Promise<void> {
  for (let count = 0; count < 2; count++) {
    await group.draw(leader, { keyspace: 'other' });
    await group.scheduler.sleep(200);
    await member.node.snapshot();
  }
}

/** Leaves the number only in the log of `b`, and gives `c` a newer entry before its check ends. */
async function overtake(group: Group, whileLeading?: (leader: Member) => Promise<void>) {
  await loseNumber(group, 'c', 'a');
  group.isolate('b');
  group.areReportsStale = true;
  const leader = await group.elect('c');
  await whileLeading?.(leader);
  group.kill('a');
  await group.until('c steps down', () => group.leaders().length === 0);
  group.areReportsStale = false;
  group.isolate('');
  return group.elect('c');
}

const TRAPS: Readonly<Record<string, Trap>> = {
  'all disks are older copies': {
    letters: 'abc',
    lose: (group) => loseNumber(group, '', 'abc').then(() => group.elect('a')),
    mutate: trustDisks,
  },
  'the only disk is an older copy': {
    letters: 'a',
    lose: (group) => loseNumber(group, '', 'a').then(() => group.elect('a')),
    mutate: trustDisks,
  },
  'a call arrives during the check': {
    letters: 'abc',
    lose: async (group) => {
      await loseNumber(group, 'c', 'ab');
      group.areReportsLost = true;
      return group.elect('c');
    },
    mutate: admitAllWrites,
  },
  'older disks elect the only continuous member': {
    letters: 'abc',
    lose: (group) => loseNumber(group, 'c', 'ab').then(() => group.elect('c')),
    mutate: () => changeElections(() => ({ configuration: configurationOf(peers('c')) })),
  },
  'the entry of an unconfirmed leader replaces the number': {
    letters: 'abc',
    lose: overtake,
    mutate: () => changeLogs(() => ({ breaks: 0 })),
  },
  'the snapshot of an unconfirmed leader replaces the number': {
    letters: 'abc',
    lose: (group) => overtake(group, (leader) => compact(group, leader)),
    mutate: () => changeLogs(() => ({ breaks: 0 })),
  },
  'a member is continuous in a history that has closed the rule': {
    letters: 'abc',
    lose: async (group) => {
      const copies = group.copyDisks();
      await loseNumber(group, 'c', 'ab');
      group.isolate('c');
      await next(group, await group.elect('a'));
      await group.scheduler.sleep(1_000);
      await group.putBack('a', copies);
      group.isolate('');
      return group.elect('c');
    },
    mutate: trustDisks,
  },
  'a member follows the new leader, but has yet to drop the number': {
    letters: 'abc',
    lose: async (group) => {
      await loseNumber(group, 'c', 'a');
      group.drops = ({ type, to }) => type === 'appendRequest' && to === peer('b');
      return group.elect('c');
    },
    mutate: () => changeElections(() => ({ matched: [...peers('ab')] })),
  },
  'an unconfirmed leader removes the members with older disks': {
    letters: 'abcde',
    lose: async (group) => {
      await loseNumber(group, 'de', 'abc');
      group.areReportsLost = true;
      const { node } = await group.elect('d');
      await node.changePeers(peers('cde'));
      group.favour('e');
      await node.transferLeadershipTo(peer('e'));
      const leader = await group.elect('e');
      group.areReportsLost = false;
      return leader;
    },
    mutate: () => changeLogs(() => ({ votersChangedIn: Term(0) })),
  },
  'only the new half of a joint configuration is continuous': {
    letters: 'abcde',
    lose: async (group) => {
      const copies = group.copyDisks();
      group.isolate('ab');
      await expect(group.member('a').node.changePeers(peers('abc'))).rejects.toThrow(/stepped/);
      expect(await next(group, await group.elect('c'))).toBe(1n);
      await group.putBack('cde', copies);
      group.isolate('');
      return group.elect('a');
    },
    mutate: () =>
      changeElections(({ configuration }) => ({
        configuration: configurationOf(configuration.voters),
      })),
  },
  'an entry commits with the acknowledgement of an earlier process': {
    letters: 'abcde',
    lose: async (group) => {
      const copies = group.copyDisks();
      const replicateTo = (letters: string): void => {
        group.drops = ({ type, to }) => type === 'appendRequest' && !peers(letters).has(to);
      };
      replicateTo('b');
      const drawing = group.draw(group.member('a'));
      await group.scheduler.sleep(100);
      replicateTo('');
      await group.putBack('b', copies);
      await group.scheduler.sleep(1_000);
      replicateTo('c');
      expect(await drawing).toBe(1n);
      group.kill('ac');
      replicateTo('bde');
      return group.elect('d');
    },
    mutate: () => changeLogs(({ commitIndex }) => ({ lastIndex: commitIndex })),
  },
};

describe.each(Object.entries(TRAPS))('if %s', (_, { letters, lose, mutate }) => {
  async function repeatedNumbers(): Promise<bigint[]> {
    const group = new Group(letters);
    await group.run(async () => {
      const leader = await lose(group);
      await group.draw(leader);
      expect(await next(group, leader)).toBeDefined();
    });
    return group.repeated;
  }

  it('no number repeats', async () => {
    expect(await repeatedNumbers()).toEqual([]);
  });

  it('a mutant repeats one', async () => {
    mutate();
    expect(await repeatedNumbers()).toContain(1n);
  });
});

describe.each<[string, (sessionId: number, sequence: number) => Draw, () => void]>([
  [
    'a request ID',
    (_, sequence) => ({ requestId: String(sequence) }),
    () => jest.spyOn(Sequence.prototype, 'invalidateRequests').mockReturnValue(),
  ],
  [
    'a session',
    (sessionId, sequence) => ({ writeId: { sessionId, sequence, lowestPending: 1 } }),
    () => jest.spyOn(Sequence.prototype, 'isOutdated').mockReturnValue(false),
  ],
  [
    'a session and a transaction',
    (sessionId, sequence) => ({
      transaction: true,
      writeId: { sessionId, sequence, lowestPending: 1 },
    }),
    () => jest.spyOn(Sequence.prototype, 'isOutdated').mockReturnValue(false),
  ],
])('a retry with %s, whose entry the lost history had replaced,', (_, identityOf, mutate) => {
  async function repeatedNumbers(): Promise<bigint[]> {
    const group = new Group('abc');
    await group.run(async () => {
      const first = group.member('a');
      const sessionId = await group.call<number>(first, (call) => {
        first.core.registerSession(RULE.keyspace, call);
      });
      const draw = identityOf(sessionId ?? 0, 1);
      const plain = { ...identityOf(sessionId ?? 0, 2), key: 'views' };
      await group.scheduler.sleep(100);
      group.isolate('a');
      await Promise.all([group.draw(first, draw), group.draw(first, plain)]);
      const copies = group.copyDisks();
      expect(await next(group, await group.elect('b'))).toBe(1n);
      await group.putBack('abc', copies);
      group.isolate('');
      const leader = await group.elect('a');
      await next(group, leader, draw);
      expect(await group.draw(leader, plain)).toBe(1n);
    });
    return group.repeated;
  }

  it('gets no stored number, while other retries apply once', async () => {
    expect(await repeatedNumbers()).toEqual([]);
  });

  it('gets it from a mutant', async () => {
    mutate();
    expect(await repeatedNumbers()).toContain(1n);
  });
});

describe.each<[string, (sessionId: number, sequence: number) => Draw]>([
  ['a request ID', (_, sequence) => ({ requestId: String(sequence) })],
  ['a session', (sessionId, sequence) => ({ writeId: { sessionId, sequence, lowestPending: 1 } })],
  [
    'a script',
    (sessionId, sequence) => ({
      isScript: true,
      writeId: { sessionId, sequence, lowestPending: 1 },
    }),
  ],
])('during the check, a write with %s', (_, identityOf) => {
  async function repeatedNumbers(): Promise<bigint[]> {
    const group = new Group('abc');
    await group.run(async () => {
      const first = group.member('a');
      const sessionId = await group.call<number>(first, (call) => {
        first.core.registerSession(RULE.keyspace, call);
      });
      const drawOf = (sequence: number) => identityOf(sessionId ?? 0, sequence);
      await group.scheduler.sleep(100);
      group.isolate('a');
      await Promise.all([
        group.draw(first, drawOf(1)),
        group.draw(first, { ...drawOf(2), key: 'views' }),
      ]);
      const copies = group.copyDisks();
      expect(await next(group, await group.elect('b'))).toBe(1n);
      expect(await group.draw(group.member('b'))).toBe(2n);
      await group.putBack('abc', copies);
      group.isolate('');
      group.areReportsLost = true;
      const leader = await group.elect('a');
      await group.draw(leader, drawOf(1));
      await group.draw(leader, drawOf(3));
      expect(await group.draw(leader, { keyspace: 'other' })).toBe(1n);
      expect(leader.core.sequences.continuity.status()).toBe('unknown');
      await group.takeRange(leader);
      // The closing has dropped the outputs of scripts, but their sessions still prevent a second add.
      await group.draw(leader, { ...drawOf(2), key: 'views' });
      expect(await group.draw(leader, { key: 'views' })).toBe(2n);
    });
    return group.repeated;
  }

  it('gets neither a stored number nor a new one, while other keyspaces are served', async () => {
    expect(await repeatedNumbers()).toEqual([]);
  });

  it('gets a stored number from a mutant', async () => {
    admitAllWrites();
    expect(await repeatedNumbers()).toContain(1n);
  });
});

describe.each([
  ['all members run', 'abc'],
  ['a member stays down', 'ab'],
])('if the disks are older than the rule, and %s,', (_, restored) => {
  async function repeatedNumbers(): Promise<bigint[]> {
    const group = new Group('abc');
    group.rules = [];
    await group.run(async () => {
      const copies = group.copyDisks();
      group.rules = [RULE];
      const first = await restartInTurn(group, 'abc');
      await group.scheduler.sleep(2_000);
      expect(await first.core.sequences.list()).toMatchObject([{ state: 'pending' }]);
      expect(await next(group, first)).toBe(1n);
      group.kill('abc');
      await group.putBack(restored, copies);
      const leader = await group.elect('a');
      await group.draw(leader);
      await group.scheduler.sleep(2_000);
      await group.draw(leader);
      expect(await next(group, leader)).toBeDefined();
    });
    return group.repeated;
  }

  it('no number repeats', async () => {
    expect(await repeatedNumbers()).toEqual([]);
  });

  it('a mutant repeats one', async () => {
    const real = Reflect.get(Continuity.prototype, 'status');
    jest.spyOn(Continuity.prototype, 'status').mockImplementation(function (this: Continuity) {
      const status = real.call(this);
      if (status === 'doubtful') void this.awaitClosing(Promise.resolve());
      return status === 'doubtful' ? 'intact' : status;
    });
    expect(await repeatedNumbers()).toContain(1n);
  });
});

describe('no number is skipped after', () => {
  it.each<[string, (group: Group) => Promise<Member>]>([
    [
      'a failover',
      (group) => {
        group.kill('a');
        return group.elect('b');
      },
    ],
    [
      'a partition of the leader',
      (group) => {
        group.isolate('a');
        return group.elect('b');
      },
    ],
    [
      'a crash of a leader that wins again, and gets late responses',
      async (group) => {
        group.kill('a');
        await group.start('a');
        group.areReportsLost = true;
        const leader = await group.elect('a');
        expect(await group.draw(leader, { keyspace: 'other' })).toBe(1n);
        await group.scheduler.sleep(400);
        group.areReportsLost = false;
        return leader;
      },
    ],
    [
      'a failover with a follower that needs a snapshot',
      async (group) => {
        group.isolate('c');
        await compact(group, group.member('b'), group.member('a'));
        group.kill('a');
        group.isolate('');
        const leader = await group.elect('b');
        expect(group.member('c').node.status().snapshotIndex).toBeGreaterThan(0);
        return leader;
      },
    ],
    [
      'the removal of the leader',
      async (group) => {
        group.favour('b');
        await group.member('a').node.changePeers(peers('bc'));
        return group.elect('b');
      },
    ],
    [
      'restarts of one member as soon as the one before is ready',
      (group) => restartInTurn(group, 'bacabcacb'),
    ],
  ])('%s', async (_, fault) => {
    const group = new Group('abc');
    await group.run(async () => {
      expect(await group.draw(group.member('a'))).toBe(1n);
      await group.scheduler.sleep(100);
      expect(await next(group, await fault(group))).toBe(2n);
    });
  });
});

describe('a restarted leader that needs both other members', () => {
  async function restartLeader(group: Group): Promise<Member> {
    group.kill('a');
    await group.start('a');
    return group.elect('a');
  }

  /** Resolves to the result of the leader's check, and to the simulated seconds that it took. */
  async function check({ scheduler }: Group, { core }: Member) {
    const startedAt = scheduler.now();
    await core.sequences.continuity.decided();
    const seconds = Math.round((scheduler.now() - startedAt) / 100) / 10;
    return { status: core.sequences.continuity.status(), seconds };
  }

  /** `c` responds to the leader's requests, but acknowledges no entry, as with a slow disk. */
  function stallLog(group: Group): void {
    group.drops = ({ type, from }) => type === 'appendResponse' && from === peer('c');
  }

  it.each([10, 700, 2_000])(
    'waits one second for a silent one, whose requests fail after %i ms',
    async (timeoutMs) => {
      const group = new Group('abc');
      await group.run(async () => {
        group.reportTimeoutMs = timeoutMs;
        group.kill('c');
        const leader = await restartLeader(group);
        expect(await check(group, leader)).toEqual({ status: 'doubtful', seconds: 1 });
      });
    },
  );

  it.each<[string, number, (group: Group) => void, object]>([
    ['matches the log late', 4_500, (group) => (group.drops = () => false), { status: 'intact' }],
    ['never matches the log', 0, () => undefined, { status: 'doubtful', seconds: 5 }],
    ['falls silent', 2_000, (group) => group.kill('c'), { status: 'doubtful', seconds: 3 }],
  ])('waits longer for one that responds, and %s', async (_, afterMs, change, expected) => {
    const group = new Group('abc');
    await group.run(async () => {
      stallLog(group);
      const leader = await restartLeader(group);
      group.scheduler.after(afterMs, () => {
        change(group);
      });
      expect(await check(group, leader)).toMatchObject({ ...expected });
    });
  });

  it('does not count the time in which its own process was blocked', async () => {
    const group = new Group('abc');
    await group.run(async () => {
      // Its first requests fail, and it is blocked before it can repeat them.
      group.areReportsLost = true;
      group.reportTimeoutMs = 10;
      const leader = await restartLeader(group);
      const checking = check(group, leader);
      await group.scheduler.sleep(15);
      await group.block('a', 1_100);
      group.areReportsLost = false;
      expect(await checking).toMatchObject({ status: 'intact' });
    });
  });

  it('renews a lock of five seconds after its wait for a silent one', async () => {
    const group = new Group('abc');
    const request = { name: 'report', token: 'ada', permits: 1, ttlMs: 5_000, database: 0 };
    const batch = { rows: encodeRows(lockOperations(request)) };
    const fenceAt = async (member: Member): Promise<bigint | undefined> => {
      const columns = await group.call<ResultColumns>(member, (call) => {
        member.core.write(RULE.keyspace, { ...call, batch });
      });
      return columns && resultAt(columns, 0).value;
    };
    await group.run(async () => {
      group.reportTimeoutMs = 2_000;
      const fence = await fenceAt(group.member('a'));
      expect(fence).toBeGreaterThan(0n);
      // A client renews after a third of the TTL.
      await group.scheduler.sleep(request.ttlMs / 3);
      await group.draw(group.member('a'), { key: 'views' });
      group.kill('c');
      const leader = await restartLeader(group);
      expect(await fenceAt(leader)).toBeUndefined();
      await check(group, leader);
      // A new grant would have the next fencing number.
      expect(await fenceAt(leader)).toBe(fence);
    });
  });

  it('grants no lock from its queue during the check', async () => {
    const group = new Group('abc');
    const request = { name: 'report', token: 'ada', permits: 1, ttlMs: 5_000, database: 0 };
    const { signal } = new AbortController();
    const awaitLock = (member: Member) =>
      group.call<LockResult>(member, (call) => {
        member.core.lock(RULE.keyspace, { ...call, request, signal, waitsUntil: call.deadline });
      });
    await group.run(async () => {
      group.kill('c');
      const leader = await restartLeader(group);
      expect(await awaitLock(leader)).toBeUndefined();
      expect(await check(group, leader)).toEqual({ status: 'doubtful', seconds: 1 });
      // A grant during the check would have a number from before this time.
      const floor = fenceFloorAt(group.wallTimeMs());
      const grant = await awaitLock(leader);
      expect(grant?.status).toBe(DONE);
      expect(grant?.value).toBeGreaterThan(floor);
    });
  });
});

it('a group that cannot close its rule is ready for reads, and closes it before a write', async () => {
  const group = new Group('abc');
  await group.run(async () => {
    await loseNumber(group, '', 'abc');
    await group.member('a').node.enterReadonlyMode();
    const leader = await group.elect('a');
    await group.until('all members are ready', () =>
      [...group.members.values()].every(
        ({ core }) => core.sequences.notReadyReason() === undefined,
      ),
    );
    await expect(leader.core.sequences.list()).rejects.toMatchObject({ code: 'EREADONLY' });
    await leader.node.leaveReadonlyMode();
    expect(await group.draw(leader)).toBeUndefined();
    expect(await next(group, leader)).toBe(1_001n);
  });
});

describe('random faults with older disks', () => {
  it(
    'repeat no number',
    async () => {
      let issued = 0;
      for (let seed = 1; seed <= SEEDS; seed++) {
        const group = await runRandomFaults(seed);
        expect({ seed, repeated: group.repeated }).toEqual({ seed, repeated: [] });
        issued += group.issued.size;
      }
      expect(issued).toBeGreaterThan(SEEDS * 50);
    },
    SEARCH_TIMEOUT_MS,
  );

  it('repeat one if leaders trust the disks', async () => {
    trustDisks();
    let seed = 1;
    while (seed <= SEEDS && (await runRandomFaults(seed)).repeated.length === 0) seed++;
    expect(seed).toBeLessThanOrEqual(SEEDS);
  });
});
