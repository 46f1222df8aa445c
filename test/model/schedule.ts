import type { Plan } from '../../operator/cluster/plan/action.ts';
import { quantityBytes } from '../../operator/api/fields/quantity.ts';
import type { Observed } from '../../operator/observation/observed.ts';
import { SimulationRandom } from '../simulation/random.ts';
import { SafetyChecker } from './safety-checker.ts';
import { hashOf, revisionOf, World, type Objects, type WorldOptions } from './kubernetes.ts';
import { Killed, ModelOperator, summary } from './model-operator.ts';
import type { Stall } from '../../operator/cluster/status/stall.ts';

const KINDS: readonly (keyof Objects)[] = ['cluster', 'set', 'pods', 'claims', 'nodes'];
/** Maximum number of steps to converge to the spec after the last fault. */
export const CONVERGENCE_STEPS_MAX = 600;
const QUIET_STEPS = 3;

export type Outcome = {
  readonly violations: readonly string[];
  /** Why the cluster did not converge to its spec, or undefined if it did. */
  readonly unsettled: string | undefined;
  readonly trace: readonly string[];
  readonly calls: number;
};

export type ScheduleOptions = WorldOptions & {
  readonly seed: number;
  readonly plan: (observed: Observed) => Plan;
  /** Whether to record a trace, which is slower. */
  readonly traced?: boolean;
  /** If set, no administrator resolves a stall. */
  readonly unattended?: boolean;
};

/** Drives a world and its operators step by step. */
export class Schedule {
  readonly world: World;
  readonly checker: SafetyChecker;
  readonly random: SimulationRandom;
  readonly operators: readonly ModelOperator[];
  readonly trace: string[] = [];
  /** Probability that the operator is killed after a call. */
  killChance = 0;
  calls = 0;
  #killedAfter: readonly number[] = [];
  readonly #traced: boolean;
  readonly #unattended: boolean;
  readonly #recentLines = new Set<string>();

  constructor({ seed, plan, traced = false, unattended = false, ...options }: ScheduleOptions) {
    this.random = new SimulationRandom(seed, 'schedule');
    this.world = new World(options, new SimulationRandom(seed, 'world'));
    this.checker = new SafetyChecker(this.world);
    this.#traced = traced;
    this.#unattended = unattended;
    const { world, checker } = this;
    this.operators = ['a', 'b'].map(
      (name) =>
        new ModelOperator({
          world,
          checker,
          name,
          plan,
          called: (what) => {
            this.#called(what);
          },
          trace: (line) => {
            this.note(line);
          },
        }),
    );
  }

  /** The Stalled condition as Helm sees it: only if it is True and describes the present spec. */
  get stalled(): { readonly reason: string; readonly message: string } | undefined {
    const { status, generation } = this.world.objects.cluster ?? {};
    if (status?.observedGeneration !== generation) return undefined;
    return status?.conditions?.find((one) => one.type === 'Stalled' && one.status === 'True');
  }

  /** Kills the operator after each of these calls, counted from 1 starting now. */
  killAfter(calls: readonly number[]): void {
    this.calls = 0;
    this.#killedAfter = calls;
  }

