import type { V1JSONSchemaProps } from '@kubernetes/client-node';
import { z } from 'zod';
import type { Json } from '../controller/kubernetes-object.ts';

type Schema = Readonly<Record<string, unknown>>;

export type StructuralSchema = Json<V1JSONSchemaProps>;

/**
 * Converts the input type of a zod schema to a Kubernetes structural schema, with `more` merged in.
 */
export function structuralSchema(schema: z.ZodType, more: StructuralSchema = {}): StructuralSchema {
  const plain = adapted({ ...jsonSchema(schema, 'openapi-3.0'), ...more });
  return withExpandedDefaults(withoutUnions(plain) as StructuralSchema);
}

/**
 * Converts the input type of a zod schema to a plain JSON Schema. It rejects unknown fields, except
 * where the API server preserves them.
 */
export function strictSchema(schema: z.ZodType): Schema {
  return strict(adapted(jsonSchema(schema, 'draft-2020-12'))) as Schema;
}

function jsonSchema(schema: z.ZodType, target: 'openapi-3.0' | 'draft-2020-12'): Schema {
  return z.toJSONSchema(schema, { target, io: 'input' });
}

function strict(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(strict);
  if (typeof value !== 'object' || value === null) return value;
  const fields = Object.entries(value).filter(([key]) => !key.startsWith('x-kubernetes-'));
  const isOpen = 'x-kubernetes-preserve-unknown-fields' in value;
  const closed = !isOpen && 'properties' in value && value.properties !== undefined;
  return {
    ...Object.fromEntries(fields.map(([key, field]) => [key, strict(field)])),
    ...(closed && { additionalProperties: false }),
  };
}

function adapted(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(adapted);
  if (typeof value !== 'object' || value === null) return value;
  const entries = Object.entries(value).filter(([key, field]) => isSupported(key, field));
  return Object.fromEntries(entries.map(([key, field]) => [key, adapted(field)]));
}

/**
 * Accepts only numbers and strings without naming a type: no number or string satisfies the negated
 * bounds, and they do not apply to any other value.
 */
const NUMBER_OR_STRING = {
  'x-kubernetes-preserve-unknown-fields': true,
  not: { minimum: 1, maximum: 0, minLength: 1, maxLength: 0 },
};

/**
 * Rewrites unions of a numeric type and a string, since a structural schema allows one type per
 * field. Kubernetes' own marker for quantities, int-or-string, rejects `cpu: 0.5`, which a pod
 * accepts. A field that allows fractions therefore gets no type, which also hides it from CEL rules.
 */
function withoutUnions(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withoutUnions);
  if (typeof value !== 'object' || value === null) return value;
  const { anyOf, ...rest } = value as Schema & { readonly anyOf?: readonly Schema[] };
  const fields = Object.entries(rest).map(([key, field]) => [key, withoutUnions(field)] as const);
  if (anyOf === undefined) return Object.fromEntries(fields);
  const bounds = anyOf.flatMap((one) => Object.entries(one)).filter(([key]) => key !== 'type');
  const isWhole = anyOf.some(({ type }) => type === 'integer');
  return {
    ...Object.fromEntries([...fields, ...bounds]),
    ...(isWhole ? { 'x-kubernetes-int-or-string': true } : NUMBER_OR_STRING),
  };
}

function isSupported(key: string, field: unknown): boolean {
  if (key === '$schema' || key === 'propertyNames') return false;
  // Without this keyword the API server prunes unknown fields, unless
  // `x-kubernetes-preserve-unknown-fields` is set.
  if (key === 'additionalProperties') return !isEmptyOrFalse(field);
  // Omit the safe-integer bounds that zod adds to every integer.
  const bound = key === 'minimum' || key === 'maximum';
  return !(bound && Math.abs(Number(field)) === Number.MAX_SAFE_INTEGER);
}

function isEmptyOrFalse(schema: unknown): boolean {
  if (typeof schema !== 'object' || schema === null) return schema === false;
  return Object.keys(schema).length === 0;
}

/**
 * Expands the default of each object to include the defaults of its fields, because the API server
 * validates an object's default before it applies those.
 */
function withExpandedDefaults(schema: StructuralSchema): StructuralSchema {
  const { properties } = schema;
  if (properties === undefined) return schema;
  const expanded = Object.fromEntries(
    Object.entries(properties).map(([name, field]) => [name, withExpandedDefaults(field)]),
  );
  const defaults = Object.entries(expanded).filter(([, field]) => 'default' in field);
  return {
    ...schema,
    properties: expanded,
    ...('default' in schema && {
      default: Object.fromEntries(defaults.map(([name, field]) => [name, field.default])),
    }),
  };
}
