import { describe, expect, it } from '@jest/globals';
import type { ClaimView, Observed } from '../../../../../operator/observation/observed.ts';
import { notReadyFact } from '../../../../../operator/observation/evidence.ts';
import { statusOf } from '../../../../../operator/cluster/status/status.ts';
import { newClaimSize } from '../../../../../operator/observation/pods/claim-state.ts';
import {
  brokenPod,
  claim,
  facts,
  group,
  nothingYet,
  observed,
  pod,
  spec,
  statefulSet,
  voter,
} from '../../../../support/operator/observed.ts';
import { planned, problemOf } from '../../../../support/operator/planned.ts';

const GIBIBYTE = 2 ** 30;
const CANNOT_SHRINK = /stay larger than 1Gi.*docs\/guides\/moving\.md/;
const withSize = (size: string) => ({ spec: spec({ storage: { size } }) });
const sized = (ordinal: number, requested: number, capacity = requested) =>
  claim(ordinal, { requestedBytes: requested * GIBIBYTE, capacityBytes: capacity * GIBIBYTE });

const grown = [sized(0, 5), sized(1, 5), sized(2, 5)];

function conditionOf(seen: Observed, type: string) {
  return statusOf(seen, planned(seen)).conditions.find((one) => one.type === type);
}

describe('volumes that are smaller than desired', () => {
  it('are expanded one at a time', () => {
    const grow = (ordinal: number) => ({
      type: 'growClaim',
      ordinal,
      uid: `claim-${String(ordinal)}`,
      size: '5Gi',
    });
    expect(planned(observed(3, withSize('5Gi'))).action).toEqual(grow(0));
    const first = observed(3, { ...withSize('5Gi'), claims: [sized(0, 5), claim(1), claim(2)] });
    expect(planned(first).action).toEqual(grow(1));
  });

  it.each([
    ['the desired size', sized(0, 5, 1)],
    ['an intermediate size', sized(0, 2, 1)],
  ])('wait for one that is expanding to %s', (_, growing) => {
    const pending = { ...growing, growth: 'its file system grows when its pod starts' };
    const seen = observed(3, { ...withSize('5Gi'), claims: [pending, claim(1), claim(2)] });
    expect(planned(seen).action).toBeUndefined();
    expect(problemOf(seen, 'VolumeOutdated')).toContain('are smaller than 5Gi');
    expect(conditionOf(seen, 'Ready')).toMatchObject({
      reason: 'Growing',
      message: expect.stringContaining('data-c-0: its file system grows when its pod starts'),
    });
  });

  it('are expanded without a leader too, because full disks may prevent an election', () => {
    const lost = observed(3, {
      ...withSize('5Gi'),
      group: undefined,
      facts: facts('noLeader'),
    });
    expect(planned(lost).action).toMatchObject({ type: 'growClaim', ordinal: 0 });
    const growing = [sized(0, 5, 1), claim(1), claim(2)];
    expect(planned({ ...lost, claims: growing })).toMatchObject({
      stalled: { reason: 'QuorumLost' },
    });
  });

  it('leave the cluster Available and Reconciling, but not Ready', () => {
    const seen = observed(3, withSize('5Gi'));
    expect(conditionOf(seen, 'Ready')).toMatchObject({ status: 'False', reason: 'Growing' });
    expect(conditionOf(seen, 'Available')?.status).toBe('True');
    expect(conditionOf(seen, 'Reconciling')?.status).toBe('True');
  });

  it('are not expanded while another step is due', () => {
    const seen = observed(3, { spec: spec({ replicas: 5, storage: { size: '5Gi' } }) });
    expect(planned(seen).action?.type).toBe('setReplicas');
  });

  it('are not retried after a rejection, and do not block other steps', () => {
    const rejected = { expansionRejection: 'the class does not allow it' };
    const seen = observed(3, { ...withSize('5Gi'), ...rejected });
    expect(planned(seen)).toMatchObject({ stalled: { reason: 'Rejected' } });
    expect(planned(seen).action).toBeUndefined();
    expect(problemOf(seen, 'ExpansionRejected')).toContain('does not allow it');
    const larger = observed(3, {
      ...rejected,
      spec: spec({ replicas: 5, storage: { size: '5Gi' } }),
    });
    expect(planned(larger).action?.type).toBe('setReplicas');
  });
});

