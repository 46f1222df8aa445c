import { basename } from 'node:path';
import { keptOf, ON_DEMAND_KEPT } from '../../../common/backup/retention.ts';
import type { KubernetesObject } from '../../../operator/controller/kubernetes-object.ts';
import type { JobObject } from '../../../operator/observation/jobs/job-state.ts';
import type {
  ContainerExit,
  ContainerStatus,
  PodObject,
} from '../../../operator/observation/kubernetes-objects.ts';
import { CONTAINERS } from '../../../operator/api/names.ts';
import { JOBS, PODS } from '../../../operator/resources/resource-types.ts';
import type { JobResult } from '../../../common/backup/job-result.ts';
import type { FakeApiServer } from '../kubernetes/fake-api-server.ts';
import type { FakeClock } from '../kubernetes/fake-clock.ts';

export type BackupJob = Omit<JobObject, 'spec'> & {
  readonly spec: {
    readonly template: {
      readonly metadata: Pick<KubernetesObject['metadata'], 'labels'>;
      readonly spec: {
        readonly containers: readonly {
          readonly args: readonly string[];
          readonly env?: readonly { readonly name: string; readonly value?: string }[];
        }[];
      };
    };
  };
};

/** Returns the value of a flag in the command of a Job. */
export function flagOf({ spec }: BackupJob, flag: string): string | undefined {
  const found = spec.template.spec.containers[0]?.args.find((one) => one.startsWith(`${flag}=`));
  return found?.slice(flag.length + 1);
}

/** Returns the value of a variable of a Job. */
export function variableOf({ spec }: BackupJob, name: string): string | undefined {
  return spec.template.spec.containers[0]?.env?.find((one) => one.name === name)?.value;
}

/** Plays the Job controller, the kubelet and `atomic admin backup`, one step per call. */
export class FakeBackupJobs {
  readonly #api: FakeApiServer;
  readonly #clock: FakeClock;
  readonly #onDemand = new Set<string>();
  #pods = 0;
  /** Locations of the stored backups, oldest first. */
  stored: readonly string[] = [];

  constructor(api: FakeApiServer, clock: FakeClock) {
    this.#api = api;
    this.#clock = clock;
  }

  /** The Jobs that have not ended. */
  get active(): readonly BackupJob[] {
    return this.#api.peekAll<BackupJob>(JOBS).filter(({ status }) => status === undefined);
  }

  /** @throws Error unless exactly one Job has not ended. */
  get only(): BackupJob {
    const [job, ...others] = this.active;
    if (job !== undefined && others.length === 0) return job;
    throw new Error(`${this.active.length} Jobs are active instead of one`);
  }

  /** Stores a backup, applies retention and completes the Job. `changes` alters the result. */
  succeed(changes: Partial<JobResult & { readonly ok: true }> = {}): void {
    const job = this.only;
    const folder = `${flagOf(job, '--into') ?? ''}/${flagOf(job, '--cluster-id') ?? ''}/`;
    const startedAt = this.#clock.wallTime().toISOString();
    const location = `${folder}${startedAt.replaceAll(/[-:]|\.\d+/g, '')}-${String(this.#pods)}`;
    const keep = flagOf(job, '--keep');
    const inFolder = [...this.stored.filter((one) => one.startsWith(folder)), location];
    // The tests of hourly and daily retention say themselves which backups remain.
    const deletesNone = keep === undefined || flagOf(job, '--keep-daily') !== undefined;
    if (variableOf(job, 'ATOMIC_ON_DEMAND') !== undefined) this.#onDemand.add(location);
    const kept = [
      ...inFolder.slice(-Number(keep)),
      ...inFolder.filter((one) => !this.#onDemand.has(one)).slice(-Number(keep)),
      ...inFolder.filter((one) => this.#onDemand.has(one)).slice(-ON_DEMAND_KEPT),
    ];
    const deleted = deletesNone ? [] : inFolder.filter((one) => !kept.includes(one));
    this.stored = [...this.stored, location].filter((one) => !deleted.includes(one));
    const names = inFolder.filter((one) => !deleted.includes(one)).map((one) => basename(one));
    const retention = { oldestKept: names[0], kept: keptOf(names) };
    const result = { ok: true, location, sizeBytes: 900, index: 42, counters: 7, startedAt };
    const all = { ...result, warnings: [], ...(keep !== undefined && retention), ...changes };
    this.addPod({ terminated: { exitCode: 0, message: JSON.stringify(all) } });
    this.end('Complete');
  }

  /** Ends an attempt with a result, or with an exit that has none. The Job remains active. */
  failAttempt(failure: Omit<JobResult & { readonly ok: false }, 'ok'> | ContainerExit): void {
    const message = JSON.stringify({ ok: false, ...failure });
    this.addPod({ terminated: 'exitCode' in failure ? failure : { exitCode: 1, message } });
  }

  /** Ends the last attempt and the Job. */
  fail(failure: Parameters<FakeBackupJobs['failAttempt']>[0]): void {
    this.failAttempt(failure);
    this.end('Failed', 'BackoffLimitExceeded');
  }

  end(type: 'Complete' | 'Failed', reason = ''): void {
    const conditions = [{ type, status: 'True', reason }];
    this.#api.put(JOBS, { ...this.only, status: { conditions } });
  }

  addPod(
    state: NonNullable<ContainerStatus['state']>,
    status: PodObject['status'] = {},
  ): PodObject {
    const { metadata, spec } = this.only;
    const { namespace = '', name, uid = '' } = metadata;
    const isUnscheduled = (status.conditions ?? []).some(
      (one) => one.type === 'PodScheduled' && one.status === 'False',
    );
    return this.#api.put(PODS, {
      metadata: {
        namespace,
        name: `${name}-${String(++this.#pods).padStart(3, '0')}`,
        labels: spec.template.metadata.labels ?? {},
        ownerReferences: [{ apiVersion: 'batch/v1', kind: 'Job', name, uid, controller: true }],
      },
      spec: { ...spec.template.spec, ...(!isUnscheduled && { nodeName: 'node-0' }) },
      status: { containerStatuses: [{ name: CONTAINERS.job, state }], ...status },
    });
  }
}
