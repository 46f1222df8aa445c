import { describe, expect, it } from '@jest/globals';
import { LogIndex } from '../../../../../common/model/ids.ts';
import { toPeerId } from '../../../../../common/model/peer-id.ts';
import type { Problem } from '../../../../../common/model/problem.ts';
import {
  Availability,
  TICK_INTERVAL_MS,
} from '../../../../../server/atomic/forwarding/availability.ts';
import {
  Problems,
  silentLogger,
  type NodeStatus,
  type PeerId,
} from '../../../../../server/raft/index.ts';
import { LEADER_STATUS } from '../../../../support/raft/leader-status.ts';
import { ManualClock } from '../../../../support/manual-clock.ts';

const SELF = LEADER_STATUS.peer;
const OTHER = toPeerId('other:1');
const THIRD = toPeerId('third:1');
const UNJOINED = { ...LEADER_STATUS.identity, joined: false };
const PREPARED: NodeStatus['identity'] = {
  ...LEADER_STATUS.identity,
  reset: { planHash: 'plan', phase: 'prepared' },
};

function configured(voters: PeerId[], learners: PeerId[] = []): Partial<NodeStatus> {
  const { configuration: indexed } = LEADER_STATUS;
  const { incarnations } = indexed.configuration;
  const configuration = { incarnations, voters: new Set(voters), learners: new Set(learners) };
  return { configuration: { ...indexed, configuration } };
}

function problem(fields: Pick<Problem, 'kind'> & Partial<Problem>): Partial<NodeStatus> {
  return { problems: [{ peer: '', active: true, message: 'cause', ...fields }] };
}

/** A follower of OTHER, whose status and whose leader's responses the test controls. */
class Member {
  readonly problems = new Problems(new ManualClock());
  readonly availability: Availability;
  /** The commit index with which the leader responds to pings. It is silent while undefined. */
  leaderIndex: number | undefined = LEADER_STATUS.knownAppliedIndex;
  #status = LEADER_STATUS;

