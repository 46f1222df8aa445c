import { describe, expect, it } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parse } from 'yaml';
import { CONDITIONS } from '../../../operator/api/conditions/condition-reasons.ts';
import { operatorText, serverText } from '../../support/documents/sample-metrics.ts';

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

/** Returns the label names of each metric that has a sample. */
async function exported(): Promise<ReadonlyMap<string, readonly string[]>> {
  // Prometheus itself adds `up` for each target.
  const text = `up 1\n${await serverText()}\n${await operatorText()}`;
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
    .replaceAll(/\b(and|or|unless|offset)\b/g, '');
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

it("the cluster's dashboard shows when the certificates expire", () => {
  expect(JSON.stringify(dashboard('cluster').panels)).toContain('atomic_tls_expiry_timestamp');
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
