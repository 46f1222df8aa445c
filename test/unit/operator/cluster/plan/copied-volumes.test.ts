import { describe, expect, it } from '@jest/globals';
import { withForeignData } from '../../../../../operator/observation/pods/pod-causes.ts';
import { containerStatus } from '../../../../support/kubernetes/fixtures.ts';
import {
  brokenPod,
  claim,
  facts,
  nothingYet,
  pod,
  statefulSet,
} from '../../../../support/operator/observed.ts';
import { planned } from '../../../../support/operator/planned.ts';

const COPIED =
  'the data directory /data/atomic belongs to peer c-0.a.svc:8100:0:0, not c-0.b.svc:8100:0:0; use another directory';
const FILLED =
  '/data/atomic is to be restored, and --conf does not name this server (c-0); give --conf';

function crashing(error: string) {
  const lastState = { terminated: { exitCode: 64, message: `atomic-server: ${error}\n` } };
  const status = { containerStatuses: [containerStatus('server', { lastState })] };
  return withForeignData(brokenPod(0), { metadata: { name: 'c-0' }, status });
}

describe('planCopiedVolumes', () => {
  const seen = {
    statefulSet: statefulSet(2),
    claims: [claim(0), claim(1)],
    facts: facts('noLeader'),
  };

  it.each([
    [COPIED, /belongs to peer c-0\.a\.svc.*restoreFrom\.volumes/],
    [FILLED, /is to be restored.*the backup in spec\.bootstrap\.restoreFrom/],
  ])('reports the error "%s" instead of a lost quorum', (error, message) => {
    expect(planned(nothingYet({ ...seen, pods: [crashing(error)] })).stalled).toEqual({
      reason: 'CopiedVolumes',
      message: expect.stringMatching(message),
    });
  });

  it('stops a copied StatefulSet, unless the cluster also has a volume of its own', () => {
    const copy = claim(0, { copiedFrom: 'a' });
    const copied = nothingYet({ ...seen, claims: [copy, claim(1)] });
    const stalled = { reason: 'CopiedVolumes' };
    expect(planned(copied)).toMatchObject({
      stalled,
      action: { type: 'setReplicas', replicas: 0 },
    });
    const stopped = planned({ ...copied, statefulSet: statefulSet(0) });
    expect([stopped.stalled, stopped.action]).toMatchObject([stalled, undefined]);
    const mixed = planned({ ...copied, claims: [copy, claim(1, { isOriginal: true })] });
    expect([mixed.stalled?.reason, mixed.action]).toEqual(['QuorumLost', undefined]);
  });

  it('leaves other crashes, and a wrong volume among real members, to the other steps', () => {
    for (const pods of [[crashing('something else')], [crashing(COPIED), pod(1)]]) {
      expect(planned(nothingYet({ ...seen, pods })).stalled?.reason).not.toBe('CopiedVolumes');
    }
  });
});
