import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { EVENTS } from '../../../../../operator/controller/event-recorder.ts';
import { PluginRun } from '../../../../support/operator/plugin-run.ts';
import { LEASES, type Lease } from '../../../../../operator/controller/lease.ts';
import type { PodObject } from '../../../../../operator/observation/kubernetes-objects.ts';
import { PODS } from '../../../../../operator/resources/resource-types.ts';

const SECOND_MS = 1_000;

let run: PluginRun;
beforeEach(async () => {
  run = new PluginRun();
  await run.settle();
});
afterEach(() => run.stop());

async function explained(): Promise<readonly string[]> {
  const { out, err, code } = await run.run('explain', 'c0');
  expect({ err, code }).toEqual({ err: '', code: 0 });
  return out.split('\n');
}

/** Returns the lines of the section with this title. */
function section(title: string, lines: readonly string[]): readonly string[] {
  const from = lines.indexOf(title) + 1;
  const end = lines.indexOf('', from);
  return from === 0 ? [] : lines.slice(from, end === -1 ? undefined : end);
}

const UNSCHEDULABLE = {
  phase: 'Pending',
  conditions: [{ type: 'PodScheduled', status: 'False', message: 'no room' }],
};

describe('status, under its alias explain,', () => {
  it('reports that a settled cluster is running', async () => {
    const lines = await explained();
    expect(lines[0]).toBe('demo/c0: Running, 3 members are participating');
    expect(lines.join('\n')).toBe((await run.run('status', 'c0')).out);
    expect(lines).not.toContain('Problems:');
  });

  it('does not call a running cluster blocked', async () => {
    const problem = { kind: 'StorageCorrupt', peer: '', message: 'bad checksum', active: false };
    run.kubernetes.members.problems.set('c0-1', [problem]);
    await run.clock.advance(20 * SECOND_MS);
    const lines = await explained();
    expect(lines[0]).toBe('demo/c0: Running, 3 members are participating');
    expect(section('Problems:', lines)).toEqual([
      '  StorageCorrupt (resolved): c0-1: bad checksum',
    ]);
  });

  it('prints the operation, and each problem once with its age and its remedy', async () => {
    run.breakPod('c0-2', UNSCHEDULABLE);
    run.kubernetes.applyClusters(1, { replicas: 5 });
    await run.clock.advance(90 * SECOND_MS);
    const lines = await explained();
    expect(lines[0]).toBe('demo/c0: Scaling');
    expect(lines).toContain(
      'ScaleUp for 1m30s: only 2 of 3 voters are participating: waiting for a quorum of 5',
    );
    expect(section('Problems:', lines)).toEqual([
      '  PodNotRunning (info, for 1m30s): pod c0-2: it cannot be scheduled: no room',
      '    Remedy: see why it is not running: kubectl describe pod c0-2 -n demo',
    ]);
    expect(lines.filter((line) => /no room|describe pod/.test(line))).toHaveLength(2);
    expect(section('Events:', lines).join('\n')).toContain('bootstrapping the first member');
  });

  it('names the missing member, and gives advice once the quorum counts as lost', async () => {
    const pods = ['c0-0', 'c0-1', 'c0-2'];
    run.kubernetes.fixReadiness(true, ...pods);
    run.down.add('c0-0');
    await run.clock.advance(10 * SECOND_MS);
    expect(await explained()).toContainEqual(expect.stringMatching(/^c0-0: .*connection refused/));
    run.kubernetes.fixReadiness(undefined, ...pods);
    await run.clock.advance(300 * SECOND_MS);
    const lines = await explained();
    expect(lines[0]).toBe('demo/c0: Stalled (QuorumLost)');
    expect(section('Problems:', lines).join('\n')).toMatch(
      /^ {2}QuorumLost .*\n.*original volumes, never older copies[^]*kubectl logs c0-0 -n demo/,
    );
  });

  it('reports hibernation and how to wake the cluster', async () => {
    run.changeCluster({ spec: { hibernate: true } });
    await run.clock.advance(10 * SECOND_MS);
    const lines = await explained();
    expect(lines[0]).toMatch(/^demo\/c0: Hibernated, spec.hibernate is set/);
    expect(section('Suggested actions:', lines)).toEqual([
      '  start the pods: kubectl atomic wake c0 -n demo',
    ]);
  });

  it('shows a failing pod while the operator is down, and warns of a stale status', async () => {
    await run.stop();
    run.breakPod('c0-2', UNSCHEDULABLE);
    const lines = await explained();
    expect(lines[0]).toContain('the status may be stale, because no operator pod is ready');
    expect(lines).toContain('c0-2: it cannot be scheduled: no room');
    expect(section('Suggested actions:', lines)).toEqual([
      '  see why c0-2 is not running: kubectl describe pod c0-2 -n demo',
    ]);
  });

  it('says first that the operator has lost its Lease', async () => {
    const { api } = run.kubernetes;
    const pod = api.peek<PodObject>(PODS, { namespace: 'system', name: 'operator' });
    const spec = { containers: [{ name: 'operator', args: ['--lease-name=release'] }] };
    const operator: PodObject = { metadata: { name: '' }, ...pod, spec };
    api.put(PODS, operator);
    const lease: Lease = {
      metadata: { namespace: 'system', name: 'release' },
      spec: { renewTime: run.clock.wallTime().toISOString() },
    };
    api.put(LEASES, lease);
    expect((await explained())[0]).toMatch(/^demo\/c0: Running/);
    await run.clock.advance(61 * SECOND_MS);
    expect((await explained())[0]).toMatch(/^Warning: .* the operator has lost its Lease/);
  });

  it('advises no recovery if the leader has returned while the operator is down', async () => {
    run.down.add('c0-0');
    await run.clock.advance(310 * SECOND_MS);
    await run.stop();
    expect((await explained()).join('\n')).not.toContain('the outage may be over');
    run.down.delete('c0-0');
    const lines = await explained();
    expect(section('Suggested actions:', lines)).toEqual([
      expect.stringMatching(/c0-0 now reports that it is the leader.*approve no recovery/),
    ]);
    expect(section('Problems:', lines).join('\n')).not.toContain('Remedy: restore');
  });

  it('marks a diagnosis that only a stale status supports', async () => {
    run.down.add('c0-2');
    await run.clock.advance(20 * SECOND_MS);
    await run.stop();
    run.down.delete('c0-2');
    const lines = await explained();
    expect(lines[0]).toMatch(/^Warning: the status may be stale/);
    expect(section('Problems:', lines)[0]).toContain('c0-2: its pod is not ready');
  });

  it('shows warnings about pods and volumes, including events with deprecated fields', async () => {
    run.down.add('c0-2');
    await run.clock.advance(20 * SECOND_MS);
    const at = (name: string) => ({ metadata: { namespace: 'demo', name } });
    const warning = { type: 'Warning', eventTime: null };
    const putEvent = (name: string, event: object): void => {
      run.kubernetes.api.put(EVENTS, { ...at(name), ...warning, ...event });
    };
    const pod = { kind: 'Pod', name: 'c0-1' };
    const deprecatedLastTimestamp = '2026-01-01T00:00:00Z';
    putEvent('a', {
      regarding: pod,
      reason: 'BackOff',
      note: 'again',
      deprecatedCount: 4,
      deprecatedLastTimestamp,
    });
    putEvent('b', { regarding: { ...pod, name: 'c0-1-other' }, reason: 'Foreign' });
    putEvent('c', { regarding: pod, type: 'Normal', reason: 'Pulled' });
    putEvent('d', {
      regarding: { kind: 'PersistentVolumeClaim', name: 'data-c0-1' },
      reason: 'NoSpace',
    });
    const deleted = { kind: 'AtomicCluster', name: 'c0', uid: 'of-a-deleted-cluster' };
    putEvent('e', {
      regarding: deleted,
      reason: 'Obsolete',
      deprecatedLastTimestamp: '2100-01-01T00:00:00Z',
    });
    const events = section('Events:', await explained()).join('\n');
    expect(events).toContain('BackOff');
    expect(events).toContain('again (4 times)');
    expect(events).toContain('NoSpace');
    expect(events).not.toMatch(/Foreign|Pulled|Obsolete/);
  });

  it('lists missing permissions and does not guess', async () => {
    run.down.add('c0-2');
    await run.clock.advance(20 * SECOND_MS);
    run.denied.add('list pods').add('list events').add('get pods/proxy');
    const lines = await explained();
    expect(lines.filter((line) => line.startsWith('c0-'))).toEqual([]);
    expect(lines.slice(-3)).toEqual([
      'cannot show the pods: permission denied; check with kubectl auth can-i list pods -n demo',
      'cannot show whether the operator is running, so the status may be stale: permission denied; check with kubectl auth can-i list pods -A',
      'cannot show the events: permission denied; check with kubectl auth can-i list events.events.k8s.io -n demo',
    ]);
  });

  it('prints everything as JSON', async () => {
    run.down.add('c0-2');
    await run.clock.advance(20 * SECOND_MS);
    const { out } = await run.run('explain', 'c0', '-o', 'json');
    expect(JSON.parse(out)).toMatchObject({
      status: 'MembersMissing',
      problems: [
        { kind: 'MemberUnhealthy', remedy: expect.stringContaining('kubectl logs c0-2 -n demo') },
      ],
      unhealthy: ['MemberUnhealthy: c0-2: its pod is not ready'],
      advice: [],
      missingPermissions: [],
    });
  });
});
