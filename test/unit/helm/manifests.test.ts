import { describe, expect, it } from '@jest/globals';
import { globSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parse, parseAllDocuments } from 'yaml';
import { SCHEMA } from '../../../operator/api/definitions/schema-revision.ts';
import { currentSchema, staleManifests } from '../../../scripts/generated-manifests.ts';
import { codeBlock } from '../../support/documents/readme-commands.ts';

const PROJECT = resolve(import.meta.dirname, '../../..');
const GOLDEN = 'test/cluster/golden';
const read = (path: string): string => readFileSync(join(PROJECT, path), 'utf8');

type Rule = {
  readonly apiGroups: readonly string[];
  readonly resources: readonly string[];
  readonly resourceNames?: readonly string[];
  readonly verbs: readonly string[];
};

type Manifest = {
  readonly kind: string;
  readonly metadata: {
    readonly name: string;
    readonly namespace?: string;
    readonly labels?: Readonly<Record<string, string>>;
  };
  readonly rules?: readonly Rule[];
  readonly subjects?: readonly { readonly kind: string }[];
  readonly spec?: object;
};

/** Returns the objects in a manifest file. */
function manifests(path: string): readonly Manifest[] {
  return parseAllDocuments(read(path)).flatMap((document) => {
    expect(document.errors).toEqual([]);
    const object = document.toJS() as Manifest | null;
    return object === null ? [] : [object];
  });
}

/** Formats rules as sorted `group/resource: verbs` lines. */
function permissions(rules: readonly Rule[] = []): readonly string[] {
  return rules
    .flatMap(({ apiGroups, resources, resourceNames, verbs }) => {
      const names = resourceNames === undefined ? '' : ` (${resourceNames.join(' ')})`;
      const what = `${names}: ${[...verbs].sort().join(' ')}`;
      return apiGroups.flatMap((group) =>
        resources.map((resource) => `${group || 'core'}/${resource}${what}`),
      );
    })
    .sort();
}

/** Label that Kubernetes sets on every namespace. */
const NAMESPACE_LABEL = 'kubernetes.io/metadata.name';
const ALL_BUT_UPDATE = 'create delete get list patch watch';
/** Permissions of the operator in a namespace. Add only permissions that it needs. */
const PERMISSIONS = [
  'apps/controllerrevisions: get',
  'apps/statefulsets: create delete get list patch watch',
  'atomicraft.dev/atomicbackups/status: patch',
  'atomicraft.dev/atomicbackups: create delete get list patch watch',
  'atomicraft.dev/atomicclusterrecoveries/status: patch',
  'atomicraft.dev/atomicclusterrecoveries: create get list watch',
  'atomicraft.dev/atomicclusters/finalizers: update',
  'atomicraft.dev/atomicclusters/status: patch',
  'atomicraft.dev/atomicclusters: get list watch',
  'batch/jobs: create delete get list patch',
  `core/configmaps: ${ALL_BUT_UPDATE}`,
  'core/events: list',
  'core/persistentvolumeclaims: create delete get list patch watch',
  'core/pods/eviction: create',
  'core/pods: create delete get list patch watch',
  'core/secrets: create delete get patch',
  `core/serviceaccounts: ${ALL_BUT_UPDATE}`,
  `core/services: ${ALL_BUT_UPDATE}`,
  'events.k8s.io/events: create patch',
  'monitoring.coreos.com/servicemonitors: create delete get patch',
  `networking.k8s.io/networkpolicies: ${ALL_BUT_UPDATE}`,
  `policy/poddisruptionbudgets: ${ALL_BUT_UPDATE}`,
];

/** Permissions to check that approvals are enforced, limited to two named objects. */
const GUARD_PERMISSIONS = ['validatingadmissionpolicies', 'validatingadmissionpolicybindings'].map(
  (plural) => `admissionregistration.k8s.io/${plural} (atomicraft-recovery-approvals): get`,
);

const guarded = manifests(`${GOLDEN}/operator-of-one-guarded-namespace.yaml`);
const oneNamespace = manifests(`${GOLDEN}/operator-of-one-namespace.yaml`);
const everything = manifests(`${GOLDEN}/operator-with-everything.yaml`);
const rulesOf = (objects: readonly Manifest[], kind: string, name: string): readonly string[] =>
  permissions(objects.find((one) => one.kind === kind && one.metadata.name === name)?.rules);

