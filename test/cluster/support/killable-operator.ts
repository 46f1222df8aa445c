import { Registry } from '@prometheus-io/client';
import type { ReplicaGuard } from '../../../client/admin/index.ts';
import { assembleOperator } from '../../../operator/atomic-operator.ts';
import type { Action } from '../../../operator/cluster/plan/action.ts';
import type { Replica } from '../../../operator/observation/group/replicas.ts';
import type { KubernetesApi, WatchEvent } from '../../../operator/controller/api-client.ts';
import { EVENTS } from '../../../operator/controller/event-recorder.ts';
import type { ObjectKey, ResourceType } from '../../../operator/controller/kubernetes-object.ts';
import type { ControllerMetrics } from '../../../operator/controller/metrics.ts';
import { ordinalOf, ordinalOfPeer, type ClusterName } from '../../../operator/api/names.ts';
import { CLAIMS, JOBS, PODS, STATEFUL_SETS } from '../../../operator/resources/resource-types.ts';
import type { Logger } from '../../../common/logging/logger.ts';
import { SafetyChecker } from '../../model/safety-checker.ts';
import { Rejected, type Guard, type Server } from '../../model/raft-group.ts';
import { noResets } from '../../support/operator/no-resets.ts';
import { rejection, type FakeServerProcesses } from './fake-server-processes.ts';
import type { AcceleratedTime } from './accelerated-time.ts';

export type KillableOperatorOptions = {
  readonly api: KubernetesApi;
  readonly world: FakeServerProcesses;
  readonly cluster: ClusterName;
  readonly time: AcceleratedTime;
  readonly metrics: ControllerMetrics;
  readonly logger: Logger;
  /** Called after each call that took effect. Returning true kills the operator at that point. */
  readonly onCall: (call: string) => boolean;
};

/**
 * A call as an action for the invariant checker, or undefined if it cannot violate an invariant.
 */
type CheckedAction = Action | undefined;

/**
 * The real operator, which can be killed at any of its calls. The call takes effect but never
 * returns, and no later call has an effect, as if the process had been killed.
 *
 * Reads, rejected calls and Events are not kill points. They change nothing that an operator reads,
 * so a kill there is equivalent to a kill after the previous call.
 */
export class KillableOperator {
  readonly #options: KillableOperatorOptions;
  readonly #killed = new AbortController();

