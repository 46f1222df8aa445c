import type { RecoveryPlan } from '../../api/atomic-cluster-recovery.ts';
import { podName } from '../../api/names.ts';
import type { LogPosition } from '../inventory/inventory.ts';
import type { RecoveryObservation } from '../recovery-observation.ts';
import { isMoreUpToDate, type Readable } from '../inventory/readable.ts';

const REBUILT = 'not known: the text of the plan was lost after its approval';

/**
 * Rebuilds the approved plan from the disks that committed it, for when the status has lost the
 * plan. This is safe: a disk commits only after the hash was approved and all survivors were
 * prepared. A plan that no disk has committed is not rebuilt, because its expiry time is unknown.
 */
export function planOnDisks({
  inventory,
  spec,
  now,
}: RecoveryObservation): RecoveryPlan | undefined {
  const hash = spec.approvedPlanHash;
  if (hash === '') return undefined;
  const committed = inventory.members.flatMap((member): readonly Found[] => {
    const { report } = member;
    const newLineage = report && lineageBegunBy(hash, report.lineage);
    if (report === undefined || newLineage === undefined) return [];
    return [{ member: { ...member, report }, newLineage }];
  });
  const [first] = committed;
  if (first === undefined) return undefined;
  const { newLineage } = first;
  const survivors = survivorNames(inventory.name, committed);
  const lastLog = longest(committed.map(({ member }) => member.report.lastLog));
  const leader = committed.find(({ member }) => member.report.lastLog === lastLog) ?? first;
  return {
    hash,
    newLineage,
    survivors,
    lastLog,
    leader: leader.member.name,
    lineage: newLineage.slice(0, -(hash.length + 1)),
    clusterID: inventory.clusterID,
    term: Math.max(...committed.map(({ member }) => member.report.term)),
    uncommitted: 0,
    needsAcceptMissing: [],
    needsAcceptUnfenced: [],
    losslessAlternatives: [],
    loss: REBUILT,
    kept: { what: 'Unknown' },
    expiresAt: `${now.slice(0, 19)}Z`,
  };
}

/** Whether `planOnDisks` rebuilt this plan, in which case its earlier progress is uncertain. */
export function isRebuilt({ loss }: Pick<RecoveryPlan, 'loss'>): boolean {
  return loss === REBUILT;
}

type Found = { readonly member: Readable; readonly newLineage: string };

/**
 * Returns the voters of the new lineage: the survivors, and any members that joined after a reopen.
 */
function survivorNames(cluster: string, committed: readonly Found[]): string[] {
  const unopened = committed.find(({ member }) => member.report.reset !== undefined);
  const { voters = [] } = (unopened ?? committed[0])?.member.report ?? {};
  if (voters.length > 0) return voters.map((ordinal) => podName(cluster, ordinal));
  return committed.map(({ member }) => member.name);
}

/**
 * Returns the prefix of a lineage path that ends with the segment of plan `hash`, if there is one.
 */
function lineageBegunBy(hash: string, path: string): string | undefined {
  const segment = `.${hash}`;
  const at = path.indexOf(segment);
  const end = at + segment.length;
  const next = path[end];
  const isComplete = next === undefined || next === '.' || next === '~';
  return at > 0 && isComplete ? path.slice(0, end) : undefined;
}

function longest(ends: readonly LogPosition[]): LogPosition {
  return ends.reduce((a, b) => (isMoreUpToDate(b, a) ? b : a));
}
