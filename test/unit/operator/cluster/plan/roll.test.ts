import { describe, expect, it } from '@jest/globals';
import {
  canaryFact,
  observedFacts,
  participatesFact,
} from '../../../../../operator/observation/evidence.ts';
import type { Observed } from '../../../../../operator/observation/observed.ts';
import { statusOf } from '../../../../../operator/cluster/status/status.ts';
import {
  brokenPod,
  claim,
  emptyReport,
  facts,
  group,
  observed,
  pod,
  report,
  spec,
  statefulSet,
  voter,
} from '../../../../support/operator/observed.ts';
import { planned } from '../../../../support/operator/planned.ts';

const NEW = 'rev-2';
const applied = { statefulSet: statefulSet(3, { updateRevision: NEW }) };
const silent = (ordinal: number) => voter(ordinal, { participating: false });
const isNew = (ordinal: number, uid = `new-${String(ordinal)}`) =>
  pod(ordinal, { uid, revision: NEW });

describe('planRoll', () => {
  it('applies a template only when every member participates', () => {
    const old = { statefulSet: statefulSet(3, { templateHash: 'hash-0' }) };
    expect(planned(observed(3, old)).action).toEqual({ type: 'applyTemplate' });
    const missing = planned(observed(3, { ...old, group: group([0, 1, silent(2)]) }));
    expect(missing.action).toBeUndefined();
    expect(missing.operation?.message).toContain('c-2');
  });

  it('first deletes a follower that cannot forward calls, which the budget does not count', () => {
    const detected = [{ kind: 'LeaderUnreachable', active: true, message: 'cause' }] as const;
    const pods = [pod(0), pod(1, { ready: false, detected }), pod(2)];
    expect(planned(observed(3, { pods })).action).toBeUndefined();
    const { action } = planned(observed(3, { ...applied, pods }));
    expect(action).toMatchObject({ type: 'deletePod', ordinal: 1 });
  });

  it.each(['SecretMissing', 'CertificateInvalid'] as const)(
    'restarts no working member while the certificate has the state %s',
    (reason) => {
      const secured = { ...applied, spec: spec({ tls: { secretName: 'members' } }) };
      const next = planned(observed(3, { ...secured, certificate: { reason, message: '' } }));
      expect(next.action).toBeUndefined();
      expect(next.operation?.message).toContain('no usable certificate');
      expect(next.stalled?.reason).toBe('TLSNotReady');
      const certificate = { reason: 'CertificateActive', message: '' } as const;
      expect(planned(observed(3, { ...secured, certificate })).action?.type).toBe('evictPod');
    },
  );

  it('restarts no working member that would lose its public certificate', () => {
    const certificate = { reason: 'Renewing', message: '', risksPublic: true } as const;
    const next = planned(observed(3, { ...applied, spec: spec({ tls: {} }), certificate }));
    expect(next.action).toBeUndefined();
    expect(next.operation?.message).toContain('no public certificate');
  });

  it('does not blame a template for a pod that has no usable certificate', () => {
    const factsWith = (reason: 'SecretMissing' | 'CertificateActive') =>
      observedFacts(
        observed(3, {
          ...applied,
          spec: spec({ tls: { secretName: 'members' } }),
          transport: 'tls',
          certificate: { reason, message: '' },
          pods: [pod(0), pod(1), brokenPod(2, { revision: NEW })],
          group: group([0, 1, silent(2)]),
        }),
      );
    expect(factsWith('CertificateActive')).toContain(canaryFact(NEW));
    expect(factsWith('SecretMissing')).not.toContain(canaryFact(NEW));
  });

  it('restarts unreachable members only if the Secret is usable, whatever the public one is', () => {
    const secured = { ...applied, spec: spec({ tls: {} }) };
    const planFor = (reason: 'CertificateInvalid' | 'PublicCertificateInvalid') =>
      planned(
        observed(3, {
          ...secured,
          group: undefined,
          facts: facts('noLeaderOfAll'),
          certificate: { reason, message: '' },
        }),
      );
    expect(planFor('PublicCertificateInvalid').action?.type).toBe('deletePod');
    expect(planFor('CertificateInvalid').action).toBeUndefined();
  });

  it('evicts the last follower first', () => {
    const next = planned(observed(3, applied));
    expect(next.action).toEqual({ type: 'evictPod', ordinal: 2, uid: 'pod-2' });
  });

  it.each([
    ['does not participate', group([0, 1, silent(2)]), facts()],
    ['has only just started to participate', group([0, 1, 2]), facts()],
  ])('waits when the previous member %s', (_, seen, held) => {
    const pods = [pod(0), pod(1), pod(2, { uid: 'new-2', revision: NEW, ready: false })];
    expect(
      planned(observed(3, { ...applied, pods, group: seen, facts: held })).action,
    ).toBeUndefined();
  });

  it('continues when the previous member is ready and participates', () => {
    const pods = [pod(0), pod(1), isNew(2)];
    const held = facts(participatesFact(isNew(2)));
    const next = planned(observed(3, { ...applied, pods, facts: held }));
    expect(next.action).toEqual({ type: 'evictPod', ordinal: 1, uid: 'pod-1' });
  });

  it('transfers leadership to an updated member before the leader restarts', () => {
    const pods = [pod(0), isNew(1), isNew(2)];
    const held = facts(participatesFact(isNew(1)), participatesFact(isNew(2)));
    const next = planned(observed(3, { ...applied, pods, facts: held }));
    expect(next.action).toEqual({ type: 'transferLeader', to: 1 });
  });

  it('restarts non-participating members first', () => {
    const next = planned(observed(3, { ...applied, group: group([0, silent(1), 2]) }));
    expect(next.action).toEqual({ type: 'deletePod', ordinal: 1, uid: 'pod-1' });
  });

  it.each([
    ['the template is applied', applied],
    [
      'the template is still to be applied',
      { statefulSet: statefulSet(2, { templateHash: 'hash-0', updateRevision: NEW }) },
    ],
  ])('does not restart a lagging member that the quorum needs when %s', (_, set) => {
    const lagging = group([0, silent(1)]);
    const two = observed(2, { ...set, group: lagging, spec: spec({ replicas: 2 }) });
    expect(planned(two).action).toBeUndefined();
  });

  it('applies a newer template when the previous one never worked', () => {
    const pods = [pod(0), pod(1), isNew(2)];
    const newer = statefulSet(3, { updateRevision: NEW, templateHash: 'hash-0' });
    const seen = observed(3, { statefulSet: newer, pods, group: group([0, 1, silent(2)]) });
    expect(planned(seen).action).toBeUndefined();
    const overdue = { ...seen, facts: facts(canaryFact(NEW)) };
    expect(planned(overdue).action).toEqual({ type: 'applyTemplate' });
  });
});

