import type { RecoveryReplica } from '../../api/atomic-cluster-recovery.ts';
import { claimName } from '../../api/names.ts';
import type { Inventory } from '../inventory/inventory.ts';
import { namesOf } from './survivors.ts';

/**
 * Returns advice for unresponsive members. A restarting process needs no action. The disk of an
 * unreachable member may be the only copy left, so the advice must never suggest deleting it as a
 * way forward.
 */
export function howToBringBack(
  { members }: Inventory,
  unresponsive: readonly { readonly name: string }[],
): string {
  const onUnreadyNodes = unresponsive.filter(({ name }) => {
    const pod = members.find((one) => one.name === name)?.pod;
    return pod !== undefined && !pod.nodeReady;
  });
  if (onUnreadyNodes.length === 0) return 'it will restart automatically';
  return `bring ${namesOf(onUnreadyNodes)} back; delete a volume claim only if its disk is destroyed`;
}

/** Returns advice for when no disk could be read. A disk that was not read may still hold every write. */
export function adviceWithoutSurvivor(
  { name, namespace, members, hasBackup = false }: Inventory,
  replicas: readonly RecoveryReplica[],
): string {
  if (members.some(({ pod, report }) => pod?.ready === true && report === undefined)) {
    return "restore the operator's access to the ready pods, because a backup would lose their writes";
  }
  const command = `kubectl atomic recover plan ${name} -n ${namespace} --from-backup`;
  const backup = hasBackup
    ? `to go back to the newest backup, run ${command} latest`
    : `no backup of this cluster is recorded; if you have one, name it in ${command} BACKUP`;
  const removed = members.filter(({ claim }) => claim?.quarantined && !claim.lost);
  const kept = quarantinedText(name, removed);
  const mayReturn = replicas.some(
    (replica) =>
      (replica.state === 'Silent' || replica.state === 'Starting') &&
      !removed.some((one) => one.name === replica.name),
  );
  const lastResort = kept === undefined ? backup : `${kept}. Alternatively: ${backup}`;
  return mayReturn
    ? `bring these members back, because no other copy has the latest writes. Only if their disks are destroyed: ${lastResort}`
    : lastResort;
}

/** Names the claims of removed members as a copy of the data; undefined if there are none. */
export function quarantinedText(
  cluster: string,
  removed: readonly { readonly ordinal: number }[],
): string | undefined {
  if (removed.length === 0) return undefined;
  const names = removed.map(({ ordinal }) => claimName(cluster, ordinal)).join(', ');
  return (
    `keep the quarantined claims ${names}, which hold the data up to the scale-down and may be ` +
    'its newest or only copy; to use them, see docs/runbooks/recovery.md#quarantined-volumes'
  );
}
