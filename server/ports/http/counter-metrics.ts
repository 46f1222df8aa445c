import { Counter, Gauge, type Registry } from 'prom-client';
import type { ClockSkews } from '../../atomic/clock-skews.ts';
import type { OperationCounts } from '../../atomic/service/operation-counts.ts';
import type { AtomicState } from '../../atomic/state/atomic-state.ts';

/** The counter service of one group on this server. */
export type CounterMeasurements = {
  readonly group: string;
  readonly state: Pick<AtomicState, 'settings' | 'timeMs' | 'usage'>;
  readonly counts: OperationCounts;
  readonly clockSkews: ReturnType<ClockSkews['list']>;
};

type Measure = () => readonly CounterMeasurements[];

/** Gauges read from the state at each scrape, as [name, help, value]. Undefined is omitted. */
const STATE_GAUGES: readonly (readonly [
  string,
  string,
  (state: CounterMeasurements['state']) => number | undefined,
])[] = [
  [
    'atomic_counters',
    'Keys, including expired ones that have not been reclaimed.',
    (state) => state.usage().keys,
  ],
  ['atomic_expiring_counters', 'Keys that have a TTL.', (state) => state.usage().expiringKeys],
  [
    'atomic_memory_used_bytes',
    'Logical size of the keys, which the memory budget limits.',
    (state) => state.usage().keyBytes,
  ],
  [
    'atomic_memory_budget_bytes',
    'Replicated memory budget. Absent until the first leader commits it.',
    (state) => state.settings?.memoryBudgetBytes,
  ],
  [
    'atomic_memory_allocated_bytes',
    'Memory that this member has allocated for keys and request IDs.',
    (state) => state.usage().allocatedBytes,
  ],
  ['atomic_request_ids', 'Remembered request IDs.', (state) => state.usage().requestIds],
  [
    'atomic_request_used_bytes',
    'Logical size of the request IDs and their results.',
    (state) => state.usage().requestBytes,
  ],
  [
    'atomic_request_capacity_bytes',
    'Replicated capacity of the request table. Absent until the first leader commits it.',
    (state) => state.settings?.requestBytesMax,
  ],
  [
    'atomic_request_window_seconds',
    'Time for which a request ID is remembered. Absent until the first leader commits it.',
    ({ settings }) => settings && settings.requestWindowMs / 1_000,
  ],
  ['atomic_sessions', 'Open client sessions.', (state) => state.usage().sessions],
  [
    'atomic_session_used_bytes',
    'Logical size of the sessions of clients and members, with their results.',
    (state) => state.usage().sessionBytes,
  ],
  ['atomic_group_time_seconds', 'Last applied group time.', (state) => state.timeMs / 1_000],
];

/** Registers the metrics of the counter service. `measure` is called at each scrape. */
export function addCounterMetrics(registry: Registry, measure: Measure): void {
  for (const [name, help, valueOf] of STATE_GAUGES) {
    const gauge: Gauge = new Gauge({
      name,
      help,
      labelNames: ['group'],
      registers: [registry],
      collect: () => {
        for (const { group, state } of measure()) {
          const value = valueOf(state);
          if (value !== undefined) gauge.set({ group }, value);
        }
      },
    });
  }
  addOperationCounts(registry, measure);
  addClockSkews(registry, measure);
}

function addClockSkews(registry: Registry, measure: Measure): void {
  const gauge: Gauge = new Gauge({
    name: 'atomic_clock_skew_seconds',
    help: "How far a member's wall clock is ahead of the leader's. Only the leader measures it.",
    labelNames: ['group', 'peer'],
    registers: [registry],
    collect: () => {
      gauge.reset();
      for (const { group, clockSkews } of measure()) {
        for (const { peer, skewMs } of clockSkews) gauge.set({ group, peer }, skewMs / 1_000);
      }
    },
  });
}

function addOperationCounts(registry: Registry, measure: Measure): void {
  const operations: Counter = new Counter({
    name: 'atomic_operations_total',
    help: 'Results of the writes that this member proposed and of the reads that it served.',
    labelNames: ['group', 'kind', 'status'],
    registers: [registry],
    collect: () => {
      operations.reset();
      for (const { group, counts } of measure()) {
        for (const { kind, status, count } of counts.results()) {
          operations.inc({ group, kind, status }, count);
        }
      }
    },
  });
  const rejected: Counter = new Counter({
    name: 'atomic_rejected_batches_total',
    help: 'Attempts that this member rejected without proposing them, including retried ones.',
    labelNames: ['group', 'reason'],
    registers: [registry],
    collect: () => {
      rejected.reset();
      for (const { group, counts } of measure()) {
        for (const [reason, count] of counts.rejections) rejected.inc({ group, reason }, count);
      }
    },
  });
}
