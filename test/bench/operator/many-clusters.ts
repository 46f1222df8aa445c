import { setTimeout as sleep } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { Latencies } from '../../../server/cli/load/latencies.ts';
import { connectReplica } from '../../../operator/observation/group/replicas.ts';
import { systemClock } from '../../../operator/controller/clock.ts';
import { createControllerMetrics } from '../../../operator/controller/metrics.ts';
import { PORTS } from '../../../operator/api/names.ts';
import type { Logger } from '../../../common/logging/logger.ts';
import { RunningOperator } from '../../support/operator/running-operator.ts';
import { KubernetesClient } from './kubernetes-client.ts';
import type { Progress } from './kubernetes-process.ts';
import type { Outcome } from '../modes/mode.ts';
import { table } from '../report/table.ts';

const MEBIBYTE = 2 ** 20;
const SECONDS = 1_000;
const POLL_MS = 250;
/** Time to wait after creation until the operator has written the final watermarks. */
const QUIET_MS = 40 * SECONDS;

type OperatorOptions = {
  readonly clusters: number;
  readonly idleSeconds: number;
  readonly stop: AbortSignal;
};
type Row = readonly [name: string, value: string];

/** Logs only warnings and errors, because hundreds of clusters produce too many info lines. */
const LOGGER: Logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: console.warn,
  error: console.error,
};

function memory(): { readonly heap: number; readonly resident: number } {
  setFlagsFromString('--expose-gc');
  runInNewContext('gc()');
  const { heapUsed, rss } = process.memoryUsage();
  return { heap: heapUsed / MEBIBYTE, resident: rss / MEBIBYTE };
}

/** Starts an operator and records the duration of its reconciliations. */
async function startOperator(api: KubernetesClient): Promise<{
  readonly operator: RunningOperator;
  readonly reconciliations: Latencies;
}> {
  const reconciliations = new Latencies();
  const ours = `:${String(PORTS.grpc)}`;
  const theirs = `:${String(await api.port)}`;
  const operator = new RunningOperator({
    api,
    clock: systemClock,
    logger: LOGGER,
    connect: (address, authSecret) => connectReplica(address.replace(ours, theirs), authSecret),
    metrics: {
      ...createControllerMetrics(),
      controller: () => ({
        started: () => undefined,
        finished: (_, seconds) => {
          reconciliations.record(seconds * SECONDS);
        },
      }),
    },
  });
  return { operator, reconciliations };
}

/**
 * Measures one operator with many clusters. A child process provides an in-memory API server, pods
 * that start immediately, and fake members that always respond.
 */
export async function measureOperator({
  clusters,
  idleSeconds,
  stop,
}: OperatorOptions): Promise<Outcome> {
  const wait = (ms: number): Promise<void> => sleep(ms, undefined, { signal: stop });
  await using running = new AsyncDisposableStack();
  const api = running.use(new KubernetesClient());
  const { operator, reconciliations } = await startOperator(api);
  running.defer(() => operator.stop());
  await wait(SECONDS);
  const empty = memory();
  const startMs = performance.now();
  await api.applyClusters(clusters);
  let created: Progress;
  do {
    await wait(POLL_MS);
    created = await api.progress();
  } while (created.settled < clusters);
  const creationSeconds = (performance.now() - startMs) / SECONDS;
  const creating = reconciliations.summary();
  await wait(QUIET_MS);
  reconciliations.reset();
  const before = { ...(await api.progress()), cpu: process.cpuUsage() };
  await wait(idleSeconds * SECONDS);
  const { user, system } = process.cpuUsage(before.cpu);
  const after = await api.progress();
  const idle = reconciliations.summary();
  const full = memory();
  const idleCalls = after.calls - after.watches - (before.calls - before.watches);
  const each = (value: number): string => (value / clusters).toFixed(1);
  const times = ({ p50Us, p99Us }: typeof idle): string =>
    `${(p50Us / SECONDS).toFixed(1)} / ${(p99Us / SECONDS).toFixed(1)} ms`;
  const rows: readonly Row[] = [
    ['clusters of three members', String(clusters)],
    ['all of them created within', `${creationSeconds.toFixed(1)} s`],
    ['API calls to create one', `${each(created.calls)}, ${each(created.writes)} of them writes`],
    ['reconciliation while creating, p50 / p99', times(creating)],
    ['API calls per minute per healthy cluster', each((idleCalls * 60) / idleSeconds)],
    ['reconciliations per second, all healthy', (idle.count / idleSeconds).toFixed(1)],
    ['reconciliation when healthy, p50 / p99', times(idle)],
    ['CPU, all healthy', `${((user + system) / idleSeconds / 10_000).toFixed(1)} % of a core`],
    ['heap per cluster', `${((full.heap - empty.heap) / clusters).toFixed(2)} MiB`],
    [
      'memory of the process',
      `${full.resident.toFixed(0)} MiB, ${empty.resident.toFixed(0)} MiB without clusters`,
    ],
  ];
  return {
    table: table([['figure', 'one measurement'], ...rows]),
    data: { figures: Object.fromEntries(rows) },
    failures: 0,
  };
}
