import { describe, expect, it } from '@jest/globals';
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parse } from 'yaml';
import { CONDITIONS } from '../../../operator/api/condition-reasons.ts';
import { ClusterMetrics } from '../../../operator/reconciler/cluster-metrics.ts';
import { ClusterStores } from '../../../operator/reconciler/cluster-stores.ts';
import { createControllerMetrics } from '../../../operator/controller/metrics.ts';
import { STOPPING } from '../../../server/ports/grpc/counters/failure.ts';
import { DEFAULT_SETTINGS } from '../../../server/atomic/service/desired-settings.ts';
import { OperationCounts } from '../../../server/atomic/service/operation-counts.ts';
import { AtomicState } from '../../../server/atomic/state/atomic-state.ts';
import { createServerMetrics } from '../../../server/ports/http/metrics.ts';
import { LEADER_STATUS } from '../../support/leader-status.ts';
import { requires } from '../../support/requires.ts';

const state = new AtomicState();
state.configureNow({ low: 1, high: 2 }, DEFAULT_SETTINGS);

const CHART = resolve(import.meta.dirname, '../../../helm/atomic-operator');
const read = (path: string): string => readFileSync(join(CHART, path), 'utf8');

type Dashboard = {
  readonly uid: string;
  readonly panels: readonly {
    readonly id: number;
    readonly title: string;
    readonly type: string;
    readonly description?: string;
    readonly targets?: readonly { readonly expr: string }[];
  }[];
  readonly templating: { readonly list: readonly { readonly query?: unknown }[] };
};
type Alerts = {
  readonly groups: readonly { readonly rules: readonly { readonly expr: string }[] }[];
};

const DASHBOARDS = ['cluster', 'operator'] as const;
const dashboard = (name: string): Dashboard =>
  JSON.parse(read(`dashboards/${name}.json`)) as Dashboard;
const alerts = parse(read('alerts.yaml')) as Alerts;

/** Labels that Prometheus adds to the samples of a member. */
const TARGET_LABELS = ['namespace', 'atomicraft_dev_cluster', 'pod'];

/** Returns the metrics text of a leader that has a sample of every metric. */
async function serverText(): Promise<string> {
  const groups = [{ name: 'Atomic', dataPath: tmpdir() }];
  const counts = new OperationCounts();
  counts.recordRejection(STOPPING);
  const measured = { group: 'Atomic', appliedOperations: 1, state, counts };
  const rejectedMessages = { lineageMismatch: 1 };
  const metrics = createServerMetrics('1.0.0', groups, () => [
    {
      ...measured,
      clockSkews: [{ peer: LEADER_STATUS.peer, skewMs: 1 }],
      routing: { forwarded: 1, resent: 1, held: 1 },
      status: { ...LEADER_STATUS, rejectedMessages: rejectedMessages },
    },
  ]);
  metrics.recordWrite('Atomic', 1);
  metrics.recordRead('Atomic', 1);
  metrics.recordLogSync('Atomic', 1);
  return (await metrics.text()).body;
}

/** Returns the metrics text of an operator with one cluster and one recovery. */
async function operatorText(): Promise<string> {
  const stores = new ClusterStores({ clusterWide: false });
  const metadata = { namespace: 'demo', name: 'counters' };
  const condition = { status: 'True', message: '', lastTransitionTime: '' } as const;
  const observedAt = '2026-01-01T00:00:00Z';
  stores.clusters.set({
    metadata,
    status: {
      readyReplicas: 3,
      watermark: { term: 1, commitIndex: 1, observedAt },
      backup: {
        lastComplete: { name: 'first', location: {}, index: 1, counters: 1, startedAt: observedAt },
      },
      conditions: [{ ...condition, type: 'Ready', reason: 'Running' }],
    },
  });
  stores.recoveries.set({
    metadata,
    spec: { clusterName: 'counters' },
    status: { state: 'Planned' },
  });
  const metrics = createControllerMetrics();
  const guard = { problem: () => Promise.resolve(undefined) };
  const clusters = new ClusterMetrics({ registry: metrics.registry, stores, guard });
  const queue = metrics.queue('atomiccluster');
  queue.taken(1, 1);
  queue.finished(1);
  const controller = metrics.controller('atomiccluster');
  controller.started();
  controller.finished('success', 1);
  metrics.reflector('pods');
  metrics.election('atomic-operator').leading(true);
  metrics.requests('10.0.0.1')({ method: 'GET', path: '/' }, 200);
  const stop = new AbortController();
  const running = clusters.run(stop.signal, stop.signal);
  const { body } = await metrics.text();
  stop.abort();
  await running;
  return body;
}