describe("the operator's permissions", () => {
  it('include reading nodes and volumes when it watches all namespaces', () => {
    const wide = ['core/nodes: get list watch', 'core/persistentvolumes: get list watch'];
    expect(rulesOf(everything, 'ClusterRole', 'atomicraft-release')).toEqual(
      [...PERMISSIONS, ...wide, ...GUARD_PERMISSIONS].sort(),
    );
  });

  it('include reading the guard policies when a single-namespace release installs them', () => {
    expect(rulesOf(guarded, 'Role', 'release')).toEqual(PERMISSIONS);
    expect(rulesOf(guarded, 'ClusterRole', 'space-release-guard')).toEqual(GUARD_PERMISSIONS);
  });

  it('never include approve, which only the approver role grants', () => {
    for (const objects of [oneNamespace, guarded, everything]) {
      const approvers = objects.filter(({ rules }) =>
        rules?.some(({ verbs }) => verbs.some((verb) => verb === 'approve' || verb === '*')),
      );
      const expected = objects === oneNamespace ? [] : ['atomicraft-recovery-approver'];
      expect(approvers.map(({ metadata }) => metadata.name)).toEqual(expected);
    }
    expect(rulesOf(everything, 'ClusterRole', 'atomicraft-recovery-approver')).toEqual([
      'atomicraft.dev/atomicclusterrecoveries: approve get list patch update watch',
      'atomicraft.dev/atomicclusters: get list watch',
    ]);
  });

  it('are all namespaced when it watches one namespace', () => {
    expect(rulesOf(oneNamespace, 'Role', 'release')).toEqual(PERMISSIONS);
    expect(oneNamespace.filter(({ kind }) => kind.startsWith('Cluster'))).toEqual([]);
    const places = new Set(oneNamespace.map(({ metadata }) => metadata.namespace));
    expect([...places].sort()).toEqual(['counters', 'space']);
  });

  it('for Leases and its own pod are limited to its own namespace', () => {
    for (const objects of [oneNamespace, everything]) {
      const roles = objects.filter(({ rules }) =>
        rules?.some(({ resources }) => resources.includes('leases')),
      );
      expect(roles.map(({ kind, metadata }) => [kind, metadata.namespace])).toEqual([
        ['Role', 'space'],
      ]);
      expect(rulesOf(objects, 'Role', 'release-lease')).toEqual([
        'coordination.k8s.io/leases: create get patch',
        'core/pods: get',
      ]);
    }
  });

  it('match the current templates', () => {
    const text = read('helm/atomic-operator/templates/_helpers.tpl');
    const [, rules = ''] =
      /define "atomic-operator\.rules" -}}\n([\s\S]*?){{- end }}/.exec(text) ?? [];
    expect(permissions(parse(rules) as readonly Rule[])).toEqual(PERMISSIONS);
  });
});

type Probe = {
  readonly periodSeconds: number;
  readonly timeoutSeconds: number;
  readonly failureThreshold: number;
};

type Container = {
  readonly securityContext?: object;
  readonly startupProbe?: Probe;
  readonly livenessProbe?: Probe;
  readonly readinessProbe?: Probe;
};

type PodSpec = {
  readonly securityContext?: object;
  readonly containers: readonly Container[];
};

/** Returns the pod specs in a manifest. */
function podSpecs({ kind, spec }: Manifest): readonly PodSpec[] {
  if (kind === 'Pod') return [spec as PodSpec];
  if (kind !== 'Deployment') return [];
  return [(spec as { readonly template: { readonly spec: PodSpec } }).template.spec];
}

