import { Counter, Gauge, type Registry } from 'prom-client';
import type { MemoryBudget } from '../resources/memory-budget.ts';

/** Registers the metrics of the memory budget for callers, which is read at each scrape. */
export function addCallerMetrics(registry: Registry, memory: MemoryBudget): void {
  const registers = [registry];
  new Gauge({
    name: 'atomic_caller_memory_budget_bytes',
    help: 'Memory for the requests and unread responses of all ports.',
    registers,
  }).set(memory.bytesMax);
  const used: Gauge = new Gauge({
    name: 'atomic_caller_memory_used_bytes',
    help: 'Estimated memory of the requests and unread responses of all ports.',
    registers,
    collect: () => {
      used.set(memory.usedBytes);
    },
  });
  const rejected: Counter = new Counter({
    name: 'atomic_caller_memory_rejections_total',
    help: 'gRPC calls that were rejected because the memory for callers was nearly used up.',
    registers,
    collect: () => {
      rejected.reset();
      rejected.inc(memory.rejectedCalls);
    },
  });
}
