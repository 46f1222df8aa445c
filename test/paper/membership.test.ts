import { describe, expect, it } from '@jest/globals';
import { LogIndex, MonotonicMs } from '../../common/model/ids.ts';
import { CoreCluster, letterOf, peer } from '../support/raft/core-cluster.ts';

const peersOf = (letters: string): ReadonlySet<ReturnType<typeof peer>> =>
  new Set(letters.split('').map(peer));

function votersOf(cluster: CoreCluster, letter: string): string {
  const { configuration } = cluster.state(letter).configurations.latest();
  return [...configuration.voters].map(letterOf).sort().join('');
}

describe('§6 cluster membership changes', () => {
  it('adding one voter catches it up first and writes one entry', () => {
    const cluster = new CoreCluster('abc', { joining: ['d'] });
    cluster.elect('a');
    const before = cluster.state('a').log.lastIndex();
    const requestId = cluster.change('a', { target: { type: 'addVoter', peer: peer('d') } });
    cluster.settle();
    cluster.run(300);
    expect(cluster.results.get(requestId)).toEqual({
      type: 'done',
      newVoters: ['a', 'b', 'c', 'd'],
    });
    const added = cluster.state('a').configurations.latest();
    expect(added.index).toBeGreaterThan(before);
    expect(cluster.state('d').joined).toBe(true);
    expect(votersOf(cluster, 'd')).toBe('abcd');
    expect(added.configuration.incarnations.get(peer('d'))).toBe('disk-d');
  });

  it('a peer that does not respond is not added, and nothing is written to the log', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.run(300);
    const before = cluster.state('a').log.lastIndex();
    const requestId = cluster.change('a', { target: { type: 'addVoter', peer: peer('z') } });
    // Without a connection error, the peer may be waiting for its disk.
    cluster.run(6_000);
    expect(cluster.results.get(requestId)).toBeUndefined();
    cluster.run(1_100);
    const rejection = { code: 'ECATCHUP', outcome: 'notProposed' };
    expect(cluster.results.get(requestId)).toMatchObject({ type: 'rejected', rejection });
    expect(cluster.state('a').log.lastIndex()).toBe(before);
    expect(cluster.leaders()).toEqual(['a']);
  });

  it('a second concurrent change is rejected with EBUSY', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.change('a', { target: { type: 'addVoter', peer: peer('z') } });
    const second = cluster.change('a', { target: { type: 'removeVoter', peer: peer('c') } });
    expect(cluster.results.get(second)).toMatchObject({ rejection: { code: 'EBUSY' } });
  });

  it('changing several voters passes through joint consensus', () => {
    const cluster = new CoreCluster('abc', { joining: ['d', 'e'] });
    cluster.elect('a');
    const requestId = cluster.change('a', {
      target: { type: 'changeVoters', voters: peersOf('ade') },
    });
    let sawJoint = false;
    cluster.deliver = () => {
      sawJoint ||= cluster.state('a').configurations.latest().configuration.outgoing !== undefined;
      return true;
    };
    cluster.run(500);
    expect(sawJoint).toBe(true);
    expect(cluster.results.get(requestId)).toEqual({ type: 'done', newVoters: ['a', 'd', 'e'] });
  });

  it('in joint consensus the old majority alone commits nothing', () => {
    const cluster = new CoreCluster('abc', { joining: ['d', 'e'] });
    cluster.elect('a');
    cluster.change('a', { target: { type: 'changeVoters', voters: peersOf('ade') } });
    cluster.deliver = (message) => {
      const joint = cluster.state('a').configurations.latest().configuration.outgoing !== undefined;
      return !joint || 'abc'.includes(letterOf(message.to));
    };
    cluster.settle();
    const { commitIndex } = cluster.state('a');
    cluster.propose('a', 'x');
    cluster.settle();
    expect(cluster.state('a').commitIndex).toBe(commitIndex);
  });

  it('a new leader that finds a joint configuration finishes it', () => {
    const cluster = new CoreCluster('abc', { joining: ['d', 'e'] });
    cluster.elect('a');
    cluster.change('a', { target: { type: 'changeVoters', voters: peersOf('bde') } });
    // The joint entry reaches all members, then the leader fails before committing it.
    cluster.deliver = (message) => {
      const joint = cluster.state('a').configurations.latest().configuration.outgoing !== undefined;
      return !(joint && message.to === peer('a'));
    };
    cluster.settle();
    cluster.deliver = ({ from, to }) => from !== peer('a') && to !== peer('a');
    cluster.run(8_000);
    const [leader] = cluster.leaders().filter((letter) => letter !== 'a');
    expect(leader).toBeDefined();
    expect(votersOf(cluster, leader ?? '')).toBe('bde');
    const { configuration } = cluster.state(leader ?? '').configurations.latest();
    expect(configuration.outgoing).toBeUndefined();
  });

  it('a change does not complete when only an earlier entry commits', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.run(300);
    cluster.propose('a', 'before');
    const requestId = cluster.change('a', { target: { type: 'removeVoter', peer: peer('c') } });
    const { index } = cluster.state('a').configurations.latest();
    cluster.deliver = (message) =>
      message.type !== 'appendRequest' || message.entries.every(({ id }) => id.index < index);
    cluster.settle();
    expect(cluster.committed('a')).toEqual(['before']);
    expect(cluster.results.get(requestId)).toBeUndefined();
    cluster.heal();
    cluster.run(500);
    expect(cluster.results.get(requestId)).toEqual({ type: 'done', newVoters: ['a', 'b'] });
  });

  it('a leader that removes itself transfers leadership once the entry commits', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    const requestId = cluster.change('a', { target: { type: 'removeVoter', peer: peer('a') } });
    cluster.settle();
    expect(cluster.results.get(requestId)).toEqual({ type: 'done', newVoters: ['b', 'c'] });
    expect(cluster.leaders()).toHaveLength(1);
    expect(cluster.leaders()).not.toContain('a');
  });

  it('a removed server cannot disrupt the group (dissertation §4.2.3)', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.change('a', { target: { type: 'removeVoter', peer: peer('c') } });
    cluster.settle();
    const { term } = cluster.state('a').hardState;
    cluster.run(10_000);
    expect(cluster.leaders()).toEqual(['a']);
    expect(cluster.state('a').hardState.term).toBe(term);
  });

  it('truncateSuffixAlsoRevertConfiguration: truncating a configuration entry restores the previous configuration', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.run(300);
    cluster.isolate('a');
    cluster.change('a', { target: { type: 'removeVoter', peer: peer('c') } });
    expect(votersOf(cluster, 'a')).toBe('ab');
    cluster.now += 3_000;
    cluster.tick('a');
    cluster.elect('b');
    cluster.propose('b', 'x');
    cluster.heal();
    cluster.run(2_000);
    expect(votersOf(cluster, 'a')).toBe('abc');
  });

  it('the last voter cannot be removed', () => {
    const cluster = new CoreCluster('a');
    cluster.elect('a');
    const requestId = cluster.change('a', { target: { type: 'removeVoter', peer: peer('a') } });
    expect(cluster.results.get(requestId)).toMatchObject({ rejection: { code: 'EINVAL' } });
  });

  it('a learner receives the log and is never counted (dissertation §4.2.1)', () => {
    const cluster = new CoreCluster('ab', { joining: ['l'] });
    cluster.elect('a');
    cluster.change('a', { target: { type: 'addLearner', peer: peer('l') } });
    cluster.run(500);
    cluster.propose('a', 'both');
    cluster.run(200);
    expect(cluster.committed('l')).toEqual(['both']);
    cluster.deliver = ({ from, to }) => from !== peer('b') && to !== peer('b');
    cluster.propose('a', 'one voter and a learner');
    cluster.settle();
    expect(cluster.committed('a')).toEqual(['both']);
  });

  it('a retried operation id returns the first result, even from a later leader', () => {
    const cluster = new CoreCluster('abc', { joining: ['d'] });
    cluster.elect('a');
    const change = { target: { type: 'addVoter', peer: peer('d') }, operationId: 'op-1' } as const;
    cluster.change('a', change);
    cluster.run(500);
    cluster.transfer('a', 'b');
    cluster.settle();
    cluster.run(500);
    const before = cluster.state('b').log.lastIndex();
    const retry = cluster.change('b', change);
    expect(cluster.results.get(retry)).toEqual({ type: 'done', newVoters: ['a', 'b', 'c', 'd'] });
    expect(cluster.state('b').log.lastIndex()).toBe(before);
  });

  it.each(['a change', 'a transfer'])(
    'a member that first responds during %s is bound to its incarnation afterwards',
    (during) => {
      const cluster = new CoreCluster('abcd');
      cluster.isolate('c');
      cluster.elect('a');
      cluster.run(300);
      for (const letter of 'ab') cluster.node(letter).diskIsFast = false;
      if (during === 'a change') {
        cluster.change('a', { target: { type: 'removeVoter', peer: peer('d') } });
      } else {
        cluster.transfer('a', 'b');
      }
      cluster.deliver = ({ type }) => type !== 'timeoutNow';
      cluster.run(200);
      const disks = cluster.state('a').configurations.latest().configuration.incarnations;
      expect(cluster.leaderOf('a').progress.get(peer('c'))?.incarnation).toBe('disk-c');
      expect(disks.has(peer('c'))).toBe(false);
      for (const letter of 'ab') {
        cluster.node(letter).diskIsFast = true;
        cluster.flushDisk(letter);
      }
      cluster.run(1_500);
      const { configuration } = cluster.state('a').configurations.latest();
      expect(configuration.incarnations.get(peer('c'))).toBe('disk-c');
    },
  );

  it('a retry is rejected while the outcome of the first attempt is unknown', () => {
    const cluster = new CoreCluster('abcd');
    cluster.elect('a');
    cluster.run(300);
    const change = {
      target: { type: 'removeVoter', peer: peer('d') } as const,
      operationId: 'remove d',
    };
    // The entry reaches only b, and a crashes before it commits.
    cluster.deliver = ({ to }) => to === peer('b');
    cluster.change('a', change);
    cluster.settle();
    cluster.crash('a');
    cluster.deliver = ({ type }) => type !== 'appendResponse';
    cluster.elect('b');
    const early = cluster.change('b', change);
    expect(cluster.results.get(early)).toMatchObject({ rejection: { code: 'EBUSY' } });
    cluster.heal();
    cluster.run(300);
    const late = cluster.change('b', change);
    expect(cluster.results.get(late)).toEqual({ type: 'done', newVoters: ['a', 'b', 'c'] });
  });

  it('a lower fence and an outdated configuration index are rejected', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.run(300);
    const claimed = cluster.change('a', { target: { type: 'claimOperator' }, fence: 5 });
    cluster.settle();
    expect(cluster.results.get(claimed)).toMatchObject({ type: 'done' });
    const target = { type: 'removeVoter', peer: peer('c') } as const;
    const stale = cluster.change('a', { target, fence: 4 });
    const outdated = cluster.change('a', {
      target,
      fence: 5,
      expectedConfigurationIndex: LogIndex(1),
    });
    expect(cluster.results.get(stale)).toMatchObject({ rejection: { code: 'ESTALE' } });
    expect(cluster.results.get(outdated)).toMatchObject({ rejection: { code: 'ESTALE' } });
  });
});

