import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { ApiError } from '../../../../../operator/controller/api-error.ts';
import { PODS, SECRETS } from '../../../../../operator/resources/resource-types.ts';
import { PluginRun } from '../../../../support/operator/plugin-run.ts';

const C0 = { namespace: 'demo', name: 'c0' };
const SECOND_MS = 1_000;

let run: PluginRun;
beforeEach(() => {
  run = new PluginRun();
});
afterEach(() => run.stop());

async function linesOf(...argv: readonly string[]): Promise<readonly string[]> {
  const { out, err, code } = await run.run(...argv);
  expect({ err, code }).toEqual({ err: '', code: 0 });
  return out.split('\n');
}

describe('status of a paused cluster', () => {
  it('names the pause that keeps a new cluster from starting', async () => {
    await run.settle(0);
    run.kubernetes.applyClusters(1, { paused: true });
    await run.clock.advance(10 * SECOND_MS);
    expect((await linesOf('status', 'c0'))[0]).toContain('remove spec.paused');
  });

  it('lists a deleted shared Secret until the cluster is resumed', async () => {
    await run.settle();
    run.changeCluster({ spec: { paused: true } });
    await run.clock.advance(SECOND_MS);
    await run.kubernetes.api.delete(SECRETS, { ...C0, name: 'c0-auth' });
    await run.clock.advance(20 * SECOND_MS);
    expect((await linesOf('status', 'c0')).join('\n')).toContain('the Secret c0-auth was deleted');
    run.changeCluster({ spec: { paused: false } });
    await run.clock.advance(20 * SECOND_MS);
    expect(await linesOf('status', 'c0')).not.toContain('Problems:');
  });

  it('names the pause that holds up a change', async () => {
    await run.settle(1, { replicas: 1 });
    run.changeCluster({ spec: { paused: true, replicas: 3 } });
    await run.clock.advance(10 * SECOND_MS);
    expect((await linesOf('status', 'c0'))[0]).toBe(
      'demo/c0: Paused, 1 member is participating, but spec.replicas is 3; remove spec.paused to let the operator continue',
    );
  });
});

