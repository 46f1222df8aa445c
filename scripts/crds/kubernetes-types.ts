// Gives Kubernetes' own types to the parts of a spec that end up in a pod. Tools such as Terraform
// and cdk8s lose a field that has no type, and kubectl cannot report a misspelt one.
//
// The types come from client-node's models, which are generated from Kubernetes' OpenAPI document.
// They have no defaults or required fields, so a partial template stays valid and unchanged.
import * as clientNode from '@kubernetes/client-node';
import { z } from 'zod';
import type { JsonSchema } from '../../operator/api/fields/structural-schema.ts';
import { allowedTemplate } from '../../operator/api/cluster/pod-template/check.ts';

type Attribute = { readonly baseName: string; readonly type: string };
type Model = { readonly attributeTypeMap: readonly Attribute[] };

const MODELS: Readonly<Record<string, unknown>> = clientNode;

const INT_OR_STRING: JsonSchema = { anyOf: [{ type: 'integer' }, { type: 'string' }] };
const NUMBER_OR_STRING: JsonSchema = { anyOf: [{ type: 'number' }, { type: 'string' }] };

/** The schemas of the types that are not models. A pod has no numbers other than integers. */
const PLAIN_TYPES: Readonly<Record<string, JsonSchema>> = {
  string: { type: 'string' },
  boolean: { type: 'boolean' },
  number: { type: 'integer' },
  IntOrString: INT_OR_STRING,
  '{ [key: string]: string; }': { type: 'object', additionalProperties: { type: 'string' } },
  ResourceList: { type: 'object', additionalProperties: NUMBER_OR_STRING },
};

/** The models describe quantities as strings, but Kubernetes also accepts numbers. */
const QUANTITY_TYPES: Readonly<Record<string, string>> = {
  requests: 'ResourceList',
  limits: 'ResourceList',
  sizeLimit: 'IntOrString',
  divisor: 'IntOrString',
};

/** Returns the JSON Schema of an AtomicCluster spec with types for every field that a pod gets. */
export function withKubernetesTypes(spec: JsonSchema): JsonSchema {
  const { pod = {}, podTemplate } = spec.properties ?? {};
  const { tolerations, affinity } = pod.properties ?? {};
  const allowed = z.toJSONSchema(allowedTemplate, { target: 'openapi-3.0', io: 'input' });
  return withProperties(spec, {
    pod: withProperties(pod, {
      tolerations: schemaOf('Array<V1Toleration>', tolerations),
      affinity: schemaOf('V1Affinity', affinity),
    }),
    podTemplate: schemaOf('V1PodTemplateSpec', podTemplate, allowed as JsonSchema),
  });
}

function withProperties(schema: JsonSchema, properties: JsonSchema['properties']): JsonSchema {
  return { ...schema, properties: { ...schema.properties, ...properties } };
}

/**
 * Returns the schema of a type of client-node, such as `Array<V1Toleration>`.
 *
 * @param declared our own schema of the field, with its descriptions, limits and rules.
 * @param allowed what the operator accepts. If it lists fields, only those and the declared ones remain.
 */
function schemaOf(type: string, declared: JsonSchema = {}, allowed: JsonSchema = {}): JsonSchema {
  const [, element] = /^Array<(.+)>$/.exec(type) ?? [];
  if (element !== undefined) {
    return { ...declared, type: 'array', items: schemaOf(element, declared.items, allowed.items) };
  }
  const plain = PLAIN_TYPES[type];
  if (plain !== undefined) {
    const { enum: values, minimum } = allowed;
    return { ...plain, ...(values && { enum: values }), ...(minimum && { minimum }), ...declared };
  }
  const { properties: own = {} } = declared;
  const { properties: listed = {} } = allowed;
  const allowsAll = Object.keys(listed).length === 0;
  const properties = attributesOf(type)
    .filter(({ baseName }) => allowsAll || baseName in listed || baseName in own)
    .map(({ baseName: name, type: field }) => {
      const schema = schemaOf(QUANTITY_TYPES[name] ?? field, own[name], listed[name]);
      // Templates often render an empty value as null. Dropping it would change the pods' hash.
      return [name, name in own ? schema : { ...schema, nullable: true }] as const;
    });
  return { ...declared, type: 'object', properties: Object.fromEntries(properties) };
}

function attributesOf(type: string): readonly Attribute[] {
  const model = MODELS[type];
  if (!isModel(model)) throw new Error(`client-node has no model ${type}: add it to PLAIN_TYPES`);
  return model.attributeTypeMap;
}

function isModel(value: unknown): value is Model {
  return typeof value === 'function' && 'attributeTypeMap' in value;
}
