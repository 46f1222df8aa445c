import { describe, expect, it } from '@jest/globals';
import { peer } from '../support/raft/core-cluster.ts';
import { nodeGroups } from '../support/raft/node-groups.ts';
import { StallingProcess } from '../support/raft/stalling-process.ts';

const { prepared, started: bare } = nodeGroups();
const started: typeof bare = async (voters, options) => {
  const group = await bare(voters, options);
  await group.leader();
  await group.clock.advance(500);
  return group;
};
const leases = { leaderLease: true, electionTimeoutMs: 1_000, clockDriftMaxMs: 500 };

describe('syncs that take twenty seconds', () => {
  it.each([
    ['the leader', { leads: true, follows: false }, 1, 1],
    ['both followers', { leads: false, follows: true }, 2, 0],
    ['all members', { leads: true, follows: true }, 3, 0],
  ])(
    'on %s cause an election only if it helps, and the write completes',
    async (_, slow, count, elections) => {
      const nodes = await started('abc');
      const leader = await nodes.leader();
      const members = [...nodes.members.values()];
      const terms = () => members.map(({ node }) => node.status().term);
      const before = terms();
      const synced = Promise.withResolvers<undefined>();
      const waiting = new Set<string>();
      for (const { letter, disk } of members) {
        if (!(letter === leader.letter ? slow.leads : slow.follows)) continue;
        disk.delay = async ({ type }) => {
          if (type !== 'sync') return;
          waiting.add(letter);
          await synced.promise;
        };
      }
      const written = leader.node.apply({ data: Buffer.from('slow') });
      await nodes.clock.advance(20_000);
      synced.resolve(undefined);
      await nodes.clock.advance(1_000);
      await written;
      expect(waiting.size).toBe(count);
      expect(terms()).toEqual(before.map((term) => term + elections));
      for (const { machine } of members) expect(machine.texts).toEqual(['slow']);
    },
  );
});

describe('a leader whose own disk falls behind', () => {
  it('commits through its followers up to a limit, then waits for the disk to bound memory', async () => {
    const nodes = await started('abc');
    const { node, disk } = await nodes.leader();
    const synced = Promise.withResolvers<undefined>();
    disk.delay = ({ type }) => (type === 'sync' ? synced.promise : Promise.resolve());
    const mebibyte = Buffer.alloc(1_048_576, 'x');
    const done: number[] = [];
    const writes: Promise<unknown>[] = [];
    for (let at = 0; at < 18; at++) {
      writes.push(node.apply({ data: mebibyte }).then(() => done.push(at)));
      await nodes.clock.advance(100);
    }
    const doneWithout = done.length;
    synced.resolve(undefined);
    await nodes.clock.advance(1_000);
    await Promise.all(writes);
    expect(doneWithout).toBe(16);
    expect(done).toEqual(writes.map((_, at) => at));
  });

  it('transfers leadership when the disk makes no progress', async () => {
    const nodes = await started('abc');
    const old = await nodes.leader();
    const synced = Promise.withResolvers<undefined>();
    old.disk.delay = ({ type }) => (type === 'sync' ? synced.promise : Promise.resolve());
    for (let at = 0; at < 16; at++) await nodes.apply(old, 'x'.repeat(1_048_576));
    const held = old.node.apply({ data: Buffer.from('held') }).catch((error: unknown) => error);
    await nodes.clock.advance(10_000);
    await nodes.apply(await nodes.leader(old.letter), 'next');
    expect(await held).toMatchObject({ outcome: 'notProposed' });
    await expect(nodes.apply(old, 'late')).rejects.toMatchObject({ outcome: 'notProposed' });
    synced.resolve(undefined);
    await nodes.clock.advance(1_000);
    for (const { machine } of nodes.members.values())
      expect(machine.texts.slice(16)).toEqual(['next']);
  });
});

