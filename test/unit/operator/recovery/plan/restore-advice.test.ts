import { expect, it } from '@jest/globals';
import {
  adviceWithoutSurvivor,
  howToBringBack,
} from '../../../../../operator/recovery/plan/restore-advice.ts';
import { inventoryOf, replica } from '../../../../support/operator/recovery-observations.ts';

const { members, ...rest } = inventoryOf([undefined, undefined]);
const pod = {
  uid: 'p',
  node: 'n',
  nodeGone: false,
  deleting: false,
  running: false,
  hasRun: true,
  error: undefined,
};
/** Two unresponsive members, of which the second is on a node that is not ready. */
const inventory = {
  ...rest,
  members: members.map((one) => ({ ...one, pod: { ...pod, nodeReady: one.ordinal === 0 } })),
};

it('does not mention deleting the volume of a member that is only restarting', () => {
  expect(howToBringBack(inventory, [{ name: 'c-0' }])).toBe('it will restart automatically');
});

it('names the members that an administrator must bring back', () => {
  expect(howToBringBack(inventory, [{ name: 'c-0' }, { name: 'c-1' }])).toBe(
    'bring c-1 back; delete a volume claim only if its disk is destroyed',
  );
});

it('advises the newest backup only if there is one', () => {
  const advice = (hasBackup: boolean) =>
    adviceWithoutSurvivor({ ...inventory, hasBackup }, [replica(0, 'Lost')]);
  expect(advice(true)).toContain('--from-backup latest');
  expect(advice(false)).toMatch(/^no backup of this cluster is recorded/);
  expect(advice(false)).not.toContain('latest');
});

it('names the quarantined claims first after the loss of the only member', () => {
  const claim = { uid: 'u', bound: true, deleting: false };
  const scaledDown = members.map((one) => ({
    ...one,
    claim: { ...claim, lost: one.ordinal === 0, quarantined: one.ordinal > 0 },
  }));
  const replicas = [replica(0, 'Lost'), replica(1, 'Starting')];
  expect(adviceWithoutSurvivor({ ...rest, members: scaledDown }, replicas)).toMatch(
    /^keep the quarantined claims data-c-1, /,
  );
});
