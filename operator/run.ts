// Runs the operator against a real API server, with its health port.
import { KubeConfig } from '@kubernetes/client-node';
import { Counter } from '@prometheus-io/client';
import { delimiter } from 'node:path';
import { RepeatLimit, type RepeatRule } from '../common/logging/log-limiter.ts';
import type { Logger } from '../common/logging/logger.ts';
import { assembleOperator } from './atomic-operator.ts';
import { ApiClient } from './controller/api-client.ts';
import { systemClock } from './controller/clock.ts';
import { HealthServer, type HealthCheck } from './controller/health-server.ts';
import { createControllerMetrics, type ControllerMetrics } from './controller/metrics.ts';
import type { OperatorFlags } from './flags.ts';
import { connectReplica } from './observation/group/replicas.ts';
import { readOwnImage } from './own-image.ts';
import { SchemaCheck } from './schema-check.ts';

/** The API server repeats a warning on every write of an object. */
const API_WARNINGS: RepeatRule = {
  linesMax: 1,
  intervalMs: 3_600_000,
  keysMax: 512,
  whenFull: 'omit',
};

/**
 * Runs the operator until `signal` is aborted.
 *
 * @throws LeadershipLost, or the error of a failed component. The process must then be restarted.
 */
export async function runOperator(
  flags: OperatorFlags,
  {
    logger,
    signal,
    droppedLogLines,
  }: {
    readonly logger: Logger;
    readonly signal: AbortSignal;
    readonly droppedLogLines: () => number;
  },
): Promise<void> {
  const metrics = createControllerMetrics();
  addDroppedLogLines(metrics, droppedLogLines);
  const api = connect(metrics, logger);
  const clock = systemClock;
  const schemaCheck = new SchemaCheck({ api, clock, logger });
  // The port opens before the first request, so that the probes succeed while the API server is down.
  const live: HealthCheck[] = [];
  const ready: HealthCheck[] = [schemaCheck];
  const health = new HealthServer({ live, ready, metrics: metrics.text, logger });
  await health.listen(flags.healthPort);
  try {
    const pod = { namespace: flags.podNamespace ?? flags.leaseNamespace, name: flags.podName };
    const image = flags.image ?? (await readOwnImage(pod, { api, clock, logger, signal }));
    if (image === undefined) return;
    const deps = { api, clock, connect: connectReplica, metrics, logger, schemaCheck };
    const { manager, namespaces, recorder } = assembleOperator({ ...flags, image }, deps);
    live.push(namespaces);
    ready.push(manager);
    await manager.run(signal);
    await recorder.flush();
  } finally {
    await health.close();
  }
}

/** Exports the number of log lines that `read` returns as dropped. */
export function addDroppedLogLines({ registry }: ControllerMetrics, read: () => number): void {
  const dropped: Counter = new Counter({
    name: 'atomic_operator_log_lines_dropped_total',
    help: 'Log lines that standard output did not accept.',
    registers: [registry],
    collect: () => {
      dropped.reset();
      dropped.inc(read());
    },
  });
}

/** Creates an API client from KUBECONFIG or from the pod's service account. */
function connect(metrics: ControllerMetrics, logger: Logger): ApiClient {
  // client-node would take the context of the last file, and kubectl takes that of the first.
  const files = (process.env['KUBECONFIG'] ?? '').split(delimiter).filter((file) => file !== '');
  if (files.length > 1) {
    throw new Error(
      `KUBECONFIG names ${files.length} files, but the operator reads only one; write it with ` +
        'kubectl config view --minify --flatten --raw',
    );
  }
  const config = new KubeConfig();
  config.loadFromDefault();
  const server = config.getCurrentCluster()?.server ?? '';
  const count = metrics.requests(server.replace(/^https?:\/\//, ''));
  const warnings = new RepeatLimit(performance, API_WARNINGS);
  return new ApiClient(config, (request, code, warning) => {
    count(request, code);
    const { path } = request;
    if (warning !== undefined && warnings.admit(`${path} ${warning}`) !== undefined) {
      logger.warn('the API server returned a warning', { path, warning });
    }
  });
}