describe('a group of two that should have three voters', () => {
  // Member 1 was replaced: 0 and 2 are voters, and 1 is waiting to be added.
  const newMember = (more: object) => pod(1, { report: emptyReport(1), ...more });
  const few = (more: Partial<Observed>) =>
    observed(3, {
      pods: [pod(0), newMember({ revision: NEW }), pod(2)],
      group: group([0, 2]),
      ...more,
    });

  it('gets its third voter before one of the two restarts', () => {
    expect(planned(few(applied)).action).toMatchObject({ type: 'addPeer', voters: [0, 1, 2] });
  });

  it('does not get a new template until then', () => {
    const pods = [pod(0), newMember({}), pod(2)];
    const old = { pods, statefulSet: statefulSet(3, { templateHash: 'hash-0' }) };
    expect(planned(few(old)).action).toMatchObject({ type: 'addPeer', voters: [0, 1, 2] });
  });

  it.each([
    ['the new member cannot run with the old one', { pods: [pod(0), brokenPod(1), pod(2)] }],
    ['no new member has joined for a long time', { facts: facts('fewVoters') }],
  ])('gets the new template anyway when %s', (_, seen) => {
    const old = { statefulSet: statefulSet(3, { templateHash: 'hash-0' }) };
    expect(planned(few({ ...old, ...seen })).action).toEqual({ type: 'applyTemplate' });
  });

  it('uses the new member as the canary and rolls back if it fails', () => {
    const pods = [pod(0), brokenPod(1, { revision: NEW }), pod(2)];
    const failing = few({ ...applied, pods, status: { lastGoodRevision: 'rev-1' } });
    expect(observedFacts(failing).has(canaryFact(NEW))).toBe(true);
    const overdue = planned({ ...failing, facts: facts(canaryFact(NEW)) });
    expect(overdue.action).toMatchObject({ type: 'rollBack', revision: 'rev-1' });
  });

  it('does not blame the template when a new member waits for another that cannot run', () => {
    const waits = newMember({ revision: NEW });
    const pods = [pod(0), waits, brokenPod(2, { revision: NEW, node: undefined })];
    const growing = few({ ...applied, pods, group: group([0]) });
    expect(observedFacts(growing).has(canaryFact(NEW))).toBe(false);
    const alone = few({ ...applied, pods: [pod(0), waits, pod(2)] });
    expect(observedFacts(alone).has(canaryFact(NEW))).toBe(true);
  });

  it('does not count a new member that is catching up as failed', () => {
    const learners = [{ incarnation: 'disk-1', responsive: true }];
    const learning = few({ ...applied, group: group([0, 2], { learners }) });
    expect(observedFacts(learning).has(canaryFact(NEW))).toBe(false);
    const silent = group([0, 2], { learners: [{ incarnation: 'disk-1', responsive: false }] });
    expect(observedFacts({ ...learning, group: silent }).has(canaryFact(NEW))).toBe(true);
  });
});

