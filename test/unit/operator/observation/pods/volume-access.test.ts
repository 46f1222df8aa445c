import { expect, it } from '@jest/globals';
import { statusOf } from '../../../../../operator/cluster/status/status.ts';
import { observedFacts } from '../../../../../operator/observation/evidence.ts';
import type { PodObject } from '../../../../../operator/observation/kubernetes-objects.ts';
import { withVolumeAccess } from '../../../../../operator/observation/pods/volume-access.ts';
import { containerStatus } from '../../../../support/kubernetes/fixtures.ts';
import {
  brokenPod,
  facts,
  group,
  observed,
  pod,
  voter,
} from '../../../../support/operator/observed.ts';
import { planned } from '../../../../support/operator/planned.ts';

function exited(code: string, started = false): PodObject {
  const terminated = { exitCode: 77, message: `atomic-server: no access to /data (${code})` };
  return {
    metadata: { name: 'c-2' },
    spec: {
      securityContext: { runAsUser: 1, runAsGroup: 2000 },
      containers: [{ name: 'server', securityContext: { runAsUser: 1000 } }],
    },
    status: {
      containerStatuses: [containerStatus('server', { started, lastState: { terminated } })],
    },
  };
}

const inspecting = (reason: string) =>
  brokenPod(2, {
    corruption: { incarnation: 'disk-2', reason },
    detected: [{ kind: 'StorageCorrupt', message: reason, active: true }],
  });

it.each([
  ['a wrong owner', brokenPod(2), exited('EACCES'), 'the owner 1000:2000'],
  ['a read-only volume', brokenPod(2), exited('EROFS'), 'it is read-only'],
])('stalls and keeps the member after %s', (_, view, object, remedy) => {
  const first = observed(3, {
    pods: [pod(0), pod(1), withVolumeAccess(view, object)],
    group: group([0, 1, voter(2, { participating: false })]),
  });
  const later = { ...first, facts: facts(...observedFacts(first)) };
  const next = planned(later);
  expect(next.action).toBeUndefined();
  expect(next.stalled?.reason).toBe('VolumeInaccessible');
  expect(next.stalled?.message).toContain(remedy);
  expect(JSON.stringify(statusOf(later, next))).not.toContain('Corrupt');
});

it.each([
  ['is unreachable', brokenPod(2)],
  ['finds corruption', inspecting('raft_meta is corrupt')],
])('ignores the earlier exit of a server that has started and %s', (_, view) => {
  expect(withVolumeAccess(view, exited('EACCES', true))).toEqual(view);
});