describe('dissertation §3.10 leadership transfer', () => {
  it('the transferee becomes leader in the next term', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    const { term } = cluster.state('a').hardState;
    cluster.transfer('a', 'c');
    cluster.settle();
    expect(cluster.leaders()).toEqual(['c']);
    expect(cluster.state('c').hardState.term).toBe(term + 1);
  });

  it('the leader resumes one election timeout after a failed transfer', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.run(300);
    cluster.deliver = (message) => message.type !== 'timeoutNow';
    cluster.transfer('a', 'c');
    const during = cluster.propose('a', 'x');
    expect(cluster.results.get(during)).toMatchObject({ rejection: { code: 'EBUSY' } });
    cluster.run(1_100);
    expect(cluster.leaders()).toEqual(['a']);
    const after = cluster.propose('a', 'y');
    expect(cluster.results.get(after)).toMatchObject({ type: 'proposed' });
  });

  it('the TimeoutNow of an aborted transfer is ignored', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.run(300);
    const late: Parameters<typeof cluster.receive>[0][] = [];
    cluster.deliver = (message) => {
      if (message.type !== 'timeoutNow') return true;
      late.push(message);
      return false;
    };
    cluster.transfer('a', 'c');
    cluster.run(1_300);
    cluster.heal();
    for (const message of late) cluster.receive(message);
    cluster.settle();
    expect(late).toHaveLength(1);
    expect(cluster.leaders()).toEqual(['a']);
  });

  it('vote() elects a follower despite a healthy leader', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.run(300);
    cluster.campaign('b');
    cluster.settle();
    expect(cluster.leaders()).toEqual(['b']);
  });

  it('vote() releases voters that missed its first request from the leader that stepped down', () => {
    const cluster = new CoreCluster('abcde');
    cluster.elect('a');
    cluster.run(300);
    cluster.isolate('ab');
    cluster.campaign('b');
    cluster.settle();
    expect(cluster.leaders()).toEqual([]);
    cluster.heal();
    cluster.now += 100;
    cluster.tick('b');
    cluster.settle();
    expect(cluster.leaders()).toEqual(['b']);
  });

  it('vote() works on a pre-candidate, which counts as a follower', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.isolate('b');
    cluster.run(3_000);
    expect(cluster.state('b').role.type).toBe('preCandidate');
    cluster.heal();
    cluster.campaign('b');
    cluster.settle();
    expect(cluster.leaders()).toEqual(['b']);
  });
});