describe('volumes that are not touched', () => {
  it.each([
    ['larger than desired', { claims: grown, statefulSet: statefulSet(3, { claimSize: '5Gi' }) }],
    [
      'of an unknown size',
      { ...withSize('5Gi'), claims: [0, 1, 2].map(unknown), statefulSet: ofSize() },
    ],
    [
      'in quarantine',
      { ...withSize('5Gi'), claims: [...grown, quarantined(3)], statefulSet: ofSize() },
    ],
  ])('are those %s', (_, seen) => {
    expect(planned(observed(3, seen)).action).toBeUndefined();
  });

  function unknown(ordinal: number) {
    return claim(ordinal, { requestedBytes: undefined, capacityBytes: undefined });
  }
  function quarantined(ordinal: number) {
    return claim(ordinal, { quarantinedAt: '2029-12-31T00:00:00Z' });
  }
  function ofSize() {
    return statefulSet(3, { claimSize: '5Gi' });
  }
});

describe('a size that is lowered again', () => {
  it.each([
    ['no volume has grown', [claim(0), claim(1), claim(2)]],
    ['one volume has grown', [sized(0, 5), claim(1), claim(2)]],
    ['the expansion of every volume is pending', [sized(0, 5, 1), sized(1, 5, 1), sized(2, 5, 1)]],
  ])('is allowed, and needs no action, if %s', (_, claims) => {
    const seen = observed(3, { claims });
    expect(statusOf(seen, planned(seen)).volumeSize).toBe('1Gi');
    expect(planned(seen).action).toBeUndefined();
    expect(conditionOf(seen, 'Ready')?.status).toBe('True');
  });

  it('is reported, and does not apply to new members, if all volumes have grown', () => {
    const seen = observed(3, { claims: grown });
    expect(statusOf(seen, planned(seen)).volumeSize).toBe('5Gi');
    expect(newClaimSize(seen)).toBe('5Gi');
    expect(problemOf(seen, 'VolumeOversized')).toMatch(CANNOT_SHRINK);
  });

  it('does not apply to the volumes of a new storage class, and is reported after the move', () => {
    const ofClass = (storageClass: string) =>
      observed(3, {
        spec: spec({ storage: { size: '1Gi', storageClassName: 'fast' } }),
        statefulSet: statefulSet(3, { claimSize: '5Gi', storageClass: 'fast' }),
        claims: grown.map((one) => ({ ...one, storageClass })),
      });
    expect(newClaimSize(ofClass('slow'))).toBe('5Gi');
    expect(problemOf(ofClass('fast'), 'VolumeOversized')).toMatch(CANNOT_SHRINK);
  });

  it('does not keep a claim template that is smaller than all volumes', () => {
    expect(planned(observed(3, { claims: grown })).action?.type).toBe('orphanPods');
  });

  const rolledBack = {
    status: { ...observed().status, volumeSize: '5Gi' },
    statefulSet: statefulSet(3, { claimSize: '5Gi' }),
  };

  it('does not apply to the new volumes after the loss of all volumes', () => {
    const pending = { ...sized(0, 5), bound: false, blank: true, problem: 'ProvisioningFailed' };
    const seen = observed(3, { ...rolledBack, claims: [pending], pods: [], group: undefined });
    expect(planned(seen).action).toBeUndefined();
    expect(newClaimSize(seen)).toBe('5Gi');
    expect(statusOf(seen, planned(seen)).volumeSize).toBe('5Gi');
  });

  it.each([
    ['an outdated template created', claim(2)],
    ['a scale-down left', claim(2, { quarantinedAt: '2029-12-31T00:00:00Z' })],
  ])('expands a small volume that %s, before its member joins', (_, small) => {
    const claims = [sized(0, 5), sized(1, 5), small];
    const seen = observed(3, { ...rolledBack, claims, group: group([0, 1]) });
    expect(planned(seen).action).toMatchObject({ type: 'growClaim', ordinal: 2, size: '5Gi' });
  });

  it('still applies while the only volume that has not grown is replaced', () => {
    const seen = observed(3, { claims: grown.slice(1) });
    expect(statusOf(seen, planned(seen)).volumeSize).toBe('1Gi');
  });

  it('replaces a claim template, and then a claim without a volume, of the larger size', () => {
    const stuck = { ...sized(2, 5), bound: false, blank: true, problem: 'ProvisioningFailed' };
    const claims = [claim(0), claim(1), stuck];
    const before = observed(3, { claims, statefulSet: statefulSet(3, { claimSize: '5Gi' }) });
    expect(planned(before).action?.type).toBe('orphanPods');
    const action = { type: 'deleteClaim', ordinal: 2, ifBlank: true };
    expect(planned(observed(3, { claims })).action).toMatchObject(action);
  });

  it('is requested instead of an expansion that has failed', () => {
    const failed = { ...sized(1, 50, 1), hasFailedToGrow: true };
    const seen = observed(3, { ...withSize('5Gi'), claims: [claim(0), failed, claim(2)] });
    expect(planned(seen).action).toMatchObject({ type: 'growClaim', ordinal: 1, size: '5Gi' });
  });
});

