import type * as z from 'zod';

/** @throws Error with the first fault if the text is not JSON that matches the schema. */
export function parseJson<Value>(schema: z.ZodType<Value>, text: string): Value {
  const parsed = schema.safeParse(JSON.parse(text));
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  throw new Error([issue?.path.join('.'), issue?.message].filter(Boolean).join(': '));
}
