import { describe, expect, it } from '@jest/globals';
import type { MembershipChange } from '../../server/raft/core/membership.ts';
import type { Message } from '../../server/raft/core/message.ts';
import { CoreCluster, letterOf, peer, saveSnapshot } from '../support/raft/core-cluster.ts';

function votersOf(cluster: CoreCluster, letter: string): string {
  const { configuration } = cluster.state(letter).configurations.latest();
  return [...configuration.voters].map(letterOf).sort().join('');
}

const remove = (letter: string, operationId?: string): MembershipChange => ({
  target: { type: 'removeVoter', peer: peer(letter) },
  ...(operationId !== undefined && { operationId }),
});

/** Regression tests for bugs that other Raft libraries are known to have had. */
describe('membership', () => {
  it('a change is rejected until the leader has committed an entry of its term (dissertation §4.1)', () => {
    const cluster = new CoreCluster('abcd');
    cluster.deliver = ({ type }) => type !== 'appendResponse';
    cluster.elect('a');
    const early = cluster.change('a', remove('d'));
    expect(cluster.results.get(early)).toMatchObject({ rejection: { code: 'EBUSY' } });
    cluster.heal();
    cluster.run(300);
    const late = cluster.change('a', remove('d'));
    cluster.settle();
    expect(cluster.results.get(late)).toMatchObject({ type: 'done' });
  });

  it.each([
    ['in memory', false],
    ['after a restart', true],
  ])('two configurations that are overwritten together are both rolled back: %s', (_, restarts) => {
    const cluster = new CoreCluster('abcde');
    cluster.elect('a');
    cluster.run(300);
    cluster.isolate('a');
    cluster.change('a', remove('e'));
    cluster.settle();
    // The second entry is the same configuration, appended as the first entry of a new term.
    cluster.restart('a');
    expect(votersOf(cluster, 'a')).toBe('abcd');
    cluster.isolate('ab');
    cluster.deliver = ({ from, to, type }) =>
      [from, to].every((id) => 'acd'.includes(letterOf(id))) && type !== 'appendRequest';
    cluster.elect('a');
    const { length } = cluster.node('a').disk.entries;
    expect(
      cluster
        .node('a')
        .disk.entries.slice(length - 2)
        .map(({ kind }) => kind),
    ).toEqual(['configuration', 'configuration']);
    cluster.isolate('a');
    cluster.run(4_000);
    const [leader = 'none'] = cluster.leaders();
    cluster.propose(leader, 'x');
    cluster.settle();
    if (restarts) cluster.restart('a');
    cluster.heal();
    cluster.run(3_000);
    expect(votersOf(cluster, 'a')).toBe('abcde');
    expect(cluster.committed('a')).toEqual(['x']);
  });

  it('a voter that has not learned of its promotion from learner still votes', () => {
    const cluster = new CoreCluster('ab', { joining: ['c'] });
    cluster.elect('a');
    cluster.change('a', { target: { type: 'addLearner', peer: peer('c') } });
    cluster.run(500);
    // The promotion reaches b but not c. Then the leader crashes.
    cluster.change('a', { target: { type: 'promoteLearner', peer: peer('c') } });
    cluster.deliver = ({ to }) => to !== peer('c');
    cluster.settle();
    cluster.crash('a');
    cluster.heal();
    expect(cluster.state('c').configurations.latest().configuration.learners.size).toBe(1);
    cluster.run(4_000);
    expect(cluster.leaders()).toEqual(['b']);
  });

  it('a retried operation returns its own result while another one is running', () => {
    const cluster = new CoreCluster('abcd');
    cluster.elect('a');
    cluster.run(300);
    cluster.change('a', remove('d', 'first'));
    cluster.settle();
    const target = { type: 'addVoter', peer: peer('z') } as const;
    cluster.change('a', { target, operationId: 'second' });
    const retry = cluster.change('a', remove('d', 'first'));
    expect(cluster.results.get(retry)).toEqual({ type: 'done', newVoters: ['a', 'b', 'c'] });
  });

  it('a retried operation that an earlier leader left unfinished waits until it completes', () => {
    const cluster = new CoreCluster('abc', { joining: ['d', 'e'] });
    cluster.elect('a');
    cluster.run(300);
    const voters = new Set('bde'.split('').map(peer));
    const change = { target: { type: 'changeVoters', voters }, operationId: 'replace' } as const;
    cluster.change('a', change);
    const isJoint = (letter: string): boolean =>
      cluster.state(letter).configurations.latest().configuration.outgoing !== undefined;
    cluster.deliver = ({ to }) => !(isJoint('a') && to === peer('a'));
    cluster.settle();
    cluster.crash('a');
    cluster.heal();
    // The new leader inherits the joint configuration; its stable entry is held back for now.
    cluster.deliver = (message) => !isStableEntry(message);
    cluster.run(4_000);
    const [leader = 'none'] = cluster.leaders();
    const retry = cluster.change(leader, change);
    expect(cluster.results.get(retry)).toBeUndefined();
    cluster.heal();
    cluster.run(500);
    expect(cluster.results.get(retry)).toEqual({ type: 'done', newVoters: ['b', 'd', 'e'] });
  });

  const isStableEntry = (message: Message): boolean =>
    message.type === 'appendRequest' &&
    message.entries.some(
      (entry) =>
        entry.kind === 'configuration' &&
        entry.configuration.configuration.voters.has(peer('d')) &&
        entry.configuration.configuration.outgoing === undefined,
    );
});

