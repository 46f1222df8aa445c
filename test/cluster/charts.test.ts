// Compares the rendered charts with golden files; needs no cluster. `UPDATE_GOLDEN=1` rewrites the
// files.
import { beforeAll, describe, expect, it } from '@jest/globals';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { env } from 'node:process';
import { parse, parseAllDocuments } from 'yaml';
import { ALLOWED_OVERRIDES } from '../support/operator/overrides.ts';
import { run } from '../../scripts/local-kubernetes/command.ts';
import { findPrograms } from '../../scripts/local-kubernetes/programs.ts';
import { externalKubeconfig } from './support/cluster-access.ts';
import { parentChart } from './support/parent-chart.ts';
import { overlay } from './support/overlay.ts';
import { CLUSTER_CHART, OPERATOR_CHART, trimDocuments } from './support/helm.ts';

const GOLDEN = join(import.meta.dirname, 'golden');
const EXAMPLES = resolve(import.meta.dirname, '../../deploy/examples');
const IMAGE = { repository: 'registry.example/atomicraft' };
const TESTED = { test: { image: 'registry.example/atomicraft:1.0.0' } };
const INSTALL_MS = 600_000;

type Render = { readonly chart: string; readonly values: object };

const RENDERS: Readonly<Record<string, Render>> = {
  'operator-of-one-namespace': {
    chart: OPERATOR_CHART,
    values: {
      image: IMAGE,
      watchNamespace: 'counters',
      crds: { enabled: false },
      aggregateRoles: false,
      guardPolicies: { enabled: false },
    },
  },
  'operator-of-one-guarded-namespace': {
    chart: OPERATOR_CHART,
    values: {
      image: IMAGE,
      watchNamespace: 'counters',
      crds: { enabled: false },
      aggregateRoles: false,
      guardPolicies: { enabled: true },
    },
  },
  'operator-of-two-namespaces': {
    chart: OPERATOR_CHART,
    values: {
      image: IMAGE,
      // YAML would read the second name as a number.
      watchNamespaces: ['counters', '2027'],
      crds: { enabled: false },
      aggregateRoles: false,
    },
  },
  'operator-with-everything': {
    chart: OPERATOR_CHART,
    values: {
      image: {
        repository: 'registry.example/atomicraft',
        tag: '2.0.0',
        pullSecrets: [{ name: 'r' }],
      },
      replicas: 2,
      workers: 4,
      logLevel: 'debug',
      crds: { enabled: false },
      guardPolicies: { elsewhere: true },
      nodeSelector: { pool: 'system' },
      tolerations: [{ key: 'system', operator: 'Exists' }],
      affinity: { nodeAffinity: {} },
      priorityClassName: 'system-cluster-critical',
      podAnnotations: { team: 'storage' },
      monitoring: { serviceMonitor: true },
    },
  },
  'cluster-by-default': { chart: CLUSTER_CHART, values: {} },
  'cluster-like-the-example': {
    chart: CLUSTER_CHART,
    values: { ...exampleSpec('production'), ...TESTED },
  },
  'cluster-of-another-image': {
    chart: CLUSTER_CHART,
    values: {
      nameOverride: 'numbers',
      annotations: { team: 'storage' },
      image: { repository: 'registry.example/atomicraft', pullSecrets: [{ name: 'registry' }] },
      version: '2.0.0',
      raft: { memoryBudgetMiB: 1_000_000 },
    },
  },
  'cluster-with-certificates': {
    chart: CLUSTER_CHART,
    values: {
      tls: {
        secretName: 'members',
        adminNames: ['*.ops.example.net'],
        clientNames: ['*.apps.example.net'],
      },
      users: [
        { name: 'reports', access: 'ReadOnly' },
        { name: 'certified', passwordKeys: [] },
        { name: 'shop', passwordSecretName: 'access' },
      ],
      test: { ...TESTED.test, tlsSecretName: 'client' },
    },
  },
};

function exampleSpec(name: string): object {
  const example = parse(readFileSync(join(EXAMPLES, `${name}.yaml`), 'utf8')) as {
    readonly spec: object;
  };
  return example.spec;
}

let programs = '';

const helm = (args: readonly string[], values: object): Promise<string> =>
  run(join(programs, 'helm'), [...args, '--values=-'], { input: JSON.stringify(values) });

beforeAll(async () => {
  if (externalKubeconfig === undefined)
    programs = await findPrograms(['helm', 'kubectl'], console.log);
}, INSTALL_MS);

