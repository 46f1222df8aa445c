import type { Schedule } from './schedule.ts';
import { hashOf } from './kubernetes.ts';
import type { Disk } from './raft-group.ts';

type Fault = {
  readonly weight: number;
  readonly inject: (schedule: Schedule) => string | undefined;
};

const IMAGES = ['v1', 'v2', 'v3'];
/** Faulty templates from which the operator recovers without a correction of the spec. */
const FAULTY_IMAGES = ['broken', 'lame', 'rejected'];

/** Faults and user actions. Each returns a description, or undefined if it was not applicable. */
const FAULTS: readonly Fault[] = [
  { weight: 6, inject: crashPod },
  { weight: 4, inject: deletePod },
  { weight: 3, inject: crashNode },
  { weight: 3, inject: returnNodes },
  { weight: 1, inject: loseNode },
  { weight: 3, inject: loseDisk },
  { weight: 2, inject: corruptDisk },
  { weight: 3, inject: freeze },
  { weight: 3, inject: thaw },
  { weight: 6, inject: scale },
  { weight: 4, inject: changeVersion },
  { weight: 1, inject: hibernate },
  { weight: 1, inject: pause },
  { weight: 4, inject: wipeStatus },
  { weight: 2, inject: orphanPods },
  { weight: 1, inject: deleteSet },
  { weight: 2, inject: scaleByHand },
  { weight: 1, inject: recreate },
  { weight: 3, inject: blind },
  { weight: 3, inject: enlarge },
  { weight: 1, inject: allowGrowth },
];
const WEIGHTS = FAULTS.reduce((sum, { weight }) => sum + weight, 0);

export function injectFault(schedule: Schedule): void {
  let at = schedule.random.integer(1, WEIGHTS);
  const fault = FAULTS.find(({ weight }) => (at -= weight) <= 0);
  const text = fault?.inject(schedule);
  if (text !== undefined) schedule.note(`  FAULT ${text}`);
}

/** Heals all faults that can be healed. */
export function healFaults(schedule: Schedule): void {
  const { world, operators, random } = schedule;
  world.crashed.clear();
  world.frozen.clear();
  world.volumesMayGrow = true;
  for (const operator of operators) operator.unreachablePods.clear();
  const { cluster } = world.objects;
  if (cluster === undefined) world.objects = { ...world.objects, cluster: world.newCluster(3) };
  const { spec } = world.objects.cluster ?? {};
  if (spec === undefined) return;
  const isBad = world.brokenImages.has(spec.version ?? '');
  const version = random.chance(0.7) && isBad ? 'v4' : spec.version;
  const hibernate_ = spec.hibernate && random.chance(0.2);
  world.patchCluster({ spec: { ...spec, version, hibernate: hibernate_, paused: false } });
  schedule.note(`  CALM: version ${version ?? ''}`);
}

function crashPod({ world, random }: Schedule): string | undefined {
  const pod = random.pick(world.objects.pods);
  if (pod === undefined) return undefined;
  world.group.stop(pod.uid);
  return `pod ${String(pod.ordinal)} crashes`;
}

function deletePod({ world, random }: Schedule): string | undefined {
  const pod = random.pick(world.objects.pods);
  if (pod === undefined) return undefined;
  world.patchPod(pod.uid, { deleting: true });
  return `a user deletes pod ${String(pod.ordinal)}`;
}

function crashNode({ world, random }: Schedule): string | undefined {
  const node = random.pick(world.objects.nodes);
  if (node === undefined || world.crashed.size > 0) return undefined;
  world.crashed.add(node);
  for (const pod of world.objects.pods) if (pod.node === node) world.group.stop(pod.uid);
  return `node ${node} crashes`;
}

function returnNodes({ world }: Schedule): string {
  world.crashed.clear();
  return 'nodes return';
}

function loseNode({ world, checker, random }: Schedule): string | undefined {
  const node = random.pick(world.objects.nodes);
  if (node === undefined) return undefined;
  const disks = world.disks.filter((disk) => disk.node === node);
  if (!checker.survivesLossOf(disks)) return undefined;
  world.crashed.delete(node);
  for (const pod of world.objects.pods) if (pod.node === node) world.group.stop(pod.uid);
  const nodes = [...world.objects.nodes.filter((one) => one !== node), world.name('n')];
  world.objects = { ...world.objects, nodes };
  return `node ${node} is lost permanently`;
}

/** Replaces a volume with an empty one of the same name. */
function loseDisk({ world, checker, random }: Schedule): string | undefined {
  const claim = random.pick(world.objects.claims);
  if (claim?.disk === undefined || !checker.survivesLossOf([claim.disk])) return undefined;
  return emptyDisk({ world }, claim.ordinal, claim.disk);
}

/** Corrupts a disk. The server detects the corruption at its next start. */
function corruptDisk({ world, checker, random }: Schedule): string | undefined {
  const claim = random.pick(world.objects.claims);
  const disk = claim?.disk;
  // Before the group exists, corruption of its first disk needs an administrator.
  const isUsed = disk !== undefined && disk.incarnation !== '' && world.group.voters().size > 0;
  if (!isUsed || !checker.survivesLossOf([disk])) return undefined;
  disk.corrupt = true;
  for (const pod of world.objects.pods) {
    if (pod.ordinal === claim?.ordinal) world.group.stop(pod.uid);
  }
  return `a bit flips on the disk of ${String(claim?.ordinal)}`;
}

