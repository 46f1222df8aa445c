import { describe, expect, it } from '@jest/globals';
import type {
  RecoveryObservation,
  RecoveryStep,
} from '../../operator/recovery/recovery-observation.ts';
import { recoveryStep } from '../../operator/recovery/phases/recovery-step.ts';
import { explore, type Fault } from '../support/operator/recovery-explorer.ts';
import { diskReport, HASH, inReset } from '../support/operator/recovery-observations.ts';
import { budget } from '../support/budget.ts';

// 'stale' and 'late' are combined only for one survivor. The real status is written with a resource
// version check, so the model's stale status is worse than reality: together with late calls it
// would undo steps in a way that the disks cannot reveal.
const SITUATIONS = budget<{ survivors: number; faults: Fault[] }[]>({
  short: [
    { survivors: 1, faults: ['wiped', 'stale', 'late', 'facts', 'leftBehind'] },
    { survivors: 2, faults: ['lost', 'facts', 'leftBehind'] },
  ],
  long: [
    { survivors: 1, faults: ['wiped', 'stale', 'late', 'facts', 'leftBehind'] },
    { survivors: 2, faults: ['wiped', 'stale', 'facts', 'leftBehind'] },
    { survivors: 2, faults: ['wiped', 'late', 'facts', 'leftBehind'] },
    { survivors: 2, faults: ['lost', 'late', 'facts', 'leftBehind'] },
    { survivors: 3, faults: ['wiped', 'leftBehind'] },
    { survivors: 3, faults: ['lost', 'leftBehind'] },
    { survivors: 3, faults: ['late'] },
    { survivors: 3, faults: ['facts'] },
  ],
});

describe('recoveryStep in every reachable model state', () => {
  it.each(SITUATIONS)('is safe and terminates: $survivors survivors, $faults', (situation) => {
    const { survivors, faults } = situation;
    const { stateCount, states, violation } = explore(survivors, faults);
    expect(violation).toBeUndefined();
    expect(stateCount).toBeGreaterThan(5_000);
    expect([...states]).toEqual(expect.arrayContaining(['Completed', 'RolledBack', 'Aborted']));
  });
});

/** Returns the observation with its disk reports replaced. */
function withReports(
  observation: RecoveryObservation,
  report: (
    member: RecoveryObservation['inventory']['members'][number],
  ) => ReturnType<typeof inReset> | undefined,
): RecoveryObservation {
  const members = observation.inventory.members.map((one) => ({ ...one, report: report(one) }));
  return { ...observation, inventory: { ...observation.inventory, members } };
}

/** Pretends that every survivor has confirmed the prepare call. */
function assumingCopiesComplete(observation: RecoveryObservation): RecoveryObservation {
  const members = observation.inventory.members.map(({ ordinal }) => ordinal);
  const lastCall = { type: 'prepare', planHash: HASH, members, failure: undefined } as const;
  return { ...observation, lastCall };
}

function withCall(
  step: RecoveryStep,
  type: 'commit' | 'undo',
  observation: RecoveryObservation,
): RecoveryStep {
  const marked = observation.inventory.members.filter(({ report }) => report?.reset !== undefined);
  const members = marked.map(({ ordinal }) => ordinal);
  return { ...step, call: { type, planHash: HASH, members } };
}

describe('the model checker', () => {
  it.each<{ fault: string; step: typeof recoveryStep; finds: string }>([
    {
      fault: 'a step that commits once the first survivor is prepared',
      step: (observation) => {
        const step = recoveryStep(observation);
        const isOne = observation.inventory.members.some(
          ({ report }) => report?.reset !== undefined,
        );
        return step.call?.type === 'prepare' && isOne
          ? withCall(step, 'commit', observation)
          : step;
      },
      finds: 'calls commit before all are prepared and copied',
    },
    {
      fault: 'a step that does not wait for the safety copies',
      step: (observation) => recoveryStep(assumingCopiesComplete(observation)),
      finds: 'calls commit before all are prepared and copied',
    },
    {
      fault: 'a step that treats an unresponsive member as untouched',
      step: (observation) =>
        recoveryStep(
          withReports(
            observation,
            ({ ordinal, report }) => report ?? (ordinal < 2 ? diskReport(ordinal) : undefined),
          ),
        ),
      finds: 'with a disk in the middle',
    },
    {
      fault: 'a step that forgets that writes were accepted',
      step: (observation) => {
        const state =
          observation.status.state === 'Reopened' ? 'ReadOnly' : observation.status.state;
        const status = { ...observation.status, ...(state && { state }) };
        return recoveryStep(
          withReports({ ...observation, status }, ({ ordinal, report }) =>
            report?.lineage.endsWith(HASH) === true ? inReset(ordinal, 'COMMITTED') : report,
          ),
        );
      },
      finds: 'after a survivor has accepted writes',
    },
    {
      fault: 'a step that restores before all survivors are closed',
      step: (observation) => {
        const step = recoveryStep(observation);
        return step.call?.type === 'close' ? withCall(step, 'undo', observation) : step;
      },
      finds: 'calls undo before all are closed',
    },
    {
      fault: 'a step that executes an unapproved plan',
      step: (observation) => {
        const approvedPlanHash = observation.status.plan === undefined ? '' : HASH;
        return recoveryStep({ ...observation, spec: { ...observation.spec, approvedPlanHash } });
      },
      finds: 'without an approval',
    },
    {
      fault: 'a step that never leaves ReadOnly',
      step: (observation) => {
        const step = recoveryStep(observation);
        return observation.status.state === 'ReadOnly'
          ? { ...step, state: 'ReadOnly', call: undefined, finished: false }
          : step;
      },
      finds: 'does not terminate',
    },
  ])('finds $fault', ({ step, finds }) => {
    expect(explore(2, ['leftBehind', 'facts'], step).violation).toContain(finds);
  });
});
