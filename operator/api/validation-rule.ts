/** Returns a CEL validation rule for the API server. */
export function rule(expression: string, message: string, more: object = {}) {
  return { rule: expression, message, ...more };
}
