import { quantityBytes } from '../../operator/api/fields/quantity.ts';
import { quorumOf } from '../../operator/api/cluster/voters.ts';
import type { Action } from '../../operator/cluster/plan/action.ts';
import { SPARE_VOTERS_MIN } from '../../operator/observation/group/membership.ts';
import { holds, type Disk } from './raft-group.ts';
import {
  DEFAULT_CLASS,
  type ClaimObject,
  type ClusterObject,
  type PodObject,
  type SetObject,
  type World,
} from './kubernetes.ts';

/** Time that an operator may need to notice that a member is unresponsive. */
const SILENCE_SEEN_MS = 6_000;

/** Actions that discard a disk, or lead to that. */
const NEED_ONE_HISTORY: readonly Action['type'][] = [
  'removePeer',
  'changePeers',
  'joinFresh',
  'quarantineClaim',
  'deleteClaim',
];

/** The state that is checked: either the model's world or a fake one on a real API server. */
export type CheckedWorld = Pick<
  World,
  | 'group'
  | 'disks'
  | 'nowMs'
  | 'stuckAtMs'
  | 'respondedAtMs'
  | 'diskOf'
  | 'isIntact'
  | 'participating'
> & {
  readonly objects: {
    readonly cluster: Pick<ClusterObject, 'spec'> | undefined;
    readonly set: Pick<SetObject, 'replicas' | 'image'> | undefined;
    readonly pods: readonly Pick<PodObject, 'ordinal' | 'image' | 'deleting'>[];
    readonly claims: readonly Pick<
      ClaimObject,
      'ordinal' | 'requestedBytes' | 'capacityBytes' | 'quarantinedAt' | 'storageClass'
    >[];
  };
};

/** Checks that operator actions are safe, and collects the violations. */
export class SafetyChecker {
  readonly #world: CheckedWorld;
  readonly violations: string[] = [];
  /** Whether faults alone have destroyed a majority of the disks. */
  disaster = false;
  /** Whether the group has lost committed entries, and no administrator has accepted that yet. */
  awaitsDecision = false;

  constructor(world: CheckedWorld) {
    this.#world = world;
  }

  /** Checks an action after its preconditions pass and before it takes effect. */
  checkAction(action: Action): void {
    if (this.awaitsDecision && NEED_ONE_HISTORY.includes(action.type))
      this.#report(`${action.type} before an administrator has chosen a history`);
    if ('voters' in action) this.#checkChange(action.voters);
    else this.#checkOther(action);
  }

