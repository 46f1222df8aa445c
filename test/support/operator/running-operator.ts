import { pbkdf2Sync, randomBytes } from 'node:crypto';
import { assembleOperator, type OperatorDependencies } from '../../../operator/atomic-operator.ts';
import type { HealthCheck } from '../../../operator/controller/health-server.ts';
import { createControllerMetrics } from '../../../operator/controller/metrics.ts';
import type { ImageName } from '../../../operator/resources/image.ts';
import { recordingLogger } from '../kubernetes/recording-logger.ts';

/** Hashes without the thread pool, so that a fake clock cannot run ahead of a reconciliation. */
function hashPassword(password: string | Uint8Array): Promise<string> {
  const salt = randomBytes(16);
  const key = pbkdf2Sync(password, salt, 1_000, 32, 'sha256').toString('base64url');
  return Promise.resolve(`pbkdf2-sha256$1000$${salt.toString('base64url')}$${key}`);
}

/** The real operator, without leader election. By default it watches all namespaces. */
export class RunningOperator {
  readonly #stop = new AbortController();
  readonly #end: Promise<void>;
  readonly #checks: readonly HealthCheck[];

  constructor(
    deps: Pick<OperatorDependencies, 'api' | 'clock' | 'connect'> &
      Partial<OperatorDependencies> & {
        readonly namespaces?: readonly string[];
        readonly leaseName?: string;
      },
    workers = 16,
    image: ImageName = { repository: 'registry.example/atomicraft', tag: '1.0.0' },
  ) {
    const { manager, namespaces, recorder } = assembleOperator(
      {
        namespace: deps.namespaces ?? [],
        image,
        leaderElect: false,
        leaseNamespace: 'demo',
        leaseName: deps.leaseName ?? 'operator',
        healthPort: 0,
        workers,
        maxConcurrentRolls: 1,
        approvalsGuardedElsewhere: false,
        logLevel: 'info',
        logFormat: 'json',
        podName: 'operator',
      },
      { logger: recordingLogger(), metrics: createControllerMetrics(), hashPassword, ...deps },
    );
    this.#checks = [manager, namespaces];
    this.#end = manager.run(this.#stop.signal).then(() => recorder.flush());
  }

  /** Returns what the readiness and liveness probes would report. */
  problems(): readonly string[] {
    return this.#checks.flatMap((check) => check.problem() ?? []);
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#end;
  }
}
