import { ATOMIC_BACKUP, type AtomicBackupObject } from '../../../operator/api/atomic-backup.ts';
import type { BackupLocation } from '../../../operator/api/cluster/backup-spec.ts';
import { completionOf } from '../../../operator/backup/backup-object.ts';
import type { KubernetesApi } from '../../../operator/controller/api-client.ts';
import type { AtomicClusterObject } from '../../../operator/observation/kubernetes-objects.ts';
import { FakeClock } from '../kubernetes/fake-clock.ts';
import { FakeBackupJobs } from './fake-backup-jobs.ts';
import { FakeKubernetes } from './fake-kubernetes.ts';
import { RunningOperator } from './running-operator.ts';
import { stepUntilSettled } from './settling.ts';
import { recordedProblem } from '../../../operator/api/conditions/recorded-problems.ts';
import { BACKUP_PROBLEMS } from './problems.ts';

export const BUCKET: BackupLocation = { s3: { url: 's3://bucket/daily', secretName: 'keys' } };

type Spec = NonNullable<AtomicClusterObject['spec']>;

/** The real operator with one cluster, `c0`, whose backup Jobs the test controls. */
export class BackupRig {
  readonly clock = new FakeClock('2026-01-01T00:00:00Z');
  readonly kubernetes = new FakeKubernetes(this.clock);
  readonly api = this.kubernetes.api;
  readonly jobs = new FakeBackupJobs(this.api, this.clock);
  #operator: RunningOperator | undefined;

  /** Starts an operator, which replaces the previous one. It uses `api` for all its calls. */
  start(api: KubernetesApi = this.api): void {
    // A killed operator never finishes its reconciliations.
    void this.stop();
    const { connect } = this.kubernetes.members;
    this.#operator = new RunningOperator({ api, clock: this.clock, connect }, 1);
  }

  async stop(): Promise<void> {
    await this.#operator?.stop();
  }

  /** Creates the cluster, completes its first backup, and removes that except from the status. */
  async create(policy: Partial<Spec['backup']> = {}, spec: Spec = {}): Promise<void> {
    await this.createReady(policy, spec);
    await this.poll();
    this.jobs.succeed();
    await this.poll();
    for (const { metadata } of this.api.peekAll(ATOMIC_BACKUP)) {
      this.api.remove(ATOMIC_BACKUP, metadata);
    }
    this.jobs.stored = [];
  }

  /** Creates the cluster and waits until it is ready. */
  async createReady(policy: Partial<Spec['backup']> = {}, spec: Spec = {}): Promise<void> {
    this.configure(policy, spec);
    if ((await stepUntilSettled(this.kubernetes, this.clock)) !== 1) {
      throw new Error(
        `the cluster is not ready: ${this.kubernetes.condition('Ready')?.message ?? ''}`,
      );
    }
  }

  configure(policy: Partial<Spec['backup']> = {}, spec: Spec = {}): void {
    const backup = { ...policy, destination: policy.destination ?? BUCKET };
    this.kubernetes.applyClusters(1, { replicas: 1, backup, ...spec });
  }

  /** Creates a backup on demand and lets the operator react. */
  async request(name: string, spec: Partial<AtomicBackupObject['spec']> = {}): Promise<void> {
    const metadata = { namespace: 'demo', name };
    this.api.put(ATOMIC_BACKUP, { metadata, spec: { clusterName: 'c0', ...spec } }, 'user');
    await this.poll();
  }

  /** Advances the clock until the operator has looked at the running backup again. */
  poll(): Promise<void> {
    return this.clock.advance(6_000);
  }

  /** Advances the clock to a time of the first day, such as `01:30`. */
  until(time: string): Promise<void> {
    return this.clock.advance(Date.parse(`2026-01-01T${time}Z`) - this.clock.wallTime().getTime());
  }

  backup(name: string): AtomicBackupObject | undefined {
    return this.api.peek(ATOMIC_BACKUP, { namespace: 'demo', name });
  }

  /** Returns `Phase/Reason: message` of a backup. */
  state(name: string): string {
    const backup = this.backup(name);
    const { reason = '', message = '' } = (backup && completionOf(backup)) ?? {};
    return `${backup?.status?.phase ?? ''}/${reason}: ${message}`;
  }

  /** Returns the phase of each backup, by name. */
  phases(): Readonly<Record<string, string | undefined>> {
    const all = this.api.peekAll<AtomicBackupObject>(ATOMIC_BACKUP);
    return Object.fromEntries(all.map(({ metadata, status }) => [metadata.name, status?.phase]));
  }

  /** Returns `Kind: message` of the problem with the backups, or else `Complete: ` and the newest one. */
  backedUp(): string {
    const { status } = this.kubernetes.cluster(0) ?? {};
    const problem = recordedProblem(status, ...BACKUP_PROBLEMS);
    const { name } = status?.backup?.lastComplete ?? {};
    if (problem !== undefined) return `${problem.kind}: ${problem.message}`;
    return name === undefined ? '' : `Complete: ${name}`;
  }
}
