import { describe, expect, it } from '@jest/globals';
import { lineageOf } from '../../../../../operator/observation/group/lineage.ts';
import type { MemberReport } from '../../../../../operator/observation/observed.ts';
import {
  brokenPod,
  claim,
  emptyReport,
  facts,
  nothingYet,
  pod,
  report,
  statefulSet,
} from '../../../../support/operator/observed.ts';
import { planned } from '../../../../support/operator/planned.ts';

const fresh = (ordinal: number) => pod(ordinal, { report: emptyReport(ordinal) });
const unmarked = (ordinal: number) => claim(ordinal, { clusterId: undefined });

describe('planBootstrap', () => {
  it('starts one pod when nothing exists', () => {
    expect(planned(nothingYet()).action).toEqual({ type: 'createStatefulSet', replicas: 1 });
  });

  it('records a cluster ID before bootstrapping the first member', () => {
    const seen = { statefulSet: statefulSet(1), pods: [fresh(0)], claims: [unmarked(0)] };
    expect(planned(nothingYet(seen)).action).toEqual({ type: 'recordClusterId' });
    const recorded = nothingYet({ ...seen, status: { clusterID: 'cluster' } });
    expect(planned(recorded).action).toEqual({ type: 'bootstrap', clusterId: 'cluster' });
  });

  it('retries a bootstrap whose first entry never reached the disk', () => {
    const started = { voters: [0], lastIndex: 1, committedIndex: 0 };
    const seen = { statefulSet: statefulSet(1), status: { clusterID: 'cluster' } };
    const observe = (more: Partial<MemberReport>, claims = [unmarked(0)]) =>
      nothingYet({ ...seen, claims, pods: [pod(0, { report: report(0, more) })] });
    // A recorded lineage would prevent the retry.
    expect(lineageOf(observe(started))).toBeUndefined();
    const restarted = observe({ ...started, voters: [], lastIndex: 0 });
    expect(planned(restarted).action).toEqual({ type: 'bootstrap', clusterId: 'cluster' });

    expect(lineageOf(observe({ ...started, committedIndex: 1 }))).toBe('lineage');
    expect(lineageOf(observe(started, [claim(0)]))).toBe('lineage');
  });

  it('never bootstraps an empty disk whose volume has held a group', () => {
    const seen = { statefulSet: statefulSet(1), pods: [fresh(0)], claims: [claim(0)] };
    for (const status of [{}, { clusterID: 'cluster' }]) {
      const next = planned(nothingYet({ ...seen, status, facts: facts('noLeader') }));
      expect(next.action).toBeUndefined();
      expect(next.stalled?.reason).toBe('QuorumLost');
    }
  });

  it('never bootstraps while another disk of the cluster has members', () => {
    const pods = [fresh(0), pod(1)];
    const seen = { statefulSet: statefulSet(2), pods, claims: [unmarked(0), unmarked(1)] };
    const next = planned(nothingYet({ ...seen, status: { clusterID: 'cluster' } }));
    expect(next.action?.type).not.toBe('bootstrap');
  });

  it('observes every disk before bootstrapping', () => {
    const claims = [unmarked(0), unmarked(1)];
    const status = { clusterID: 'cluster' };
    const one = nothingYet({ statefulSet: statefulSet(1), pods: [fresh(0)], claims, status });
    expect(planned(one).action).toEqual({ type: 'setReplicas', replicas: 2 });
    const silent = { ...one, statefulSet: statefulSet(2), pods: [fresh(0)] };
    expect(planned(silent).action).toBeUndefined();
    const all = { ...silent, pods: [fresh(0), fresh(1)] };
    expect(planned(all).action).toEqual({ type: 'bootstrap', clusterId: 'cluster' });
  });

  it('gives a first pod that cannot start the corrected template', () => {
    const pods = [brokenPod(0)];
    const outdated = statefulSet(1, { templateHash: 'hash-0' });
    const seen = nothingYet({ statefulSet: outdated, pods, claims: [unmarked(0)] });
    expect(planned(seen).action).toEqual({ type: 'applyTemplate' });
    const applied = statefulSet(1, { updateRevision: 'rev-2' });
    expect(planned({ ...seen, statefulSet: applied }).action).toEqual({
      type: 'deletePod',
      ordinal: 0,
      uid: 'pod-0',
    });
  });

  it('adopts the volumes of another cluster only on request, then restarts its members', () => {
    const claims = [claim(0), claim(1), claim(2, { quarantinedAt: '2029-12-31T00:00:00Z' })];
    const stalled = planned(nothingYet({ claims }));
    expect(stalled.stalled?.reason).toBe('ForeignDisks');
    expect(stalled.stalled?.message).toContain('adopt-cluster-id=cluster');
    const adopted = nothingYet({ claims, adoptClusterId: 'cluster' });
    expect(planned(adopted).action).toEqual({ type: 'recordClusterId', clusterId: 'cluster' });
    const recorded = { ...adopted, status: { clusterID: 'cluster' } };
    expect(planned(recorded).action).toEqual({ type: 'createStatefulSet', replicas: 2 });
  });

  it.each([
    ['', []],
    [' pod/c-0', [pod(0)]],
  ])('says how to start empty after a reinstallation (%#)', (podNames, pods) => {
    const { stalled } = planned(nothingYet({ claims: [claim(0), claim(1)], pods }));
    expect(stalled?.message).toContain(
      'To start empty under this name and lose their data for good, delete the claims with ' +
        `kubectl delete pvc/data-c-0 pvc/data-c-1${podNames} -n demo`,
    );
  });

  it('does not bootstrap a disk that reports another cluster', () => {
    const odd = report(0, { ...emptyReport(0), clusterId: 'other' });
    const pods = [pod(0, { report: odd })];
    const next = planned(nothingYet({ statefulSet: statefulSet(1), pods, claims: [unmarked(0)] }));
    expect(next.stalled?.reason).toBe('ForeignDisks');
  });
});