describe('the pods of the charts', () => {
  const withoutImage = `${GOLDEN}/cluster-by-default.yaml`;
  const files = globSync(`${GOLDEN}/*.yaml`, { cwd: PROJECT, exclude: [withoutImage] });

  it('include no test whose image is unknown', () => {
    expect(manifests(withoutImage).map(({ kind }) => kind)).toEqual(['AtomicCluster']);
  });

  it.each(files)('meet the restricted Pod Security Standard: %s', (file) => {
    const pods = manifests(file).flatMap(podSpecs);
    expect(pods.length).toBeGreaterThan(0);
    for (const { securityContext, containers } of pods) {
      expect(securityContext).toMatchObject({
        runAsNonRoot: true,
        runAsUser: 65_532,
        seccompProfile: { type: 'RuntimeDefault' },
      });
      for (const container of containers) {
        expect(container.securityContext).toEqual({
          allowPrivilegeEscalation: false,
          capabilities: { drop: ['ALL'] },
          readOnlyRootFilesystem: true,
        });
      }
    }
  });

  it("that test a release are not selected by the operator's Service", () => {
    const labels = (kind: string): object | undefined =>
      oneNamespace
        .map((one) => ({ ...one.metadata, kind: one.kind }))
        .find((one) => one.kind === kind);
    expect(labels('Pod')).not.toMatchObject({
      labels: { 'app.kubernetes.io/name': 'atomic-operator' },
    });
  });
});

it("the operator's probes tolerate a slow start and a busy node", () => {
  const [pod] = manifests('deploy/operator.yaml').flatMap(podSpecs);
  const { startupProbe, livenessProbe, readinessProbe } = pod?.containers[0] ?? {};
  const toleratedSeconds = (probe?: Probe) => probe && probe.periodSeconds * probe.failureThreshold;
  expect(toleratedSeconds(startupProbe)).toBeGreaterThanOrEqual(300);
  expect(toleratedSeconds(livenessProbe)).toBeGreaterThanOrEqual(60);
  for (const probe of [startupProbe, livenessProbe, readinessProbe]) {
    expect(probe?.timeoutSeconds).toBeGreaterThanOrEqual(10);
  }
});

const isRemovalGuard = ({ metadata }: Manifest): boolean => metadata.name === 'atomicraft-removals';

it('no installation grants anything to a group, which on GKE can hold every Google account', () => {
  for (const objects of [manifests('deploy/operator.yaml'), everything, guarded, oneNamespace]) {
    const kinds = objects.flatMap(({ subjects = [] }) => subjects.map(({ kind }) => kind));
    expect(new Set(kinds)).toEqual(new Set(['ServiceAccount']));
  }
});

describe('the guard policies', () => {
  const named = (objects: readonly Manifest[], kind: string): readonly string[] =>
    objects.filter((one) => one.kind === kind).map(({ metadata }) => metadata.name);
  const SHARED = [
    'atomicraft-recovery-approvals',
    'atomicraft-history-approvals',
    'atomicraft-recovery-deletions',
    'atomicraft-crd-downgrades',
    'atomicraft-sequence-destinations',
    'atomicraft-removals',
  ];

  it.each([
    ['for all namespaces', everything, 'atomicraft-release'],
    ['for one namespace if enabled', guarded, 'space-release'],
  ])('are installed %s, each with a Deny binding', (_, objects, prefix) => {
    const names = [...SHARED, `${prefix}-replicas`, `${prefix}-scale`, `${prefix}-secrets`];
    expect(named(objects, 'ValidatingAdmissionPolicy')).toEqual(names);
    const bindings = objects.filter(({ kind }) => kind === 'ValidatingAdmissionPolicyBinding');
    expect(bindings.map(({ spec }) => spec)).toMatchObject(
      names.map((policyName) => ({ policyName, validationActions: ['Deny'] })),
    );
  });

  it('are not installed if they are turned off', () => {
    expect(named(oneNamespace, 'ValidatingAdmissionPolicy')).toEqual([]);
  });

  it('apply to recoveries in all namespaces and to replicas and Secrets in the watched namespace', () => {
    const places = guarded
      .filter(({ kind }) => kind === 'ValidatingAdmissionPolicyBinding')
      .map(({ spec }) => (spec as { readonly matchResources?: object }).matchResources);
    const counters = { namespaceSelector: { matchLabels: { [NAMESPACE_LABEL]: 'counters' } } };
    expect(places).toEqual([...SHARED.map(() => undefined), counters, counters, counters]);
  });

  it('fail closed for approvals, CRDs, destinations and Secrets, and fail open otherwise', () => {
    const failures = everything
      .filter(({ kind }) => kind === 'ValidatingAdmissionPolicy')
      .map(({ spec }) => (spec as { readonly failurePolicy: string }).failurePolicy);
    expect(failures).toEqual([
      'Fail',
      'Fail',
      'Ignore',
      'Fail',
      'Fail',
      'Fail',
      'Ignore',
      'Ignore',
      'Fail',
    ]);
  });

  it('are identical in the plain manifests', () => {
    const isGuard = ({ kind, metadata }: Manifest): boolean =>
      kind.startsWith('ValidatingAdmission') || metadata.name === 'atomicraft-recovery-approver';
    const byName = (objects: readonly Manifest[]): readonly Manifest[] =>
      objects
        .filter(isGuard)
        // Only the file with the CRDs keeps their guard when it is deleted.
        .map((one) =>
          isRemovalGuard(one) ? { ...one, metadata: { name: one.metadata.name } } : one,
        )
        .sort((a, b) => (a.kind + a.metadata.name).localeCompare(b.kind + b.metadata.name));
    const alone = manifests('deploy/guard-policies.yaml');
    expect(byName(alone)).toHaveLength(alone.length);
    expect(byName(manifests('deploy/operator.yaml'))).toEqual(byName(alone));
  });
});