  note(line: string): void {
    if (this.#traced) this.trace.push(line);
  }

  /** Adds a trace line unless it repeats a recent line apart from its timestamp. */
  #noteNew(line: string): void {
    const key = line.replace(/^\d+s/, '');
    if (this.#recentLines.has(key)) return;
    if (this.#recentLines.size > 3) this.#recentLines.clear();
    this.#recentLines.add(key);
    this.note(line);
  }

  /**
   * Advances one second. `syncChance` is the probability that an operator refreshes each cached
   * kind, and that it reconciles.
   */
  step({ syncChance, both }: { readonly syncChance: number; readonly both: boolean }): void {
    this.world.step();
    if (this.#traced) this.#noteNew(summary(this.world));
    this.checker.checkInvariants();
    for (const operator of both ? this.operators : this.operators.slice(0, 1)) {
      operator.refreshCache(KINDS.filter(() => this.random.chance(syncChance)));
      if (this.random.chance(syncChance)) this.#reconcile(operator);
    }
    this.checker.checkInvariants();
  }

  #reconcile(operator: ModelOperator): void {
    try {
      operator.reconcile();
    } catch (error) {
      if (!(error instanceof Killed)) throw error;
      this.note(`  killed after ${error.message}`);
      operator.restart();
    }
    const { operation, stalled } = operator.last ?? {};
    if (stalled !== undefined) this.#noteNew(`  stalled ${stalled.reason}: ${stalled.message}`);
    else if (operation !== undefined) this.#noteNew(`  ${operation.type}: ${operation.message}`);
  }

  #called(what: string): void {
    this.calls++;
    if (this.#killedAfter.includes(this.calls) || this.random.chance(this.killChance))
      throw new Killed(what);
  }

  /** Steps without faults until the cluster matches its spec. Returns the reason if it does not. */
  settle(): string | undefined {
    let quiet = 0;
    let why: string | undefined = 'nothing was tried';
    for (let i = 0; i < CONVERGENCE_STEPS_MAX && quiet < QUIET_STEPS; i++) {
      this.step({ syncChance: 1, both: false });
      if (this.checker.violations.length > 0) break;
      if (!this.#unattended) this.#resolveStall();
      why = this.#unsettled();
      quiet = why === undefined ? quiet + 1 : 0;
    }
    return why;
  }

  outcome(unsettled: string | undefined): Outcome {
    const { trace, calls } = this;
    return { violations: this.checker.violations, unsettled, trace, calls };
  }

  /** Simulates an administrator who resolves a RolloutFailed or ForeignDisks stall. */
  #resolveStall(): void {
    const { stalled } = this.operators[0]?.last ?? {};
    if (stalled?.reason === 'RolloutFailed') this.#correctSpec();
    if (stalled?.reason !== 'ForeignDisks') return;
    const [, id] = /adopt-cluster-id=([\w-]+)/.exec(stalled.message) ?? [];
    const { cluster } = this.world.objects;
    if (id === undefined || cluster?.adoptClusterId === id) return;
    this.note(`  the user adopts ${id}`);
    this.world.patchCluster({ adoptClusterId: id });
  }

  /** Simulates an administrator who tries another template after a transient rollout failure. */
  #correctSpec(): void {
    const { spec } = this.world.objects.cluster ?? {};
    if (spec === undefined || this.world.brokenImages.has(spec.version ?? '')) return;
    const version = this.world.name('w');
    this.note(`  the user sets version ${version}`);
    this.world.patchCluster({ spec: { ...spec, version } });
  }

  #unsettled(): string | undefined {
    const { world } = this;
    const { cluster } = world.objects;
    const { stalled, action, operation } = this.operators[0]?.last ?? {};
    if (cluster === undefined) return 'no cluster';
    if (stalled !== undefined) return this.#unjustified(stalled);
    if (cluster.spec.hibernate)
      return world.objects.pods.length === 0 ? undefined : 'pods are still running';
    const image = cluster.spec.version ?? '';
    if (this.#isHopeless(image) || this.#hasNoFirstDisk()) return undefined;
    if (action !== undefined) return `still acts: ${action.type}`;
    if (operation !== undefined) return `still waits: ${operation.type} ${operation.message}`;
    return this.#differs(cluster.spec.replicas, image);
  }

  /** Returns whether the desired image is broken and leaves too few working pods. */
  #isHopeless(image: string): boolean {
    const { pods, set } = this.world.objects;
    const rejected = set?.image === image ? Math.max(0, set.replicas - pods.length) : 0;
    const broken = rejected + pods.filter((pod) => this.world.brokenImages.has(pod.image)).length;
    const participating = this.world.participating();
    const led = participating.some((one) => this.world.group.isConfirmed(one, participating));
    const tooMany = broken > 0 && (!led || (broken - rejected) * 2 >= pods.length);
    return this.world.brokenImages.has(image) && tooMany;
  }

  /**
   * Returns whether the node of an empty volume was lost before bootstrap. An administrator must
   * then delete the volume.
   */
  #hasNoFirstDisk(): boolean {
    const { disks, group, objects } = this.world;
    const gone = disks.some(({ node }) => node !== undefined && !this.world.hasNode(node));
    return (
      gone && group.founded.length === 0 && objects.pods.some(({ node }) => node === undefined)
    );
  }

  #differs(replicas: number, image: string): string | undefined {
    const { cluster, pods, set } = this.world.objects;
    const voters = this.world.group.voters();
    if (voters.size !== replicas) return `${String(voters.size)} voters, not ${String(replicas)}`;
    if (pods.length !== replicas || set?.replicas !== replicas) return 'the number of pods differs';
    if (pods.some((pod) => !pod.ready || pod.revision !== revisionOf(image)))
      return 'a pod is not ready or not of the new revision';
    const ready = cluster?.status.conditions?.find(({ type }) => type === 'Ready');
    if (ready?.status !== 'True') return `Ready is ${ready?.status ?? 'not set'}`;
    return this.#tooSmall(replicas, set.claimSize);
  }

  #tooSmall(replicas: number, claimSize: string): string | undefined {
    const { cluster, claims } = this.world.objects;
    const size = quantityBytes(cluster?.spec.storage.size ?? '');
    const used = claims.filter(({ ordinal }) => ordinal < replicas);
    if (used.some(({ capacityBytes }) => capacityBytes < size)) return 'a volume is too small';
    return quantityBytes(claimSize) < size ? 'new volumes would be too small' : undefined;
  }

  #isQuorumLost(image: string): boolean {
    return this.checker.disaster || this.checker.isLost() || this.#isHopeless(image);
  }

  #unjustified({ reason, message }: Stall): string | undefined {
    const { world } = this;
    const { cluster } = world.objects;
    const image = cluster?.spec.version ?? '';
    if (reason === 'QuorumLost' && this.#isQuorumLost(image)) return undefined;
    const blamesTemplate = ['RolloutFailed', 'Rejected', 'PodFailing'].includes(reason);
    if (blamesTemplate && world.brokenImages.has(image)) return undefined;
    if (reason === 'PodFailing' && this.#hasNoFirstDisk()) return undefined;
    const failed = cluster?.status.failedTemplate === hashOf(image);
    return `${reason}${failed ? ' (failed)' : ''}: ${message}`;
  }
}