describe('partial and one-way partitions, with check quorum and pre-vote', () => {
  const cutLinks: readonly (readonly [string, (from: string, to: string) => boolean])[] = [
    ['the link between a and b is down', (from, to) => !['ab', 'ba'].includes(from + to)],
    ['the leader cannot send', (from) => from !== 'a'],
    ['the leader cannot receive', (_, to) => to !== 'a'],
    ['the leader cannot send to b', (from, to) => from + to !== 'ab'],
    ['b cannot send to the leader', (from, to) => from + to !== 'ba'],
    ['c cannot receive', (_, to) => to !== 'c'],
    ['c cannot send', (from) => from !== 'c'],
  ];

  it.each(cutLinks)('%s: one leader serves and terms do not rise', (_, connected) => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.run(500);
    cluster.deliver = ({ from, to }) => connected(letterOf(from), letterOf(to));
    cluster.run(10_000);
    const termOf = (): number =>
      Math.max(...'abc'.split('').map((letter) => cluster.state(letter).hardState.term));
    const [term, leaders] = [termOf(), cluster.leaders()];
    cluster.run(20_000);
    expect(leaders).toHaveLength(1);
    expect(cluster.leaders()).toEqual(leaders);
    expect(termOf()).toBe(term);
    const [leader = 'none'] = leaders;
    cluster.propose(leader, 'served');
    cluster.run(300);
    expect(cluster.committed(leader)).toEqual(['served']);
  });
});

it('vote() elects a follower even if a heartbeat crosses its request', () => {
  const cluster = new CoreCluster('abc');
  cluster.elect('a');
  cluster.run(500);
  cluster.campaign('b');
  cluster.now += 100;
  cluster.tick('a');
  cluster.settle();
  expect(cluster.leaders()).toEqual(['b']);
});

