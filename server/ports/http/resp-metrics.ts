import { Counter, Gauge, type Registry } from 'prom-client';
import type { RespStats } from '../resp/stats.ts';

/** Registers the metrics of the port for Redis clients. `stats` is read at each scrape. */
export function addRespMetrics(registry: Registry, stats: Readonly<RespStats>): void {
  const registers = [registry];
  const connections: Gauge = new Gauge({
    name: 'atomic_resp_connections',
    help: 'Open connections of Redis clients.',
    registers,
    collect: () => {
      connections.set(stats.connections);
    },
  });
  const wrongPasswords: Counter = new Counter({
    name: 'atomic_resp_wrong_passwords_total',
    help: 'Wrong passwords that Redis clients have sent.',
    registers,
    collect: () => {
      wrongPasswords.reset();
      wrongPasswords.inc(stats.wrongPasswords);
    },
  });
  const addTotals = (
    metric: { readonly name: string; readonly help: string },
    label: string,
    totals: Readonly<Record<string, number>>,
  ): void => {
    const counter: Counter = new Counter({
      ...metric,
      labelNames: [label],
      registers,
      collect: () => {
        counter.reset();
        for (const [value, total] of Object.entries(totals)) counter.inc({ [label]: value }, total);
      },
    });
  };
  addTotals(
    {
      name: 'atomic_resp_rejected_connections_total',
      help: 'Connections of Redis clients that the server has rejected or closed.',
    },
    'reason',
    stats.rejected,
  );
  addTotals(
    {
      name: 'atomic_resp_operations_total',
      help: 'Operations on counters that Redis clients have requested, except for SCAN.',
    },
    'outcome',
    stats.operations,
  );
}