describe('a stable group', () => {
  it('leaderShouldNotChange: keeps its leader and term', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    const { term } = leader.node.status();
    await nodes.clock.advance(20_000);
    expect((await nodes.leader()).letter).toBe(leader.letter);
    expect(leader.node.status().term).toBe(term);
  });

  it('replaces a partitioned leader and discards its uncommitted writes', async () => {
    const nodes = await started('abc');
    const old = await nodes.leader();
    await nodes.apply(old, 'kept');
    nodes.isolate(old.letter);
    const lost = nodes.apply(old, 'lost');
    await expect(lost).rejects.toMatchObject({ outcome: 'unknown' });
    const next = await nodes.leader(old.letter);
    await nodes.apply(next, 'new');
    nodes.heal();
    await nodes.clock.advance(3_000);
    for (const { machine } of nodes.members.values())
      expect(machine.texts).toEqual(['kept', 'new']);
  });

  it('never applies the uncommitted entries of a restarted leader', async () => {
    const nodes = await started('abc');
    const old = await nodes.leader();
    for (let i = 0; i < 10; i++) await nodes.apply(old, `kept ${String(i)}`);
    nodes.isolate(old.letter);
    const uncommitted = Array.from({ length: 8 }, (_, i) =>
      nodes.apply(old, `uncommitted ${String(i)}`),
    );
    expect(
      (await Promise.allSettled(uncommitted)).every(({ status }) => status === 'rejected'),
    ).toBe(true);
    await old.node.shutdown();
    nodes.members.delete(old.letter);
    const next = await nodes.leader();
    for (let i = 0; i < 10; i++) await nodes.apply(next, `new ${String(i)}`);
    nodes.heal();
    // Its log still ends with the uncommitted entries when it first learns the commit index.
    const restarted = await nodes.start(old.letter, { disk: old.disk });
    await nodes.clock.advance(3_000);
    expect(restarted.machine.texts).toEqual(next.machine.texts);
  });

  it('addresses vote requests to the announced incarnation of a voter that is not yet bound', async () => {
    const nodes = prepared('abc');
    const disks: string[] = [];
    nodes.network.deliver = ({ message }) => {
      if (message.type === 'voteRequest' && message.toIncarnation !== undefined) {
        disks.push(message.toIncarnation);
      }
      return true;
    };
    await nodes.startAll();
    const leader = await nodes.leader();
    const others = [...nodes.members.values()].filter((member) => member !== leader);
    const known = others.map(({ node }) => node.status().identity.incarnation);
    expect(disks.length).toBeGreaterThan(0);
    for (const disk of disks) expect(known).toContain(disk);
  });

  it('formats leaderId and nodeId as braft does', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    for (const { node } of nodes.members.values()) expect(node.leaderId()).toBe(leader.node.peer);
    expect(leader.node.nodeId()).toBe(`Test:${leader.node.peer}`);
  });
});

describe('a stall of the event loop', () => {
  it.each([
    ['a follower', 1_000, false],
    ['the leader', 5_000, true],
  ])('of three seconds on %s changes no term', async (_, electionTimeoutMs, stallLeader) => {
    const nodes = prepared('abc', { electionTimeoutMs });
    const stalls = new Map<string, StallingProcess>();
    for (const letter of ['a', 'b', 'c']) {
      const stall = new StallingProcess(nodes, letter);
      stalls.set(letter, stall);
      await nodes.start(letter, { clock: stall });
    }
    const leader = await nodes.leader();
    await nodes.clock.advance(1_000);
    const { term } = leader.node.status();
    const stalled = stallLeader ? leader : nodes.follower(leader);
    stalls.get(stalled.letter)?.stall();
    await nodes.clock.advance(3_000);
    stalls.get(stalled.letter)?.resume();
    await nodes.clock.advance(10_000);
    expect((await nodes.leader()).letter).toBe(leader.letter);
    for (const { node, machine } of nodes.members.values()) {
      expect(node.status().term).toBe(term);
      // No member lost its leader, even briefly.
      expect(machine.calls.filter((call) => /leaderStop|stopFollowing/.test(call))).toEqual([]);
    }
  });
});

