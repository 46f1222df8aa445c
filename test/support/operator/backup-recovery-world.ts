import type { JobResult } from '../../../common/backup/job-result.ts';
import {
  ATOMIC_CLUSTER_RECOVERY,
  type RecoverySpec,
  type RecoveryStatus,
} from '../../../operator/api/atomic-cluster-recovery.ts';
import { ATOMIC_CLUSTER } from '../../../operator/api/atomic-cluster.ts';
import { approvalsGuard } from '../../../operator/api/definitions/guard-policy.ts';
import { CONTAINERS, ordinalOfPeer } from '../../../operator/api/names.ts';
import type { RecoveryObject } from '../../../operator/recovery/recovery-object.ts';
import {
  JOBS,
  ADMISSION_POLICIES,
  ADMISSION_POLICY_BINDINGS,
  PODS,
} from '../../../operator/resources/resource-types.ts';
import { flagOf, variableOf, type BackupJob } from './fake-backup-jobs.ts';
import type { FakeKubernetes } from './fake-kubernetes.ts';
import type { FakeDisk } from './fake-member-state.ts';
import { exitWith, RESTORED_CLUSTER } from './fake-restore-jobs.ts';

const DESTINATION = 's3://backups';
export const WITH_BACKUPS = {
  backup: { destination: { s3: { url: DESTINATION } }, suspend: true },
  disasterRecovery: { quorumLossGracePeriod: '15s' },
} as const;
export const WITH_POLICY = { ...WITH_BACKUPS, bootstrap: { policy: 'RestoreIfPresent' } } as const;
export const SOURCE = `${DESTINATION}/id/20260101T000000Z-1`;

/** Plays the Jobs and the destination of `c0`, which holds `SOURCE` once the cluster has started. */
export class BackupRecoveryWorld {
  /** The Jobs that have taken a backup, oldest first. */
  readonly backups: BackupJob[] = [];
  /** The last log index in `SOURCE`. */
  index = 2;
  /** The message with which each command fails. */
  readonly faults = new Map<string, string>();
  /** Steps that the members were asked to take too early. */
  readonly violations: string[] = [];
  /** A step of a reset, counted from 1 over all members, that does not reach its member. */
  lostStep = Infinity;
  steps = 0;
  #lineage: string | undefined;
  readonly #kubernetes: FakeKubernetes;

  constructor(kubernetes: FakeKubernetes) {
    this.#kubernetes = kubernetes;
    const { policy, binding } = approvalsGuard();
    kubernetes.api.put(ADMISSION_POLICIES, policy);
    kubernetes.api.put(ADMISSION_POLICY_BINDINGS, binding);
    kubernetes.members.beforeReset = (step) => {
      if (++this.steps === this.lostStep) throw new Error('the call was lost');
      const { backup, newLineage } = this.status.plan ?? {};
      if (step === 'reopen' && backup !== undefined && this.chosen !== newLineage)
        this.violations.push(step);
    };
  }

  get recovery(): RecoveryObject | undefined {
    return this.#kubernetes.api.peekAll<RecoveryObject>(ATOMIC_CLUSTER_RECOVERY).at(-1);
  }

  get status(): RecoveryStatus {
    return this.recovery?.status ?? {};
  }

  /** The last lineage that a backup has recorded as the choice. */
  get chosen(): string | undefined {
    return this.backups.flatMap((job) => variableOf(job, 'ATOMIC_CHOOSE_LINEAGE') ?? []).at(-1);
  }

  get disks(): readonly FakeDisk[] {
    return [0, 1, 2].map((ordinal) => this.#kubernetes.members.disk(RESTORED_CLUSTER, ordinal));
  }

  /** Creates or edits the recovery, as `kubectl apply` does. */
  apply(fields: Partial<RecoverySpec>): void {
    const { recovery = { metadata: { namespace: 'demo', name: 'back' } } } = this;
    const spec = { clusterName: 'c0', ...this.recovery?.spec, ...fields };
    this.#kubernetes.api.put(ATOMIC_CLUSTER_RECOVERY, { ...recovery, spec }, 'user');
  }

  /** Removes the status and the data of these members. Their claims keep their annotations. */
  restoreNamespace(ordinals: readonly number[] = [0, 1, 2]): void {
    this.run();
    for (const ordinal of ordinals) this.#kubernetes.members.loseDisk(RESTORED_CLUSTER, ordinal);
    const { metadata, spec } = this.#kubernetes.cluster(0) ?? { metadata: RESTORED_CLUSTER };
    this.#kubernetes.api.put(ATOMIC_CLUSTER, { metadata, spec });
  }

  /** Runs every unfinished Job to its end. */
  run(): void {
    const { api } = this.#kubernetes;
    this.#lineage ??= this.#kubernetes.cluster(0)?.status?.lineage?.id;
    for (const job of api.peekAll<BackupJob>(JOBS).filter(({ status }) => status === undefined)) {
      const result = this.#execute(job);
      const { name, namespace = '', uid = '' } = job.metadata;
      const ownerReferences = [
        { apiVersion: 'batch/v1', kind: 'Job', name, uid, controller: true },
      ];
      const metadata = {
        ...job.spec.template.metadata,
        namespace,
        name: `${name}-x`,
        ownerReferences,
      };
      const containerStatuses = [{ name: CONTAINERS.job, state: { terminated: exitWith(result) } }];
      api.put(PODS, { metadata, status: { containerStatuses } }, 'kubelet');
      const conditions = [{ type: result.ok ? 'Complete' : 'Failed', status: 'True' }];
      api.put(JOBS, { ...job, status: { conditions } }, 'controller');
    }
  }

  #execute(job: BackupJob): JobResult {
    const command = job.spec.template.spec.containers[0]?.args[2] ?? '';
    const message = this.faults.get(command);
    if (message !== undefined) return { ok: false, reason: 'Failed', message };
    if (command === 'stage_backup') this.#stage(job);
    if (command === 'backup') this.backups.push(job);
    return {
      ok: true,
      location: SOURCE,
      sizeBytes: 100,
      index: this.index,
      counters: 1,
      startedAt: '2026-01-01T00:00:00Z',
      identity: { lineage: this.#lineage, term: 1, digest: 'abc' },
      warnings: [],
    };
  }

  #stage(job: BackupJob): void {
    const flag = (name: string): string => flagOf(job, name) ?? '';
    const staged = {
      planHash: flag('--plan'),
      clusterId: flag('--cluster-id'),
      source: flag('--from'),
    };
    for (const peer of flag('--new-peers').split(',')) {
      const ordinal = Number(ordinalOfPeer(RESTORED_CLUSTER, peer));
      this.#kubernetes.members.disk(RESTORED_CLUSTER, ordinal).staged = staged;
    }
  }
}