describe('status of one cluster', () => {
  beforeEach(() => run.settle());

  it('shows the leader and every member', async () => {
    expect(await linesOf('status', 'c0')).toEqual([
      'demo/c0: Running, 3 members are participating',
      'leader c0-0, term 1, quorum 2 of 3, fault tolerance 1, committed 3, version 1.0.0, format 1, TLS mode Disable',
      '',
      '  POD   NODE    ROLE      STATE          APPLIED  LAG  VERSION',
      '* c0-0  node-0  Leader    Participating        3    0  1.0.0',
      '  c0-1  node-1  Follower  Participating        3    0  1.0.0',
      '  c0-2  node-2  Follower  Participating        3    0  1.0.0',
    ]);
  });

  it.each([
    [20, false],
    [-60, true],
  ])('with %d s left for a pod to terminate, doubts its node: %p', async (seconds, doubts) => {
    await run.stop();
    run.down.add('c0-2');
    const { api } = run.kubernetes;
    const pod = api.peek(PODS, { ...C0, name: 'c0-2' });
    if (pod === undefined) throw new Error('c0-2 has no pod');
    const deletionTimestamp = new Date(+run.clock.wallTime() + seconds * SECOND_MS).toISOString();
    api.put(PODS, {
      ...pod,
      metadata: { ...pod.metadata, deletionTimestamp, finalizers: ['test/hold'] },
    });
    const lines = await linesOf('status', 'c0');
    expect(lines.join('\n').includes('kubectl delete node node-2')).toBe(doubts);
  });

  it('needs no name if the namespace has only one cluster', async () => {
    expect(await linesOf('status')).toEqual(await linesOf('status', 'c0'));
  });

  it('shows an unreachable member and the resulting problem', async () => {
    run.kubernetes.fixReadiness(true, 'c0-2');
    run.down.add('c0-2');
    await run.clock.advance(20 * SECOND_MS);
    const lines = await linesOf('status', 'c0');
    expect(lines.slice(0, lines.indexOf('Events:'))).toEqual([
      'demo/c0: MembersMissing',
      'leader c0-0, term 1, quorum 2 of 3, fault tolerance 0, committed 3, version 1.0.0, format 1, TLS mode Disable',
      '',
      '  POD   NODE    ROLE      STATE          APPLIED  LAG  VERSION',
      '* c0-0  node-0  Leader    Participating        3    0  1.0.0',
      '  c0-1  node-1  Follower  Participating        3    0  1.0.0',
      '! c0-2  node-2  Follower  Unreachable          -    -  -',
      '',
      'c0-2: cannot read its status page: error trying to reach service: connection refused',
      '',
      'Problems:',
      '  MemberUnhealthy (info, for 16s): c0-2: it is not participating',
      "    Remedy: if this lasts, check the server's log: kubectl logs c0-2 -n demo",
      '',
    ]);
  });

  it('shows a detected problem at once, and only once when the operator has seen it', async () => {
    const problem = { kind: 'StorageCorrupt', peer: '', message: 'bad checksum', active: false };
    run.kubernetes.members.problems.set('c0-1', [problem]);
    expect(await linesOf('status', 'c0')).toContain(
      'c0-1: StorageCorrupt (resolved): bad checksum',
    );
    await run.clock.advance(20 * SECOND_MS);
    const lines = await linesOf('status', 'c0');
    expect(lines.filter((line) => line.includes('checksum'))).toEqual([
      '  StorageCorrupt (resolved): c0-1: bad checksum',
    ]);
  });

  it('shows a history conflict with the command that decides it', async () => {
    const problem = { kind: 'HistoryConflict', peer: '', message: 'kept', active: true };
    run.kubernetes.members.problems.set('c0-2', [problem]);
    await run.clock.advance(20 * SECOND_MS);
    const id = run.kubernetes.cluster(0)?.status?.historyConflict?.id ?? 'missing';
    const status = await linesOf('status', 'c0');
    expect(status[0]).toBe('demo/c0: Stalled (HistoryConflict)');
    expect(status.filter((line) => line.endsWith(`accept-history=${id}`))).toHaveLength(1);
    expect(status).toContainEqual(expect.stringMatching(/^! c0-2 .* HistoryConflict /));
    expect(await linesOf('explain', 'c0')).toContainEqual(
      expect.stringMatching(/^ {4}Remedy: stop the writers and delete no volume/),
    );
  });

  it('shows a new leader before the operator has recorded it', async () => {
    run.kubernetes.members.lead(C0, 2);
    const [, group, , , , , last] = await linesOf('status', 'c0');
    expect(group).toContain('leader c0-2, term 2');
    expect(last).toMatch(/^\* c0-2 /);
    expect(run.kubernetes.cluster(0)?.status?.leader).toBe('c0-0');
  });

  it('does not show members as removed when there is no leader', async () => {
    run.down.add('c0-0');
    await run.clock.advance(20 * SECOND_MS);
    const lines = await linesOf('status', 'c0');
    expect(lines.slice(0, 6)).toEqual([
      'demo/c0: NoLeader',
      'no leader, quorum 2 of 3, version 1.0.0, format 1, TLS mode Disable',
      '',
      '  POD   NODE    ROLE      STATE           APPLIED  LAG  VERSION',
      '! c0-0  node-0  Follower  Unreachable           -    -  -',
      '! c0-1  node-1  Follower  AwaitingLeader        3    -  1.0.0',
    ]);
    expect(lines[8]).toMatch(/^Repair for 20s: no leader is confirmed by a quorum$/);
  });

  it.each([{ denied: [] }, { denied: ['get pods/proxy'] }])(
    'shows the empty disks of a lost majority, without $denied',
    async ({ denied }) => {
      for (const permission of denied) run.denied.add(permission);
      for (const ordinal of [1, 2]) run.kubernetes.members.loseDisk(C0, ordinal);
      await run.clock.advance(20 * SECOND_MS);
      const lines = await linesOf('status', 'c0');
      expect(lines.filter((line) => line.includes(' DiskLost '))).toEqual([
        expect.stringMatching(/^! c0-1 /),
        expect.stringMatching(/^! c0-2 /),
      ]);
      expect(lines).toContainEqual(
        expect.stringMatching(/MemberUnhealthy .*c0-1: its disk is empty/),
      );
    },
  );

  it('shows why a pod is not running', async () => {
    const message = '0/3 nodes are available';
    const conditions = [{ type: 'PodScheduled', status: 'False', message }];
    run.breakPod('c0-2', { phase: 'Pending', conditions });
    expect(await linesOf('status', 'c0')).toContain(
      'c0-2: it cannot be scheduled: 0/3 nodes are available',
    );
  });

  it('lists quarantined volumes', async () => {
    await run.settle(1, { replicas: 1 });
    expect(await linesOf('status', 'c0')).toContainEqual(
      expect.stringMatching(
        /^volume data-c0-2 has been quarantined since 2026-01-01T.*Z and is kept for 168h$/,
      ),
    );
  });

  it('warns when the operator has not observed the latest spec', async () => {
    await run.stop();
    run.kubernetes.applyClusters(1, { replicas: 5 });
    run.setOperatorReady('True');
    expect((await linesOf('status', 'c0'))[0]).toContain(
      'the status may be stale, because the operator has not observed the latest spec',
    );
  });

  it('shows a failover while the operator is down, and warns of a stale status', async () => {
    await run.stop();
    run.kubernetes.members.lead(C0, 2);
    run.down.add('c0-0');
    expect((await linesOf('status', 'c0')).slice(0, 8)).toEqual([
      expect.stringContaining('Warning: the status may be stale, because no operator pod is ready'),
      expect.stringMatching(/^demo\/c0: /),
      expect.stringMatching(/^leader c0-2, term 2, quorum 2 of 3, committed /),
      '',
      expect.stringContaining('POD'),
      expect.stringMatching(/^! c0-0 .* Follower +Unreachable /),
      expect.stringMatching(/^ {2}c0-1 .* Follower +Participating /),
      expect.stringMatching(/^\* c0-2 .* Leader +Participating /),
    ]);
  });

  it('shows the members of a cluster that has no status', async () => {
    await run.stop();
    run.changeCluster({ status: {} });
    expect(await linesOf('status', 'c0')).toContainEqual(
      expect.stringMatching(/^\* c0-0 +node-0 +Leader +- +3 +0 +1\.0\.0$/),
    );
  });

  it('prints everything as JSON', async () => {
    const { out } = await run.run('status', 'c0', '-o', 'json');
    expect(JSON.parse(out)).toMatchObject({
      namespace: 'demo',
      name: 'c0',
      status: 'Running',
      leader: 'c0-0',
      term: 1,
      quorum: 2,
      faultTolerance: 1,
      committedIndex: 3,
      unhealthy: [],
      missingPermissions: [],
      members: [
        { pod: 'c0-0', role: 'Leader', lag: 0 },
        { pod: 'c0-1', role: 'Follower', appliedIndex: 3, lastContactMs: 100 },
        { pod: 'c0-2', node: 'node-2', state: 'Participating', votes: true },
      ],
    });
  });
});

