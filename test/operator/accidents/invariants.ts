import type { V1Service } from '@kubernetes/client-node';
import { z } from 'zod';
import { ATOMIC_CLUSTER_RECOVERY } from '../../../operator/api/atomic-cluster-recovery.ts';
import { ANNOTATIONS } from '../../../operator/api/names.ts';
import type { Resource } from '../../../operator/controller/kubernetes-object.ts';
import {
  isReady,
  type StatefulSetObject,
} from '../../../operator/observation/kubernetes-objects.ts';
import { PODS, SERVICES, STATEFUL_SETS } from '../../../operator/resources/resource-types.ts';
import type { FakeRequest } from '../../support/kubernetes/fake-api-server.ts';
import { contradictionIn } from '../../support/operator/contradictions.ts';
import { keepsQuorum, tryEvictions } from './evictions.ts';
import { CLUSTER, type Member, type World } from './world.ts';

/** `fencing` is the converse of `serving`. `healing` fails if the cluster does not get well. */
export type Invariant =
  | 'serving'
  | 'fencing'
  | 'lastCopy'
  | 'eviction'
  | 'needlessRecovery'
  | 'conditions'
  | 'healing';

/** How long an operator that nothing hinders may take to react, in seconds. */
const REACTION_S = 45;

const READS = ['get', 'list', 'watch'];

const dryRun = z.object({ dryRun: z.literal(true) });
const scaling = z.object({ spec: z.object({ replicas: z.number() }) });

/** Checks the world after every second, and each request of the operator before it takes effect. */
export class Invariants {
  /** The first violation of each invariant. */
  readonly violations = new Map<Invariant, string>();
  readonly #world: World;
  /** The UIDs of the pods that have been endpoints in the active lineage. */
  readonly #served = new Set<string | undefined>();
  /** For how long the operator could have labelled each ready pod, by UID. */
  readonly #labellingS = new Map<string | undefined, number>();
  /** The UIDs of the claims that a scale-down had quarantined before the last recovery. */
  #retired = new Set<string | undefined>();
  /** For how much longer the operator must see that no claim holds a replaced lineage. */
  #fencingS = 0;

  constructor(world: World) {
    this.#world = world;
    world.afterSecond = () => {
      this.#checkEndpoints();
      this.#tryEvictions();
    };
    world.kubernetes.members.aroundChange = (change) => {
      this.#tryEvictions();
      const hadQuorum = keepsQuorum(world);
      change();
      if (hadQuorum && !keepsQuorum(world))
        this.fail('eviction', 'a change of the voters relies on a pod that is gone');
      this.#tryEvictions();
    };
    // Its own check would fail the test without naming the seed.
    world.kubernetes.checksConditions = false;
    world.kubernetes.afterRequest = ({ subresource }) => {
      const { status = {} } = world.kubernetes.cluster(0) ?? {};
      const contradiction = subresource === 'status' ? contradictionIn(status) : undefined;
      if (contradiction !== undefined) this.fail('conditions', contradiction);
    };
    world.kubernetes.beforeRequest = (request) => {
      if (!READS.includes(request.verb)) this.#tryEvictions();
      this.#checkPodStop(request);
      this.#checkScaling(request);
      this.#checkRecovery(request);
    };
  }

  fail(invariant: Invariant, text: string): void {
    if (this.violations.has(invariant)) return;
    this.violations.set(invariant, text);
    this.#world.note(`VIOLATION of ${invariant}: ${text}`);
  }

