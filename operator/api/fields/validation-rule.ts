import type { V1ValidationRule } from '@kubernetes/client-node';
import type { Json } from '../../controller/kubernetes-object.ts';

/** Returns a CEL validation rule for the API server. */
export function rule(
  expression: string,
  message: string,
  more: Partial<Json<V1ValidationRule>> = {},
): Json<V1ValidationRule> {
  return { rule: expression, message, ...more };
}