/** Returns the label names of each metric that has a sample. */
async function exported(): Promise<ReadonlyMap<string, readonly string[]>> {
  const text = `${await serverText()}\n${await operatorText()}`;
  const samples = [...text.matchAll(/^([a-z]\w*)(?:\{(.*)\})? /gm)];
  return new Map(
    samples.map(([, name = '', labels = '']) => [
      name,
      [...labels.matchAll(/(\w+)="/g)].map(([, label = '']) => label),
    ]),
  );
}

type Selector = { readonly metric: string; readonly labels: readonly string[] };

/** Returns the metrics in a PromQL expression, each with the labels that it matches on. */
function selectorsIn(expression: string): readonly Selector[] {
  const bare = expression
    .replaceAll(/"[^"]*"/g, '')
    .replaceAll(/\[[^\]]*\]/g, '')
    .replaceAll(/\b(by|without|on|ignoring) \([^)]*\)/g, '')
    .replaceAll(/\b(and|or|unless)\b/g, '');
  // A name followed by a parenthesis is a function.
  const found = [...bare.matchAll(/\b([a-z]\w*)(?!\w|\s*\()(?:\{([^}]*)\})?/g)];
  return found.map(([, metric = '', matchers = '']) => ({
    metric,
    labels: [...matchers.matchAll(/\w+/g)].map(([label]) => label),
  }));
}

const expressions = [
  ...alerts.groups.flatMap(({ rules }) => rules.map(({ expr }) => expr)),
  ...DASHBOARDS.flatMap((name) =>
    dashboard(name).panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr)),
  ),
];

describe.each([
  ['server', serverText],
  ['operator', operatorText],
])('the metrics of the %s', (_, scrape) => {
  requires('promtool')('pass promtool check metrics', async () => {
    const input = await scrape();
    // promtool skips metrics without samples. Some Node.js metrics have none in an idle process.
    const names = [...input.matchAll(/^# TYPE (\w+)/gm)].map(([, name = '']) => name);
    const empty = names.filter((name) => !input.includes(`\n${name}`));
    expect(empty.filter((name) => !name.startsWith('nodejs_'))).toEqual([]);
    expect(names).toContain('process_cpu_seconds_total');

    const { status, stderr } = spawnSync('promtool', ['check', 'metrics'], {
      input,
      encoding: 'utf8',
    });
    expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
  });
});

describe('alerts and dashboards', () => {
  it('query only metrics and labels that servers and operators export', async () => {
    const known = await exported();
    const unknown = expressions.flatMap(selectorsIn).flatMap(({ metric, labels }) => {
      const has = known.get(metric);
      if (has === undefined) return [metric];
      const missing = labels.filter((label) => ![...has, ...TARGET_LABELS].includes(label));
      return missing.map((label) => `${metric}{${label}}`);
    });
    expect(unknown).toEqual([]);
  });

  it('query at least one metric per expression', () => {
    expect(expressions.length).toBeGreaterThan(40);
    expect(expressions.filter((one) => selectorsIn(one).length === 0)).toEqual([]);
  });

  it('query only conditions and reasons that a cluster can have', () => {
    const asked = expressions.flatMap((one) => [
      ...one.matchAll(/atomic_cluster_condition\{([^}]*)\}/g),
    ]);
    expect(asked.length).toBeGreaterThan(10);
    for (const [, matchers = ''] of asked) {
      const [, type = ''] = /type="(\w+)"/.exec(matchers) ?? [];
      expect(Object.keys(CONDITIONS)).toContain(type);
      const { reasons } = CONDITIONS[type as keyof typeof CONDITIONS];
      const [, named] = /reason[!=~]+"([\w|]+)"/.exec(matchers) ?? [];
      expect(Object.keys(reasons)).toEqual(expect.arrayContaining(named?.split('|') ?? []));
    }
  });
});

describe.each(DASHBOARDS)('the dashboard of the %s', (name) => {
  const { panels, templating } = dashboard(name);

  it('has a title, a description and a unique id for each panel', () => {
    const shown = panels.filter(({ type }) => type !== 'row');
    expect(shown.length).toBeGreaterThan(10);
    expect(shown.filter(({ title, description = '' }) => !title || !description)).toEqual([]);
    expect(new Set(panels.map(({ id }) => id)).size).toBe(panels.length);
  });

  it('populates its variables from exported metrics', async () => {
    const known = await exported();
    const asked = [...JSON.stringify(templating).matchAll(/label_values\((\w+)/g)];
    expect(asked.map(([, metric = '']) => metric).filter((one) => !known.has(one))).toEqual([]);
  });
});
