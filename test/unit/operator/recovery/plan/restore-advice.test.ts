import { expect, it } from '@jest/globals';
import { howToBringBack } from '../../../../../operator/recovery/plan/restore-advice.ts';
import { inventoryOf } from '../../../../support/operator/recovery-observations.ts';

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
