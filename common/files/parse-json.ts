type Issue = { readonly path: readonly PropertyKey[]; readonly message: string };

/** The part of a zod schema that validates. */
type Schema<Value> = {
  safeParse(
    value: unknown,
  ): { success: true; data: Value } | { success: false; error: { issues: readonly Issue[] } };
};

/** @throws Error with the first fault if the text is not JSON that matches the schema. */
export function parseJson<Value>(schema: Schema<Value>, text: string): Value {
  const parsed = schema.safeParse(JSON.parse(text));
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  throw new Error([issue?.path.join('.'), issue?.message].filter(Boolean).join(': '));
}
