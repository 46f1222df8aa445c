import { collectDefaultMetrics, Registry } from '@prometheus-io/client';
import { TIMER_MS_MAX } from '../scheduling/timer-limit.ts';

/** `promtool check metrics` rejects these names of the library's default metrics. */
const OMITTED = [
  // These gauges have a counter's suffix. Each is the sum of the gauge without the suffix.
  'nodejs_active_handles_total',
  'nodejs_active_requests_total',
  'nodejs_active_resources_total',
  // In @prometheus-io/client 0.16.1, these names end in their type, which Prometheus's linter rejects.
  'nodejs_eventloop_utilization_histogram',
  'nodejs_eventloop_utilization_summary',
];

/** Returns a new registry with the `process_*` and `nodejs_*` metrics. */
export function createProcessRegistry(): Registry {
  const registry = new Registry();
  // The library cannot stop sampling the omitted utilization, which it does every 100 ms by default.
  collectDefaultMetrics({ register: registry, eventLoopUtilizationTimeout: TIMER_MS_MAX });
  for (const name of OMITTED) registry.removeSingleMetric(name);
  return registry;
}