  constructor(status: Partial<NodeStatus> = {}) {
    this.set({ state: 'follower', leader: OTHER, ...configured([SELF, OTHER]), ...status });
    this.availability = new Availability({
      node: { group: 'g', status: () => this.#status },
      ping: ({ succeeded }) => {
        const index = this.leaderIndex;
        if (index !== undefined) succeeded(undefined, { lineage: '', term: 1, index });
      },
      problems: this.problems,
      logger: silentLogger,
    });
  }

  set(status: Partial<NodeStatus>): this {
    this.#status = { ...this.#status, ...status };
    return this;
  }

  run(durationMs = TICK_INTERVAL_MS): Availability {
    for (let ms = 0; ms < durationMs; ms += TICK_INTERVAL_MS) this.availability.tick();
    return this.availability;
  }

  expectServing(): void {
    expect(this.availability.notReadyReason()).toBeUndefined();
    expect(this.availability.rejection()).toBeUndefined();
    expect(this.problems.list().filter(({ active }) => active)).toEqual([]);
  }

  expectCutOff(cause: string): void {
    expect(this.availability.notReadyReason()).toContain(cause);
    expect(this.availability.rejection()).toMatchObject({ code: 'unavailable' });
    expect(this.problems.list()).toMatchObject([{ kind: 'LeaderUnreachable', active: true }]);
  }
}

function running(): Member {
  const member = new Member();
  member.run();
  return member;
}

describe('a member that starts', () => {
  it.each<[string, Partial<NodeStatus>]>([
    ['follows a leader', {}],
    ['leads', { state: 'leader', leader: SELF }],
    ['repairs a follower', problem({ kind: 'LogRegressed', peer: OTHER })],
    ['was repaired', problem({ kind: 'LogRegressed', active: false })],
    ['is a learner', configured([OTHER], [SELF])],
  ])('is ready if it %s', (_name, facts) => {
    expect(new Member(facts).run().notReadyReason()).toBeUndefined();
  });

  it.each<[string, Partial<NodeStatus>, string]>([
    ['waits to be added', { identity: UNJOINED }, 'waiting to be added'],
    ['knows no leader', { leader: undefined }, 'no leader'],
    ['campaigns', { state: 'candidate', leader: undefined }, 'no leader'],
    ['lags', { committedIndex: LogIndex(10_040) }, 'catching up: 10001 entries'],
    ['has lost entries', problem({ kind: 'LogRegressed' }), 'LogRegressed'],
    ['cannot sync', problem({ kind: 'SyncStalled' }), 'SyncStalled'],
  ])('accepts calls but is not ready if it %s', (_name, facts, reason) => {
    const availability = new Member(facts).run();
    expect(availability.notReadyReason()).toContain(reason);
    expect(availability.rejection()).toBeUndefined();
  });

  it.each([
    [undefined, 'waiting for a response'],
    [10_040, 'catching up: 10001 entries'],
  ])('is not ready if the leader reports the index %s', (leaderIndex, reason) => {
    const member = new Member();
    member.leaderIndex = leaderIndex;
    expect(member.run().notReadyReason()).toContain(reason);
  });

  it('reports no problem while it waits to be added', () => {
    const member = new Member({ identity: UNJOINED, leader: undefined });
    expect(member.run(10_000).notReadyReason()).toContain('waiting to be added');
    expect(member.problems.list()).toEqual([]);
  });
});

describe('a member that is ready', () => {
  it('serves through an election, is cut off later, and serves again with a leader', () => {
    const member = running().set({ leader: undefined });
    member.run(4_750);
    member.expectServing();
    member.run();
    member.expectCutOff('too many voters are down');
    expect(member.set({ leader: OTHER }).availability.rejection()).toBeUndefined();
    member.run();
    member.expectServing();
  });

  it('is cut off while its pings get no response, whichever member leads', () => {
    const member = running();
    member.leaderIndex = undefined;
    member.run(4_750);
    member.expectServing();
    member.set({ leader: THIRD }).run();
    member.expectCutOff('cannot forward calls');
    member.set({ state: 'leader', leader: SELF }).expectServing();
  });

  it('does not count an election as the silence of a leader', () => {
    const member = running();
    member.leaderIndex = undefined;
    member.run(2_000);
    member.set({ leader: undefined }).run(4_000);
    member.set({ leader: THIRD }).run(1_000);
    member.expectServing();
  });

  it('stays ready and reads at the leader while it lags', () => {
    const member = running();
    member.leaderIndex = 1_000_000;
    expect(member.run(500).isBehind()).toBe(false);
    expect(member.run(500).isBehind()).toBe(true);
    member.expectServing();
    member.set({ knownAppliedIndex: LogIndex(1_000_000) });
    expect(member.run().isBehind()).toBe(false);
  });

  it.each<Partial<NodeStatus>>([
    { diskFull: true },
    { impaired: true },
    { snapshotActivity: 'downloading' },
    { snapshotActivity: 'loading' },
  ])('stays ready and reads at the leader with %j', (facts) => {
    const member = running().set(facts);
    expect(member.run().isBehind()).toBe(true);
    member.expectServing();
  });

  it.each<[Partial<NodeStatus>, string]>([
    [configured([OTHER]), 'not a member'],
    [{ state: 'superseded' }, 'superseded'],
    [{ state: 'closed' }, 'closed'],
    [{ state: 'conflict' }, 'conflict'],
    [{ state: 'error' }, 'failure'],
    [{ identity: PREPARED }, 'reset of the peers is prepared'],
  ])('rejects calls and is not ready after it has left (%#)', (facts, reason) => {
    const member = running().set({ ...facts, leader: undefined });
    expect(member.run().notReadyReason()).toContain(reason);
    expect(member.run(10_000).rejection()?.message).toContain(reason);
    expect(member.problems.list()).toEqual([]);
  });
});

describe('the search for the leader', () => {
  it('offers the voters to a removed member for a while', () => {
    const member = running().set({ ...configured([OTHER]), leader: undefined });
    expect(member.run().leaderCandidates()).toEqual([OTHER]);
    expect(member.run(5_000).leaderCandidates()).toEqual([]);
  });

  it('offers the voters while an election takes longer than the timeout', () => {
    const member = running().set({ leader: undefined });
    expect(member.run(500).leaderCandidates()).toEqual([]);
    expect(member.run(500).leaderCandidates()).toEqual([OTHER]);
    expect(member.set({ leader: OTHER }).availability.leaderCandidates()).toEqual([]);
  });

  it('offers the other voters after a stop, and rejects calls if there are none', () => {
    const { availability } = running();
    availability.stop();
    expect(availability.rejection()).toBeUndefined();
    expect(availability.leaderCandidates()).toEqual([OTHER]);
    const alone = new Member({ leader: SELF, ...configured([SELF]) }).availability;
    alone.stop();
    expect(alone.rejection()).toMatchObject({ reason: 'ESHUTDOWN' });
  });
});