describe('a template that was rolled back', () => {
  it('is removed from its pod before a newer one is applied', () => {
    const back = statefulSet(3, { templateHash: 'rolled-back-to-rev-1' });
    const pods = [pod(0), pod(1), isNew(2)];
    const seen = observed(3, { statefulSet: back, pods, group: group([0, 1, silent(2)]) });
    expect(planned(seen).action).toEqual({ type: 'deletePod', ordinal: 2, uid: 'new-2' });
  });
});

describe('planRollBack', () => {
  const bad: Partial<Observed> = {
    ...applied,
    pods: [pod(0), pod(1), brokenPod(2, { revision: NEW })],
    group: group([0, 1, silent(2)]),
  };
  const undone = {
    type: 'rollBack',
    revision: 'rev-1',
    failedTemplate: 'hash-1',
    reason: expect.stringContaining('pod c-2: ImagePullBackOff'),
  };

  it('restores the last good template after the deadline, not before', () => {
    const status = { lastGoodRevision: 'rev-1' };
    expect(planned(observed(3, { ...bad, status })).action).toBeUndefined();
    const late = observed(3, { ...bad, status, facts: facts(canaryFact(NEW)) });
    expect(planned(late).action).toEqual(undone);
  });

  it('infers the last good template from participating members when the status is lost', () => {
    const late = observed(3, { ...bad, status: {}, facts: facts(canaryFact(NEW)) });
    expect(planned(late).action).toEqual(undone);
  });

  const AFFINITY = "0/4 nodes are available: 3 node(s) didn't match Pod's node affinity/selector";

  it.each([
    ['a bound volume and no suitable node', AFFINITY, true, true],
    ['a very long message of the scheduler', AFFINITY.repeat(20), true, true],
    ['no volume yet', AFFINITY, false, false],
    ['an image that cannot be pulled', 'ImagePullBackOff', true, false],
  ])('names the move to another node pool only if it helps: %s', (_, problem, bound, helps) => {
    const { action } = planned(
      observed(3, {
        ...bad,
        pods: [pod(0), pod(1), brokenPod(2, { revision: NEW, problem })],
        claims: [claim(0), claim(1), claim(2, { bound })],
        facts: facts(canaryFact(NEW)),
      }),
    );
    const reason = action?.type === 'rollBack' ? action.reason : undefined;
    expect(reason?.includes('docs/guides/pods.md#moving-to-another-node-pool')).toBe(helps);
  });

  it('does not roll back when the spec has a newer template', () => {
    const status = { lastGoodRevision: 'rev-1', failedTemplate: 'hash-1' };
    const seen = observed(3, {
      ...bad,
      status,
      templateHash: 'hash-2',
      facts: facts(canaryFact(NEW)),
    });
    expect(planned(seen).action).toEqual({ type: 'applyTemplate' });
  });

  it('does not retry the failed template until the spec changes', () => {
    const status = { lastGoodRevision: 'rev-1', failedTemplate: 'hash-1' };
    const back = statefulSet(3, { templateHash: 'rolled-back-to-rev-1' });
    const next = planned(observed(3, { statefulSet: back, status }));
    expect(next.action).toBeUndefined();
    expect(next.stalled?.reason).toBe('RolloutFailed');
    const newStatus = statusOf(observed(3, { statefulSet: back, status }), next);
    expect(newStatus.failedTemplate).toBe('hash-1');
    const corrected = observed(3, { statefulSet: back, status, templateHash: 'hash-2' });
    expect(planned(corrected).action).toEqual({ type: 'applyTemplate' });
  });
});

