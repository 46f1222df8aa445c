import { setImmediate } from 'node:timers/promises';
import { collectDefaultMetrics, Counter, Gauge, Registry } from 'prom-client';
import type { MemoryBudget } from '../resources/memory-budget.ts';
import type { RespStats } from '../resp/stats.ts';
import { addCallerMetrics } from './caller-metrics.ts';
import { addCounterMetrics, type CounterMeasurements } from './counter-metrics.ts';
import { addDiskMetrics } from './disk-metrics.ts';
import { addForwardingMetrics } from './forwarding-metrics.ts';
import { addProblemMetrics } from './problem-metrics.ts';
import { addRecordedMetrics, type Recorder } from './recorded-metrics.ts';
import { addRespMetrics } from './resp-metrics.ts';
import { addStatusMetrics, type GroupMeasurements } from './status-metrics.ts';

/**
 * The metrics of this process: the Node.js defaults (event loop, memory, GC), raft_* and atomic_*.
 */
export type ServerMetrics = Recorder & {
  readonly text: () => Promise<{ readonly contentType: string; readonly body: string }>;
};

type ProcessMeasurements = {
  readonly droppedLogLines?: () => number;
  readonly memory?: MemoryBudget;
  /** Undefined if the port for Redis clients is disabled. */
  readonly resp?: RespStats | undefined;
};

/** Creates the metrics registry. `measure` is called at each scrape. */
export function createServerMetrics(
  version: string,
  groups: readonly { readonly name: string; readonly dataPath: string }[],
  measure: () => readonly (GroupMeasurements & CounterMeasurements)[],
  { droppedLogLines = () => 0, memory, resp }: ProcessMeasurements = {},
): ServerMetrics {
  const registry = new Registry();
  collectDefaultMetrics({ register: registry });
  // These gauges have a counter's `_total` suffix, which `promtool check metrics` rejects. Each is
  // the sum of the gauge without the suffix, which remains.
  for (const kind of ['handles', 'requests', 'resources']) {
    registry.removeSingleMetric(`nodejs_active_${kind}_total`);
  }
  new Gauge({
    name: 'atomicraft_info',
    help: 'Version of the server, as a label. The value is always 1.',
    labelNames: ['version'],
    registers: [registry],
  }).set({ version }, 1);
  const dropped: Counter = new Counter({
    name: 'atomic_log_lines_dropped_total',
    help: 'Log lines that standard output did not accept.',
    registers: [registry],
    collect: () => {
      dropped.reset();
      dropped.inc(droppedLogLines());
    },
  });
  addStatusMetrics(registry, measure);
  addForwardingMetrics(registry, measure);
  addCounterMetrics(registry, measure);
  addProblemMetrics(registry, measure);
  addDiskMetrics(registry, groups);
  if (memory !== undefined) addCallerMetrics(registry, memory);
  if (resp !== undefined) addRespMetrics(registry, resp);
  // A scrape takes milliseconds, so the requests of one event loop turn share one.
  let scrape: ReturnType<ServerMetrics['text']> | undefined;
  const text = async (): ReturnType<ServerMetrics['text']> => {
    await setImmediate();
    scrape = undefined;
    return { contentType: registry.contentType, body: await registry.metrics() };
  };
  return {
    ...addRecordedMetrics(
      registry,
      groups.map(({ name }) => name),
    ),
    text: () => (scrape ??= text()),
  };
}