  constructor(options: KillableOperatorOptions) {
    this.#options = options;
    const { time, metrics, logger, cluster } = options;
    const { manager } = assembleOperator(
      {
        namespace: [cluster.namespace],
        image: { repository: 'registry.example/atomicraft', tag: 'v1' },
        leaderElect: false,
        leaseNamespace: '',
        leaseName: '',
        podName: 'operator',
        healthPort: 0,
        workers: 1,
        maxConcurrentRolls: 1,
        approvalsGuardedElsewhere: false,
        logLevel: 'info',
        logFormat: 'human',
      },
      {
        api: this.#api(),
        connect: (address) => this.#replica(address.replace(/:\d+$/, '')),
        // Each operator gets a new metrics registry, because a collector can be registered only
        // once.
        clock: time.clock(this.#killed.signal),
        logger,
        metrics: { ...metrics, registry: new Registry() },
      },
    );
    void manager.run(this.#killed.signal);
  }

  kill(): void {
    this.#killed.abort();
  }

  #isDead(): boolean {
    return this.#killed.signal.aborted;
  }

  /** Performs a call that changes state. */
  async #call<T>(call: string, action: CheckedAction, effect: () => Promise<T>): Promise<T> {
    const { world, onCall } = this.#options;
    if (this.#isDead()) return never();
    const checker = new SafetyChecker(world);
    if (action !== undefined) checker.checkAction(action);
    const result = await effect();
    world.checker.violations.push(...checker.violations);
    if (!this.#isDead() && onCall(call)) this.kill();
    return this.#isDead() ? never() : result;
  }

  async #read<T>(read: () => Promise<T>): Promise<T> {
    if (this.#isDead()) return never();
    const result = await read();
    return this.#isDead() ? never() : result;
  }

  #api(): KubernetesApi {
    const { api } = this.#options;
    // Which pods get labels depends on the election, and the name of a Job on the cluster's UID.
    const text = (verb: string, type: ResourceType, { name }: ObjectKey): string =>
      `${verb} ${type.plural} ${type === PODS || type === JOBS ? '' : name}`.trim();
    return {
      get: (type, key) => this.#read(() => api.get(type, key)),
      list: (type, options) => this.#read(() => api.list(type, options)),
      watch: (type, options) => this.#watch(type, options),
      create: (type, object, options) => {
        if (type === EVENTS || options?.dryRun === true) {
          return this.#read(() => api.create(type, object, options));
        }
        const action = type === STATEFUL_SETS ? replicasIn('createStatefulSet', object) : undefined;
        const call = text('create', type, object.metadata);
        return this.#call(call, action, () => api.create(type, object));
      },
      apply: (type, object, options) =>
        this.#call(text('apply', type, object.metadata), undefined, () =>
          api.apply(type, object, options),
        ),
      patch: (type, key, patch) => {
        if (type === EVENTS) return this.#read(() => api.patch(type, key, patch));
        const action = type === STATEFUL_SETS ? replicasIn('setReplicas', patch.body) : undefined;
        const call = `${text('patch', type, key)} ${patch.subresource ?? ''}`.trim();
        return this.#call(call, action, () => api.patch(type, key, patch));
      },
      delete: (type, key, options) =>
        this.#call(text('delete', type, key), this.#endOf(type, key), () =>
          api.delete(type, key, options),
        ),
      evict: (key, options) =>
        this.#call(text('evict', PODS, key), this.#endOf(PODS, key), () => api.evict(key, options)),
    };
  }

  async *#watch(...[type, options]: Parameters<KubernetesApi['watch']>): AsyncIterable<WatchEvent> {
    const signal = AbortSignal.any([options.signal, this.#killed.signal]);
    try {
      yield* this.#options.api.watch(type, { ...options, signal });
    } finally {
      if (this.#isDead()) await never();
    }
  }

  #endOf(type: ResourceType, { name }: ObjectKey): CheckedAction {
    const { cluster } = this.#options;
    const prefix = type === CLAIMS ? `data-${cluster.name}` : cluster.name;
    const ordinal = ordinalOf(prefix, name);
    if (ordinal === undefined || (type !== CLAIMS && type !== PODS)) return undefined;
    return { type: type === CLAIMS ? 'deleteClaim' : 'deletePod', ordinal, uid: '' };
  }

  /** Returns a client for whichever server has this address at the time of each call. */
  #replica(ip: string): Replica {
    const { world } = this.#options;
    const { group } = world;
    const currentVoters = () => [...(world.at(ip).disk.tail?.configuration.voters.keys() ?? [])];
    const change = async (
      call: string,
      voters: readonly number[],
      requestGuard: ReplicaGuard,
      timeoutMs: number,
    ): Promise<void> => {
      const guard = guardOf(requestGuard);
      const action: Action = { type: 'changePeers', voters, ...guard };
      await this.#request(`${call} ${voters.join(',')}`, action, () => {
        group.changePeers(world.at(ip), voters, guard, world.nowMs);
      });
      await this.#committed(world.at(ip), guard.operationId, timeoutMs);
    };
    return {
      ...noResets,
      shownCertificate: () => Promise.resolve(undefined),
      handshakeFailure: () => Promise.resolve(undefined),
      status: ({ linearizable }) =>
        this.#read(() => {
          const server = world.at(ip);
          if (linearizable && !group.isConfirmed(server, world.participating())) {
            throw rejection('EPERM', 'not the leader, or no quorum has confirmed it');
          }
          return Promise.resolve(world.statusOf(server));
        }),
      bootstrap: (_, clusterId) =>
        this.#request('bootstrap', { type: 'bootstrap', clusterId }, () => {
          group.bootstrap(world.at(ip), clusterId, world.nowMs);
        }),
      joinFresh: (peer, { oldIncarnation: incarnation }) => {
        const ordinal = this.#ordinalOf(peer);
        const action: Action = { type: 'joinFresh', ordinal, incarnation };
        return this.#request(`joinFresh ${String(ordinal)}`, action, () => {
          const server = world.at(ip);
          group.joinFresh(server, incarnation, world.nowMs);
          // The kubelet restarts the server.
          group.stop(server.podUid);
        });
      },
      usedBytes: () => Promise.resolve(0),
      claimOperator: async (requestGuard, timeoutMs) => {
        const guard = guardOf(requestGuard);
        await this.#request('claimOperator', undefined, () => {
          group.claim(world.at(ip), guard);
        });
        await this.#committed(world.at(ip), guard.operationId, timeoutMs);
      },
      addPeer: (peer, guard, timeoutMs) =>
        change('addPeer', [...currentVoters(), this.#ordinalOf(peer)], guard, timeoutMs),
      removePeer: (peer, guard, timeoutMs) => {
        const voters = currentVoters().filter((ordinal) => ordinal !== this.#ordinalOf(peer));
        return change('removePeer', voters, guard, timeoutMs);
      },
      changePeers: (peers, guard, timeoutMs) =>
        change(
          'changePeers',
          peers.map((peer) => this.#ordinalOf(peer)),
          guard,
          timeoutMs,
        ),
      transferLeader: (peer) => {
        const to = this.#ordinalOf(peer);
        return this.#request('transferLeader', undefined, () => {
          group.transfer(world.at(ip), to, world.participating());
        });
      },
      [Symbol.dispose]: () => undefined,
    };
  }

  #request(call: string, action: CheckedAction, effect: () => void): Promise<void> {
    return this.#call(call, action, async () => {
      // Respond asynchronously, as over a network.
      await Promise.resolve();
      try {
        effect();
      } catch (error) {
        throw error instanceof Rejected ? rejection('EBUSY', error.message) : error;
      }
    });
  }

  /** Resolves when the leader has committed the operation. */
  async #committed(leader: Server, operationId: string, timeoutMs: number): Promise<void> {
    const { world } = this.#options;
    const end = world.nowMs + timeoutMs;
    while (!isDone(leader, operationId)) {
      const over = leader.change === undefined && !isBegun(leader, operationId);
      if (over || !leader.leads) throw rejection('ECATCHUP', 'the change was aborted');
      if (world.nowMs > end) throw rejection('ETIMEDOUT', 'timed out');
      await world.stepped();
      if (this.#isDead()) return never();
    }
  }

  #ordinalOf(peer: string): number {
    const ordinal = ordinalOfPeer(this.#options.cluster, peer);
    if (ordinal === undefined) throw new RangeError(`${peer} is not a member of the cluster`);
    return ordinal;
  }
}

/** @throws RangeError if a guard field is missing; the operator must always send all of them. */
function guardOf({ fence, expectedConfigurationIndex, operationId }: ReplicaGuard): Guard {
  const missing = [fence, expectedConfigurationIndex, operationId].includes(undefined);
  if (missing) throw new RangeError('the membership change has no guard');
  return {
    fence: fence ?? 0,
    configurationIndex: expectedConfigurationIndex ?? 0,
    operationId: operationId ?? '',
  };
}

function isBegun({ disk }: Server, operationId: string): boolean {
  return disk.tail?.configuration.operations.includes(operationId) ?? false;
}

function isDone(server: Server, operationId: string): boolean {
  const { tail, knownCommit } = server.disk;
  const { index = Infinity, outgoing } = tail?.configuration ?? {};
  return isBegun(server, operationId) && index <= knownCommit && outgoing === undefined;
}

function replicasIn(type: 'createStatefulSet' | 'setReplicas', body: unknown): CheckedAction {
  const { spec } = body as { readonly spec?: { readonly replicas?: number } };
  return spec?.replicas === undefined ? undefined : { type, replicas: spec.replicas };
}

/** Returns a promise that never settles. */
function never<T>(): Promise<T> {
  return new Promise(() => undefined);
}
