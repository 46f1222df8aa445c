// Terraform, cdk8s and kubeconform read the CRDs, and must keep every field of a manifest.
import { afterAll, beforeAll, describe, expect } from '@jest/globals';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parse, parseAllDocuments } from 'yaml';
import { ATOMIC_CLUSTER } from '../../operator/api/atomic-cluster.ts';
import { customResourceDefinitions } from '../../scripts/crds/crd.ts';
import { CUSTOM_RESOURCES } from '../../operator/api/definitions/custom-resources.ts';
import { NOT_ALLOWED } from '../../operator/api/cluster/pod-template/schema.ts';
import type { JsonSchema } from '../../operator/api/fields/structural-schema.ts';
import { typeMetaOf, type KubernetesObject } from '../../operator/controller/kubernetes-object.ts';
import { isMap } from '../../operator/controller/merge-patch.ts';
import { BareApiServer } from '../cluster/support/bare-api-server.ts';
import { importWithCdk8s, kubeconformIn, terraformIn } from '../cluster/support/generators.ts';
import { codeBlock } from '../support/documents/readme-commands.ts';
import { fixturesOf } from '../support/releases/fixtures.ts';
import { LATEST_RELEASE } from '../support/releases/releases.ts';
import { requires } from '../support/requires.ts';

type Manifest = KubernetesObject & { readonly kind: string; readonly spec: object };

const it = requires('linux', 'micromamba', 'go');
const root = mkdtempSync(join(tmpdir(), 'generators-'));
afterAll(() => rmSync(root, { recursive: true, force: true }));

function schemaOf(kind: string): JsonSchema {
  const definition = customResourceDefinitions().find(({ spec }) => spec.names.kind === kind);
  return definition?.spec.versions[0]?.schema?.openAPIV3Schema as JsonSchema;
}

const mapValues = <T>(
  map: Readonly<Record<string, T>>,
  change: (value: T, key: string) => unknown,
) => Object.fromEntries(Object.entries(map).map(([key, value]) => [key, change(value, key)]));

/** Returns a value with every allowed field of a schema that has no patterns. */
function filled(schema: JsonSchema = {}): unknown {
  const { type, properties, items, enum: values } = schema;
  if (values !== undefined) return values[0];
  if (items !== undefined) return [filled(items)];
  if (properties !== undefined) {
    const allowed = Object.entries(properties).filter(
      ([, one]) => one['description'] !== NOT_ALLOWED,
    );
    return mapValues(Object.fromEntries(allowed), filled);
  }
  if (type === 'object') return { cpu: '1', memory: '1Gi' };
  if (type === 'boolean') return true;
  return type === 'integer' ? 1 : 'text';
}

function cluster(spec: object): Manifest {
  return { ...typeMetaOf(ATOMIC_CLUSTER), metadata: { name: '' }, spec };
}

function manifestsIn(file: string): readonly Manifest[] {
  const objects = parseAllDocuments(readFileSync(file, 'utf8')).map(
    (one) => one.toJS() as Manifest,
  );
  return objects.filter(({ kind }) => CUSTOM_RESOURCES.some((type) => type.kind === kind));
}

const { pod, podTemplate } = schemaOf(ATOMIC_CLUSTER.kind).properties?.['spec']?.properties ?? {};
const { affinity, tolerations } = pod?.properties ?? {};
const PLACEMENT = { affinity: filled(affinity), tolerations: filled(tolerations) };

/** The objects of the release have every field but those with Kubernetes' types. */
const MANIFESTS = [
  cluster({ replicas: 3 }),
  cluster({ pod: PLACEMENT, podTemplate: filled(podTemplate) }),
  cluster((parse(codeBlock('name: agent')) as Manifest).spec),
  ...manifestsIn(fixturesOf(LATEST_RELEASE.version).objects),
  ...readdirSync('deploy/examples').flatMap((name) => manifestsIn(join('deploy/examples', name))),
].map(({ apiVersion, kind, spec }, at) => ({
  apiVersion,
  kind,
  metadata: { namespace: 'default', name: `object${String(at)}` },
  spec,
}));

function folderWith(name: string, manifests: readonly object[]): string {
  const folder = join(root, name);
  mkdirSync(join(folder, 'manifests'), { recursive: true });
  for (const [at, manifest] of manifests.entries()) {
    writeFileSync(join(folder, `manifests/${String(at)}.json`), JSON.stringify(manifest));
  }
  return folder;
}

