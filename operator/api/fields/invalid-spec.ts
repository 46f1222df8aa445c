import type { z } from 'zod';

/** Names the fields of a stored spec that the operator cannot parse, with the remedy. */
export function invalidSpecText({ issues }: z.ZodError): string {
  const fields = issues.map(
    ({ path, message }) => `${['spec', ...path.map(String)].join('.')}: ${message}`,
  );
  return `${fields.join('; ')}; the operator makes no changes until the spec is corrected`;
}
