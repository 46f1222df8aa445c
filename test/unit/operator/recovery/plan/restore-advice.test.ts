import { expect, it } from '@jest/globals';
import { howToBringBack } from '../../../../../operator/recovery/plan/restore-advice.ts';
import { inventoryOf } from '../../../../support/operator/recovery-looks.ts';

const { members, ...rest } = inventoryOf([undefined, undefined]);
const pod = {
  uid: 'p',
  node: 'n',
  nodeGone: false,
  deleting: false,
  running: false,
  hasRun: true,
  trouble: undefined,
};
/** Of two members that do not answer the node of the second one is not heard. */
const inventory = {
  ...rest,
  members: members.map((one) => ({ ...one, pod: { ...pod, nodeReady: one.ordinal === 0 } })),
};

it('never speaks of deleting the volume of a member that only starts again', () => {
  expect(howToBringBack(inventory, [{ name: 'c-0' }])).toBe('it starts again by itself');
});

it('names those that somebody has to bring back', () => {
  expect(howToBringBack(inventory, [{ name: 'c-0' }, { name: 'c-1' }])).toBe(
    'bring c-1 back; only if a disk is destroyed, delete its volume claim',
  );
});