describe('transferLeadershipTo', () => {
  it('succeeds for the leader itself, and fails for a non-member or on a follower', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    const { node } = leader;
    await node.transferLeadershipTo(node.peer);
    expect(node.isLeader()).toBe(true);
    await expect(node.transferLeadershipTo(peer('z'))).rejects.toMatchObject({ code: 'EINVAL' });
    const follower = nodes.follower(leader).node;
    await expect(follower.transferLeadershipTo('any')).rejects.toMatchObject({ code: 'EPERM' });
  });

  it('transferLeadershipTimeout: resumes leading in the same term with a new lease', async () => {
    const nodes = await started('abc', leases);
    const leader = await nodes.leader();
    const { node, machine } = leader;
    const target = nodes.follower(leader);
    const { term } = node.status();
    const { leaseEpoch } = node.leaderLeaseStatus();
    nodes.network.deliver = ({ message }) => message.type !== 'timeoutNow';
    await node.transferLeadershipTo(target.node.peer);
    expect(node.status().state).toBe('transferring');
    expect(node.leaderLeaseStatus().state).toBe('expired');
    await expect(nodes.apply(leader, 'x')).rejects.toMatchObject({
      code: 'EBUSY',
      outcome: 'notProposed',
    });
    await expect(node.transferLeadershipTo('any')).rejects.toMatchObject({ code: 'EBUSY' });
    await nodes.clock.advance(2_000);
    expect(node.status()).toMatchObject({ state: 'leader', term });
    expect(node.leaderLeaseStatus()).toMatchObject({ state: 'valid', term });
    expect(node.leaderLeaseStatus().leaseEpoch).toBeGreaterThan(leaseEpoch);
    const start = `leaderStart ${String(term)}`;
    const seen = machine.calls.filter((call) => call.startsWith('leader'));
    expect(seen).toEqual([start, 'leaderStop', start]);
    await nodes.apply(leader, 'y');
  });

  it('waits until the target has the whole log', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    const target = nodes.follower(leader);
    const late = ({ message }: { message: { type: string; to: string } }): boolean =>
      message.type !== 'appendRequest' || message.to !== target.node.peer;
    nodes.network.deliver = late;
    await nodes.apply(leader, 'x');
    await leader.node.transferLeadershipTo(target.node.peer);
    expect(leader.node.status().state).toBe('transferring');
    nodes.heal();
    await nodes.clock.advance(900);
    expect(target.node.isLeader()).toBe(true);
    expect(target.machine.texts).toEqual(['x']);
  });
});

describe('leases', () => {
  it('transferLeadershipSuccess: moves the lease to the new leader', async () => {
    const nodes = await started('abc', leases);
    const leader = await nodes.leader();
    const target = nodes.follower(leader);
    await nodes.during(leader.node.transferLeadershipTo(target.node.peer));
    expect(leader.node.isLeaderLeaseValid()).toBe(false);
    await nodes.clock.advance(300);
    expect(target.node.leaderLeaseStatus().state).toBe('valid');
  });

  it('leaseChaos: never has two valid leases while leaders are partitioned', async () => {
    const nodes = await started('abcde', leases);
    let leadersSeen = 0;
    for (let round = 0; round < 6; round++) {
      const leader = await nodes.leader();
      nodes.isolate(leader.letter);
      for (let step = 0; step < 150; step++) {
        await nodes.clock.advance(20);
        const valid = [...nodes.members.values()].filter(({ node }) => node.isLeaderLeaseValid());
        expect(valid.length).toBeLessThanOrEqual(1);
        if (valid[0] !== undefined && valid[0] !== leader) leadersSeen++;
      }
      nodes.heal();
      await nodes.clock.advance(2_000);
    }
    expect(leadersSeen).toBeGreaterThan(0);
  });

  it('fall back to a quorum read when they are disabled', async () => {
    const nodes = await started('abc');
    const leader = await nodes.leader();
    expect(leader.node.leaderLeaseStatus().state).toBe('disabled');
    nodes.isolate(leader.letter);
    const read = nodes.during(leader.node.readIndex({ consistency: 'lease' }));
    await expect(read).rejects.toMatchObject({ code: 'EPERM' });
  });

  it('serve a read without sending any message', async () => {
    const nodes = await started('abc', leases);
    const leader = await nodes.leader();
    const { index } = await nodes.apply(leader, 'x');
    nodes.network.deliver = () => false;
    await expect(leader.node.readIndex({ consistency: 'lease' })).resolves.toBe(index);
  });

  it('expire before another leader is elected when the majority is lost', async () => {
    const nodes = await started('abc', leases);
    const leader = await nodes.leader();
    nodes.isolate(leader.letter);
    for (let step = 0; step < 200; step++) {
      await nodes.clock.advance(20);
      const others = [...nodes.members.values()].filter((member) => member !== leader);
      if (others.some(({ node }) => node.isLeader())) break;
    }
    expect(leader.node.isLeaderLeaseValid()).toBe(false);
    expect((await nodes.leader(leader.letter)).letter).not.toBe(leader.letter);
  });
});

