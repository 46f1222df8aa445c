// The names that an AtomicCluster may have. The rules are on the field and not on the root of the
// schema, whose errors the API server reports as `<nil>: Invalid value: "object"`.
import type { V1ValidationRule } from '@kubernetes/client-node';
import type { StructuralSchema } from '../../operator/api/fields/structural-schema.ts';
import { rule } from '../../operator/api/fields/validation-rule.ts';
import type { Json } from '../../operator/controller/kubernetes-object.ts';

const NAME_LENGTH_MAX = 40;
/** Kubernetes' limit for any object. It bounds the estimated cost of the rules. */
const OBJECT_NAME_LENGTH_MAX = 253;

/** Suffixes of generated names: cluster `a` has a Service `a-peer` and a member `a-0`. */
const GENERATED_SUFFIXES = '-(peer|leader|auth|[0-9]+)$';

/** Names of the built-in `default` ServiceAccount and `kubernetes` Service. */
const RESERVED = ['default', 'kubernetes'];

const SUGGESTED_SUFFIX = '-cluster';

/** A CEL expression for a similar name that passes all rules. */
const SUGGESTION =
  "((self.matches('^[a-zA-Z]') ? '' : 'c') + self).lowerAscii().replace('.', '-').replace('_', '-')" +
  `.find('^[-a-z0-9]{1,${NAME_LENGTH_MAX - SUGGESTED_SUFFIX.length}}') + '${SUGGESTED_SUFFIX}'`;

function nameRule(expression: string, cause: string): Json<V1ValidationRule> {
  const remedy = `${cause}: choose another name`;
  return rule(expression, remedy, { messageExpression: `'${remedy}, such as ' + ${SUGGESTION}` });
}

/** Schema of the `metadata` of an AtomicCluster. */
export const CLUSTER_METADATA: StructuralSchema = {
  type: 'object',
  properties: {
    name: {
      type: 'string',
      description: 'Name of the cluster, and prefix of the names of its objects.',
      maxLength: OBJECT_NAME_LENGTH_MAX,
      'x-kubernetes-validations': [
        nameRule(
          `!self.matches('${GENERATED_SUFFIXES}')`,
          'a cluster NAME has objects named NAME-0, NAME-1, NAME-peer, NAME-leader and NAME-auth, ' +
            'so a name with such an ending can collide with those of another cluster',
        ),
        nameRule(
          `!(self in [${RESERVED.map((name) => `'${name}'`).join(', ')}])`,
          `${RESERVED.join(' and ')} are names of built-in Kubernetes objects`,
        ),
        nameRule(
          `self.size() <= ${NAME_LENGTH_MAX} && self.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')`,
          `the name becomes part of host names, so it has at most ${NAME_LENGTH_MAX} lower-case ` +
            'letters, digits and hyphens, and begins with a letter',
        ),
      ],
    },
    // Without this field, the API server ignores the limit of the name when it estimates the cost.
    generateName: {
      type: 'string',
      description: 'Prefix of a generated name.',
      maxLength: OBJECT_NAME_LENGTH_MAX,
    },
  },
};