  #checkOther(action: Action): void {
    switch (action.type) {
      case 'deletePod':
      case 'evictPod':
        return this.#checkStop([action.ordinal], action.type);
      case 'setReplicas':
      case 'createStatefulSet':
        return this.#checkReplicas(action);
      case 'joinFresh':
        return this.#checkDisk(action.ordinal, action.type, action.incarnation);
      case 'growClaim':
        return this.#checkGrowth(action);
      case 'orphanPods':
        return this.#checkOrphans();
      case 'deleteClaim':
        return this.#checkClaim(action.ordinal);
      case 'bootstrap':
        return this.#checkBootstrap();
      default:
        return;
    }
  }

  #checkBootstrap(): void {
    if (this.#world.group.founded.length > 0) this.#report('a second group is bootstrapped');
  }

  /** Checks the invariants of the group. Called after every step. */
  checkInvariants(): void {
    const { group } = this.#world;
    const { committed } = group;
    if (group.founded.length > 1) this.#report('more than one group was bootstrapped');
    if (committed === undefined || this.disaster) return;
    const voters = [...committed.configuration.voters];
    const holders = voters.filter(([, bound]) => {
      const disk = this.#world.diskOf(bound);
      return disk !== undefined && holds(disk.tail, committed);
    });
    if (holders.length < quorumOf(voters.length))
      this.#report('committed entries are not on a majority of the disks');
  }

  /** Returns whether a majority would still have all committed entries after losing `disks`. */
  survivesLossOf(disks: readonly Disk[]): boolean {
    const { committed, founded } = this.#world.group;
    // A newly bootstrapped group exists on only one disk.
    if (committed === undefined) return founded.length === 0;
    const { voters, outgoing } = committed.configuration;
    const planned = this.#world.group.plannedVoters();
    return [voters, outgoing, this.#latestVoters(), ...planned].every((some) => {
      if (some === undefined) return true;
      const holders = [...some.values()].filter((bound) => {
        const disk = this.#world.diskOf(bound);
        if (disk === undefined || disks.includes(disk) || !this.#world.isIntact(bound))
          return false;
        return holds(disk.tail, committed);
      });
      return holders.length >= quorumOf(some.size);
    });
  }

  /** Returns whether faults destroyed a majority of the latest configuration, committed or not. */
  isLost(): boolean {
    const voters = [...this.#latestVoters().values()];
    const intact = voters.filter((bound) => this.#world.isIntact(bound));
    return intact.length < quorumOf(voters.length);
  }

  /** Returns the voters of the latest configuration on any disk. */
  #latestVoters(): ReadonlyMap<number, string> {
    const { group, disks } = this.#world;
    let latest = group.committed?.configuration;
    for (const { tail, lost } of disks) {
      const other = tail?.configuration;
      if (!lost && other !== undefined && other.index > (latest?.index ?? 0)) latest = other;
    }
    return latest?.voters ?? new Map<number, string>();
  }

  #checkStop(ordinals: readonly number[], what: string): void {
    const voters = this.#world.group.voters();
    const { cluster } = this.#world.objects;
    const { nowMs, stuckAtMs } = this.#world;
    const stuck = nowMs - stuckAtMs <= SILENCE_SEEN_MS;
    // A group of three that has temporarily shrunk to two must still remain available.
    const size = Math.max(voters.size, cluster?.spec.replicas ?? 0);
    if (cluster?.spec.hibernate === true || stuck || size < SPARE_VOTERS_MIN) return;
    if (this.#cannotGrow()) return;
    const up = [...voters].filter(([, bound]) => this.#respondedRecently(bound)).map(([at]) => at);
    const running = new Set(this.#world.participating().map(({ ordinal }) => ordinal));
    const left = up.filter((ordinal) => !ordinals.includes(ordinal) || !running.has(ordinal));
    const quorum = quorumOf(voters.size);
    if (up.length >= quorum && left.length < quorum)
      this.#report(`${what} of ${ordinals.join(',')} leaves ${String(left.length)} voters up`);
  }

  /** Returns whether there is one voter and no other pod, so a restart cannot wait for a second. */
  #cannotGrow(): boolean {
    const { group, objects } = this.#world;
    return (
      group.voters().size === 1 && objects.pods.length === 1 && (objects.set?.replicas ?? 0) > 1
    );
  }

  #checkReplicas({ type, replicas }: Action & { readonly replicas: number }): void {
    const { cluster, pods, set } = this.#world.objects;
    if (cluster?.spec.hibernate === true) return;
    const voters = this.#world.group.voters();
    // Ignore pods that a user has already scaled away or deleted.
    const until = set?.replicas ?? Infinity;
    const stopped = pods.filter(
      ({ ordinal, deleting }) => ordinal >= replicas && ordinal < until && !deleting,
    );
    const voting = stopped.filter(({ ordinal }) => voters.has(ordinal));
    if (voting.length > 0)
      this.#report(`${type} ${String(replicas)} terminates pods that are still voters`);
  }

  #checkChange(next: readonly number[]): void {
    const voters = this.#world.group.voters();
    const removed = [...voters].filter(([ordinal]) => !next.includes(ordinal));
    const up = [...voters].filter(
      ([at, bound]) => next.includes(at) && this.#respondedRecently(bound),
    );
    const added = next.filter((ordinal) => !voters.has(ordinal));
    if (up.length + added.length < quorumOf(next.length))
      this.#report(`changePeers to ${next.join(',')} leaves no quorum up`);
    const replicas = this.#world.objects.cluster?.spec.replicas ?? 0;
    if (voters.size > replicas) return;
    for (const [ordinal, bound] of removed) {
      const gone = added.length > 0 && ordinal >= replicas;
      const isGivenUp = this.#world.diskOf(bound)?.conflict === true;
      if (!gone && !isGivenUp && !this.#hasOtherClass(ordinal) && this.#world.isIntact(bound))
        this.#report(`${String(ordinal)} is removed with its disk intact`);
    }
  }

  #hasOtherClass(ordinal: number): boolean {
    const { cluster, claims } = this.#world.objects;
    const desired = cluster?.spec.storage.storageClassName;
    const { storageClass = DEFAULT_CLASS } = claims.find((one) => one.ordinal === ordinal) ?? {};
    return desired !== undefined && storageClass !== desired;
  }

  #checkDisk(ordinal: number, what: string, incarnation: string): void {
    const bound = this.#world.group.voters().get(ordinal);
    const latest = this.#latestVoters().get(ordinal);
    if (bound === incarnation || latest === incarnation)
      this.#report(`${what} of ${String(ordinal)}, whose disk belongs to a voter`);
  }

  #checkClaim(ordinal: number): void {
    const { group } = this.#world;
    if (group.voters().has(ordinal) || this.#latestVoters().has(ordinal))
      this.#report(`deleteClaim of ${String(ordinal)}, which is a voter`);
  }

  #checkGrowth({ ordinal, size }: Extract<Action, { readonly type: 'growClaim' }>): void {
    const { claims } = this.#world.objects;
    const claim = claims.find((one) => one.ordinal === ordinal);
    if (claim !== undefined && quantityBytes(size) < claim.requestedBytes)
      this.#report(`growClaim makes the volume of ${String(ordinal)} smaller`);
    const others = claims.filter(
      (one) => one.ordinal !== ordinal && one.capacityBytes < one.requestedBytes,
    );
    const pods = others.filter(({ ordinal: at, quarantinedAt }) => {
      return quarantinedAt === undefined && this.#world.group.voters().has(at);
    });
    if (pods.length > 0) this.#report('growClaim while another volume is still growing');
  }

  /**
   * While the StatefulSet is absent no pod is replaced, and the new one uses the spec's template.
   */
  #checkOrphans(): void {
    const { set, pods, cluster, claims } = this.#world.objects;
    const voters = [...this.#world.group.voters()];
    if (voters.some(([, bound]) => !this.#respondedRecently(bound)))
      this.#report('the StatefulSet is recreated while a voter is missing');
    if (set?.image !== cluster?.spec.version || pods.some(({ image }) => image !== set?.image))
      this.#report('the StatefulSet is recreated during a rolling update');
    const size = quantityBytes(cluster?.spec.storage.size ?? '');
    const used = claims.filter(({ ordinal }) => voters.some(([at]) => at === ordinal));
    if (used.some(({ capacityBytes }) => capacityBytes < size))
      this.#report('the StatefulSet is recreated before the volumes have grown');
  }

  #respondedRecently(incarnation: string): boolean {
    const { respondedAtMs, nowMs } = this.#world;
    return nowMs - (respondedAtMs.get(incarnation) ?? -Infinity) <= SILENCE_SEEN_MS;
  }

  #report(text: string): void {
    if (!this.violations.includes(text)) this.violations.push(text);
  }
}
