import { assembleOperator, type OperatorDependencies } from '../../../operator/atomic-operator.ts';
import { createControllerMetrics } from '../../../operator/controller/metrics.ts';
import type { ImageName } from '../../../operator/resources/image.ts';
import { recordingLogger } from '../kubernetes/recording-logger.ts';

/** The real operator, watching all namespaces and without leader election. */
export class RunningOperator {
  readonly #stop = new AbortController();
  readonly #end: Promise<void>;

  constructor(
    deps: Pick<OperatorDependencies, 'api' | 'clock' | 'connect'> & Partial<OperatorDependencies>,
    workers = 16,
    image: ImageName = { repository: 'registry.example/atomicraft', tag: '1.0.0' },
  ) {
    const { manager, recorder } = assembleOperator(
      {
        namespace: '',
        image,
        leaderElect: false,
        leaseNamespace: 'demo',
        leaseName: 'operator',
        healthPort: 0,
        workers,
        maxConcurrentRolls: 1,
        approvalsGuardedElsewhere: false,
        logLevel: 'info',
        logFormat: 'json',
        podName: 'operator',
      },
      { logger: recordingLogger(), metrics: createControllerMetrics(), ...deps },
    );
    this.#end = manager.run(this.#stop.signal).then(() => recorder.flush());
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#end;
  }
}