describe('leases', () => {
  it('vote() does not end the follower lease of the node that campaigns', () => {
    const cluster = new CoreCluster('abc', { core: { leaderLease: true } });
    cluster.elect('a');
    cluster.run(500);
    // c lost contact with the leader long ago, so the leader lease relies on b.
    cluster.deliver = ({ from, to }) => !['ac', 'ca'].includes(letterOf(from) + letterOf(to));
    cluster.run(2_000);
    cluster.isolate('a');
    cluster.campaign('b');
    cluster.settle();
    expect(cluster.leaders()).toEqual(['a']);
    const read = cluster.read('a', 'lease');
    expect(cluster.results.get(read)).toMatchObject({ type: 'read' });
    cluster.run(3_000);
    expect(cluster.leaders()).toHaveLength(1);
    expect(cluster.leaders()).not.toContain('a');
  });

  it('a restarted node ignores TimeoutNow until it knows the current transfer id', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.run(300);
    const late: Message[] = [];
    cluster.deliver = (message) => {
      if (message.type === 'timeoutNow') late.push(message);
      return message.type !== 'timeoutNow';
    };
    cluster.transfer('a', 'c');
    cluster.run(1_500);
    cluster.restart('c');
    cluster.deliver = ({ type }) => type !== 'heartbeatRequest';
    cluster.propose('a', 'x');
    cluster.settle();
    expect(cluster.state('c').leader).toBe(peer('a'));
    for (const message of late) cluster.receive(message);
    expect(cluster.state('c').role.type).toBe('follower');
    cluster.heal();
    cluster.run(300);
    cluster.transfer('a', 'c');
    cluster.settle();
    expect(cluster.leaders()).toEqual(['c']);
  });
});

describe('replication', () => {
  it.each([
    ['a follower with a slow disk', 'slow disk'],
    ['a follower whose match index is unknown', 'probe'],
  ])('read rounds do not resend entries: %s', (_, kind) => {
    const cluster = new CoreCluster('abc');
    cluster.deliver = ({ type }) => kind !== 'probe' || type !== 'appendResponse';
    cluster.elect('a');
    if (kind === 'slow disk') cluster.run(300);
    for (const letter of 'bc') cluster.node(letter).diskIsFast = false;
    cluster.propose('a', 'x');
    cluster.settle();
    let appends = 0;
    cluster.deliver = ({ type }) => {
      if (type === 'appendRequest') appends++;
      return true;
    };
    for (let i = 0; i < 50; i++) {
      cluster.read('a');
      cluster.settle();
    }
    expect(appends).toBeLessThanOrEqual(2);
  });

  it('a removed member receives no further entries', () => {
    const cluster = new CoreCluster('abc', { joining: ['d'] });
    cluster.elect('a');
    cluster.run(300);
    const voters = new Set('abd'.split('').map(peer));
    cluster.change('a', { target: { type: 'changeVoters', voters } });
    const afterwards: string[] = [];
    cluster.deliver = (message) => {
      const outside = !votersOf(cluster, 'a').includes(letterOf(message.to));
      const joint = cluster.state('a').configurations.latest().configuration.outgoing;
      if (outside && joint === undefined && message.type === 'appendRequest') {
        afterwards.push(...message.entries.map(({ id }) => String(id.index)));
      }
      return true;
    };
    cluster.run(500);
    expect(votersOf(cluster, 'a')).toBe('abd');
    const stable = String(cluster.state('a').configurations.latest().index);
    expect(afterwards).not.toContain(stable);
  });

  it('replication continues after a snapshot that ends at the last entry sent', () => {
    const cluster = new CoreCluster('abc', { core: { appendBytesMax: 30 } });
    cluster.elect('a');
    cluster.run(300);
    cluster.isolate('c');
    for (let i = 0; i < 5; i++) cluster.propose('a', String(i));
    cluster.settle();
    saveSnapshot(cluster, 'a');
    cluster.propose('a', '5');
    cluster.settle();
    saveSnapshot(cluster, 'a');
    expect(cluster.state('a').log.firstIndex()).toBeGreaterThan(3);
    cluster.heal();
    cluster.run(3_000);
    expect(cluster.leaderOf('a').progress.get(peer('c'))?.mode).toBe('replicate');
    cluster.propose('a', 'after');
    cluster.run(300);
    expect(cluster.state('c').commitIndex).toBe(cluster.state('a').commitIndex);
    expect(cluster.committed('c')).toEqual(['after']);
  });
});