/** Simulates recreating the volume of a member. */
export function loseDiskOf(schedule: Schedule, ordinal: number): void {
  const disk = schedule.world.claim(ordinal)?.disk;
  if (disk !== undefined) schedule.note(`  FAULT ${emptyDisk(schedule, ordinal, disk)}`);
}

function emptyDisk({ world }: Pick<Schedule, 'world'>, ordinal: number, disk: Disk): string {
  const claim = world.claim(ordinal);
  disk.lost = true;
  if (claim !== undefined) world.patchClaim(claim.uid, { disk: world.newDisk(disk.node) });
  for (const pod of world.objects.pods) if (pod.ordinal === ordinal) world.group.stop(pod.uid);
  return `the disk of ${String(ordinal)} is lost`;
}

/** Destroys a majority of the disks at once. */
export function injectDisaster(schedule: Schedule): void {
  const { world, checker } = schedule;
  // A group that is lost before the operator observes it is indistinguishable from no group.
  if (world.objects.claims.every(({ clusterId }) => clusterId === undefined)) return;
  const bound = [...world.group.voters()];
  checker.disaster = bound.length > 0;
  for (const [ordinal, incarnation] of bound.slice(0, Math.floor(bound.length / 2) + 1)) {
    const disk = world.diskOf(incarnation);
    if (disk !== undefined) schedule.note(`  FAULT ${emptyDisk(schedule, ordinal, disk)}`);
  }
}

function freeze({ world, random }: Schedule): string | undefined {
  const pod = random.pick(world.objects.pods);
  if (pod === undefined) return undefined;
  world.frozen.add(pod.uid);
  return `pod ${String(pod.ordinal)} freezes`;
}

function thaw({ world, operators }: Schedule): string {
  world.frozen.clear();
  for (const operator of operators) operator.unreachablePods.clear();
  return 'all thaw';
}

function blind({ world, operators, random }: Schedule): string | undefined {
  const pod = random.pick(world.objects.pods);
  if (pod === undefined) return undefined;
  random.pick(operators)?.unreachablePods.add(pod.uid);
  return `an operator cannot reach pod ${String(pod.ordinal)}`;
}

function scale({ world, random }: Schedule): string | undefined {
  const { spec } = world.objects.cluster ?? {};
  if (spec === undefined) return undefined;
  const replicas = random.integer(1, 5);
  world.patchCluster({ spec: { ...spec, replicas } });
  return `the user scales to ${String(replicas)}`;
}

function changeVersion({ world, random }: Schedule): string | undefined {
  const { spec } = world.objects.cluster ?? {};
  if (spec === undefined) return undefined;
  const version = random.chance(0.3) ? random.pick(FAULTY_IMAGES) : random.pick(IMAGES);
  world.patchCluster({ spec: { ...spec, version } });
  return `the user sets version ${version ?? ''} (${hashOf(version ?? '')})`;
}

function enlarge({ world, random }: Schedule): string | undefined {
  const { spec } = world.objects.cluster ?? {};
  if (spec === undefined) return undefined;
  const size = `${String(Number.parseInt(spec.storage.size) + random.integer(1, 4))}Gi`;
  world.patchCluster({ spec: { ...spec, storage: { ...spec.storage, size } } });
  return `the user requests volumes of ${size}`;
}

function allowGrowth({ world }: Schedule): string {
  world.volumesMayGrow = !world.volumesMayGrow;
  return world.volumesMayGrow ? 'volumes may grow' : 'volumes may not grow';
}

function hibernate({ world }: Schedule): string | undefined {
  const { spec } = world.objects.cluster ?? {};
  if (spec === undefined) return undefined;
  world.patchCluster({ spec: { ...spec, hibernate: !spec.hibernate } });
  return spec.hibernate ? 'the user resumes the cluster' : 'the user hibernates the cluster';
}

function pause({ world }: Schedule): string | undefined {
  const { spec } = world.objects.cluster ?? {};
  if (spec === undefined) return undefined;
  world.patchCluster({ spec: { ...spec, paused: !spec.paused } });
  return spec.paused ? 'the user unpauses the operator' : 'the user pauses the operator';
}

function wipeStatus({ world }: Schedule): string {
  world.patchCluster({ status: {} });
  return 'status is wiped';
}

function orphanPods({ world }: Schedule): string {
  world.objects = { ...world.objects, set: undefined };
  return 'the StatefulSet is deleted, its pods stay';
}

function deleteSet({ world }: Schedule): string {
  world.deleteSet();
  return 'the StatefulSet is deleted with its pods';
}

function scaleByHand({ world, random }: Schedule): string {
  const replicas = random.integer(0, 6);
  world.patchSet({ replicas });
  return `a user scales the StatefulSet to ${String(replicas)}`;
}

function recreate({ world, random }: Schedule): string | undefined {
  const { cluster } = world.objects;
  const replicas = random.integer(1, 5);
  const created = world.newCluster(replicas);
  const { clusterID } = cluster?.status ?? {};
  const adopted = random.chance(0.5) ? clusterID : undefined;
  world.objects = { ...world.objects, cluster: { ...created, adoptClusterId: adopted } };
  return `the cluster is recreated with ${String(replicas)} replicas, adopting ${adopted ?? 'nothing'}`;
}