describe('status with missing permissions', () => {
  beforeEach(() => run.settle());

  it('shows the recorded status without permission to read status pages', async () => {
    run.denied.add('get pods/proxy');
    const lines = await linesOf('status', 'c0');
    expect(lines[4]).toBe('* c0-0  node-0  Leader    Participating        -    -  1.0.0');
    expect(lines.slice(-2)).toEqual([
      '',
      'cannot show log indexes and lag: permission denied; check with kubectl auth can-i get pods --subresource=proxy -n demo',
    ]);
  });

  it('shows members without permission to list pods', async () => {
    run.denied.add('list pods').add('list persistentvolumeclaims');
    const lines = await linesOf('status', 'c0');
    expect(lines[1]).toBe(
      'leader c0-0, term 1, quorum 2 of 3, fault tolerance 1, version 1.0.0, format 1, TLS mode Disable',
    );
    expect(lines[6]).toBe('  c0-2  node-2  Follower  Participating        -    -  1.0.0');
    expect(lines.slice(-3)).toEqual([
      'cannot show the pods: permission denied; check with kubectl auth can-i list pods -n demo',
      'cannot show the volumes: permission denied; check with kubectl auth can-i list persistentvolumeclaims -n demo',
      'cannot show whether the operator is running, so the status may be stale: permission denied; check with kubectl auth can-i list pods -A',
    ]);
  });

  it('fails without permission to get the AtomicCluster', async () => {
    run.denied.add('get atomicclusters');
    const { err, code } = await run.run('status', 'c0');
    expect(code).toBe(1);
    expect(err).toContain('kubectl auth can-i get atomicclusters.atomicraft.dev -n demo');
  });
});

