import { expect, it } from '@jest/globals';
import { isFinal } from '../../operator/recovery/phases/step-of.ts';
import { budget } from '../support/budget.ts';
import {
  BackupRecoveryWorld,
  SOURCE,
  WITH_POLICY,
} from '../support/operator/backup-recovery-world.ts';
import { RestoreRun } from '../support/operator/restore-run.ts';

/** Besides the run with a kill at every step, each n-th single fault gets a run of its own. */
const STRIDE = budget({ short: 16, long: 1 });

const SCENARIOS = [
  { title: 'is reopened', resolution: 'Reopen', end: 'Completed' },
  { title: 'is rolled back', resolution: 'RollBack', end: 'RolledBack' },
  { title: 'fills empty volumes by policy', resolution: undefined, end: 'Completed' },
] as const;

type Scenario = (typeof SCENARIOS)[number];
type Fault = {
  readonly killsAtEveryStep?: true;
  readonly killAfter?: number;
  readonly lostStep?: number;
};

/** Takes the administrator's next decision. Returns whether the recovery has ended. */
function advance(world: BackupRecoveryWorld, { resolution }: Scenario): boolean {
  world.run();
  const { state, plan } = world.status;
  if (resolution === undefined) return isFinal(state);
  if (state === 'Planned') world.apply({ approvedPlanHash: plan?.hash ?? '' });
  if (state === 'ReadOnly') world.apply({ resolution });
  return isFinal(state);
}

/** Kills the operator after the first request of each kind in each state of the recovery and the disks. */
function killAtEveryStep(run: RestoreRun, world: BackupRecoveryWorld): void {
  const seen = new Set<string>();
  run.isFatal = (request) => {
    if (
      request === undefined ||
      request.verb === 'list' ||
      !/Recovery|Job|Backup/.test(request.type.kind)
    )
      return false;
    const phases = world.disks.map(({ reset }) => reset?.phase);
    const step = JSON.stringify([request.verb, request.type.kind, world.status.state, phases]);
    const isFirst = !seen.has(step);
    seen.add(step);
    return isFirst;
  };
}

/** Returns the faults that such a run can have. */
async function recover(scenario: Scenario, fault: Fault): Promise<readonly Fault[]> {
  await using run = new RestoreRun();
  const { api } = run.kubernetes;
  const world = new BackupRecoveryWorld(run.kubernetes);
  run.kubernetes.applyClusters(1, WITH_POLICY);
  await run.untilReady();
  const former = world.disks[0]?.group;
  const first = api.requests.length;
  run.killAfter = fault.killAfter ?? Infinity;
  if (fault.killsAtEveryStep) killAtEveryStep(run, world);
  world.lostStep = fault.lostStep ?? Infinity;
  if (scenario.resolution === undefined) world.restoreNamespace();
  else world.apply({ fromBackup: 'latest' });
  await run.until(() => advance(world, scenario));
  const requests = api.writes.filter(({ number, type }) => number > first && type.kind !== 'Event');
  await run.untilReady();

  const { state, message, plan } = world.status;
  expect({ fault, state, message }).toEqual({ fault, state: scenario.end, message });
  const kept =
    scenario.end === 'RolledBack'
      ? former
      : expect.objectContaining({ source: SOURCE, lineage: plan?.newLineage });
  expect(world.disks.map(({ group, reset }) => reset ?? group)).toEqual([kept, kept, kept]);
  expect(world.violations).toEqual([]);
  expect(run.kills).toBeGreaterThanOrEqual(
    fault.killsAtEveryStep ? 15 : Number('killAfter' in fault),
  );
  return [
    ...requests.map(({ number }) => ({ killAfter: number })),
    ...Array.from({ length: world.steps }, (_, step) => ({ lostStep: step + 1 })),
  ];
}

it.each(SCENARIOS)(
  'a recovery from a backup $title despite a kill of the operator or a lost call at any step',
  async (scenario) => {
    await recover(scenario, { killsAtEveryStep: true, lostStep: 5 });
    const faults = await recover(scenario, {});
    for (const fault of faults.filter((_, at) => (at + 1) % STRIDE === 0))
      await recover(scenario, fault);
  },
);