describe('a missing member and a new template', () => {
  const pending = { statefulSet: statefulSet(3, { templateHash: 'hash-0' }) };
  const degraded = { group: group([0, 1, silent(2)]) };
  const forLong = (seen: Observed) => ({ ...seen, facts: facts(...observedFacts(seen)) });

  it('applies the template for a server that runs but has long not participated', () => {
    const pods = [pod(0), pod(1), pod(2, { ready: false })];
    const next = planned(forLong(observed(3, { ...pending, ...degraded, pods })));
    expect(next.action).toEqual({ type: 'applyTemplate' });
  });

  it("does not apply it while the member's node is down", () => {
    const down = pod(2, { ready: false, report: undefined, nodeUnreachable: true });
    const seen = observed(3, { ...pending, ...degraded, pods: [pod(0), pod(1), down] });
    expect(planned(forLong(seen)).action).toBeUndefined();
  });

  it('repairs a broken pod while a recovery waits for it', () => {
    const recovery = {
      name: 'r',
      state: 'Resetting',
      message: '',
      lineage: 'lineage',
      newLineage: 'lineage.0123456789abcdef',
    } as const;
    const pods = [pod(0, { revision: NEW }), brokenPod(1), pod(2)];
    const recovering = { recovery, pods, group: undefined };
    expect(planned(observed(3, { ...recovering, ...pending })).action).toEqual({
      type: 'applyTemplate',
    });
    expect(planned(observed(3, { ...recovering, ...applied })).action).toMatchObject({
      type: 'deletePod',
      ordinal: 1,
    });
    const running = { ...recovering, ...applied, pods: [pod(0), pod(1), pod(2)] };
    expect(planned(forLong(observed(3, running))).action).toBeUndefined();
  });
});

describe('the canary', () => {
  it('does not fail because its volume is lost', () => {
    const pods = [pod(0), pod(1), brokenPod(2, { revision: NEW, node: undefined })];
    const claims = [claim(0), claim(1), claim(2, { lost: true })];
    const seen = observed(3, { ...applied, pods, claims, group: group([0, 1, silent(2)]) });
    expect(observedFacts(seen).has(canaryFact(NEW))).toBe(false);
  });

  it('does not pass because a non-member pod runs the new template', () => {
    const newMember = pod(3, { revision: NEW, report: report(3) });
    const pods = [pod(0), pod(1), brokenPod(2, { revision: NEW }), newMember];
    const seen = observed(3, { ...applied, pods, group: group([0, 1, silent(2)]) });
    expect(observedFacts(seen).has(canaryFact(NEW))).toBe(true);
  });
});

describe('a template with a flag that the image does not know', () => {
  const problem = 'its image does not support --resp_port';
  const status = { ...observed(3).status, lastGoodRevision: 'rev-1' };
  const canary = (ordinal: number, revision = NEW) =>
    brokenPod(ordinal, { revision, problem, hasWrongImage: true });

  it('is rolled back without waiting for the canary deadline', () => {
    const pods = [pod(0), pod(1), canary(2)];
    const seen = observed(3, { ...applied, status, pods, group: group([0, 1, silent(2)]) });
    expect(planned(seen).action).toMatchObject({
      type: 'rollBack',
      revision: 'rev-1',
      reason: `pod c-2: ${problem}`,
    });
  });

  it('is rolled back on a sole voter, although there is no leader', () => {
    const single = { statefulSet: statefulSet(1, { updateRevision: NEW }), group: undefined };
    const ofOne = { ...observed(1).status, lastGoodRevision: 'rev-1' };
    const seen = observed(1, { ...single, status: ofOne, pods: [canary(0)] });
    expect(planned(seen).action?.type).toBe('rollBack');
  });

  it('does not cause the rollback of the template that corrects it', () => {
    const pods = [pod(0), pod(1), canary(2, 'rev-failed')];
    const seen = observed(3, { ...applied, status, pods, group: group([0, 1, silent(2)]) });
    expect(planned(seen).action).toMatchObject({ type: 'deletePod', ordinal: 2 });
  });
});
