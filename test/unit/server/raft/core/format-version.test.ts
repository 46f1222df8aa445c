import { describe, expect, it } from '@jest/globals';
import { formatStatus } from '../../../../../server/raft/core/format-version.ts';
import { CoreCluster, diskOf, peer } from '../../../../support/raft/core-cluster.ts';

function newCluster(): CoreCluster {
  return new CoreCluster('abc', { core: { formatVersionMax: 2 }, joining: ['d'] });
}

/** Delivers each peer's handshake to a. */
function announce(cluster: CoreCluster, versions: Readonly<Record<string, number>>): void {
  for (const [letter, formatVersionMax] of Object.entries(versions)) {
    const incarnation = diskOf(letter);
    cluster.event('a', {
      type: 'peerAnnounced',
      peer: peer(letter),
      incarnation,
      formatVersionMax,
    });
  }
  cluster.settle();
}

function electedWith(versions: Readonly<Record<string, number>>, cluster = newCluster()) {
  announce(cluster, versions);
  cluster.elect('a');
  return cluster;
}

const versionOf = (cluster: CoreCluster): number => formatStatus(cluster.state('a')).version;

describe('the format version', () => {
  it("is raised in the leader's first entry if every member supports it", () => {
    const cluster = electedWith({ b: 2, c: 2 });
    expect(cluster.node('b').disk.entries[0]).toMatchObject({
      configuration: { formatVersion: 2 },
    });
  });

  it("is at least the lowest one in the leader's first entry, without announcements", () => {
    const core = { formatVersionMin: 4, formatVersionMax: 5 };
    const cluster = electedWith({}, new CoreCluster('abc', { core }));
    expect(cluster.node('b').disk.entries[0]).toMatchObject({
      configuration: { formatVersion: 4 },
    });
  });

  it('is raised only after the last voter is upgraded', () => {
    const cluster = electedWith({ b: 2, c: 1 });
    cluster.run(5_000);
    expect(formatStatus(cluster.state('a'))).toMatchObject({ version: 1, older: [peer('c')] });
    announce(cluster, { c: 2 });
    expect(versionOf(cluster)).toBe(2);
  });

  it('rises step by step, and names only the members that lack a desired version', () => {
    const cluster = electedWith(
      { b: 2, c: 1 },
      new CoreCluster('abc', { core: { formatVersionMax: 3 } }),
    );
    expect(formatStatus(cluster.state('a'), 2).older).toEqual([peer('c')]);
    expect(formatStatus(cluster.state('a')).older).toEqual([peer('b'), peer('c')]);
    announce(cluster, { c: 3 });
    expect(formatStatus(cluster.state('a'))).toMatchObject({ version: 2, older: [peer('b')] });
    announce(cluster, { b: 3 });
    expect(versionOf(cluster)).toBe(3);
  });

  it('is not raised while the leader keeps an earlier one, also in a new group', () => {
    const core = { formatVersionMax: 3, formatVersionKept: 2 };
    const cluster = electedWith({ b: 3, c: 3 }, new CoreCluster('abc', { core }));
    cluster.run(5_000);
    expect(formatStatus(cluster.state('a'))).toMatchObject({
      version: 2,
      older: [],
      keeping: [peer('a')],
    });
  });

  it('is not raised while a follower keeps an earlier one, and is never lowered for it', () => {
    const cluster = electedWith({ b: 2, c: 1 });
    const keep = (): void => {
      const announced = { formatVersionMax: 2, formatVersionKept: 1, incarnation: diskOf('c') };
      cluster.event('a', { type: 'peerAnnounced', peer: peer('c'), ...announced });
      cluster.run(5_000);
    };
    keep();
    expect(formatStatus(cluster.state('a'))).toMatchObject({ version: 1, keeping: [peer('c')] });
    announce(cluster, { c: 2 });
    expect(versionOf(cluster)).toBe(2);
    keep();
    expect(versionOf(cluster)).toBe(2);
  });

  it('waits for an old learner', () => {
    const cluster = electedWith({ b: 2, c: 1, d: 1 });
    cluster.change('a', { target: { type: 'addLearner', peer: peer('d') } });
    announce(cluster, { c: 2 });
    cluster.run(5_000);
    expect(versionOf(cluster)).toBe(1);
    announce(cluster, { d: 2 });
    expect(versionOf(cluster)).toBe(2);
  });

  it('waits for a bound member whose version is unknown', () => {
    const cluster = electedWith({ b: 2 });
    cluster.crash('c');
    cluster.run(5_000);
    expect(formatStatus(cluster.state('a'))).toMatchObject({ version: 1, unknown: [peer('c')] });
  });

  it.each(['the same', 'a new'])(
    'waits at %s leader for an upgraded member that has stopped',
    (leader) => {
      const cluster = electedWith({ b: 2, c: 1 });
      cluster.run(500);
      cluster.crash('b');
      cluster.run(2_000);
      if (leader === 'a new') {
        cluster.crash('a');
        cluster.restart('a');
        announce(cluster, { b: 2, c: 2 });
        cluster.elect('a');
      }
      announce(cluster, { c: 2 });
      cluster.run(2_000);
      expect([cluster.state('a').role.type, versionOf(cluster)]).toEqual(['leader', 1]);
      cluster.restart('b');
      cluster.run(500);
      expect(versionOf(cluster)).toBe(2);
    },
  );

  it('waits only briefly for an initial voter that was never started', () => {
    const cluster = newCluster();
    cluster.crash('c');
    electedWith({ b: 2 }, cluster).run(500);
    expect(versionOf(cluster)).toBe(1);
    cluster.run(1_000);
    expect(versionOf(cluster)).toBe(2);
  });
});

describe('a group of format version 2', () => {
  it.each(['addVoter', 'addLearner'] as const)('rejects %s until the peer is upgraded', (type) => {
    const cluster = electedWith({ b: 2, c: 2, d: 1 });
    const change = { target: { type, peer: peer('d') } };
    const first = cluster.change('a', change);
    cluster.run(500);
    expect(cluster.results.get(first)).toMatchObject({
      rejection: { code: 'EINVAL', text: expect.stringMatching(/version 1.*upgrade that server/) },
    });
    expect(cluster.node('d').disk.entries).toEqual([]);
    // The new handshake arrives only after the leader has connected again.
    const second = cluster.change('a', change);
    announce(cluster, { d: 2 });
    cluster.run(500);
    expect(cluster.results.get(second)).toMatchObject({ type: 'done' });
  });

  it('sends no entries to a member that starts with an older version, until it is upgraded', () => {
    const cluster = electedWith({ b: 2, c: 2 });
    cluster.crash('d');
    cluster.change('a', { target: { type: 'addLearner', peer: peer('d') } });
    cluster.run(1_500);
    announce(cluster, { d: 1 });
    cluster.restart('d');
    cluster.run(1_500);
    expect(cluster.node('d').disk.entries).toEqual([]);
    announce(cluster, { d: 2 });
    cluster.run(500);
    expect(cluster.node('d').disk.entries).toEqual(cluster.node('a').disk.entries);
  });

  it('adds a learner that is not running', () => {
    const cluster = electedWith({ b: 2, c: 2 });
    cluster.crash('d');
    const request = cluster.change('a', { target: { type: 'addLearner', peer: peer('d') } });
    cluster.run(1_500);
    expect(cluster.results.get(request)).toMatchObject({ type: 'done' });
  });
});
