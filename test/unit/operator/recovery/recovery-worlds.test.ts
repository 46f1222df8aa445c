import { describe, expect, it } from '@jest/globals';
import type {
  RecoveryLook,
  RecoveryStep,
} from '../../../../operator/recovery/recovery-observation.ts';
import { recoveryStep } from '../../../../operator/recovery/phases/recovery-step.ts';
import { explore, type Misfortune } from '../../../support/operator/recovery-explorer.ts';
import { diskReport, HASH, inReset } from '../../../support/operator/recovery-looks.ts';

describe('recoveryStep in every reachable model state', () => {
  // 'stale' is worse than reality, where status writes are conditional on the resource version. It
  // is not combined with 'late': together they undo steps in a way that no disk could reveal.
  it.each<{ survivors: number; faults: Misfortune[] }>([
    { survivors: 1, faults: ['wiped', 'stale', 'late', 'facts', 'leftBehind'] },
    { survivors: 2, faults: ['wiped', 'stale', 'facts', 'leftBehind'] },
    { survivors: 2, faults: ['wiped', 'late', 'facts', 'leftBehind'] },
    { survivors: 2, faults: ['lost', 'late', 'facts', 'leftBehind'] },
    { survivors: 3, faults: ['wiped', 'leftBehind'] },
    { survivors: 3, faults: ['lost', 'leftBehind'] },
    { survivors: 3, faults: ['late'] },
    { survivors: 3, faults: ['facts'] },
  ])('is safe and terminates: $survivors survivors, $faults', (situation) => {
    const { survivors, faults } = situation;
    const { worlds, states, violation } = explore(survivors, faults);
    expect(violation).toBeUndefined();
    expect(worlds).toBeGreaterThan(5_000);
    expect([...states]).toEqual(expect.arrayContaining(['Completed', 'RolledBack', 'Aborted']));
  });
});

/** Returns the observation with its disk reports replaced. */
function seeing(
  look: RecoveryLook,
  report: (
    member: RecoveryLook['inventory']['members'][number],
  ) => ReturnType<typeof inReset> | undefined,
): RecoveryLook {
  const members = look.inventory.members.map((one) => ({ ...one, report: report(one) }));
  return { ...look, inventory: { ...look.inventory, members } };
}

/** Pretends that every survivor has confirmed the prepare call. */
function believingInCopies(look: RecoveryLook): RecoveryLook {
  const members = look.inventory.members.map(({ ordinal }) => ordinal);
  const lastCall = { type: 'prepare', planHash: HASH, members, failure: undefined } as const;
  return { ...look, lastCall };
}

function withCall(step: RecoveryStep, type: 'commit' | 'undo', look: RecoveryLook): RecoveryStep {
  const marked = look.inventory.members.filter(({ report }) => report?.reset !== undefined);
  const members = marked.map(({ ordinal }) => ordinal);
  return { ...step, call: { type, planHash: HASH, members } };
}

describe('the model checker', () => {
  it.each<{ fault: string; step: typeof recoveryStep; finds: string }>([
    {
      fault: 'a step that commits once the first survivor is prepared',
      step: (look) => {
        const step = recoveryStep(look);
        const isOne = look.inventory.members.some(({ report }) => report?.reset !== undefined);
        return step.call?.type === 'prepare' && isOne ? withCall(step, 'commit', look) : step;
      },
      finds: 'calls commit before all are prepared and copied',
    },
    {
      fault: 'a step that does not wait for the safety copies',
      step: (look) => recoveryStep(believingInCopies(look)),
      finds: 'calls commit before all are prepared and copied',
    },
    {
      fault: 'a step that treats an unresponsive member as untouched',
      step: (look) =>
        recoveryStep(
          seeing(
            look,
            ({ ordinal, report }) => report ?? (ordinal < 2 ? diskReport(ordinal) : undefined),
          ),
        ),
      finds: 'with a disk in the middle',
    },
    {
      fault: 'a step that forgets that writes were accepted',
      step: (look) => {
        const state = look.status.state === 'Reopened' ? 'ReadOnly' : look.status.state;
        const status = { ...look.status, ...(state && { state }) };
        return recoveryStep(
          seeing({ ...look, status }, ({ ordinal, report }) =>
            report?.lineage.endsWith(HASH) === true ? inReset(ordinal, 'COMMITTED') : report,
          ),
        );
      },
      finds: 'after a survivor has accepted writes',
    },
    {
      fault: 'a step that restores before all survivors are closed',
      step: (look) => {
        const step = recoveryStep(look);
        return step.call?.type === 'close' ? withCall(step, 'undo', look) : step;
      },
      finds: 'calls undo before all are closed',
    },
    {
      fault: 'a step that executes an unapproved plan',
      step: (look) => {
        const approvedPlanHash = look.status.plan === undefined ? '' : HASH;
        return recoveryStep({ ...look, spec: { ...look.spec, approvedPlanHash } });
      },
      finds: 'without an approval',
    },
    {
      fault: 'a step that never leaves ReadOnly',
      step: (look) => {
        const step = recoveryStep(look);
        return look.status.state === 'ReadOnly'
          ? { ...step, state: 'ReadOnly', call: undefined, finished: false }
          : step;
      },
      finds: 'does not terminate',
    },
  ])('finds $fault', ({ step, finds }) => {
    expect(explore(2, ['leftBehind', 'facts'], step).violation).toContain(finds);
  });
});
