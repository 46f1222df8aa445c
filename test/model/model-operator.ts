import { quantityBytes } from '../../operator/api/fields/quantity.ts';
import type { Action, Plan, RestoreAction } from '../../operator/cluster/plan/action.ts';
import { stopsPods } from '../../operator/cluster/plan/new-pods.ts';
import { withPostponedHibernation } from '../../operator/observation/pods/deleted-claims.ts';
import { FactMemory, observedFacts } from '../../operator/observation/evidence.ts';
import type {
  ClaimView,
  GroupView,
  MemberReport,
  Observed,
  PodView,
  ProblemView,
} from '../../operator/observation/observed.ts';
import { podView } from '../../operator/observation/kubernetes-view.ts';
import {
  isTemplatePending,
  missingPods,
  outdatedPods,
} from '../../operator/observation/template/template-state.ts';
import { openMinAvailable } from '../../operator/resources/protection.ts';
import { BackOff } from '../../operator/reconciler/back-off.ts';
import { statusOf } from '../../operator/cluster/status/status.ts';
import { contradictionIn } from '../support/operator/contradictions.ts';
import type { SafetyChecker } from './safety-checker.ts';
import { DEFAULT_CLASS, hashOf, type Objects, type PodObject, type World } from './kubernetes.ts';
import { Rejected, wipe, type Server } from './raft-group.ts';
import { realPod } from './real-pod.ts';
import { newClaimSize } from '../../operator/observation/pods/claim-state.ts';
import { diagnose } from '../../operator/cluster/diagnose/diagnose.ts';
import type { Finding } from '../../operator/cluster/diagnose/finding.ts';
import { knownStall as stallOf } from '../../operator/cluster/status/conditions.ts';

/** Thrown to simulate the termination of the operator's process. */
export class Killed extends Error {
  override readonly name = 'Killed';
}

/** An object changed after the reconciliation observed it, as in execute.ts. */
class Stale extends Error {
  override readonly name = 'Stale';
}

export type ModelOperatorOptions = {
  readonly world: World;
  readonly checker: SafetyChecker;
  readonly name: string;
  readonly plan: (observed: Observed, problems: readonly Finding[]) => Plan;
  /** Called after each external side effect. May throw Killed. */
  readonly called: (what: string) => void;
  readonly trace: (line: string) => void;
};

type ActionOf<T extends Action['type']> = Extract<Action, { readonly type: T }>;

const SERVER_ACTIONS = [
  'bootstrap',
  'joinFresh',
  'claimFence',
  'addPeer',
  'removePeer',
  'changePeers',
  'transferLeader',
] as const;
const POD_ACTIONS = ['evictPod', 'deletePod'] as const;
const CLAIM_ACTIONS = ['quarantineClaim', 'releaseClaim', 'deleteClaim', 'growClaim'] as const;
const RESTORE_ACTIONS = [
  'createClaim',
  'startRestoreJob',
  'deleteRestoreJob',
  'recordRestore',
  'takeClaim',
] as const;

type ServerAction = (typeof SERVER_ACTIONS)[number];
type PodAction = (typeof POD_ACTIONS)[number];
type ClaimAction = (typeof CLAIM_ACTIONS)[number];

/** Delay before retrying a rejected volume expansion. Shorter than in the real reconciler. */
const GROW_RETRY_MS = 20_000;
const CONTACT_MAX_MS = 3_000;
const LAG_MAX_ENTRIES = 10;
/** Probability that a call succeeds but its response is lost. */
const LOST_RESPONSE_CHANCE = 0.05;

/**
 * Models the loop of reconcile.ts and execute.ts around the real planner, status, fact memory and back-off.
 */
export class ModelOperator {
  readonly #options: ModelOperatorOptions;
  #facts = new FactMemory();
  #backOff = new BackOff();
  /** While the operator backs off, it waits until this time, or until the version changes. */
  #pause = { untilMs: 0, version: '' };
  #fence: number | undefined;
  #instance: string;
  #cache: Objects;
  #growthRejectedUntilMs = -Infinity;
  #clusterUid: string | undefined;
  /** Caches the JSON text of the last compared status. */
  #lastStatus: { readonly status: Observed['status']; readonly text: string } | undefined;
  /** Pods that only this operator cannot reach. */
  readonly unreachablePods = new Set<string>();
  last: (Plan & { readonly stalled: ReturnType<typeof stallOf> }) | undefined;
  #problems: readonly Finding[] = [];