it('the plain manifests contain the current CRDs', () => {
  const definitions = (file: string): readonly (readonly [string, unknown])[] =>
    manifests(file)
      .filter(({ kind }) => kind === 'CustomResourceDefinition')
      .map(({ metadata, spec }) => [metadata.name, spec] as const)
      .toSorted(([one], [other]) => one.localeCompare(other));
  expect(definitions('deploy/crd.yaml')).toHaveLength(3);
  expect(definitions('deploy/operator.yaml')).toEqual(definitions('deploy/crd.yaml'));
});

it('the command that removes the plain operator keeps exactly the namespace, the CRDs and their guard', () => {
  const command = codeBlock('delete -f operator.yaml').trim();
  expect(read('deploy/operator.yaml')).toContain(command);
  const [, label = '', value] = / -l (.+)=(.+)/.exec(command) ?? [];
  const kept = manifests('deploy/operator.yaml').filter(
    ({ metadata }) => metadata.labels?.[label] !== value,
  );
  expect(kept.map(({ metadata }) => metadata.name)).toEqual([
    'atomicraft-system',
    ...manifests('deploy/crd.yaml').map(({ metadata }) => metadata.name),
    'atomicraft-removals',
    'atomicraft-removals',
  ]);
  for (const { metadata } of [...kept, ...manifests('deploy/crd.yaml')]) {
    expect(metadata).toMatchObject({
      labels: { 'atomicraft.dev/guarded': 'true' },
      annotations: {
        'argocd.argoproj.io/sync-options': 'Prune=false,Delete=false',
        'kustomize.toolkit.fluxcd.io/prune': 'disabled',
      },
    });
  }
});

it('the schema revision rises when the CRDs differ from the recorded ones, and only then', () => {
  expect(currentSchema({ ...SCHEMA, revision: 7 })).toEqual({ ...SCHEMA, revision: 7 });
  expect(currentSchema({ revision: 7, hash: 'other' })).toEqual({ ...SCHEMA, revision: 8 });
});

describe('a PodDisruptionBudget', () => {
  it('exists for two operator replicas, but not for one, where it would block a drain', () => {
    const budgets = (objects: readonly Manifest[]): number =>
      objects.filter(({ kind }) => kind === 'PodDisruptionBudget').length;
    expect([budgets(oneNamespace), budgets(everything)]).toEqual([0, 1]);
  });
});

describe('the manifests', () => {
  it.each(
    globSync('{deploy,helm}/**/{*.yaml,Chart.yaml}', {
      cwd: PROJECT,
      exclude: ['helm/*/templates/**'],
    }),
  )('are well-formed YAML: %s', (file) => {
    expect(manifests(file).length).toBeGreaterThan(0);
  });

  it('that are generated are up to date', async () => {
    expect(await staleManifests()).toEqual([]);
  });

  it.each(['minimal', 'production', 'recovery'])(
    'of example %s have the spec that the API requires',
    (name) => {
      expect(manifests(`deploy/examples/${name}.yaml`)[0]?.spec).toBeDefined();
    },
  );
});
