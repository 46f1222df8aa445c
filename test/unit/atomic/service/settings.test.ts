import { describe, expect, it } from '@jest/globals';
import {
  DEFAULT_SETTINGS,
  desiredSettings,
} from '../../../../server/atomic/service/desired-settings.ts';
import type { Settings } from '../../../../server/atomic/state/settings.ts';
import { OTHER } from '../../../support/atomic-node.ts';
import { ServiceRig } from '../../../support/service-rig.ts';

const MIB = 1 << 20;
const FLAGS = { memoryBudgetMib: 0, requestWindowS: 120, requestCapacityMib: 0 };

describe('the desired settings', () => {
  it.each([
    [64, 1, 1],
    [96, 1, 4],
    [1_024, 1, 236],
    [1_024, 2, 118],
  ])('of %i MiB and %i groups have a budget of %i MiB', (limitMib, groups, budgetMib) => {
    expect(desiredSettings(FLAGS, { memoryBytes: limitMib * MIB, groups })).toEqual({
      memoryBudgetBytes: budgetMib * MIB,
      requestWindowMs: 120_000,
      requestBytesMax: (budgetMib * MIB) / 4,
    });
  });

  it('follow the flags', () => {
    const flags = { memoryBudgetMib: 7, requestWindowS: 9, requestCapacityMib: 5 };
    expect(desiredSettings(flags, { memoryBytes: 96 * MIB, groups: 1 })).toEqual({
      memoryBudgetBytes: 7 * MIB,
      requestWindowMs: 9_000,
      requestBytesMax: 5 * MIB,
    });
  });
});

describe('the replicated settings', () => {
  const SMALL = { memoryBudgetBytes: MIB, requestWindowMs: 300_000, requestBytesMax: MIB };

  async function groupWithSmallMember() {
    const member: { desired: Settings | undefined } = { desired: SMALL };
    const rig = await ServiceRig.activated({
      fetchSettings: () =>
        member.desired ? Promise.resolve(member.desired) : Promise.reject(new Error('down')),
    });
    const settingsLater = async (): Promise<Settings | undefined> => {
      await rig.clock.advance(12_000, 250);
      return rig.machine.state.settings;
    };
    expect(await settingsLater()).toEqual(SMALL);
    return { rig, member, settingsLater };
  }

  it('stay while the smallest member is down, and rise when it returns larger', async () => {
    const { rig, member, settingsLater } = await groupWithSmallMember();
    member.desired = undefined;
    expect(await settingsLater()).toEqual(SMALL);
    expect(rig.node.proposed).toHaveLength(2);
    member.desired = DEFAULT_SETTINGS;
    expect(await settingsLater()).toEqual(DEFAULT_SETTINGS);
  });

  it('rise when the smallest member is removed', async () => {
    const { rig, settingsLater } = await groupWithSmallMember();
    rig.node.formats = { ...rig.node.formats, others: [] };
    expect(await settingsLater()).toEqual(DEFAULT_SETTINGS);
  });

  it('are not held by a member that was never started', async () => {
    const { rig, member, settingsLater } = await groupWithSmallMember();
    member.desired = undefined;
    rig.node.formats = { ...rig.node.formats, unbound: [OTHER] };
    expect(await settingsLater()).toEqual(DEFAULT_SETTINGS);
  });
});

describe('a group whose counters exceed the budget of a member', () => {
  it('keeps format version 1 until the budget is raised', async () => {
    let desired: Settings = { ...DEFAULT_SETTINGS, memoryBudgetBytes: MIB };
    const rig = new ServiceRig({ fetchSettings: () => Promise.resolve(desired) });
    const exchangeOf = (id: number) => ({ type: 'exchange', key: BigInt(id), value: 1n }) as const;
    await rig.write(Array.from({ length: 30_000 }, (_, id) => exchangeOf(id)));
    rig.node.formats = { ...rig.node.formats, version: 2, older: [], unknown: [] };
    await rig.clock.advance(12_000, 250);
    expect(rig.core.activation()).toBe('blocked');
    expect(await rig.write([{ type: 'add', key: 1n, delta: 1n }])).toMatchObject({
      reason: 'UPGRADE_PENDING',
      message: expect.stringContaining('raise the memory limit'),
    });
    expect(await rig.write([exchangeOf(-1)])).toMatchObject([{ value: 0n }]);

    desired = DEFAULT_SETTINGS;
    await rig.activate();
    expect(rig.machine.state.settings).toEqual(DEFAULT_SETTINGS);
  });
});