  constructor(options: ModelOperatorOptions) {
    this.#options = options;
    this.#instance = options.world.name(options.name);
    this.#cache = options.world.objects;
  }

  restart(): void {
    this.#forget();
    this.#cache = this.#options.world.objects;
  }

  #forget(): void {
    this.#facts = new FactMemory();
    this.#backOff = new BackOff();
    this.#pause = { untilMs: 0, version: '' };
    this.#fence = undefined;
    this.#growthRejectedUntilMs = -Infinity;
    this.#instance = this.#options.world.name(this.#options.name);
  }

  /** Refreshes the cache for some kinds of objects. The other kinds stay stale. */
  refreshCache(kinds: readonly (keyof Objects)[]): void {
    const { objects } = this.#options.world;
    const news = Object.fromEntries(kinds.map((kind) => [kind, objects[kind]]));
    this.#cache = { ...this.#cache, ...news };
  }

  /**
   * Runs one reconciliation.
   * @throws Killed
   */
  reconcile(): void {
    const { cluster } = this.#cache;
    const { plan, world } = this.#options;
    if (cluster === undefined) return this.#forget();
    if (cluster.uid !== this.#clusterUid) this.#forget();
    this.#clusterUid = cluster.uid;
    const { nowMs } = world;
    const hasRunningServer = this.#cache.pods.some(({ running }) => running);
    const version = hasRunningServer ? '' : this.#version();
    if (nowMs < this.#pause.untilMs && version === this.#pause.version) return;
    const observation = this.#diagnose(withPostponedHibernation(this.#observe(cluster)));
    const observed = {
      ...observation,
      facts: this.#facts.record(observedFacts(observation), nowMs, this.#backOff.pauseMs),
    };
    const problems = diagnose(observed);
    const next = plan(observed, problems);
    this.#problems = problems;
    this.last = { ...next, stalled: stallOf(observed, next, problems) };
    this.#backOff.delayMs(observed, next, { version, hasRunningServer, nowMs });
    this.#pause = { untilMs: nowMs + this.#backOff.pauseMs, version };
    this.#act(observed, next);
  }

  #act(observed: Observed, next: Plan): void {
    const { trace, name } = this.#options;
    try {
      if (!observed.deleting && !observed.spec.paused) this.#mark(observed);
      if (next.action !== undefined) this.#execute(next.action, observed);
      this.#updateStatus(observed, next);
    } catch (error) {
      if (error instanceof Killed) throw error;
      if (!(error instanceof Stale) && !(error instanceof Rejected)) throw error;
      this.#pause = { ...this.#pause, untilMs: 0 };
      trace(`  ${name}: ${error.name}: ${error.message}`);
      if (error instanceof Rejected) this.#tryUpdateStatus(observed, next);
    }
  }

  /** Describes the objects whose changes make the real operator reconcile. Nodes are not among them. */
  #version(): string {
    const { cluster, set, pods, claims } = this.#cache;
    const claimStates = claims.map(({ disk, ...claim }) => [claim, disk === undefined]);
    const { generation, adoptClusterId, acceptHistory } = cluster ?? {};
    return JSON.stringify([generation, adoptClusterId, acceptHistory, set, pods, claimStates]);
  }

  /** Adds the results of dry runs, as in pod-diagnosis.ts. */
  #diagnose(observed: Omit<Observed, 'facts'>): Omit<Observed, 'facts'> {
    const { world } = this.#options;
    if (observed.spec.hibernate) return observed;
    const desired = world.dryRun(observed.spec.version ?? '');
    const isRejected = isTemplatePending(observed) && desired?.cause === 'template';
    const templateRejection = isRejected ? desired.message : undefined;
    return { ...observed, templateRejection, podRejection: this.#podRejection(observed) };
  }

  #podRejection(observed: Omit<Observed, 'facts'>): Observed['podRejection'] {
    if (observed.statefulSet?.updateRevision === undefined) return undefined;
    const rejection = this.#options.world.dryRun(this.#cache.set?.image ?? '');
    const blocksRoll = rejection?.cause === 'template' && outdatedPods(observed).length > 0;
    return blocksRoll || missingPods(observed).length > 0 ? rejection : undefined;
  }

  #observe(cluster: NonNullable<Objects['cluster']>): Omit<Observed, 'facts'> {
    const { world } = this.#options;
    const { set, pods, claims } = this.#cache;
    const reachable = world.reachable().filter(({ podUid }) => !this.unreachablePods.has(podUid));
    const servers = new Map(reachable.map((server) => [server.podUid, server]));
    const responding = pods.flatMap(({ uid, running }) => (running && servers.get(uid)) || []);
    const leaders = responding.filter(({ leads }) => leads);
    leaders.sort((a, b) => b.disk.term - a.disk.term);
    const [leader] = leaders;
    const confirmed =
      leader !== undefined && world.group.isConfirmed(leader, world.participating());
    const current = set !== undefined && set.observedGeneration >= set.generation;
    return {
      namespace: 'ns',
      name: 'c',
      generation: cluster.generation,
      deleting: false,
      spec: cluster.spec,
      status: cluster.status,
      adoptClusterId: cluster.adoptClusterId,
      acceptHistory: cluster.acceptHistory,
      templateHash: hashOf(cluster.spec.version ?? ''),
      statefulSet: set && {
        uid: set.uid,
        replicas: set.replicas,
        templateHash: set.templateHash,
        claimSize: set.claimSize,
        storageClass: set.storageClass,
        updateRevision: current ? set.updateRevision : undefined,
        deleting: false,
      },
      pods: pods.flatMap((pod) => {
        const server = responding.find(({ podUid }) => podUid === pod.uid);
        const view = podView('c', realPod(pod), new Date(0));
        if (view === undefined) return [];
        const report = server && reportOf(server);
        const corruption = this.#corruptionOf(pod);
        const problem = view.problem ?? corruption?.reason;
        const callFailure = pod.running && server === undefined ? 'no response' : undefined;
        const state = { report, corruption, problem, callFailure, detected: problemsOf(server) };
        return { ...view, ...state, hasPortableVolume: !world.nodeBound };
      }),
      claims: claims.map((claim) => this.#claimView(claim)),
      group: confirmed ? groupOf(leader, world.nowMs) : undefined,
      fence: this.#fence,
      expansionRejection: this.#growthRejection(),
      monitored: undefined,
      now: world.now(),
    };
  }

  #corruptionOf(pod: PodObject): PodView['corruption'] {
    const disk = this.unreachablePods.has(pod.uid)
      ? undefined
      : this.#options.world.inspectedBy(pod);
    if (disk === undefined) return undefined;
    const { incarnation, lineage, knownCommit: committedIndex } = disk;
    return { incarnation, lineage, committedIndex, reason: 'a bit flipped' };
  }

  #claimView({ disk, ...claim }: Objects['claims'][number]): ClaimView {
    const { ordinal, uid, deleting, clusterId, quarantinedAt } = claim;
    const lost = disk?.node !== undefined && !this.#cache.nodes.includes(disk.node);
    const bound = disk !== undefined;
    const { requestedBytes, capacityBytes } = claim;
    const sizes = { requestedBytes, capacityBytes, growth: undefined };
    const { storageClass = DEFAULT_CLASS } = claim;
    const request = { blank: !bound, storageClass, namedClass: claim.storageClass };
    return { ordinal, uid, bound, deleting, clusterId, quarantinedAt, lost, ...sizes, ...request };
  }

  /** Marks each claim with the ID of the cluster whose data it holds, as in maintain.ts. */
  #mark({ group, claims }: Observed): void {
    const clusterId = group?.clusterId;
    for (const { uid, clusterId: recorded, deleting } of claims) {
      if (deleting || recorded !== undefined || clusterId === undefined) continue;
      this.#options.world.patchClaim(uid, { clusterId });
      this.#options.called('mark claim');
    }
  }

  #execute(action: Action, observed: Observed): void {
    const { world, checker, trace, name } = this.#options;
    const { cluster, set } = world.objects;
    const cached = this.#cache;
    if (!isSame(cluster, cached.cluster) || !isSame(set, cached.set)) throw new Stale(action.type);
    const needsClaims = action.type === 'growClaim' || stopsPods(action, observed);
    if (needsClaims && !this.#knowsClaims()) throw new Stale('a claim has changed');
    const isOther = isOneOf(POD_ACTIONS, action) && world.pod(action.ordinal)?.uid !== action.uid;
    if (isOther) throw new Stale('the pod was replaced');
    if (isBoundMeanwhile(action, world)) throw new Stale('the claim was bound');
    trace(`  ${name}: ${describe(action)}`);
    checker.checkAction(action);
    this.#apply(action, observed);
    this.#options.called(action.type);
    this.#loseResponse();
  }

  #knowsClaims(): boolean {
    const live = this.#options.world.objects.claims;
    return this.#cache.claims.every(({ uid, requestedBytes, deleting }) =>
      live.some(
        (claim) =>
          claim.uid === uid &&
          claim.requestedBytes === requestedBytes &&
          claim.deleting === deleting,
      ),
    );
  }

  /** Occasionally reports a failure for a call that succeeded. */
  #loseResponse(): void {
    if (this.#options.world.random.chance(LOST_RESPONSE_CHANCE))
      throw new Rejected('the call timed out');
  }

  #apply(action: Action, observed: Observed): void {
    if (isOneOf(SERVER_ACTIONS, action)) return this.#callServer(action, observed);
    if (isOneOf(POD_ACTIONS, action)) return this.#terminatePod(action);
    if (isOneOf(CLAIM_ACTIONS, action)) return this.#changeClaim(action, observed.now);
    if (action.type === 'orphanPods') return this.#orphanPods(action);
    if (isOneOf(RESTORE_ACTIONS, action))
      throw new Error(`${action.type} was planned without restoreFrom`);
    return this.#changeSet(action, observed);
  }

  #growthRejection(): string | undefined {
    return this.#options.world.nowMs < this.#growthRejectedUntilMs
      ? 'expansion is not allowed'
      : undefined;
  }

  #orphanPods({ uid }: ActionOf<'orphanPods'>): void {
    const { world } = this.#options;
    if (world.objects.set?.uid !== uid) throw new Stale('the StatefulSet was replaced');
    world.objects = { ...world.objects, set: undefined };
  }

  #changeClaim(action: ActionOf<ClaimAction>, now: string): void {
    const { type, ordinal, uid } = action;
    const { world } = this.#options;
    if (world.claim(ordinal)?.uid !== uid) throw new Stale('the claim was replaced');
    if (type === 'growClaim') {
      if (world.volumesMayGrow)
        return world.patchClaim(uid, { requestedBytes: quantityBytes(action.size) });
      this.#growthRejectedUntilMs = world.nowMs + GROW_RETRY_MS;
      throw new Rejected('403: expansion is not allowed');
    }
    const quarantinedAt = type === 'quarantineClaim' ? now : undefined;
    world.patchClaim(uid, type === 'deleteClaim' ? { deleting: true } : { quarantinedAt });
  }

  #changeSet(
    action: Exclude<
      Action,
      ActionOf<ServerAction | PodAction | ClaimAction | 'orphanPods'> | RestoreAction
    >,
    observed: Observed,
  ): void {
    const { spec, status } = observed;
    const { world } = this.#options;
    const image = spec.version ?? '';
    switch (action.type) {
      case 'recordClusterId': {
        const clusterID = action.clusterId ?? world.name('id');
        return world.patchCluster({ status: { ...status, clusterID } });
      }
      case 'createStatefulSet':
        if (world.objects.set !== undefined) throw new Stale('the StatefulSet already exists');
        return world.createSet({
          replicas: action.replicas,
          image,
          claimSize: newClaimSize(observed),
        });
      case 'setReplicas':
        return world.patchSet({ replicas: action.replicas });
      case 'applyTemplate':
        return world.patchSet({ image, templateHash: hashOf(image) });
      case 'rollBack': {
        const { failedTemplate, revision, reason: failedTemplateReason } = action;
        if (failedTemplate !== undefined) {
          world.patchCluster({ status: { ...status, failedTemplate, failedTemplateReason } });
          this.#options.called('record failed template');
        }
        const kept = world.revisions.get(revision);
        if (kept === undefined) throw new Rejected(`${revision} does not exist any more`);
        return world.patchSet({
          image: kept,
          templateHash:
            failedTemplate === undefined ? observed.templateHash : `rolled-back-to-${revision}`,
        });
      }
    }
  }

  #callServer(action: ActionOf<ServerAction>, observed: Observed): void {
    const { world } = this.#options;
    const { group, nowMs } = world;
    switch (action.type) {
      case 'bootstrap':
        return group.bootstrap(this.#server(0), action.clusterId, nowMs);
      case 'joinFresh':
        return this.#joinFresh(action);
      case 'claimFence': {
        const operationId = `claim-${this.#instance}-${String(action.fence)}`;
        group.claim(this.#server(observed.group?.leader), { ...action, operationId });
        this.#loseResponse();
        this.#fence = action.fence;
        return;
      }
      case 'addPeer':
      case 'removePeer':
      case 'changePeers': {
        const { voters, configurationIndex, fence } = action;
        const operationId = `${String(configurationIndex)}:${voters.join(',')}`;
        const leader = this.#server(observed.group?.leader);
        const guard = { fence, configurationIndex, operationId };
        return group.changePeers(leader, voters, guard, nowMs);
      }
      case 'transferLeader':
        return group.transfer(
          this.#server(observed.group?.leader),
          action.to,
          world.participating(),
        );
    }
  }

  #joinFresh({ ordinal, incarnation, discardHistory }: ActionOf<'joinFresh'>): void {
    const { world } = this.#options;
    const pod = this.#cache.pods.find((one) => one.ordinal === ordinal);
    const corrupt = pod && world.inspectedBy(pod);
    if (corrupt?.incarnation === incarnation) return wipe(corrupt);
    const server = this.#server(ordinal);
    if (server.disk.conflict === true && discardHistory !== true)
      throw new Rejected('this disk may hold the only copy');
    world.group.joinFresh(server, incarnation, world.nowMs);
    world.group.stop(server.podUid);
  }

  #terminatePod({ type, uid }: ActionOf<PodAction>): void {
    const { world } = this.#options;
    if (type === 'evictPod' && (world.random.chance(0.1) || !mayEvict(world)))
      throw new Rejected('429: disruption budget');
    world.patchPod(uid, { deleting: true });
  }

  /** Returns the server of the cached pod with this ordinal. */
  #server(ordinal: number | undefined): Server {
    const pod = this.#cache.pods.find((one) => one.ordinal === ordinal);
    const server = this.#options.world.reachable().find(({ podUid }) => podUid === pod?.uid);
    if (server === undefined) throw new Stale('the server has no address any more');
    return server;
  }

  #updateStatus(observed: Observed, next: Plan): void {
    const { world } = this.#options;
    const { cluster } = world.objects;
    const computed = statusOf(observed, next, this.#problems);
    const conditions = computed.conditions.map((one) => ({
      ...one,
      lastTransitionTime: '',
    }));
    const version = observed.spec.version ?? '';
    const status = { ...computed, version, conditions };
    const text = JSON.stringify(status);
    if (text === this.#textOf(observed.status)) return;
    const known = this.#cache.cluster;
    const same = cluster?.uid === known?.uid && cluster?.resourceVersion === known?.resourceVersion;
    if (!same) throw new Stale('status');
    const contradiction = contradictionIn(status);
    if (contradiction !== undefined) this.#options.checker.violations.push(contradiction);
    world.patchCluster({ status });
    this.#options.called('status');
  }

  #textOf(status: Observed['status']): string {
    if (this.#lastStatus?.status !== status)
      this.#lastStatus = { status, text: JSON.stringify(status) };
    return this.#lastStatus.text;
  }

  #tryUpdateStatus(observed: Observed, next: Plan): void {
    try {
      this.#updateStatus(observed, next);
    } catch (error) {
      if (!(error instanceof Stale)) throw error;
    }
  }
}

