import { Counter, Gauge, type Registry } from 'prom-client';
import type { RouterStats } from '../../atomic/forwarding/router.ts';

type Measure = () => readonly { readonly group: string; readonly routing: RouterStats }[];

const COUNTERS = [
  [
    'atomic_forwarded_calls_total',
    'Calls sent to the leader, including resent ones. A batch of operations is one call.',
    'forwarded',
  ],
  [
    'atomic_resent_calls_total',
    'Calls other than reads that were sent again after a failed attempt.',
    'resent',
  ],
] as const;

/** Registers the metrics of each group's router. `measure` is called at each scrape. */
export function addForwardingMetrics(registry: Registry, measure: Measure): void {
  const registers = [registry];
  for (const [name, help, field] of COUNTERS) {
    const counter: Counter = new Counter({
      name,
      help,
      labelNames: ['group'],
      registers,
      collect: () => {
        counter.reset();
        for (const { group, routing } of measure()) counter.inc({ group }, routing[field]);
      },
    });
  }
  const held: Gauge = new Gauge({
    name: 'atomic_held_calls',
    help: 'Calls that are waiting for a leader or for their next attempt.',
    labelNames: ['group'],
    registers,
    collect: () => {
      for (const { group, routing } of measure()) held.set({ group }, routing.held);
    },
  });
}
