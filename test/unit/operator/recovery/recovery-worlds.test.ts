import { describe, expect, it } from '@jest/globals';
import type {
  RecoveryLook,
  RecoveryStep,
} from '../../../../operator/recovery/recovery-observation.ts';
import { recoveryStep } from '../../../../operator/recovery/phases/recovery-step.ts';
import { explore, type Misfortune } from '../../../support/operator/recovery-explorer.ts';
import { diskReport, HASH, inReset } from '../../../support/operator/recovery-looks.ts';

describe('recoveryStep in every world', () => {
  // A status of long ago is worse than the real one, which is written against the version that was
  // read; together with calls of long ago it undoes what nothing on the disks could tell.
  it.each<{ survivors: number; misfortunes: Misfortune[] }>([
    { survivors: 1, misfortunes: ['wiped', 'stale', 'late', 'facts', 'leftBehind'] },
    { survivors: 2, misfortunes: ['wiped', 'stale', 'facts', 'leftBehind'] },
    { survivors: 2, misfortunes: ['wiped', 'late', 'facts', 'leftBehind'] },
    { survivors: 2, misfortunes: ['lost', 'late', 'facts', 'leftBehind'] },
    { survivors: 3, misfortunes: ['wiped', 'leftBehind'] },
    { survivors: 3, misfortunes: ['lost', 'leftBehind'] },
    { survivors: 3, misfortunes: ['late'] },
    { survivors: 3, misfortunes: ['facts'] },
  ])('does no harm and comes to an end: $survivors survivors, $misfortunes', (situation) => {
    const { survivors, misfortunes } = situation;
    const { worlds, states, violation } = explore(survivors, misfortunes);
    expect(violation).toBeUndefined();
    expect(worlds).toBeGreaterThan(5_000);
    expect([...states]).toEqual(expect.arrayContaining(['Completed', 'RolledBack', 'Aborted']));
  });
});

/** What is seen, with other reports. */
function seeing(
  look: RecoveryLook,
  report: (
    member: RecoveryLook['inventory']['members'][number],
  ) => ReturnType<typeof inReset> | undefined,
): RecoveryLook {
  const members = look.inventory.members.map((one) => ({ ...one, report: report(one) }));
  return { ...look, inventory: { ...look.inventory, members } };
}

/** Every survivor is taken to have answered a prepare. */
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

describe('the worlds', () => {
  it.each<{ fault: string; step: typeof recoveryStep; finds: string }>([
    {
      fault: 'one that goes over when the first is prepared',
      step: (look) => {
        const step = recoveryStep(look);
        const isOne = look.inventory.members.some(({ report }) => report?.reset !== undefined);
        return step.call?.type === 'prepare' && isOne ? withCall(step, 'commit', look) : step;
      },
      finds: 'calls commit before all are prepared and copied',
    },
    {
      fault: 'one that does not wait for the safety copies',
      step: (look) => recoveryStep(believingInCopies(look)),
      finds: 'calls commit before all are prepared and copied',
    },
    {
      fault: 'one that takes a silent member for one that nothing was done to',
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
      fault: 'one that forgets that writes were taken',
      step: (look) => {
        const state = look.status.state === 'Reopened' ? 'ReadOnly' : look.status.state;
        const status = { ...look.status, ...(state && { state }) };
        return recoveryStep(
          seeing({ ...look, status }, ({ ordinal, report }) =>
            report?.lineage.endsWith(HASH) === true ? inReset(ordinal, 'COMMITTED') : report,
          ),
        );
      },
      finds: 'after one has taken writes',
    },
    {
      fault: 'one that undoes before all are closed',
      step: (look) => {
        const step = recoveryStep(look);
        return step.call?.type === 'close' ? withCall(step, 'undo', look) : step;
      },
      finds: 'calls undo before all are closed',
    },
    {
      fault: 'one that carries out what nobody approved',
      step: (look) => {
        const approvedPlanHash = look.status.plan === undefined ? '' : HASH;
        return recoveryStep({ ...look, spec: { ...look.spec, approvedPlanHash } });
      },
      finds: 'without an approval',
    },
    {
      fault: 'one that does nothing more once reads are served',
      step: (look) => {
        const step = recoveryStep(look);
        return look.status.state === 'ReadOnly'
          ? { ...step, state: 'ReadOnly', call: undefined, finished: false }
          : step;
      },
      finds: 'comes to no end',
    },
  ])('find $fault', ({ step, finds }) => {
    expect(explore(2, ['leftBehind', 'facts'], step).violation).toContain(finds);
  });
});
