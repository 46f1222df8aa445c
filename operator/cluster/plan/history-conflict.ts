import { conflictText, openConflict } from '../../observation/history-conflict.ts';
import type { Observed } from '../../observation/observed.ts';
import type { Plan } from './action.ts';
import { planPodRepair, planTemplateFix } from './pod-repair.ts';
import { planExpansion } from './volumes.ts';
import { REQUEUE_LATER_MS } from './waiting.ts';

/**
 * Blocks all later steps while it is not known which disks hold the acknowledged writes. Repairing
 * pods and expanding volumes continue: they discard nothing, and make the disks readable.
 */
export function planHistoryConflict(observed: Observed): Plan | undefined {
  const conflict = openConflict(observed);
  if (conflict === undefined) return undefined;
  const repair = observed.group === undefined ? planTemplateFix : planPodRepair;
  return {
    requeueAfterMs: REQUEUE_LATER_MS,
    ...(repair(observed) ?? planExpansion(observed)),
    stalled: { reason: 'HistoryConflict', message: conflictText(observed, conflict) },
  };
}
