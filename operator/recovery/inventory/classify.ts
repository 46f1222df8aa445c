import type { RecoveryReplica } from '../../api/atomic-cluster-recovery.ts';
import type { DiskReport, Inventory, SeenMember, SeenPod } from './inventory.ts';

const REASON_LENGTH_MAX = 512;
const GOES_WITH_POD = 'its volume claim is being deleted, and ends with its pod';

type Finding = Pick<RecoveryReplica, 'state' | 'fenced'> & { readonly reason: string };

/**
 * What one member is to a recovery: whether its disk was read whole and belongs to the history that
 * was lost, and whether it certainly serves nobody any more (`fenced`).
 */
export function classify(inventory: Inventory, member: SeenMember): RecoveryReplica {
  const { name, report, volume, claim } = member;
  const { state, fenced, ...found } =
    report === undefined ? ofVolume(inventory, member) : ofReport(inventory, report);
  const isLeaving = state === 'Read' && claim?.deleting === true;
  const reason = isLeaving ? GOES_WITH_POD : found.reason;
  const disk = report ?? (volume?.type === 'read' ? volume.report : undefined);
  const known = disk === undefined || disk.incarnation === '' ? undefined : disk;
  return {
    name,
    state,
    fenced,
    reason: reason.slice(0, REASON_LENGTH_MAX),
    ...(known !== undefined && {
      incarnation: known.incarnation,
      ...(known.lineage !== '' && { lineage: known.lineage }),
      term: known.term,
      lastLog: known.lastLog,
      commitIndex: known.commitIndex,
    }),
  };
}

function ofReport({ clusterID, lineage }: Inventory, report: DiskReport): Finding {
  const { damage, serving } = report;
  // A server that only shows its disk serves nobody.
  if (damage !== '') return { state: 'Corrupt', fenced: !serving, reason: damage };
  if (!report.joined && report.lastLog.index === 0) {
    const reason = 'an empty disk: what the member held before is gone';
    return { state: 'Empty', fenced: true, reason };
  }
  if (report.clusterId !== '' && report.clusterId !== clusterID) {
    return other(`its disk belongs to cluster ${report.clusterId}`);
  }
  if (report.supersededBy !== '') return other(`it is superseded by ${report.supersededBy}`);
  if (report.lineage !== lineage) return other(`its disk holds the history ${report.lineage}`);
  // Within the group it may serve: whoever goes on closes it first.
  return { state: 'Read', fenced: false, reason: '' };
}

/**
 * A disk that holds the history that was lost, read whole without its server: it tells how far its
 * log goes, and nobody can go on from it before its pod runs.
 */
export function readOffline(
  inventory: Inventory,
  { report, volume }: SeenMember,
): DiskReport | undefined {
  if (report !== undefined || volume?.type !== 'read') return undefined;
  return ofReport(inventory, volume.report).state === 'Read' ? volume.report : undefined;
}

/** What a volume adds to what is known of a member whose server does not answer. */
function ofVolume(inventory: Inventory, member: SeenMember): Finding {
  const { volume } = member;
  const own = unread(member);
  const and = (more: string): Finding => ({ ...own, reason: `${own.reason}; its volume ${more}` });
  if (volume === undefined) return own;
  if (volume.type === 'underWay') return and('is being read');
  if (volume.type === 'failed') return and(`could not be read: ${volume.message}`);
  const found = ofReport(inventory, volume.report);
  if (found.state === 'Read') return and('was read, and is whole');
  // A server that was cut off with its volume may still run: Kubernetes would not know.
  return { ...found, fenced: found.fenced && found.state !== 'Corrupt' };
}

/** Members of another history refuse those of this one, and are refused. */
function other(reason: string): Finding {
  return { state: 'Superseded', fenced: true, reason };
}

function unread({ pod, claim }: SeenMember): Finding {
  const isOff = pod?.node === undefined || pod.nodeGone;
  if (isOff && claim?.lost === true) return lost('its volume is gone');
  if (isOff && claim?.bound !== true) return lost('its volume does not exist');
  return pod === undefined ? starting('its pod does not exist at present') : ofPod(pod);
}

function ofPod(pod: SeenPod): Finding {
  if (pod.nodeGone) return starting(`node ${pod.node ?? ''} is gone: its pod starts elsewhere`);
  if (pod.node === undefined || (pod.nodeReady && !pod.running)) {
    return starting(pod.trouble ?? 'its pod has not started yet');
  }
  const where = `node ${pod.node}${pod.nodeReady ? '' : ', which is not heard'}`;
  return { state: 'Silent', fenced: false, reason: `it does not answer; it may run on ${where}` };
}

function lost(reason: string): Finding {
  return { state: 'Lost', fenced: true, reason };
}

/** It can come back with all that it held, at any moment. */
function starting(reason: string): Finding {
  return { state: 'Starting', fenced: false, reason };
}
