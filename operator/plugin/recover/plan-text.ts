import type { RecoveryPlan } from '../../api/atomic-cluster-recovery.ts';
import { durationText } from '../render/text.ts';

type Row = readonly [name: string, text: string];

/** What a plan does and what it costs, for somebody who has never seen one. */
export function planRows(plan: RecoveryPlan, nowMs: number): readonly Row[] {
  const { uncommitted, needsAcceptUnfenced } = plan;
  const unfenced = needsAcceptUnfenced.join(', ');
  return [
    ['goes on with', `${survivorsText(plan)}; the others join anew, with empty disks`],
    ['may be lost', lossText(plan, nowMs)],
    ...rowIf(
      unfenced !== '',
      'beware',
      `${unfenced} may still run: clients that reach them read old data, and what they write is lost`,
    ),
    ...rowIf(
      uncommitted > 0,
      'also kept',
      `${String(uncommitted)} entries of the log that may never have been confirmed`,
    ),
  ];
}

/** What matters only before a plan is approved. */
export function offerRows({ hash, expiresAt }: RecoveryPlan): readonly Row[] {
  return [
    [
      'way back',
      'at first only reads are served; until you have writes taken again, all can be put back as it is now',
    ],
    ['plan', `${hash}, to be approved before ${expiresAt}`],
  ];
}

export function survivorsText({ survivors }: RecoveryPlan): string {
  return `${survivors.join(', ')}${survivors.length === 1 ? ' alone' : ''}`;
}

/** What was confirmed to clients and may be gone, in one sentence. */
export function lossText({ kept, loss }: RecoveryPlan, nowMs: number): string {
  const { what, seenAt } = kept;
  if (what === 'Everything') return 'nothing that was ever confirmed to a client';
  if (what === 'Unknown' || seenAt === undefined) return loss;
  const ago = durationText(nowMs - Date.parse(seenAt));
  return `writes confirmed after ${seenAt} (${ago} ago) that had reached only the others; all earlier ones are kept`;
}

function rowIf(holds: boolean, ...row: Row): readonly Row[] {
  return holds ? [row] : [];
}