/** Returns whether the disruption budget allows an eviction, as the eviction API computes it. */
function mayEvict({ objects, group }: World): boolean {
  const voters = group.voters();
  const sizes = { voters: voters.size, replicas: objects.cluster?.spec.replicas ?? 0 };
  const healthy = objects.pods.filter((pod) => pod.ready && !pod.deleting);
  const counted = healthy.filter(({ ordinal }) => voters.has(ordinal));
  return counted.length > openMinAvailable(sizes);
}

function isBoundMeanwhile(action: Action, world: World): boolean {
  if (action.type !== 'deleteClaim' || action.ifBlank !== true) return false;
  return world.claim(action.ordinal)?.disk !== undefined;
}

function isOneOf<T extends Action['type']>(
  types: readonly T[],
  action: Action,
): action is ActionOf<T> {
  return types.some((type) => type === action.type);
}

type Versioned = { readonly uid: string; readonly resourceVersion: number };

function isSame(live: Versioned | undefined, cached: Versioned | undefined): boolean {
  return live?.uid === cached?.uid && live?.resourceVersion === cached?.resourceVersion;
}

function problemsOf(server: Server | undefined): readonly ProblemView[] {
  if (server?.disk.conflict !== true) return [];
  return [{ kind: 'HistoryConflict', message: 'the leader lacks committed entries', active: true }];
}

