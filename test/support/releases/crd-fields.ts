import { z } from 'zod';
import { customResourceDefinitions } from '../../../scripts/crds/crd.ts';
import { isStableStatus, isWithin, STABLE_API } from '../../../scripts/crds/stable-api.ts';

const propertySchema = z.object({
  type: z.string().optional(),
  enum: z.array(z.unknown()).optional(),
  default: z.unknown().optional(),
  required: z.array(z.string()).optional(),
  get properties() {
    return z.record(z.string(), propertySchema).optional();
  },
  get items() {
    return propertySchema.optional();
  },
});

const kindSchema = z.enum(['AtomicCluster', 'AtomicClusterRecovery', 'AtomicBackup']);

const definitionSchema = z.object({
  spec: z.object({
    names: z.object({ kind: kindSchema }),
    versions: z.array(
      z.object({
        name: z.string(),
        additionalPrinterColumns: z.array(z.object({ name: z.string(), jsonPath: z.string() })),
        subresources: z.object({ scale: z.record(z.string(), z.string()).optional() }),
        schema: z.object({ openAPIV3Schema: propertySchema }),
      }),
    ),
  }),
});

/** Returns each version of each CRD, with its kind. */
export function crdVersions() {
  return customResourceDefinitions().flatMap((definition) => {
    const { names, versions } = definitionSchema.parse(definition).spec;
    return versions.map((version) => ({ ...version, kind: names.kind }));
  });
}

/**
 * Returns one statement for each stable field, default, enum value, column, condition and annotation
 * of the CRDs. A compatible change only adds statements.
 */
export function crdFields(): string[] {
  return crdVersions().flatMap(({ name, kind, schema, additionalPrinterColumns: columns }) => {
    const subject = `${name} ${kind}`;
    const { conditions, annotations } = STABLE_API[kind];
    return [
      ...statementsOf(subject, schema.openAPIV3Schema).filter((line) => !isInternal(line)),
      ...columns.map((column) => `${subject} prints ${column.jsonPath} as ${column.name}`),
      ...conditions.map((type) => `${subject} has the condition ${type}`),
      ...annotations.map((key) => `${subject} takes the annotation ${key}`),
    ];
  });
}

/** Returns whether a statement is about a status field that neither is nor holds a stable field. */
export function isInternal(statement: string): boolean {
  const [, name, path] = /^\S+ (\w+)\.status\.([^ :]+)/.exec(statement) ?? [];
  if (path === undefined) return false;
  const kind = kindSchema.parse(name);
  const holdsStable = STABLE_API[kind].status.some((stable) => isWithin(stable, path));
  return !isStableStatus(kind, path) && !holdsStable;
}

function statementsOf(path: string, property: z.output<typeof propertySchema>): string[] {
  const statements = [`${path}: ${property.type ?? 'untyped'}`];
  // The default of an object repeats those of its fields, and grows with them.
  if (property.default !== undefined && property.type !== 'object') {
    statements.push(`${path} defaults to ${JSON.stringify(property.default)}`);
  }
  for (const value of property.enum ?? []) statements.push(`${path} may be ${String(value)}`);
  if (property.items !== undefined) statements.push(...statementsOf(`${path}[]`, property.items));
  for (const [name, child] of Object.entries(property.properties ?? {})) {
    if (property.required?.includes(name) !== true) statements.push(`${path}.${name} is optional`);
    statements.push(...statementsOf(`${path}.${name}`, child));
  }
  return statements;
}
