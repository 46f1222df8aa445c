import type { Observed } from '../../observation/observed.ts';
import { podName } from '../../api/names.ts';
import type { Plan } from './action.ts';

const REMEDY =
  'the operator ignores such reports: correct spec.image or spec.version, or undo the manual ' +
  'change of the group';

/**
 * Reports the members whose reports are invalid. The action stays the same: the planner treats them
 * as unresponsive, so a corrected image still reaches their pods.
 */
export function withInvalidReports({ name, pods }: Observed, plan: Plan): Plan {
  const causes = pods.flatMap(({ ordinal, invalidReport }) =>
    invalidReport === undefined ? [] : [`pod ${podName(name, ordinal)}: ${invalidReport}`],
  );
  if (causes.length === 0) return plan;
  const message = [...causes, REMEDY].join('; ');
  const { stalled } = plan;
  // These two reasons may only be consequences of the ignored reports.
  if (stalled === undefined || stalled.reason === 'PodFailing' || stalled.reason === 'QuorumLost') {
    return { ...plan, stalled: { reason: 'InvalidReport', message } };
  }
  return { ...plan, stalled: { ...stalled, message: `${stalled.message}. Also, ${message}` } };
}