describe('status of several clusters', () => {
  beforeEach(() => run.settle(2));

  it('prints a table', async () => {
    const expected = [
      'NAMESPACE  NAME  MEMBERS  LEADER  TERM  TOLERANCE  STATUS   VERSION  OPERATION',
      'demo       c0    3/3      c0-0       1          1  Running  1.0.0    -',
      'demo       c1    3/3      c1-0       1          1  Running  1.0.0    -',
    ];
    expect(await linesOf('status')).toEqual(expected);
    expect(await linesOf('status', '-A', '-n', 'other')).toEqual(expected);
  });

  it('warns while the operator is down', async () => {
    await run.stop();
    expect((await linesOf('status'))[0]).toContain('the status may be stale');
  });

  it('prints a JSON list', async () => {
    const { out } = await run.run('status', '-A', '-o', 'json');
    expect(JSON.parse(out)).toMatchObject({
      items: [
        { name: 'c0', participating: 3 },
        { name: 'c1', status: 'Running' },
      ],
    });
  });
});

describe('status --watch', () => {
  beforeEach(() => run.settle());

  it('redraws the screen and prints the last view on exit', async () => {
    const watching = run.start(['status', 'c0', '-w'], { screen: true });
    await run.clock.advance(SECOND_MS);
    run.kubernetes.members.lead(C0, 1);
    await run.clock.advance(2 * SECOND_MS);
    watching.stop();
    const { out, screens, code } = await watching.ended;
    expect(code).toBe(0);
    expect(screens[0]).toContain('leader c0-0, term 1');
    expect(screens.at(-1)).toContain('leader c0-1, term 2');
    expect(out).toBe(screens.at(-1));
  });

  it('prints one line per change without a terminal', async () => {
    const watching = run.start(['status', 'c0', '-w']);
    await run.clock.advance(3 * SECOND_MS);
    expect(watching.out).toEqual([
      expect.stringMatching(/^2026-01-01T00:00:\d\dZ demo\/c0: Running, leader c0-0, term 1, /),
      expect.stringMatching(/^\S+ demo\/c0: c0-0, Leader, Participating, on node-0, 1\.0\.0$/),
      expect.stringMatching(/^\S+ demo\/c0: c0-1, Follower, /),
      expect.stringMatching(/^\S+ demo\/c0: c0-2, Follower, /),
    ]);
    run.kubernetes.members.lead(C0, 1);
    await run.clock.advance(1 * SECOND_MS);
    watching.stop();
    const { out } = await watching.ended;
    expect(out.split('\n').slice(4)).toEqual([
      expect.stringContaining('demo/c0: Running, leader c0-1, term 2'),
      expect.stringContaining('demo/c0: c0-0, Follower, '),
      expect.stringContaining('demo/c0: c0-1, Leader, '),
    ]);
  });

  it('continues after an API server outage', async () => {
    const watching = run.start(['status', 'c0', '-w'], { screen: true });
    await run.clock.advance(SECOND_MS);
    run.outage = new ApiError('connect ECONNREFUSED', { code: 0 });
    await run.clock.advance(2 * SECOND_MS);
    run.outage = undefined;
    await run.clock.advance(2 * SECOND_MS);
    watching.stop();
    const { screens, code } = await watching.ended;
    expect(code).toBe(0);
    expect(
      screens.filter((text) => text.includes('showing the last known state; cannot refresh')),
    ).toHaveLength(2);
    expect(screens.at(-1)).toBe(screens[0]);
  });

  it('prints one JSON document per line for each change', async () => {
    const watching = run.start(['status', 'c0', '-w', '-o', 'json'], { screen: true });
    await run.clock.advance(3 * SECOND_MS);
    run.kubernetes.members.lead(C0, 1);
    await run.clock.advance(2 * SECOND_MS);
    watching.stop();
    const { out, screens } = await watching.ended;
    expect(screens).toEqual([]);
    const leaders = out.split('\n').map((line) => (JSON.parse(line) as { leader: string }).leader);
    expect(leaders).toEqual(['c0-0', 'c0-1']);
  });
});