function reportOf({ disk }: Server): MemberReport {
  const { incarnation, clusterId, lineage, joined, tail, knownCommit } = disk;
  return {
    incarnation,
    clusterId,
    lineage,
    joined,
    lastIndex: tail?.index ?? 0,
    committedIndex: knownCommit,
    configurationIndex: tail?.configuration.index ?? 0,
    voters: [
      ...new Set([
        ...(tail?.configuration.voters.keys() ?? []),
        ...(tail?.configuration.outgoing?.keys() ?? []),
      ]),
    ],
    version: '',
  };
}

/** Returns the leader's view of the group, as in group-view.ts. */
function groupOf(
  { disk, ordinal, contacts, change }: Server,
  nowMs: number,
): GroupView | undefined {
  const { tail, knownCommit, clusterId, lineage, term } = disk;
  if (tail === undefined) return undefined;
  const { configuration } = tail;
  let committed = configuration;
  for (let at = tail.parent; at !== undefined && committed.index > knownCommit; at = at.parent) {
    committed = at.configuration;
  }
  const voters = [...configuration.voters].map(([at, bound]) => {
    const contact = contacts.get(at);
    const own = at === ordinal;
    const incarnation = own ? disk.incarnation : bound || (contact?.incarnation ?? '');
    const matchIndex = own ? tail.index : (contact?.matchIndex ?? 0);
    const responds = contact !== undefined && nowMs - contact.atMs <= CONTACT_MAX_MS;
    const close = knownCommit - matchIndex <= LAG_MAX_ENTRIES;
    return { ordinal: at, incarnation, matchIndex, participating: own || (responds && close) };
  });
  return {
    clusterId,
    lineage,
    term,
    leader: ordinal,
    commitIndex: knownCommit,
    voters,
    configurationIndex: committed.index,
    stable: committed === configuration && configuration.outgoing === undefined,
    fence: configuration.fence,
    learners: (change?.added ?? []).flatMap((at) => {
      const contact = contacts.get(at);
      if (contact === undefined) return [];
      const { incarnation, atMs } = contact;
      return [{ incarnation, responsive: nowMs - atMs <= CONTACT_MAX_MS }];
    }),
  };
}