describe.each(Object.entries(RENDERS))('%s', (name, { chart, values }) => {
  it('passes the linter', async () => {
    expect(await helm(['lint', '--strict', chart], values)).toContain('0 chart(s) failed');
  });

  it('matches the golden file', async () => {
    const args = ['template', 'release', chart, '--namespace=space'];
    const rendered = await helm(args, values);
    const file = join(GOLDEN, `${name}.yaml`);
    if (env['UPDATE_GOLDEN'] === '1') {
      mkdirSync(GOLDEN, { recursive: true });
      writeFileSync(file, rendered);
    }
    expect(trimDocuments(rendered)).toBe(trimDocuments(readFileSync(file, 'utf8')));
  });
});

describe("the operator chart's monitoring", () => {
  const labels = { 'app.kubernetes.io/instance': 'release', team: 'storage' };
  const source = (path: string): string => readFileSync(join(OPERATOR_CHART, path), 'utf8');

  async function render(kind: string, monitoring: object): Promise<readonly object[]> {
    const values = { image: IMAGE, monitoring: { ...monitoring, labels: { team: labels.team } } };
    expect(await helm(['lint', '--strict', OPERATOR_CHART], values)).toContain('0 chart(s) failed');
    const flags = ['--namespace=space', '--show-only=templates/monitoring.yaml'];
    return parseAllDocuments(await helm(['template', 'release', OPERATOR_CHART, ...flags], values))
      .map((document) => document.toJS() as { readonly kind: string })
      .filter((object) => object.kind === kind);
  }

  it('embeds every dashboard', async () => {
    const files = readdirSync(join(OPERATOR_CHART, 'dashboards')).toSorted();
    expect(files).not.toEqual([]);
    expect(await render('ConfigMap', { dashboards: true })).toMatchObject(
      files.map((file) => ({
        apiVersion: 'v1',
        metadata: {
          name: `release-dashboard-${basename(file, '.json')}`,
          namespace: 'space',
          labels: { ...labels, grafana_dashboard: '1' },
        },
        data: { [`atomicraft-${file}`]: source(`dashboards/${file}`) },
      })),
    );
  });

  it('has no link by default', async () => {
    const rules = await render('PrometheusRule', { prometheusRule: true });
    expect(rules).toHaveLength(1);
    expect(JSON.stringify(rules)).not.toContain('runbook_url');
  });

  it('rejects a relative link', async () => {
    const values = { image: IMAGE, monitoring: { prometheusRule: true, runbook: 'wiki/alerts' } };
    await expect(helm(['template', OPERATOR_CHART], values)).rejects.toThrow('not an absolute URL');
  });

  it('embeds the alerts, with the name of the release and the URL of the runbook', async () => {
    const runbook = 'https://wiki.example/alerts';
    const alerts = source('alerts.yaml')
      .replaceAll('name="atomic-operator"', 'name="release"')
      .replaceAll(
        /- alert: (\w+)[^]*?( +)annotations:\n/g,
        (rule, name: string, indent: string) =>
          `${rule}${indent}  runbook_url: ${runbook}#${name.toLowerCase()}\n`,
      );
    expect(await render('PrometheusRule', { prometheusRule: true, runbook })).toMatchObject([
      {
        apiVersion: 'monitoring.coreos.com/v1',
        metadata: { name: 'release', namespace: 'space', labels },
        spec: parse(alerts) as unknown,
      },
    ]);
  });
});

describe('a platform that assigns user IDs and requires digests', () => {
  const digest = `sha256:${'a'.repeat(64)}`;
  const image = { repository: 'registry.example/atomicraft', digest };

  it.each([
    [OPERATOR_CHART, { image, platformAssignedUID: true, crds: { enabled: false } }],
    [CLUSTER_CHART, { image, pod: { platformAssignedUID: true } }],
  ])('admits every pod of %s', async (chart, values) => {
    const rendered = await helm(['template', 'release', chart], values);
    expect(rendered).toContain('runAsNonRoot: true');
    expect(rendered).not.toMatch(/runAsUser|runAsGroup|fsGroup/);
    const images = rendered.match(/image[:=] ?\S*registry\.example.*/g) ?? [];
    expect(images).not.toEqual([]);
    expect(images.filter((one) => !one.includes(`@${digest}`))).toEqual([]);
  });
});

it('the cluster chart passes a pod template on, and its test pod runs as the same user', async () => {
  const rendered = await helm(['template', 'release', CLUSTER_CHART], {
    ...ALLOWED_OVERRIDES,
    ...TESTED,
  });
  const objects = parseAllDocuments(rendered).map((document) => document.toJS() as unknown);
  const { securityContext } = ALLOWED_OVERRIDES.podTemplate.spec;
  const { commonMetadata: metadata } = ALLOWED_OVERRIDES;
  expect(objects).toMatchObject([
    { metadata: { labels: metadata.labels }, spec: ALLOWED_OVERRIDES },
    { metadata, spec: { securityContext } },
  ]);
});

