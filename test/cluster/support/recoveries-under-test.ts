import {
  ATOMIC_CLUSTER_RECOVERY,
  type RecoverySpec,
  type RecoveryStatus,
} from '../../../operator/api/atomic-cluster-recovery.ts';
import { isFinal } from '../../../operator/recovery/phases/step-of.ts';
import { approvalsGuard } from '../../../operator/api/definitions/guard-policy.ts';
import type { ClusterUnderTest } from './cluster-under-test.ts';
import { list, read } from './api-reads.ts';
import { applyServerSide, kubectl } from './kubectl.ts';

type Recovery = {
  readonly metadata: { readonly name: string; readonly creationTimestamp: string };
  readonly status?: RecoveryStatus;
};
type State = NonNullable<RecoveryStatus['state']>;
type Plan = NonNullable<RecoveryStatus['plan']>;

/** Installs the approval policy. Without it the operator ignores approvals. */
export async function guardApprovals(): Promise<void> {
  const { policy, binding } = approvalsGuard();
  await applyServerSide(policy, binding);
}

export async function unguardApprovals(): Promise<void> {
  const { policy, binding } = approvalsGuard();
  for (const { kind, metadata } of [binding, policy]) {
    await kubectl('delete', kind, metadata.name, '--ignore-not-found');
  }
}

/** Operates on the recoveries of one cluster through kubectl, as an administrator would. */
export class RecoveriesUnderTest {
  readonly #cluster: ClusterUnderTest;

  constructor(cluster: ClusterUnderTest) {
    this.#cluster = cluster;
  }

  /** Returns the newest recovery, or undefined if the operator has not created one. */
  async newest(): Promise<Recovery | undefined> {
    const items = await list<Recovery>(ATOMIC_CLUSTER_RECOVERY, this.#cluster.namespace);
    const number = ({ metadata }: Recovery): number => Number(metadata.name.split('-').at(-1));
    return [...items].sort((a, b) => number(b) - number(a))[0];
  }

  /** Waits for an unfinished recovery and returns its name. */
  async waitForActive(): Promise<string> {
    let name = '';
    await this.#cluster.eventually('a recovery is in progress', async () => {
      const newest = await this.newest();
      if (newest === undefined || isFinal(newest.status?.state)) return false;
      ({ name } = newest.metadata);
      return true;
    });
    return name;
  }

  async status(name: string): Promise<RecoveryStatus> {
    const found = await read<Recovery>(ATOMIC_CLUSTER_RECOVERY, name, this.#cluster.namespace);
    if (found === undefined) throw new Error(`there is no recovery ${name}`);
    return found.status ?? {};
  }

  /**
   * Waits until a recovery is in one of `states`.
   * @throws Error with its status, on timeout or if it finishes in another state.
   */
  async waitForState(name: string, ...states: readonly State[]): Promise<RecoveryStatus> {
    let status: RecoveryStatus = {};
    const what = `${name} is ${states.join(' or ')}`;
    try {
      await this.#cluster.eventually(what, async () => {
        // The API server may be restarting.
        status = await this.status(name).catch(() => status);
        const { state } = status;
        if (state !== undefined && states.includes(state)) return true;
        if (isFinal(state)) throw new Error(`${name} is ${String(state)}`);
        return false;
      });
    } catch (error) {
      throw new Error(`${String(error)}\n${name}: ${JSON.stringify(status)}`, { cause: error });
    }
    return status;
  }

  /** Waits for the plan of a recovery and returns it. */
  async waitForPlan(name: string): Promise<Plan> {
    const { plan } = await this.waitForState(name, 'Planned');
    if (plan === undefined) throw new Error(`${name} is Planned and has no plan`);
    return plan;
  }

  /** Accepts the loss of data that only `members` hold, and returns the resulting plan. */
  async acceptMissing(name: string, members: readonly string[]): Promise<Plan> {
    await this.waitForState(name, 'Incomplete');
    await this.patchSpec(name, { acceptMissing: [...members] });
    return this.waitForPlan(name);
  }

  async approve(name: string, plan: Plan): Promise<void> {
    await this.patchSpec(name, {
      approvedPlanHash: plan.hash,
      acceptUnfenced: plan.needsAcceptUnfenced,
    });
  }

  async patchSpec(name: string, spec: Partial<RecoverySpec>): Promise<void> {
    const patch = JSON.stringify({ spec });
    await this.#cluster.kubectl(
      'patch',
      'atomicclusterrecovery',
      name,
      '--type=merge',
      '-p',
      patch,
    );
  }
}
