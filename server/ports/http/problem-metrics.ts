import { Gauge, type Registry } from 'prom-client';
import { PROBLEM_KINDS, type Problem } from '../../../proto/model/problem.ts';

type GroupProblems = {
  readonly group: string;
  readonly status: { readonly problems: readonly Problem[] };
};

/** Registers `atomic_problems`, which has a series for every kind and state. */
export function addProblemMetrics(
  registry: Registry,
  measure: () => readonly GroupProblems[],
): void {
  const gauge: Gauge = new Gauge({
    name: 'atomic_problems',
    help: 'Problems that this member has detected: active, or resolved in the last 15 minutes.',
    labelNames: ['group', 'kind', 'state'],
    registers: [registry],
    collect: () => {
      for (const { group, status } of measure()) {
        for (const kind of PROBLEM_KINDS) {
          const found = status.problems.filter((problem) => problem.kind === kind);
          const active = found.filter((problem) => problem.active).length;
          gauge.set({ group, kind, state: 'active' }, active);
          gauge.set({ group, kind, state: 'resolved' }, found.length - active);
        }
      }
    },
  });
}