it.each([
  [{}, { memory: '256Mi' }],
  [{ cpu: '2' }, { cpu: '2', memory: '256Mi' }],
  [{ memory: '128Mi' }, { memory: '128Mi' }],
])('the test pod has a memory limit, which a quota may require, with %j', async (given, limits) => {
  const values = { pod: { resources: { limits: given } }, ...TESTED };
  const rendered = await helm(['template', 'release', CLUSTER_CHART], values);
  const [cluster, pod] = parseAllDocuments(rendered).map((document) => document.toJS() as unknown);
  expect(cluster).toHaveProperty('spec.pod.resources.limits', given);
  expect(pod).toHaveProperty('spec.containers.0.resources.limits', limits);
});

it('the cluster chart accepts the nulls that the CRD accepts', async () => {
  const containers = [{ name: 'server', env: [{ name: 'A', value: 'b', valueFrom: null }] }];
  const podTemplate = { spec: { tolerations: null, affinity: null, containers } };
  const pod = { tolerations: [{ key: 'pool', operator: 'Exists', value: null }] };
  const rendered = await helm(['template', 'release', CLUSTER_CHART], {
    pod,
    podTemplate,
    ...TESTED,
  });
  expect(parseAllDocuments(rendered)[0]?.toJS()).toMatchObject({ spec: { pod } });
});

it('labels every monitoring object, and keeps the labels by which the Service is selected', async () => {
  const labels = { release: 'prometheus', 'app.kubernetes.io/name': 'other' };
  const monitoring = { serviceMonitor: true, prometheusRule: true, dashboards: true, labels };
  const args = ['template', 'release', OPERATOR_CHART, '--show-only=templates/monitoring.yaml'];
  const rendered = await helm(args, { image: IMAGE, monitoring });
  const metadata = { labels: { ...labels, 'app.kubernetes.io/name': 'atomic-operator' } };
  const kinds = ['ConfigMap', 'ConfigMap', 'Service', 'PrometheusRule', 'ServiceMonitor'];
  const objects = parseAllDocuments(rendered).map((document) => document.toJS() as unknown);
  expect(objects).toMatchObject(kinds.map((kind) => ({ kind, metadata })));
});

it('rejects an operator without an image, and names the command that builds one', async () => {
  await expect(helm(['template', OPERATOR_CHART], {})).rejects.toThrow('npm run deploy');
});

it("the guide's kustomize overlay leaves neither the old namespace nor the old image", async () => {
  using folder = overlay({ repository: 'mirror.example/counters', tag: 'v7' });
  const rendered = await run(join(programs, 'kubectl'), ['kustomize', folder.path]);
  // That annotation only says which Helm release may adopt the CRDs later.
  expect(rendered).not.toMatch(
    /(?<!release-namespace: )atomicraft-system|ghcr\.io|registry\.invalid/,
  );
  const distinct = (pattern: RegExp): readonly string[] => [...new Set(rendered.match(pattern))];
  expect(distinct(/(?<=^ +image: ).*/gm)).toEqual(['mirror.example/counters:v7']);
  expect(distinct(/(?<=^ +namespace: ).*/gm)).toEqual(['platform']);
});

