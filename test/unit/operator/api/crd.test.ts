import { describe, expect, it } from '@jest/globals';
import { atomicClusterSpecSchema } from '../../../../operator/api/cluster/cluster-spec.ts';
import { recoverySpecSchema } from '../../../../operator/api/atomic-cluster-recovery.ts';
import {
  atomicBackupDefinition,
  atomicClusterDefinition,
  atomicClusterRecoveryDefinition,
  specJsonSchema,
} from '../../../../scripts/crds/crd.ts';
import { durationMs } from '../../../../operator/api/fields/duration.ts';
import { quantityBytes } from '../../../../operator/api/fields/quantity.ts';

type Schema = { readonly [key: string]: unknown };

/** Returns the default values of the spec's fields. */
function defaultsOf(schema: Schema | undefined): object {
  const { spec } = (schema?.['properties'] ?? {}) as { readonly spec?: Schema };
  const properties = (spec?.['properties'] ?? {}) as Readonly<Record<string, Schema>>;
  const defaults = Object.entries(properties).filter(([, field]) => 'default' in field);
  return Object.fromEntries(defaults.map(([name, field]) => [name, field['default']]));
}

/** Returns all nested schemas with their paths. */
function schemasIn(value: unknown, path = ''): readonly (readonly [string, Schema])[] {
  if (typeof value !== 'object' || value === null) return [];
  const inside = Object.entries(value).flatMap(([key, field]) =>
    schemasIn(field, `${path}.${key}`),
  );
  const isSchema = 'type' in value && typeof value.type === 'string' && !path.includes('.default');
  return isSchema ? [[path, { ...value }], ...inside] : inside;
}

type Definition = {
  readonly spec: {
    readonly versions: readonly {
      readonly schema: { readonly openAPIV3Schema: Schema };
      readonly subresources: object;
      readonly additionalPrinterColumns: readonly { readonly jsonPath: string }[];
    }[];
  };
};

const DEFINITIONS = {
  AtomicBackup: atomicBackupDefinition() as Definition,
  AtomicCluster: atomicClusterDefinition() as Definition,
  AtomicClusterRecovery: atomicClusterRecoveryDefinition() as Definition,
};

const schemasOf = (definition: Definition): readonly (readonly [string, Schema])[] =>
  schemasIn(definition.spec.versions[0]?.schema);

/** Returns the CEL rules of the schema at a path. */
function rulesAt(definition: Definition, path: string): readonly string[] {
  const found = schemasOf(definition).find(([one]) => one === `.openAPIV3Schema${path}`)?.[1];
  const rules = (found?.['x-kubernetes-validations'] ?? []) as readonly { readonly rule: string }[];
  return rules.map(({ rule }) => rule);
}

/** Matches the paths of the fields that have Kubernetes' own types, which it documents and limits. */
const OF_KUBERNETES = /\.(podTemplate|pod\.properties\.(affinity|tolerations))\./;

const ownSchemasOf = (definition: Definition) =>
  schemasOf(definition).filter(([path]) => !OF_KUBERNETES.test(path));

