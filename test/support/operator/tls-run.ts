import { jest } from '@jest/globals';
import { ATOMIC_CLUSTER } from '../../../operator/api/atomic-cluster.ts';
import type { TlsMode } from '../../../operator/api/cluster/tls.ts';
import { ANNOTATIONS, issuedAuthoritySecretName } from '../../../operator/api/names.ts';
import { Certificates } from '../../../operator/certificates/certificates.ts';
import {
  serverFlagOf,
  type AtomicClusterObject,
  type PodObject,
} from '../../../operator/observation/kubernetes-objects.ts';
import {
  CLAIMS,
  PODS,
  SECRETS,
  STATEFUL_SETS,
} from '../../../operator/resources/resource-types.ts';
import { until } from '../../../scripts/until.ts';
import { RESTORED_CLUSTER as CLUSTER } from './fake-restore-jobs.ts';
import { RestoreRun } from './restore-run.ts';
import type { RunningOperator } from './running-operator.ts';

type Spec = NonNullable<AtomicClusterObject['spec']>;

const MODES: Readonly<Record<string, TlsMode>> = { off: 'Disable', prefer: 'Prefer' };

/**
 * A cluster without the fixture's `tls.mode: Disable`. Its clock waits while the operator works on
 * certificates, and a member that requires TLS does not talk to one without it.
 */
export class TlsRun extends RestoreRun {
  readonly #reconcile = jest.spyOn(Certificates.prototype, 'reconcile');

  constructor(first?: typeof RunningOperator) {
    super(first);
    const { kubernetes } = this;
    kubernetes.defaults = {};
    kubernetes.enableRevisions();
    kubernetes.members.areCompatible = (...names) => {
      const modes = this.pods()
        .filter(({ metadata }) => names.includes(metadata.name))
        .map(modeOf);
      return !(modes.includes('Require') && modes.includes('Disable'));
    };
  }

  override async step(): Promise<void> {
    await super.step();
    const { results } = this.#reconcile.mock;
    await Promise.allSettled(results.splice(0).map(({ value }) => value as Promise<unknown>));
    this.kubernetes.runControllers();
  }

  async pass(seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second++) await this.step();
  }

  /** Waits in real time, because the clock does not wait for the certificates of an earlier release. */
  override untilReady(): Promise<void> {
    return until(async () => {
      await this.step();
      return this.kubernetes.settled() === 1;
    }, 'the cluster is ready');
  }

  /** Replaces the spec, and keeps the cluster's annotations. */
  edit(spec: Spec): void {
    const live = this.kubernetes.cluster(0) ?? { metadata: CLUSTER };
    const quick = { updateStrategy: { minReadySeconds: 0 }, ...spec };
    this.kubernetes.api.put(ATOMIC_CLUSTER, { ...live, spec: quick }, 'user');
  }

  async apply(spec: Spec): Promise<void> {
    this.edit(spec);
    await this.untilReady();
    await this.pass(3);
  }

  /** Deletes the cluster and its pods. Its claims keep its Secrets. Returns its ID. */
  async delete(): Promise<string> {
    const { api } = this.kubernetes;
    const clusterId = this.kubernetes.cluster(0)?.status?.clusterID ?? '';
    api.remove(ATOMIC_CLUSTER, CLUSTER);
    api.remove(STATEFUL_SETS, CLUSTER);
    for (const { metadata } of this.pods()) api.remove(PODS, metadata);
    for (const secret of api.peekAll(SECRETS)) {
      const { ownerReferences: owners = [] } = secret.metadata;
      const ownerReferences = owners.filter(({ kind }) => kind === CLAIMS.kind);
      if (ownerReferences.length === 0) api.remove(SECRETS, secret.metadata);
      else api.put(SECRETS, { ...secret, metadata: { ...secret.metadata, ownerReferences } });
    }
    await this.pass(2);
    return clusterId;
  }

  /** Applies the cluster again, and adopts its volumes once the status asks for that. */
  async adopt(clusterId: string, spec: Spec = {}): Promise<void> {
    this.edit(spec);
    await this.until(() => this.kubernetes.condition('Stalled')?.reason === 'ForeignDisks');
    const metadata = { annotations: { [ANNOTATIONS.adoptClusterId]: clusterId } };
    await this.kubernetes.api.patch(ATOMIC_CLUSTER, CLUSTER, { body: { metadata } });
    await this.untilReady();
    await this.pass(3);
  }

  pods(): readonly PodObject[] {
    return this.kubernetes.api.peekAll<PodObject>(PODS);
  }

  /** Returns the distinct modes of the members. */
  modes(): readonly TlsMode[] {
    return [...new Set(this.pods().map(modeOf))];
  }

  /** Returns the Secret of the user `default`. */
  credentials(): Readonly<Record<string, string>> {
    return this.kubernetes.secret(`${CLUSTER.name}-user-default`) ?? {};
  }

  hasIssuedCa(): boolean {
    return this.kubernetes.secret(issuedAuthoritySecretName(CLUSTER.name)) !== undefined;
  }

  override [Symbol.asyncDispose](): Promise<void> {
    this.#reconcile.mockRestore();
    return super[Symbol.asyncDispose]();
  }
}

function modeOf({ spec }: PodObject): TlsMode {
  return MODES[serverFlagOf(spec, 'tls_mode') ?? ''] ?? 'Require';
}