describe('braft reset_peers', () => {
  it('a lone survivor becomes leader and can add members again', () => {
    const cluster = new CoreCluster('abc', { joining: ['d'] });
    cluster.elect('a');
    cluster.propose('a', 'kept');
    cluster.settle();
    for (const letter of ['b', 'c']) cluster.nodes.delete(letter);
    cluster.restart('a');
    cluster.resetPeers('a', 'a');
    cluster.run(3_000);
    expect(cluster.leaders()).toEqual(['a']);
    const requestId = cluster.change('a', { target: { type: 'addVoter', peer: peer('d') } });
    cluster.run(500);
    expect(cluster.results.get(requestId)).toMatchObject({ newVoters: ['a', 'd'] });
    expect(cluster.committed('d')).toEqual(['kept']);
  });
});

describe('braft reset_peers after the state has changed', () => {
  const now = MonotonicMs(0);

  it('is rejected for a term that has already started, since the node may have voted in it', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    const { term } = cluster.state('c').hardState;
    cluster.event('c', { type: 'resetPeers', now, requestId: 1, voters: peersOf('c'), term });
    expect(cluster.results.get(1)).toMatchObject({ rejection: { code: 'EBUSY' } });
    expect(votersOf(cluster, 'c')).toBe('abc');
  });

  it('cannot be rolled back once a leader of the new voters has appended an entry', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    cluster.isolate('c');
    cluster.resetPeers('c', 'c');
    cluster.run(3_000);
    expect(cluster.leaders()).toContain('c');
    cluster.event('c', { type: 'undoReset', now, requestId: 99 });
    expect(cluster.results.get(99)).toMatchObject({ rejection: { code: 'EPERM' } });
    expect(votersOf(cluster, 'c')).toBe('c');
  });
});

