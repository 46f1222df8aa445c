import { expect, it } from '@jest/globals';
import { globSync, readFileSync } from 'node:fs';
import { isStableStatus, STABLE_API } from '../../../../scripts/crds/stable-api.ts';
import { crdFields, crdVersions, isInternal } from '../../../support/releases/crd-fields.ts';

const VERSIONS = crdVersions();

/** What users copy or install. The references also describe internal fields. */
const FILES = globSync([
  'README.md',
  'docs/{start,guides,runbooks,concepts}/*.md',
  'deploy/{argocd-health,examples/*}.yaml',
  'examples/*/{README.md,kubernetes/*.yaml}',
  'helm/*/{README.md,alerts.yaml,templates/*.{tpl,txt},templates/tests/*.yaml}',
]);

/** Matches `status.a.b` in text, JSONPath and Lua, and `dig "status" "a"` in a chart. */
const STATUS_PATH = /\bstatus(?:\.|" ")(\w+(?:\.\w+)*)/g;

/** How a line names a kind. */
const KIND_NAMES = {
  AtomicCluster: /\b(ac|atomicclusters?)\b/i,
  AtomicClusterRecovery: /\b(acr|atomicclusterrecover(y|ies))\b/i,
  AtomicBackup: /\b(ab|atomicbackups?)\b/i,
};

/** Returns the internal fields in a text. A line that names none of our kinds may mean any of them. */
function internalFieldsIn(text: string): readonly string[] {
  return text
    .replaceAll('\\\n', '')
    .split('\n')
    .flatMap((line) => {
      const named = VERSIONS.filter(({ kind }) => KIND_NAMES[kind].test(line));
      const paths = [...line.matchAll(STATUS_PATH)].map(([, path = '']) => path);
      return paths.filter((path) => isInternalIn(named.length > 0 ? named : VERSIONS, path));
    });
}

/** A path that none of the kinds has belongs to another object, such as a pod. */
function isInternalIn(versions: typeof VERSIONS, path: string): boolean {
  const [field = ''] = path.split('.');
  const owners = versions.filter(
    ({ schema }) => field in (schema.openAPIV3Schema.properties?.['status']?.properties ?? {}),
  );
  return owners.length > 0 && !owners.some(({ kind }) => isStableStatus(kind, path));
}

it.each([
  ['Read `status.moveAttempts`.', ['moveAttempts']],
  ['{.status.lineage.id} {.status.lineage.shortID}', ['lineage.id']],
  ["kubectl get ab/last \\\n -o jsonpath='{.status.version}'", ['version']],
  ["kubectl get ac/counters -o jsonpath='{.status.version}'", []],
  ['dig "status" "imageDigest" "" $live', ['imageDigest']],
  ['--field-selector status.podIP=ADDRESS', []],
])('finds the internal fields in %j', (text, fields) => {
  expect(internalFieldsIn(text)).toEqual(fields);
});

it('no guide, example or chart uses an internal field', () => {
  const found = FILES.flatMap((file) =>
    internalFieldsIn(readFileSync(file, 'utf8')).map((path) => `${file}: status.${path}`),
  );
  expect(found).toEqual([]);
});

it.each(VERSIONS)('no column or subresource of $kind uses an internal field', (version) => {
  const { kind, additionalPrinterColumns: columns, subresources } = version;
  const used = [
    ...columns.map(({ jsonPath }) => jsonPath),
    ...Object.values(subresources.scale ?? {}),
  ];
  const paths = [...used.join().matchAll(STATUS_PATH)].map(([, path = '']) => path);
  expect(paths.filter((path) => !isStableStatus(kind, path))).toEqual([]);
});

it.each(VERSIONS)('$kind has each of its stable status fields', ({ name, kind }) => {
  const fields = new Set(crdFields().map((statement) => statement.split(':')[0]));
  const missing = STABLE_API[kind].status.filter(
    (path) => !fields.has(`${name} ${kind}.status.${path}`),
  );
  expect(missing).toEqual([]);
});

it.each([
  ['AtomicCluster.status.moveAttempts: integer', true],
  ['AtomicCluster.status.lineage.id: string', true],
  ['AtomicBackup.status.version is optional', true],
  ['AtomicCluster.status.lineage: object', false],
  ['AtomicCluster.status.conditions[].status may be True', false],
  ['AtomicCluster.spec.replicas defaults to 3', false],
])('a release may drop %j: %s', (statement, mayDrop) => {
  expect(isInternal(`v1alpha1 ${statement}`)).toBe(mayDrop);
});

it('the compatibility page names the stable conditions and annotations', () => {
  const page = readFileSync('docs/reference/compatibility.md', 'utf8');
  const names = Object.values(STABLE_API).flatMap(({ conditions, annotations }) => [
    ...conditions,
    ...annotations,
  ]);
  expect(names.filter((name) => !page.includes(`\`${name}\``))).toEqual([]);
});