describe.each(Object.entries(DEFINITIONS))('the definition of %s', (_, definition) => {
  it('is small enough for client-side apply', () => {
    expect(JSON.stringify(definition).length).toBeLessThan(200 * 1024);
  });

  it('describes every field', () => {
    const undescribed = ownSchemasOf(definition).filter(
      ([path, { description }]) =>
        description === undefined && !/\.(additionalProperties|metadata|items)$/.test(path),
    );
    expect(undescribed.map(([path]) => path)).toEqual([]);
  });

  it('limits the length of every string and list, which bounds the cost of CEL rules', () => {
    const unbounded = ownSchemasOf(definition).filter(([, schema]) => {
      if (schema['type'] === 'string') {
        return !('maxLength' in schema || 'enum' in schema || schema['format'] === 'date-time');
      }
      return schema['type'] === 'array' && !('maxItems' in schema);
    });
    expect(unbounded.map(([path]) => path)).toEqual([
      '.openAPIV3Schema.properties.apiVersion',
      '.openAPIV3Schema.properties.kind',
    ]);
  });

  it('has printer columns only for fields that exist', () => {
    const paths = new Set(
      schemasOf(definition).map(([path]) =>
        path.replace('.openAPIV3Schema', '').replaceAll('.properties', ''),
      ),
    );
    const shown = definition.spec.versions[0]?.additionalPrinterColumns ?? [];
    const fields = shown.map(({ jsonPath }) => jsonPath.replace(/\[.*/, ''));
    const foreign = (field: string): boolean => field.startsWith('.metadata.');
    expect(fields.filter((field) => !paths.has(field) && !foreign(field))).toEqual([]);
  });
});

describe('the definition of AtomicCluster', () => {
  it('rejects the names of built-in Kubernetes objects', () => {
    const rule = `!(self in ['default', 'kubernetes'])`;
    expect(rulesAt(DEFINITIONS.AtomicCluster, '.properties.metadata.properties.name')).toContain(
      rule,
    );
  });

  it('has the same defaults as the operator', () => {
    const { openAPIV3Schema } = DEFINITIONS.AtomicCluster.spec.versions[0]?.schema ?? {};
    expect(defaultsOf(openAPIV3Schema)).toEqual(atomicClusterSpecSchema.parse({}));
  });

  it('gives every object its fields, because generators drop what has no type', () => {
    const untyped = schemasOf(DEFINITIONS.AtomicCluster).filter(
      ([, schema]) =>
        schema['type'] === 'object' &&
        !('properties' in schema || 'additionalProperties' in schema),
    );
    expect(untyped.map(([path]) => path)).toEqual([]);
  });

  it('does not offer volumes of the host', () => {
    expect(JSON.stringify(DEFINITIONS.AtomicCluster)).not.toContain('hostPath');
  });

  it('rejects unknown chart values at every depth', () => {
    const open = schemasIn(specJsonSchema()).filter(
      ([, schema]) => 'properties' in schema && schema['additionalProperties'] !== false,
    );
    expect(open).toEqual([]);
  });
});

describe('the definition of AtomicClusterRecovery', () => {
  const definition = DEFINITIONS.AtomicClusterRecovery;

  it('has the same defaults as the operator', () => {
    const { openAPIV3Schema } = definition.spec.versions[0]?.schema ?? {};
    const clusterName = 'counters';
    const filled = { clusterName, ...defaultsOf(openAPIV3Schema) };
    expect(filled).toEqual(recoverySpecSchema.parse({ clusterName }));
    expect(openAPIV3Schema).toMatchObject({
      required: ['spec'],
      properties: { spec: { required: ['clusterName'] } },
    });
  });

  it('makes the cluster name, the approval and the approved inputs immutable', () => {
    const spec = '.properties.spec';
    expect(rulesAt(definition, `${spec}.properties.clusterName`)).toEqual(['self == oldSelf']);
    expect(rulesAt(definition, `${spec}.properties.approvedPlanHash`)).toEqual([
      "oldSelf == '' || self == oldSelf",
    ]);
    const [rule = ''] = rulesAt(definition, spec);
    for (const field of ['survivors', 'acceptUnfenced', 'acceptMissing']) {
      expect(rule).toContain(`self.${field} == oldSelf.${field}`);
    }
  });

  it('has a status subresource', () => {
    expect(definition.spec.versions[0]?.subresources).toEqual({ status: {} });
  });
});

describe('durations and sizes of a spec', () => {
  it.each([
    ['0s', 0],
    ['500ms', 500],
    ['30s', 30_000],
    ['5m', 300_000],
    ['168h', 604_800_000],
    ['1m5ms', 60_005],
    ['1h05m0s', 3_900_000],
    ['1.1s', 1_100],
  ])('%s is %d ms', (text, ms) => {
    expect(durationMs(text)).toBe(ms);
  });

  it.each(['', '5', '1h30', '1h 30m', '1.s', '-1s', '5 m', '1d'])(
    'rejects "%s" as a duration',
    (text) => {
      expect(() => durationMs(text)).toThrow(RangeError);
    },
  );

  it.each([
    ['1024', 1_024],
    ['1Ki', 1_024],
    ['10Gi', 10 * 2 ** 30],
    ['1M', 1_000_000],
    ['1e3', 1_000],
    ['1E', 1e18],
    ['+.5Ki', 512],
    ['5.', 5],
    ['1500m', 2],
    ['1.1Gi', 1_181_116_007],
    ['1181116006400m', 1_181_116_007],
    ['1.1G', 1_100_000_000],
  ])('%s is %d bytes', (text, bytes) => {
    expect(quantityBytes(text)).toBe(bytes);
  });
});