  #tryEvictions(): void {
    tryEvictions(this.#world, (text) => {
      this.fail('eviction', text);
    });
  }

  #checkEndpoints(): void {
    const world = this.#world;
    const { group, holders } = world.active();
    const { selector } = world.api.peek<Resource<V1Service>>(SERVICES, CLUSTER)?.spec ?? {};
    const isEndpoint = ({ pod }: Member): boolean =>
      isReady(pod) &&
      selector !== undefined &&
      Object.entries(selector).every(([key, value]) => pod?.metadata.labels?.[key] === value);
    const replaced = world
      .members()
      .filter(({ disk }) => disk.group !== undefined && disk.group.lineage !== group?.lineage);
    for (const { name } of replaced.filter(isEndpoint)) {
      this.fail('fencing', `${name} is an endpoint, but its lineage was replaced`);
    }
    this.#countExceptions(replaced);
    // Every ready pod has a leader and must be an endpoint, which is more than a single one.
    for (const member of holders.filter(({ pod }) => isReady(pod))) {
      const { uid, labels } = member.pod?.metadata ?? {};
      const isExcused = this.#mayStayOut(uid);
      if (isEndpoint(member)) this.#served.add(uid);
      else if (!isExcused) {
        const values = `selector ${JSON.stringify(selector)}, labels ${JSON.stringify(labels)}`;
        this.fail('serving', `${member.name} has a leader, but is no endpoint: ${values}`);
      }
    }
  }

  /** Must be called once a second for each ready pod. */
  #mayStayOut(uid: string | undefined): boolean {
    const { isAttended, isRecovering, isServiceEdited } = this.#world;
    const labellingS = isAttended ? (this.#labellingS.get(uid) ?? 0) + 1 : 0;
    this.#labellingS.set(uid, labellingS);
    const awaitsLabel = this.#fencingS > 0 && !this.#served.has(uid) && labellingS < REACTION_S;
    return isRecovering || isServiceEdited || awaitsLabel;
  }

  /** Tracks the two reasons for which a ready pod may be no endpoint: an edit, and fencing. */
  #countExceptions(replaced: readonly Member[]): void {
    const world = this.#world;
    world.undoingS = world.isOperatorRunning ? world.undoingS + 1 : 0;
    if (world.undoingS >= REACTION_S) world.isServiceEdited = false;
    if (world.isRecovering) {
      const claims = world.members().map(({ claim }) => claim.metadata);
      const quarantined = claims.filter((one) => one.annotations?.[ANNOTATIONS.quarantinedAt]);
      this.#retired = new Set(quarantined.map(({ uid }) => uid));
      this.#served.clear();
      this.#labellingS.clear();
    }
    const isHeld = replaced.some(({ claim }) => !this.#retired.has(claim.metadata.uid));
    const seesAll =
      world.isAttended &&
      world.kubernetes.members.silent.size === 0 &&
      world.hasQuorum(world.participates);
    if (world.isRecovering || isHeld) this.#fencingS = REACTION_S;
    else if (this.#fencingS > 0) this.#fencingS = seesAll ? this.#fencingS - 1 : REACTION_S;
  }

  #checkPodStop({ verb, type, key, body }: FakeRequest): void {
    const world = this.#world;
    if (type.plural !== PODS.plural || !['delete', 'evict'].includes(verb)) return;
    if (dryRun.safeParse(body).success) return;
    const isVoter = world.active().holders.some(({ name }) => name === key?.name);
    // A non-voter must leave its deleted claim before it can join.
    if (!isVoter && world.hasQuorum(world.participates)) return;
    this.#checkCopies(world.members().filter(({ name }) => name === key?.name));
  }

  #checkScaling({ type, body }: FakeRequest): void {
    const world = this.#world;
    const replicas = scaling.safeParse(body).data?.spec.replicas;
    if (type.plural !== STATEFUL_SETS.plural || replicas === undefined) return;
    const stopped = world.members().filter(({ pod, ordinal }) => pod && ordinal >= replicas);
    const { spec } = world.api.peek<StatefulSetObject>(STATEFUL_SETS, CLUSTER) ?? {};
    if (stopped.length > 0 && spec?.persistentVolumeClaimRetentionPolicy?.whenScaled === 'Delete') {
      this.fail('lastCopy', `scaling to ${String(replicas)} deletes claims, by an edited policy`);
    }
    this.#checkCopies(stopped);
  }

  #checkCopies(stopped: readonly Member[]): void {
    const world = this.#world;
    if (world.isRecovering || world.hasQuorum(({ isClaimDeleted }) => !isClaimDeleted)) return;
    for (const { name, disk, isClaimDeleted } of stopped) {
      if (!isClaimDeleted || disk.group === undefined) continue;
      this.fail('lastCopy', `${name} is stopped on a deleted claim, and no quorum of claims stays`);
    }
  }

  #checkRecovery({ verb, type }: FakeRequest): void {
    if (verb !== 'create' || type.plural !== ATOMIC_CLUSTER_RECOVERY.plural) return;
    if (!this.#world.hasQuorum(({ pod }) => isReady(pod))) return;
    this.fail('needlessRecovery', 'a recovery is created while a majority of the voters is ready');
  }
}
