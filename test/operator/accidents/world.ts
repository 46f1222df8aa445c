import { MembershipError } from '../../../client/admin/index.ts';
import { resetsOf } from '../../../common/model/lineage-path.ts';
import { ATOMIC_CLUSTER } from '../../../operator/api/atomic-cluster.ts';
import { approvalsGuard } from '../../../operator/api/definitions/guard-policy.ts';
import { authSecretName, ordinalOf, podName } from '../../../operator/api/names.ts';
import type {
  AtomicClusterObject,
  ClaimObject,
  PodObject,
} from '../../../operator/observation/kubernetes-objects.ts';
import type { ResourceType } from '../../../operator/controller/kubernetes-object.ts';
import * as types from '../../../operator/resources/resource-types.ts';
import { FakeClock } from '../../support/kubernetes/fake-clock.ts';
import { mergePatched } from '../../support/kubernetes/json-value.ts';
import { FakeKubernetes } from '../../support/operator/fake-kubernetes.ts';
import {
  hasVoter,
  type FakeDisk,
  type FakeGroup,
} from '../../support/operator/fake-member-state.ts';
import { RunningOperator } from '../../support/operator/running-operator.ts';

export const CLUSTER = { namespace: 'demo', name: 'c0' } as const;
/** How long the kubelets take to deliver a new value of a Secret, in seconds. */
const SECRET_DELAY_S = 60;

/** An ordinal that has a claim, and thus a disk. */
export type Member = {
  readonly name: string;
  readonly ordinal: number;
  readonly pod: PodObject | undefined;
  readonly claim: ClaimObject;
  readonly disk: FakeDisk;
  readonly isClaimDeleted: boolean;
};

/** One cluster and its operator. What it tells of the members comes from their disks. */
export class World {
  readonly clock = new FakeClock();
  readonly kubernetes = new FakeKubernetes(this.clock);
  readonly api = this.kubernetes.api;
  readonly trace: string[] = [];
  /** The pods that their peers reach, but the operator does not. */
  readonly cutOff = new Set<string>();
  /** The pods that a drain tries to evict at every step, until it succeeds. */
  readonly drained = new Set<string>();
  /** Returns whether the disruption controller's cache of pods catches up in this second. */
  seesPods: () => boolean = () => true;
  /** True from the approval of a recovery until its survivors accept writes. */
  isRecovering = false;
  /** True from a person's edit of the client Service until the operator has had time to undo it. */
  isServiceEdited = false;
  /** For how many seconds the operator has run since its start or that edit. */
  undoingS = 0;
  /** Runs after every second. */
  afterSecond: () => void = () => undefined;
  readonly #Operator: typeof RunningOperator;
  #operator: RunningOperator | undefined;
  #mountedSecret: string | undefined;
  #staleSecretS = 0;

  constructor(Operator: typeof RunningOperator, replicas: number) {
    this.#Operator = Operator;
    const { kubernetes, api } = this;
    const { policy, binding } = approvalsGuard();
    api.put(types.ADMISSION_POLICIES, policy);
    api.put(types.ADMISSION_POLICY_BINDINGS, binding);
    if (Operator !== RunningOperator) kubernetes.defaults = {};
    kubernetes.enableRevisions();
    kubernetes.protectClaims();
    kubernetes.keepRemovedMembersReady();
    kubernetes.disruptions.isLagging = true;
    kubernetes.members.refusalOf = (pod, secret) => {
      if (this.cutOff.has(pod)) {
        return new MembershipError('ETIMEDOUT', 'timed out', { number: 110, outcome: 'unknown' });
      }
      if (secret === (this.#mountedSecret ??= this.#secret())) return undefined;
      const details = { number: 16, outcome: 'notProposed' } as const;
      return new MembershipError('UNAUTHENTICATED', 'wrong secret', details);
    };
    kubernetes.applyClusters(1, { replicas, disasterRecovery: { quorumLossGracePeriod: '15s' } });
  }

  get isOperatorRunning(): boolean {
    return this.#operator !== undefined;
  }

  /** Whether the operator runs, and can reach and log in to every member that its peers reach. */
  get isAttended(): boolean {
    return this.isOperatorRunning && this.cutOff.size === 0 && this.#staleSecretS === 0;
  }

  startOperator(): void {
    const { api, clock, kubernetes } = this;
    this.#operator ??= new this.#Operator({ api, clock, connect: kubernetes.members.connect });
  }

  async stopOperator(): Promise<void> {
    await this.#operator?.stop();
    this.#operator = undefined;
  }

  /** Runs for `seconds`, or until `isDone` holds. Returns whether it does. */
  async run(seconds: number, isDone = () => false): Promise<boolean> {
    for (let second = 0; second < seconds && !isDone(); second++) {
      await this.clock.advance(1_000);
      this.kubernetes.runControllers();
      this.kubernetes.disruptions.run({ seesPods: this.seesPods() });
      const secret = this.#secret() ?? this.#mountedSecret;
      if (this.#staleSecretS >= SECRET_DELAY_S) this.#mountedSecret = secret;
      this.#staleSecretS = secret === this.#mountedSecret ? 0 : this.#staleSecretS + 1;
      this.afterSecond();
    }
    return isDone();
  }

  note(text: string): void {
    this.trace.push(`${String(this.clock.now() / 1_000).padStart(5)} s  ${text}`);
  }

  /** Applies a person's merge patch to an object, if it exists. */
  edit(type: ResourceType, name: string, patch: object): void {
    const live = this.api.peek(type, { ...CLUSTER, name });
    if (live !== undefined) this.api.put(type, mergePatched(live, patch) as typeof live, 'person');
  }

  changeSpec(spec: AtomicClusterObject['spec']): void {
    this.note(`set the spec to ${JSON.stringify(spec)}`);
    this.edit(ATOMIC_CLUSTER, CLUSTER.name, { spec });
  }

  members(): readonly Member[] {
    return this.api.peekAll<ClaimObject>(types.CLAIMS).map((claim) => {
      const ordinal = ordinalOf(`data-${CLUSTER.name}`, claim.metadata.name) ?? NaN;
      const name = podName(CLUSTER.name, ordinal);
      const pod = this.api.peek<PodObject>(types.PODS, { ...CLUSTER, name });
      const disk = this.kubernetes.members.disk(CLUSTER, ordinal);
      const isClaimDeleted = claim.metadata.deletionTimestamp !== undefined;
      return { name, ordinal, pod, claim, disk, isClaimDeleted };
    });
  }

  /** Returns the group of the active lineage, and those of its voters that hold its data. */
  active(): { readonly group: FakeGroup | undefined; readonly holders: readonly Member[] } {
    const members = this.members();
    const [group] = members
      .flatMap(({ disk }) => (disk.group && hasVoter(disk.group, disk) ? [disk.group] : []))
      .sort((a, b) => resetsOf(b.lineage) - resetsOf(a.lineage));
    return { group, holders: members.filter(({ disk }) => group && disk.group === group) };
  }

  /** Returns whether the voters that hold the data and pass `test` are a quorum. */
  hasQuorum(test: (member: Member) => boolean): boolean {
    const { group, holders } = this.active();
    return holders.filter(test).length * 2 > (group?.voters.size ?? 0);
  }

  /** Whether a member's server has a leader with a quorum. */
  readonly participates = ({ disk }: Member): boolean => this.kubernetes.members.isReady(disk.peer);

  #secret(): string | undefined {
    return this.kubernetes.secret(authSecretName(CLUSTER.name))?.['secret'];
  }
}
