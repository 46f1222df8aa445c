import type { V1JSONSchemaProps } from '@kubernetes/client-node';
import { z } from 'zod';
import type { Json } from '../../controller/kubernetes-object.ts';

export type JsonSchema = {
  readonly properties?: Readonly<Record<string, JsonSchema>> | undefined;
  readonly items?: JsonSchema | undefined;
  readonly anyOf?: readonly JsonSchema[];
  readonly enum?: readonly unknown[];
  readonly minimum?: number;
  readonly [keyword: string]: unknown;
};

/** Adds to a JSON Schema what its zod schema does not express. */
type Complete = (schema: JsonSchema) => JsonSchema;

export type StructuralSchema = Json<V1JSONSchemaProps>;

/** Converts the input type of a zod schema to a Kubernetes structural schema. */
export function structuralSchema(
  schema: z.ZodType,
  complete: Complete = (same) => same,
): StructuralSchema {
  const plain = adapted(complete(jsonSchema(schema, 'openapi-3.0')));
  return withExpandedDefaults(withoutUnions(plain) as StructuralSchema);
}

/** Converts the input type of a zod schema to a plain JSON Schema that rejects unknown fields. */
export function strictSchema(schema: z.ZodType, complete: Complete): JsonSchema {
  return strict(adapted(complete(jsonSchema(schema, 'draft-2020-12')))) as JsonSchema;
}

function jsonSchema(schema: z.ZodType, target: 'openapi-3.0' | 'draft-2020-12'): JsonSchema {
  return z.toJSONSchema(schema, { target, io: 'input' }) as JsonSchema;
}

function strict(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(strict);
  if (typeof value !== 'object' || value === null) return value;
  const { nullable, ...schema } = value as JsonSchema;
  const fields = Object.entries(schema).filter(([key]) => !key.startsWith('x-kubernetes-'));
  return {
    ...Object.fromEntries(fields.map(([key, field]) => [key, strict(field)])),
    ...(schema.properties !== undefined && { additionalProperties: false }),
    ...(nullable === true && orNull(schema)),
  };
}

/** Returns the keywords that make a schema accept null, as `nullable` does in OpenAPI 3.0. */
function orNull({ type, anyOf, enum: values }: JsonSchema): JsonSchema {
  if (anyOf !== undefined) return { anyOf: [...anyOf, { type: 'null' }] };
  return { type: [type, 'null'], ...(values && { enum: [...values, null] }) };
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
  const { anyOf, ...rest } = value as JsonSchema;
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
  // Without this keyword the API server prunes unknown fields.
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