describe('a planned reset_peers', () => {
  it('waits for the survivor with the longest log, even if the others are a majority', () => {
    const cluster = new CoreCluster('abcdefg');
    cluster.elect('a');
    cluster.isolate('adef');
    cluster.propose('a', 'acknowledged');
    cluster.run(200);
    expect(cluster.committed('d')).toEqual(['acknowledged']);
    for (const letter of 'adefg') cluster.crash(letter);
    cluster.heal();
    cluster.restart('a');
    const lastLog = cluster.state('a').log.lastId();
    cluster.crash('a');
    for (const letter of 'bc') cluster.resetPeers(letter, 'abc', lastLog);
    cluster.run(10_000);
    expect(cluster.leaders()).toEqual([]);
    cluster.restart('a');
    cluster.resetPeers('a', 'abc', lastLog);
    cluster.run(5_000);
    expect(cluster.leaders()).toEqual(['a']);
    expect(cluster.committed('b')).toEqual(['acknowledged']);
    // Now all survivors store the entry, so any of them can be elected.
    cluster.crash('a');
    cluster.run(5_000);
    expect(cluster.leaders()).toHaveLength(1);
  });
});

describe('braft read-only mode', () => {
  it('a group with a read-only majority rejects writes until a majority is writable again', () => {
    const cluster = new CoreCluster('abc');
    cluster.elect('a');
    const setReadonly = (letter: string, readonly: boolean): void => {
      cluster.event(letter, { type: 'setReadonly', now: cluster.state(letter).now, readonly });
    };
    setReadonly('b', true);
    setReadonly('c', true);
    cluster.run(300);
    const rejected = cluster.propose('a', 'x');
    expect(cluster.results.get(rejected)).toMatchObject({ rejection: { code: 'EREADONLY' } });
    setReadonly('c', false);
    cluster.run(300);
    const accepted = cluster.propose('a', 'y');
    expect(cluster.results.get(accepted)).toMatchObject({ type: 'proposed' });
    cluster.run(200);
    expect(cluster.committed('c')).toEqual(['y']);
    expect(cluster.committed('b')).toEqual([]);
  });

  it('a change that leaves a writable majority ends the read-only mode of the group', () => {
    const cluster = new CoreCluster('abcd');
    cluster.elect('a');
    cluster.run(300);
    for (const letter of ['c', 'd']) {
      cluster.event(letter, {
        type: 'setReadonly',
        now: cluster.state(letter).now,
        readonly: true,
      });
    }
    cluster.run(300);
    const rejected = cluster.propose('a', 'x');
    expect(cluster.results.get(rejected)).toMatchObject({ rejection: { code: 'EREADONLY' } });
    cluster.change('a', { target: { type: 'removeVoter', peer: peer('d') } });
    cluster.settle();
    const accepted = cluster.propose('a', 'y');
    expect(cluster.results.get(accepted)).toMatchObject({ type: 'proposed' });
  });
});
