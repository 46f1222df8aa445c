import { z } from 'zod';
import { customResourceDefinitions } from '../../../operator/api/crd.ts';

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

const definitionSchema = z.object({
  spec: z.object({
    names: z.object({ kind: z.string() }),
    versions: z.array(
      z.object({ name: z.string(), schema: z.object({ openAPIV3Schema: propertySchema }) }),
    ),
  }),
});

/**
 * Returns one statement for each field, default and enum value of the CRDs. A compatible change only
 * adds statements.
 */
export function crdFields(): string[] {
  return customResourceDefinitions().flatMap((definition) => {
    const { names, versions } = definitionSchema.parse(definition).spec;
    return versions.flatMap(({ name, schema }) =>
      statementsOf(`${name} ${names.kind}`, schema.openAPIV3Schema),
    );
  });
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
