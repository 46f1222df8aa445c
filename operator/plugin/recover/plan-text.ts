import type { RecoveryPlan } from '../../api/atomic-cluster-recovery.ts';
import { durationText } from '../render/text.ts';

type Row = readonly [name: string, text: string];

const REPEATS = 'a counter that loses writes goes back, and issues their numbers again';

/** Describes a plan and its risks for a reader who is new to recoveries. */
export function planRows(plan: RecoveryPlan, nowMs: number, hasSequences: boolean): readonly Row[] {
  const { uncommitted, needsAcceptUnfenced, sequences = '', newerBackup = '' } = plan;
  const { deletedClaims = '' } = plan;
  const unfenced = needsAcceptUnfenced.join(', ');
  return [
    plan.backup === undefined
      ? ['survivors', `${survivorsText(plan)}; the other members rejoin with empty disks`]
      : ['continues with', survivorsText(plan)],
    ...rowIf(newerBackup !== '', 'warning', newerBackup),
    ...rowIf(deletedClaims !== '', 'warning', deletedClaims),
    ['possible data loss', lossText(plan, nowMs)],
    ...(hasSequences && sequences !== ''
      ? [['sequences', sequences] as const]
      : rowIf(plan.kept.what !== 'Everything', 'repeated numbers', REPEATS)),
    ...rowIf(
      unfenced !== '',
      'warning',
      `${unfenced} may still be running: clients that reach them read stale data, and their ` +
        'writes are lost',
    ),
    ...rowIf(
      uncommitted > 0,
      'also kept',
      `${uncommitted} log entries that may never have been acknowledged`,
    ),
  ];
}

/** Returns the rows that are shown only before the plan is approved. */
export function approvalRows({ hash, expiresAt }: RecoveryPlan): readonly Row[] {
  return [
    [
      'rollback',
      'the cluster is read-only at first; until you reopen it for writes, you can roll back ' +
        'to the current state',
    ],
    ['plan', `${hash}, must be approved before ${expiresAt}`],
  ];
}

export function survivorsText({ survivors, backup }: RecoveryPlan): string {
  if (backup !== undefined) return `the backup ${backup} on ${survivors.join(', ')}`;
  return `${survivors.join(', ')}${survivors.length === 1 ? ' only' : ''}`;
}

/** Describes in one sentence which acknowledged writes may be lost. */
export function lossText({ kept, loss }: RecoveryPlan, nowMs: number): string {
  const { what, seenAt } = kept;
  if (what === 'Everything') return 'none; every acknowledged write is kept';
  if (what === 'Unknown' || seenAt === undefined) return loss;
  const ago = durationText(nowMs - Date.parse(seenAt));
  return (
    `writes acknowledged after ${seenAt} (${ago} ago) that reached only the other members; all ` +
    'earlier writes are kept'
  );
}

function rowIf(holds: boolean, ...row: Row): readonly Row[] {
  return holds ? [row] : [];
}