function describe(action: Action): string {
  const { type, ...rest } = action;
  return `${type} ${JSON.stringify(rest)}`;
}

/** Formats the objects of a world as one trace line. */
export function summary({ objects, group, nowMs }: World): string {
  const { cluster, set, pods, claims } = objects;
  const podText = pods.map(
    ({ ordinal, uid, revision, running, ready, deleting, node }) =>
      `${String(ordinal)}=${uid}/${revision}@${node ?? '-'}${running ? 'r' : ''}${ready ? 'R' : ''}${deleting ? 'D' : ''}${group.get(uid)?.leads === true ? 'L' : ''}`,
  );
  const claimText = claims.map(
    ({ ordinal, deleting, quarantinedAt, disk }) =>
      `${String(ordinal)}:${disk?.incarnation ?? '-'}@${disk?.node ?? ''}${deleting ? 'D' : ''}${quarantinedAt === undefined ? '' : 'Q'}`,
  );
  const voters = [...group.voters()].map(([at, bound]) => `${String(at)}/${bound}`);
  const sets = set && `${String(set.replicas)} ${set.image} ${set.updateRevision ?? '?'}`;
  const { replicas = 0, version = '', hibernate = false } = cluster?.spec ?? {};
  return `${String(nowMs / 1_000)}s spec ${String(replicas)} ${version}${hibernate ? ' hibernate' : ''} | set ${sets ?? 'none'} | ${podText.join(' ')} | claims ${claimText.join(' ')} | voters ${voters.join(' ')}`;
}
