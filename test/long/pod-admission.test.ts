// Every kind of pod that the operator or a chart creates, against the admission plugins and the Job
// controller of a real API server.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { join } from 'node:path';
import { parseAllDocuments } from 'yaml';
import { atomicClusterSpecSchema } from '../../operator/api/cluster/cluster-spec.ts';
import { LABELS, selectorLabels } from '../../operator/api/names.ts';
import type { ApiClient } from '../../operator/controller/api-client.ts';
import type { KubernetesObject } from '../../operator/controller/kubernetes-object.ts';
import { backupJob } from '../../operator/jobs/kinds/backup-job.ts';
import { readerJob } from '../../operator/jobs/kinds/reader-job.ts';
import { JOBS, PODS, SERVICE_ACCOUNTS } from '../../operator/resources/resource-types.ts';
import { restoreJob } from '../../operator/jobs/kinds/restore-job.ts';
import { podTemplate } from '../../operator/resources/stateful-set.ts';
import { run } from '../../scripts/local-kubernetes/command.ts';
import { findPrograms } from '../../scripts/local-kubernetes/programs.ts';
import { eventually } from '../../scripts/local-kubernetes/wait.ts';
import { BareApiServer } from '../cluster/support/bare-api-server.ts';
import { CLUSTER_CHART, OPERATOR_CHART } from '../cluster/support/helm.ts';

const MINUTES = 60_000;
const CLUSTER = { namespace: 'default', name: 'counters' };
const IMAGE = { repository: 'registry.example/atomicraft', pullSecrets: [{ name: 'registry' }] };
const OF_NODES = { nodeSelector: { pool: 'a' }, tolerations: [{ key: 'a', operator: 'Exists' }] };
const CLASSES = { priorityClassName: 'high', runtimeClassName: 'sandbox', schedulerName: 'ours' };
const RESOURCES = { requests: { cpu: '200m' }, limits: { cpu: '1', memory: '1Gi' } };
const PROXY = [{ name: 'HTTPS_PROXY', value: 'http://proxy.example:3128' }];
const MESH = { 'sidecar.istio.io/inject': 'false' };

const CLUSTER_VALUES = {
  image: IMAGE,
  version: '1',
  pod: { ...OF_NODES, labels: { team: 'a' }, resources: RESOURCES, jobResources: RESOURCES },
  podTemplate: {
    metadata: { annotations: MESH },
    spec: { ...CLASSES, containers: [{ name: 'server', env: PROXY }] },
  },
};

const OPERATOR_VALUES = {
  ...OF_NODES,
  ...CLASSES,
  image: IMAGE,
  podLabels: { team: 'a' },
  podAnnotations: MESH,
  resources: RESOURCES,
  env: PROXY,
};

const REQUIREMENTS = [
  "object.metadata.labels.team == 'a'",
  "'app.kubernetes.io/name' in object.metadata.labels",
  "object.metadata.annotations['sidecar.istio.io/inject'] == 'false'",
  "object.spec.nodeSelector.pool == 'a'",
  "object.spec.tolerations.exists(one, one.key == 'a')",
  "object.spec.imagePullSecrets[0].name == 'registry'",
  ...Object.entries(CLASSES).map(([field, value]) => `object.spec.${field} == '${value}'`),
  "object.spec.containers.all(one, one.env.exists(variable, variable.name == 'HTTPS_PROXY'))",
  "object.spec.containers.all(one, has(one.resources.limits) && one.resources.requests.cpu == '200m')",
];

let server: BareApiServer;
let api: ApiClient;
let helm: string;
let owner: { apiVersion: string; kind: string; name: string; uid: string };

function create(path: string, name: string, fields: object): Promise<unknown> {
  const body = { metadata: { name }, ...fields };
  return api.request({ method: 'POST', path: `/apis/${path}`, body });
}

async function createPolicy(): Promise<void> {
  const admission = 'admissionregistration.k8s.io/v1';
  const rule = {
    apiGroups: [''],
    apiVersions: ['v1'],
    operations: ['CREATE'],
    resources: ['pods'],
  };
  await create(`${admission}/validatingadmissionpolicies`, 'platform', {
    spec: {
      matchConstraints: { resourceRules: [rule] },
      validations: REQUIREMENTS.map((expression) => ({ expression })),
    },
  });
  await create(`${admission}/validatingadmissionpolicybindings`, 'platform', {
    spec: { policyName: 'platform', validationActions: ['Deny'] },
  });
}

