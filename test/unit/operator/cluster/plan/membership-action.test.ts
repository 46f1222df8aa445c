import { describe, expect, it } from '@jest/globals';
import { membershipAction } from '../../../../../operator/cluster/plan/membership-action.ts';
import { observed } from '../../../../support/operator/observed.ts';

describe('the membership call for a group of voters 0, 1 and 2', () => {
  it.each([
    ['one more voter', [3, 0, 1, 2], { type: 'addPeer', ordinal: 3, voters: [0, 1, 2, 3] }],
    ['one voter fewer', [0, 2], { type: 'removePeer', ordinal: 1, voters: [0, 2] }],
    ['two more voters', [0, 1, 2, 3, 4], { type: 'changePeers', voters: [0, 1, 2, 3, 4] }],
    ['two voters fewer', [0], { type: 'changePeers', voters: [0] }],
    ['one voter in place of another', [0, 1, 3], { type: 'changePeers', voters: [0, 1, 3] }],
  ])('with %s', (_name, desired, expected) => {
    const { group } = observed(3);
    expect(group && membershipAction(group, desired, 7)).toEqual({
      ...expected,
      configurationIndex: 10,
      fence: 7,
    });
  });
});