describe('as a dependency', () => {
  type Rendered = {
    readonly kind: string;
    readonly metadata: { readonly name: string };
    readonly spec?: { readonly selector?: object };
  };
  const monitoring = { serviceMonitor: true, prometheusRule: true, dashboards: true };
  const operator = { image: IMAGE, replicas: 2, monitoring };
  const both = { operator: OPERATOR_CHART, counters: CLUSTER_CHART };

  async function render(
    charts: Readonly<Record<string, string>>,
    values: object,
  ): Promise<readonly Rendered[]> {
    using parent = parentChart(charts, values);
    return parseAllDocuments(await helm(['template', 'shop', parent.path], {})).map((document) => {
      // Such as a label that occurs twice.
      expect(document.errors).toEqual([]);
      return document.toJS() as Rendered;
    });
  }
  const renderOperator = (values: object) =>
    render({ operator: OPERATOR_CHART }, { operator: { ...operator, ...values } });
  const ofKind = (objects: readonly Rendered[], kind: string) =>
    objects.filter((object) => object.kind === kind);

  it.each([
    ['atomic-operator', OPERATOR_CHART, operator, 'Deployment'],
    ['operator', OPERATOR_CHART, operator, 'Deployment'],
    ['atomic-cluster', CLUSTER_CHART, {}, 'AtomicCluster'],
    ['counters', CLUSTER_CHART, {}, 'AtomicCluster'],
  ])(
    '%s follows its condition and has the name of the release',
    async (alias, chart, values, kind) => {
      const objects = (enabled: boolean) =>
        render({ [alias]: chart }, { [alias]: { ...values, enabled } });
      expect(ofKind(await objects(true), kind)).toMatchObject([{ metadata: { name: 'shop' } }]);
      expect(await objects(false)).toEqual([]);
    },
  );

  it("common labels reach every object, but neither a selector nor the cluster's spec", async () => {
    const commonLabels = {
      team: 'own',
      'app.kubernetes.io/name': 'x',
      'app.kubernetes.io/part-of': 'x',
    };
    const counters = { fullnameOverride: 'numbers', ...TESTED };
    const objects = await render(both, {
      global: {
        commonLabels: { team: 'parent', cost: 7 },
        imagePullSecrets: ['a', { name: 'b' }],
        other: 1,
      },
      operator: { ...operator, commonLabels },
      counters: { ...counters, commonLabels },
    });
    const plain = await render(both, { operator, counters });
    expect(objects).toMatchObject(plain.map(({ metadata }) => ({ metadata })));
    expect(objects).toMatchObject(
      plain.map(() => ({ metadata: { labels: { team: 'own', cost: '7' } } })),
    );
    expect(objects.map(({ spec }) => spec?.selector)).toEqual(
      plain.map(({ spec }) => spec?.selector),
    );
    expect(ofKind(objects, 'AtomicCluster')[0]?.spec).toEqual({});
    const template = { spec: { imagePullSecrets: [{ name: 'a' }, { name: 'b' }] } };
    expect(ofKind(objects, 'Deployment')).toMatchObject([{ spec: { template } }]);
  });

  it.each([
    [{ nameOverride: 'manager' }, 'shop-manager'],
    [{ nameOverride: 'ignored', fullnameOverride: 'manager' }, 'manager'],
  ])("%j renames the operator's objects, but not its Lease or labels", async (values, name) => {
    const plain = JSON.stringify(await renderOperator({}));
    const renamed = plain.replaceAll(
      /(?<!instance":"|release-name":"|lease-name=|name=\\")\bshop\b/g,
      name,
    );
    expect(await renderOperator(values)).toEqual(JSON.parse(renamed));
  });

  it.each([
    [true, ''],
    [false, 'watched'],
  ])(
    'bindings and policies follow the service account (create: %s)',
    async (create, watchNamespace) => {
      const metadata = { name: 'robot', annotations: { role: 'reader' } };
      const objects = await renderOperator({
        watchNamespace,
        guardPolicies: { enabled: true },
        serviceAccount: { create, ...metadata },
      });
      expect(ofKind(objects, 'ServiceAccount')).toMatchObject(create ? [{ metadata }] : []);
      const uses = /(?<="ServiceAccount","name":"|"serviceAccountName":"|endsWith\(':)[\w-]+/g;
      expect(new Set(JSON.stringify(objects).match(uses))).toEqual(new Set(['robot']));
    },
  );

  it.each([
    [
      'are both set',
      { watchNamespace: 'a', watchNamespaces: ['b'], guardPolicies: { enabled: true } },
    ],
    ['watchNamespaces', { watchNamespaces: ['a', 'a'] }],
    ['watchNamespaces', { watchNamespaces: ['a', ''] }],
    ['watchNamespaces', { watchNamespaces: ['Shop'] }],
    ['watchNamespaces', { watchNamespaces: Array.from({ length: 51 }, (_, at) => `n${at}`) }],
    ['watchNamespace', { watchNamespace: 'a,b' }],
    ['set guardPolicies.enabled to true or false', { watchNamespace: 'a' }],
  ])('invalid namespaces fail with "%s" (%#)', async (message, values) => {
    await expect(renderOperator(values)).rejects.toThrow(message);
  });

  it.each([
    ['its own fullnameOverride', both, { operator }],
    ['its own fullnameOverride', { a: CLUSTER_CHART, b: CLUSTER_CHART }, {}],
    ['its own release', { a: OPERATOR_CHART, b: OPERATOR_CHART }, { a: operator, b: operator }],
    [
      'set serviceAccount.name',
      { a: OPERATOR_CHART },
      { a: { ...operator, serviceAccount: { create: false } } },
    ],
  ])('an unusable parent fails with the remedy "%s"', async (remedy, charts, values) => {
    await expect(render(charts, values)).rejects.toThrow(remedy);
  });
});