describe.each([
  ['has no event yet', undefined],
  ['has an event', 'FailedBinding: no persistent volumes available'],
])('a claim without a volume that %s', (_, problem) => {
  const NO_DEFAULT = /no default storage class: set spec\.storage\.storageClassName/;

  function messagesOf(storageClassName: string | undefined, storageClass: string) {
    const blank: Partial<ClaimView> = { bound: false, blank: true, clusterId: undefined };
    const seen = nothingYet({
      spec: spec({ storage: { storageClassName } }),
      statefulSet: statefulSet(1, { storageClass: storageClassName }),
      pods: [brokenPod(0, { node: undefined, problem: 'unbound PersistentVolumeClaims' })],
      claims: [claim(0, { ...blank, storageClass, problem })],
      facts: facts('notReady:0:pod-0'),
    });
    return [problemOf(seen, 'VolumePending'), conditionOf(seen, 'Stalled')?.message];
  }

  it('is explained by the lack of a default storage class', () => {
    for (const message of messagesOf(undefined, '')) expect(message).toMatch(NO_DEFAULT);
  });

  it.each([
    ['the spec names a class', 'fast', 'fast'],
    ['the spec names a class that the claim does not have yet', 'fast', ''],
    ['it has the default class', undefined, 'standard'],
  ])('is not explained so if %s', (_, named, actual) => {
    for (const message of messagesOf(named, actual)) {
      expect(message).not.toMatch(NO_DEFAULT);
    }
  });
});

describe('the StatefulSet', () => {
  const ready = { ...withSize('5Gi'), claims: grown };

  it('is recreated, keeping its pods, when all volumes are expanded', () => {
    expect(planned(observed(3, ready)).action).toEqual({ type: 'orphanPods', uid: 'set' });
    const gone = observed(3, { ...ready, statefulSet: undefined });
    expect(planned(gone).action).toEqual({ type: 'createStatefulSet', replicas: 3 });
  });

  it.each([
    ['a member does not participate', { group: group([0, 1, voter(2, { participating: false })]) }],
    ['a pod is terminating', { pods: [pod(0), pod(1), pod(2, { deleting: true })] }],
    ['an older template is active', { status: failed(), templateHash: 'failed' }],
    ['a claim has not been observed', { claims: grown.slice(1) }],
    ['a volume is still expanding', { claims: [sized(0, 5), sized(1, 5), sized(2, 5, 1)] }],
  ])('is not recreated while %s', (_, seen) => {
    const next = planned(observed(3, { ...ready, ...seen }));
    expect(next.action).toBeUndefined();
  });

  function failed(): Observed['status'] {
    return {
      clusterID: 'cluster',
      lineage: { id: 'lineage', sequence: 0 },
      failedTemplate: 'failed',
    };
  }
});

describe('a local volume that has lost its folder', () => {
  const problem =
    'FailedMount: MountVolume.NewMounter initialization failed for volume "pv" : path "/disks/a" does not exist';
  const broken = (ordinal: number) => pod(ordinal, { ready: false, report: undefined, problem });

  it('is to be deleted with its pod while the others have the data', () => {
    const pods = [pod(0), pod(1), broken(2)];
    const voters = group([0, 1, voter(2, { participating: false })]);
    const { stalled } = planned(
      observed(3, { pods, group: voters, facts: facts(notReadyFact(broken(2))) }),
    );
    expect(stalled?.message).toMatch(
      /delete its claim and pod with kubectl delete pvc.data-c-2 pod.c-2 -n demo$/,
    );
  });

  it('is to be kept without a quorum', () => {
    const pods = [pod(0, { ready: false }), broken(1), broken(2)];
    const { stalled } = planned(observed(3, { pods, group: undefined, facts: facts('noLeader') }));
    expect(stalled?.message).toContain('delete no claim');
  });
});