describe('resetElectionTimeoutMs', () => {
  it('keeps the leader when the timeout drops from a minute to half a second', async () => {
    const nodes = await started('abc', { electionTimeoutMs: 60_000 });
    const leader = await nodes.leader();
    const { term } = leader.node.status();
    // By then the last responses are old, and the next tick may be far off.
    await nodes.clock.advance(4_200);
    for (const { node } of nodes.members.values()) await node.resetElectionTimeoutMs(500);
    await nodes.clock.advance(5_000);
    expect(leader.node.status()).toMatchObject({ state: 'leader', term });
  });
});

describe('vote', () => {
  it('vote: elects within half a second despite leases, and adjusts the allowed clock drift', async () => {
    const nodes = await started('abc', leases);
    const leader = await nodes.leader();
    const follower = nodes.follower(leader);
    await follower.node.vote(50);
    await nodes.clock.advance(500);
    expect(follower.node.isLeader()).toBe(true);
    expect(follower.node.status().electionTimeoutMs).toBe(50);
    await expect(follower.node.resetElectionTimeoutMs(1_501)).rejects.toMatchObject({
      code: 'EINVAL',
    });
    await follower.node.resetElectionTimeoutMs(1_500);
  });

  it('rejects a timeout above election timeout plus clock drift with EINVAL', async () => {
    const nodes = await started('abc', leases);
    const { node } = nodes.follower(await nodes.leader());
    await expect(node.vote(1_501)).rejects.toMatchObject({ code: 'EINVAL' });
    expect(node.status().electionTimeoutMs).toBe(1_000);
  });
});

describe('a leader whose disk is full', () => {
  /** Enough for small files, but not for another segment. */
  const FREE_BYTES = 2_000;

  it('transfers leadership to a member with free space', async () => {
    const nodes = await started('abc');
    const first = await nodes.leader();
    await nodes.apply(first, 'x');
    first.disk.capacityBytes = first.disk.usedBytes + FREE_BYTES;
    const isWriteAccepted = async (): Promise<boolean> => {
      const leader = [...nodes.members.values()].find((one) => one.node.isLeader());
      const written = leader?.node.apply({ data: new Uint8Array(500) });
      return nodes.during(Promise.resolve(written)).then(
        () => leader !== undefined && leader !== first,
        () => false,
      );
    };
    for (let waited = 0; waited < 20_000 && !(await isWriteAccepted()); waited += 50) {
      await nodes.clock.advance(50);
    }
    expect(await isWriteAccepted()).toBe(true);
  });

  it.each([0, FREE_BYTES])(
    'keeps leading and serves reads if all disks are full (%i bytes left)',
    async (freeBytes) => {
      const nodes = await started('abc');
      const leader = await nodes.leader();
      for (const { disk } of nodes.members.values())
        disk.capacityBytes = disk.usedBytes + FREE_BYTES;
      let code = '';
      for (let i = 0; i < 300 && code !== 'ENOSPC'; i++) {
        await nodes.apply(leader, 'x'.repeat(100)).catch((error: unknown) => {
          code = (error as { readonly code: string }).code;
        });
      }
      expect(code).toBe('ENOSPC');
      await nodes.clock.advance(100);
      for (const { disk } of nodes.members.values())
        disk.capacityBytes = disk.usedBytes + freeBytes;
      const { term } = leader.node.status();
      await nodes.clock.advance(60_000);
      expect(leader.node.status()).toMatchObject({ term, state: 'leader' });
      await nodes.during(leader.node.readIndex());
      for (const { disk } of nodes.members.values()) disk.capacityBytes = Number.MAX_SAFE_INTEGER;
    },
  );
});
