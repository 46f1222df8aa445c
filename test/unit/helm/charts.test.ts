import { describe, expect, it } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parse, parseAllDocuments } from 'yaml';
import { backupSpecSchema } from '../../../operator/api/atomic-backup.ts';
import { recoverySpecSchema } from '../../../operator/api/atomic-cluster-recovery.ts';
import { atomicClusterSpecSchema } from '../../../operator/api/cluster/cluster-spec.ts';

const PROJECT = resolve(import.meta.dirname, '../../..');
const read = (path: string): string => readFileSync(join(PROJECT, path), 'utf8');

type Rule = {
  readonly apiGroups: readonly string[];
  readonly resources: readonly string[];
  readonly verbs: readonly string[];
};

/** Returns the RBAC rules that the operator has in every watched namespace. */
function operatorRules(): readonly Rule[] {
  const text = read('helm/atomic-operator/templates/_helpers.tpl');
  const [, rules = ''] =
    /define "atomic-operator\.rules" -}}\n([\s\S]*?){{- end }}/.exec(text) ?? [];
  return parse(rules) as readonly Rule[];
}

describe('the charts', () => {
  it.each(['atomic-operator', 'atomic-cluster'])('%s has the version of the package', (chart) => {
    const { version } = JSON.parse(read('package.json')) as { readonly version: string };
    const found = parse(read(`helm/${chart}/Chart.yaml`)) as Record<string, unknown>;
    expect(found).toMatchObject({ version, appVersion: version });
  });

  it('keep the CRDs when the release is uninstalled', () => {
    const text = read('helm/atomic-operator/templates/crd.yaml');
    const kept = text.match(/helm\.sh\/resource-policy: keep/g) ?? [];
    expect(kept).toHaveLength(text.match(/^kind: CustomResourceDefinition$/gm)?.length ?? 0);
    expect(kept).toHaveLength(3);
  });

  it('set no default for any spec field, including replicas', () => {
    const values = parse(read('helm/atomic-cluster/values.yaml')) as Record<string, unknown>;
    expect(Object.keys(values).sort()).toEqual([
      'annotations',
      'commonLabels',
      'enabled',
      'fullnameOverride',
      'global',
      'nameOverride',
      'test',
    ]);
  });
});

describe('the permissions of the operator', () => {
  it('have no wildcards', () => {
    const fields = operatorRules().flatMap(({ apiGroups, resources, verbs }) => [
      ...apiGroups,
      ...resources,
      ...verbs,
    ]);
    expect(fields.length).toBeGreaterThan(20);
    expect(fields).not.toContain('*');
  });

  it('allow using Secrets by name, but not listing them', () => {
    const verbs = operatorRules()
      .filter(({ resources }) => resources.includes('secrets'))
      .flatMap((rule) => rule.verbs);
    expect(verbs.sort()).toEqual(['create', 'delete', 'get', 'patch']);
  });

  it.each(['nodes', 'persistentvolumes', 'pods/exec', 'clusterroles'])(
    'in a namespace do not include %s',
    (resource) => {
      expect(operatorRules().flatMap(({ resources }) => resources)).not.toContain(resource);
    },
  );
});

describe('the examples', () => {
  const KINDS = {
    AtomicBackup: backupSpecSchema.strict(),
    AtomicCluster: atomicClusterSpecSchema.strict(),
    AtomicClusterRecovery: recoverySpecSchema.strict(),
  };

  it.each([
    ['minimal', 'AtomicCluster'],
    ['production', 'AtomicCluster'],
    ['scheduled-backups', 'AtomicCluster'],
    ['restore', 'AtomicCluster'],
    ['backup', 'AtomicBackup'],
    ['recovery', 'AtomicClusterRecovery'],
  ] as const)('%s is a valid %s', (name, expected) => {
    const [document] = parseAllDocuments(read(`deploy/examples/${name}.yaml`));
    const { kind, spec = {} } = (document?.toJS() ?? {}) as {
      readonly kind: string;
      readonly spec?: object;
    };
    expect(kind).toBe(expected);
    expect(() => KINDS[expected].parse(spec)).not.toThrow();
  });
});
