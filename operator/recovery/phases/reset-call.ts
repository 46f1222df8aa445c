import { isDeepStrictEqual } from 'node:util';
import type { RecoveryPlan } from '../../api/atomic-cluster-recovery.ts';
import { peerId } from '../../api/names.ts';
import type { PrepareRequest, RecoveryObservation, ResetCall } from '../recovery-observation.ts';
import { inPhase, type Survivor, type Execution } from '../plan/survivors.ts';

/**
 * Builds the call that prepares survivors, provided that their disks still match the plan. Prepared
 * survivors are called again, because they respond only once their safety copy is complete. The
 * values recorded with the plan take precedence over the current observation.
 */
export function prepareCall(observation: Execution, called = observation.survivors): ResetCall {
  const { inventory, plan, survivors } = observation;
  const newPeers = survivors.map(({ ordinal }) => peerId(inventory, ordinal));
  const requests = inPhase(called, 'untouched', 'prepared').flatMap((survivor) => {
    const expected = expectedOf(observation, survivor);
    if (expected === undefined) return [];
    const { ordinal } = survivor;
    return {
      ordinal,
      newPeers,
      planHash: plan.hash,
      peerId: peerId(inventory, ordinal),
      lineage: plan.newLineage,
      term: plan.term,
      expectedLineage: plan.lineage,
      lastLog: plan.lastLog,
      ...expected,
      ...(plan.backup !== undefined && {
        replacesData: true as const,
        expectedLineage: survivor.report?.lineage ?? '',
      }),
    };
  });
  const members = requests.map(({ ordinal }) => ordinal);
  return { type: 'prepare', planHash: plan.hash, members, requests };
}

type Expected = Pick<PrepareRequest, 'expectedIncarnation' | 'expectedLastLog'>;

function expectedOf(
  { status }: RecoveryObservation,
  { name, report }: Survivor,
): Expected | undefined {
  if (report === undefined) return undefined;
  const { incarnation, lastLog } = report;
  const recorded = status.replicas?.find((one) => one.name === name);
  return {
    expectedIncarnation: recorded?.incarnation ?? incarnation,
    expectedLastLog: recorded?.lastLog ?? lastLog,
  };
}

/**
 * Builds the call that stores the spec's raises on all survivors, any of which may lead at the
 * reopening. Returns undefined if there have never been any, or if the last call did just that.
 */
export function raiseCall({ spec, plan, survivors, lastCall }: Execution): ResetCall | undefined {
  const { raises } = spec;
  if (raises === undefined) return undefined;
  const members = survivors.map(({ ordinal }) => ordinal);
  const call = {
    type: 'raise',
    planHash: plan.hash,
    members,
    lineage: plan.newLineage,
    raises,
    // An automatic reopening has no administrator at hand who could correct a raise.
    requireMatch: spec.reopen !== 'Automatic',
  } as const;
  return isDeepStrictEqual(lastCall, { ...call, failure: undefined }) ? undefined : call;
}

/** Builds a call to `members`, or returns undefined if there are none. */
export function callTo(
  type: Exclude<ResetCall['type'], 'prepare' | 'raise'>,
  { hash }: Pick<RecoveryPlan, 'hash'>,
  members: readonly { readonly ordinal: number }[],
): ResetCall | undefined {
  const ordinals = members.map(({ ordinal }) => ordinal);
  return ordinals.length === 0 ? undefined : { type, planHash: hash, members: ordinals };
}
