// test/model/storage-class.test.ts runs whole moves; these are the cases that its model lacks.
import { describe, expect, it } from '@jest/globals';
import { claimView, statefulSetView } from '../../../../../operator/observation/kubernetes-view.ts';
import type { ClaimView, Observed } from '../../../../../operator/observation/observed.ts';
import { newClaimMetadata } from '../../../../../operator/resources/custom-metadata.ts';
import { statefulSetSpec } from '../../../../support/kubernetes/fixtures.ts';
import {
  brokenPod,
  claim,
  emptyReport,
  facts,
  group,
  observed,
  pod,
  spec,
  statefulSet,
  voter,
} from '../../../../support/operator/observed.ts';
import { planned } from '../../../../support/operator/planned.ts';

const slow = (ordinal: number, more: Partial<ClaimView> = {}) =>
  claim(ordinal, { storageClass: 'slow', ...more });
const fast = (ordinal: number, more: Partial<ClaimView> = {}) =>
  claim(ordinal, { storageClass: 'fast', ...more });

function moving(more: Partial<Observed>, replicas = 3): Observed {
  return observed(replicas, {
    spec: spec({ replicas, storage: { storageClassName: 'fast' } }),
    statefulSet: statefulSet(more.pods?.length ?? replicas, { storageClass: 'fast' }),
    ...more,
  });
}

describe('a spare pod for which no node has room', () => {
  const pods = [pod(0), pod(1), pod(2), brokenPod(3, { node: undefined, lacksRoom: true })];
  const blank = { bound: false, blank: true };
  const claims = [slow(0), slow(1), slow(2), fast(3, blank)];
  const waited = { pods, claims, facts: facts('notReady:3:pod-3') };

  it('lets the first voter leave after a while, and then gives way to its replacement', () => {
    expect(planned(moving({ pods, claims })).action).toBeUndefined();
    expect(planned(moving(waited)).action).toMatchObject({ type: 'removePeer', ordinal: 2 });
    const removed = { ...waited, group: group([0, 1]) };
    expect(planned(moving(removed)).action).toMatchObject({ type: 'deleteClaim', ordinal: 2 });
    const deleted = { ...removed, claims: claims.with(2, slow(2, { deleting: true })) };
    expect(planned(moving(deleted)).action).toEqual({ type: 'setReplicas', replicas: 3 });
  });

  it('lets no voter leave if its claim reports a problem', () => {
    const failing = claims.with(3, fast(3, { ...blank, problem: 'ProvisioningFailed' }));
    expect(planned(moving({ ...waited, claims: failing })).action).toBeUndefined();
  });
});

describe.each(['zone', 'node'])('a spare that shares the %s of a member', (place) => {
  const pods = ['a', 'b', 'c', 'c'].map((name, ordinal) => pod(ordinal, { [place]: name }));
  const voting = { pods, group: group([0, 1, 2, 3]) };
  const last = [fast(0), fast(1), slow(2), fast(3)];

  it('votes while the others move', () => {
    const claims = [slow(0), slow(1), slow(2), fast(3)];
    const empty = pods.with(3, pod(3, { [place]: 'c', report: emptyReport(3) }));
    const joining = planned(moving({ pods: empty, claims })).action;
    expect(joining).toMatchObject({ type: 'addPeer', ordinal: 3 });
    const { action } = planned(moving({ ...voting, claims }));
    expect(action).toMatchObject({ type: 'removePeer', ordinal: 1 });
  });

  it('leaves before that member, so that the scheduler puts the member back', () => {
    const first = planned(moving({ ...voting, claims: last })).action;
    expect(first).toMatchObject({ type: 'removePeer', ordinal: 3 });
    const second = planned(moving({ pods, claims: last })).action;
    expect(second).toMatchObject({ type: 'removePeer', ordinal: 2 });
  });

  it('stays only on a shared node, if the volumes can follow their pods', () => {
    const portable = pods.map((one) => ({ ...one, hasPortableVolume: true }));
    const { action } = planned(moving({ ...voting, pods: portable, claims: last }));
    expect(action).toMatchObject({ type: 'removePeer', ordinal: place === 'node' ? 2 : 3 });
  });
});