/** Returns why the API server rejects a pod; an empty string if it admits the pod. */
function rejectionOf(pod: { readonly metadata?: object; readonly spec?: object }): Promise<string> {
  const body = { metadata: { ...pod.metadata, ...CLUSTER }, spec: pod.spec };
  const path = `/api/v1/namespaces/${CLUSTER.namespace}/pods`;
  return api
    .request({ method: 'POST', path, query: { dryRun: 'All' }, body })
    .then(() => '', String);
}

function sourceOf(values: object) {
  const source = { ...CLUSTER, spec: atomicClusterSpecSchema.parse(values), image: 'servers:1' };
  return { ...source, template: podTemplate(source) };
}

/** Returns a member's pod, with the volume that the StatefulSet controller would add. */
function memberOf(values: object) {
  const { metadata, spec } = sourceOf(values).template;
  const volumes = [spec['volumes'], { name: 'data', emptyDir: {} }].flat();
  return { metadata, spec: { ...spec, volumes } };
}

beforeAll(async () => {
  helm = join(await findPrograms(['helm'], console.log), 'helm');
  server = await BareApiServer.start({ moreControllers: ['job-controller'] });
  api = server.connect();
  await create('scheduling.k8s.io/v1/priorityclasses', 'high', { value: 1_000 });
  await create('node.k8s.io/v1/runtimeclasses', 'sandbox', { handler: 'sandbox' });
  const { metadata } = await api.create<KubernetesObject>(SERVICE_ACCOUNTS, { metadata: CLUSTER });
  owner = { apiVersion: 'v1', kind: 'ServiceAccount', name: CLUSTER.name, uid: metadata.uid ?? '' };
  await createPolicy();
  await eventually('the policy rejects a pod with the default settings', async () =>
    (await rejectionOf(memberOf({}))).includes("ValidatingAdmissionPolicy 'platform'"),
  );
}, 20 * MINUTES);

afterAll(async () => {
  await server[Symbol.asyncDispose]();
});

describe('a policy that requires labels, placement, resources and a proxy', () => {
  const source = sourceOf(CLUSTER_VALUES);
  const location = { s3: { url: 's3://bucket/daily' } };
  const image = source.image;

  it('admits a member', async () => {
    expect(await rejectionOf(memberOf(CLUSTER_VALUES))).toBe('');
  });

  it('admits the pod of every Job, which is neither selected nor scraped as a member', async () => {
    const task = { type: 'restore', ordinal: 0, from: { location } } as const;
    const backup = {
      tls: undefined,
      clusterId: 'id',
      destination: location,
      writerId: 'uid',
      keep: { count: 1 },
    };
    const jobs = [
      backupJob(source, { job: 'backup', image, owner, ...backup }),
      restoreJob(source, { job: 'restore', image, owner, task, id: 'id' }),
      readerJob(source, { job: 'reader', image, owner, ordinal: 0 }),
    ];
    for (const job of jobs) await api.create(JOBS, job);
    const pods = async (labels: object): Promise<readonly KubernetesObject[]> => {
      const pairs = Object.entries(labels).map((pair) => pair.join('='));
      return (await api.list(PODS, { labelSelector: pairs.join(',') })).items;
    };
    const ofCluster = { [LABELS.cluster]: CLUSTER.name };
    await eventually('each Job has a pod', async () => (await pods(ofCluster)).length === 3);
    expect(await pods(selectorLabels(CLUSTER.name))).toEqual([]);
    for (const { metadata } of await pods(ofCluster)) expect(metadata.annotations).toEqual(MESH);
  });

  it.each([
    ['cluster', CLUSTER_CHART, CLUSTER_VALUES, ['Pod']],
    ['operator', OPERATOR_CHART, OPERATOR_VALUES, ['Deployment', 'Pod']],
  ])('admits the pods of the %s chart', async (_, chart, values, kinds) => {
    const input = JSON.stringify(values);
    const rendered = await run(helm, ['template', CLUSTER.name, chart, '--values=-'], { input });
    const objects = parseAllDocuments(rendered).map(
      (document) => document.toJS() as { kind: string; spec: { template?: object } },
    );
    const withPods = objects.filter(({ kind }) => kinds.includes(kind));
    expect(withPods).toHaveLength(kinds.length);
    for (const one of withPods) expect(await rejectionOf(one.spec.template ?? one)).toBe('');
  });
});