describe('Terraform', () => {
  const CONFIGURATION = `
    resource "kubernetes_manifest" "objects" {
      for_each = fileset("manifests", "*")
      manifest = jsondecode(file("manifests/\${each.key}"))
    }`;
  let server: BareApiServer;

  beforeAll(async () => {
    server = await BareApiServer.start({ controllers: false });
  });
  afterAll(() => server[Symbol.asyncDispose]());

  function stored({ kind, metadata }: (typeof MANIFESTS)[number]) {
    const type = CUSTOM_RESOURCES.find((one) => one.kind === kind) ?? ATOMIC_CLUSTER;
    return server.connect().get(type, metadata);
  }

  async function apply(name: string, manifests: typeof MANIFESTS): Promise<void> {
    const folder = folderWith(name, manifests);
    writeFileSync(join(folder, 'main.tf'), CONFIGURATION);
    const terraform = await terraformIn(folder, server.kubeconfigPath);
    await terraform('apply', '-auto-approve');
    expect(await terraform('plan')).toContain('No changes.');
    for (const manifest of manifests) expect(await stored(manifest)).toMatchObject(manifest);
  }

  it('applies every field, and then plans no change', () => apply('all', MANIFESTS));

  it("creates the guide's cluster, and refuses to destroy it", async () => {
    const folder = folderWith('guide', []);
    writeFileSync(join(folder, 'main.tf'), codeBlock('prevent_destroy'));
    const terraform = await terraformIn(folder, server.kubeconfigPath);
    await terraform('apply', '-auto-approve');
    await expect(terraform('destroy', '-auto-approve')).rejects.toThrow('prevent_destroy');
    const key = { namespace: 'default', name: 'counters' };
    expect(await server.connect().get(ATOMIC_CLUSTER, key)).toMatchObject({
      spec: { replicas: 3, pod: { resources: { requests: { cpu: '1' } } } },
    });
  });

  it('changes the resources, the placement and the sidecars of a cluster without replacing it', async () => {
    const metadata = { namespace: 'default', name: 'changed' };
    const sidecar = (name: string, resources?: object) => ({ name, image: 'example:1', resources });
    const specs = [
      { replicas: 3 },
      { pod: { ...PLACEMENT, resources: { requests: { cpu: '1' } } } },
      { pod: { resources: { requests: { cpu: '500m', memory: '1Gi' } } } },
      { podTemplate: { spec: { containers: [sidecar('a', { limits: { cpu: '1' } })] } } },
      {
        podTemplate: {
          spec: { containers: [sidecar('b'), sidecar('a', { limits: { memory: '1Gi' } })] },
        },
      },
      { replicas: 5 },
    ];
    const uids = new Set<string | undefined>();
    for (const spec of specs) {
      const manifest = JSON.parse(
        JSON.stringify({ ...cluster(spec), metadata }),
      ) as (typeof MANIFESTS)[number];
      await apply('changes', [manifest]);
      uids.add((await stored(manifest))?.metadata.uid);
    }
    expect(uids.size).toBe(1);
  });
});

/** Returns a value as cdk8s takes it. It respells names such as `hostIPC`. */
function asProperties(value: unknown, schema: JsonSchema = {}): unknown {
  if (Array.isArray(value)) return value.map((item) => asProperties(item, schema.items));
  const { properties } = schema;
  if (!isMap(value) || properties === undefined) return value;
  const fields = mapValues(value, (field, name) => asProperties(field, properties[name]));
  const find = (name: string) =>
    Object.keys(fields).find((one) => one.toLowerCase() === name.toLowerCase());
  return new Proxy(fields, { get: (_, name) => fields[find(String(name)) ?? ''] });
}

it('cdk8s writes every field, and does not offer hostPath', async () => {
  const folder = folderWith('cdk8s', []);
  const constructs = await importWithCdk8s(folder);
  for (const manifest of MANIFESTS) {
    const { kind, metadata, spec } = manifest;
    const properties = { metadata, spec: asProperties(spec, schemaOf(kind).properties?.['spec']) };
    expect(constructs[kind]?.manifest(properties)).toEqual(manifest);
  }
  expect(readFileSync(join(folder, 'imports/atomicraft.dev.ts'), 'utf8')).not.toContain('hostPath');
});

it('strict kubeconform accepts every field, and rejects a misspelt one', async () => {
  const folder = folderWith('kubeconform', MANIFESTS);
  const kubeconform = await kubeconformIn(folder);
  expect(await kubeconform(join(folder, 'manifests'))).toContain(
    `Valid: ${String(MANIFESTS.length)},`,
  );
  const misspelt = folderWith('misspelt', [cluster({ pod: { affinity: { nodeAfinity: {} } } })]);
  await expect(kubeconform(join(misspelt, 'manifests'))).rejects.toThrow('nodeAfinity');
});