describe('no voter leaves', () => {
  const claims = [slow(0), slow(1), fast(2)];

  it('while another does not participate', () => {
    const spare = { claims: [...claims, fast(3)], pods: [pod(0), pod(1), pod(2), pod(3)] };
    const whole = moving({ ...spare, group: group([0, 1, 2, 3]) });
    expect(planned(whole).action).toMatchObject({ type: 'removePeer', ordinal: 1 });
    const lagging = group([0, 1, voter(2, { participating: false }), 3]);
    expect(planned({ ...whole, group: lagging }).action).toBeUndefined();
    const evicted = spare.pods.with(2, pod(2, { isDisrupted: true }));
    expect(planned({ ...whole, pods: evicted }).action).toBeUndefined();
  });

  it('before the spare has been tried, unless the quota has no room for it', () => {
    expect(planned(moving({ claims })).action).toEqual({ type: 'setReplicas', replicas: 4 });
    const overQuota = moving({
      claims,
      statefulSet: statefulSet(4, { storageClass: 'fast' }),
      podRejection: { cause: 'quota', message: 'exceeded quota' },
    });
    expect(planned(overQuota).action).toMatchObject({ type: 'removePeer', ordinal: 1 });
  });

  it.each<[string, Partial<Observed>]>([
    ['would be rejected', { podRejection: { cause: 'template', message: 'policy' } }],
    [
      'would have no usable certificate',
      {
        spec: spec({ storage: { storageClassName: 'fast' }, tls: { secretName: 'members' } }),
        certificate: { reason: 'CertificateInvalid', message: '' },
      },
    ],
  ])('while its new pod %s', (obstacle, difference) => {
    const next = planned(moving({ claims, ...difference }));
    expect(next.action).toBeUndefined();
    expect(next.operation?.message).toContain(obstacle);
  });

  it('if a restore kept older data on its volume', () => {
    const next = planned(
      moving({ claims: claims.with(1, slow(1, { previousData: '/data/old' })) }),
    );
    expect(next.action).toBeUndefined();
    expect(next.stalled?.message).toMatch(/data-c-1.*atomicraft.dev\/previous-data/);
  });

  it('if no ordinal is left for the spare', () => {
    const nine = Array.from({ length: 9 }, (_, ordinal) => slow(ordinal));
    expect(planned(moving({ claims: nine }, 9)).stalled?.message).toContain(
      'spec.replicas below 9',
    );
  });
});

it.each(['fast', undefined])(
  'nothing is replaced if a policy substitutes its own class for %s',
  (storageClassName) => {
    const substituted = {
      metadata: {
        name: 'data-c-0',
        ...newClaimMetadata('c', spec({ storage: { storageClassName } })),
      },
      spec: { storageClassName: 'approved' },
    };
    const cluster = { metadata: { name: 'c' } };
    const set = { ...cluster, spec: statefulSetSpec({ volumeClaimTemplates: [substituted] }) };
    const unread = { volumes: undefined, nodes: undefined, nodesByName: undefined };
    const objects = { cluster, statefulSet: set, pods: [], claims: [], ...unread };
    const { storageClass, namedClass } = claimView(objects, substituted) ?? {};
    const seen = observed(3, {
      spec: spec({ storage: { storageClassName } }),
      statefulSet: statefulSet(3, { storageClass: statefulSetView(set)?.storageClass }),
      claims: [0, 1, 2].map((ordinal) => claim(ordinal, { storageClass, namedClass })),
    });
    expect(storageClass).toBe('approved');
    expect(planned(seen)).toEqual(planned(observed(3)));
  },
);

it('a pod whose claim has been missing for a while is recreated', () => {
  const problem = 'it cannot be scheduled: persistentvolumeclaim "data-c-2" not found';
  const seen = observed(3, {
    group: group([0, 1]),
    pods: [pod(0), pod(1), brokenPod(2, { node: undefined, problem })],
    claims: [claim(0), claim(1)],
  });
  expect(planned(seen).action).toBeUndefined();
  const later = { ...seen, facts: facts('notReady:2:pod-2') };
  expect(planned(later).action).toMatchObject({ type: 'deletePod', ordinal: 2 });
});
