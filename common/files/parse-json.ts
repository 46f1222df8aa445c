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
  const repetition = checkUniqueKeys(text);
  if (repetition !== undefined) throw new Error(repetition);
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  throw new Error([issue?.path.join('.'), issue?.message].filter(Boolean).join(': '));
}

/**
 * Returns the cause and the remedy if an object in valid JSON repeats a key. `JSON.parse` would take
 * the last value in silence.
 */
export function checkUniqueKeys(json: string): string | undefined {
  const objects: Set<string>[] = [];
  for (const match of json.matchAll(/("(?:[^"\\]|\\.)*")\s*(:)?|[{}]/g)) {
    const [token, quoted = '', colon] = match;
    if (token === '{') objects.push(new Set());
    if (token === '}') objects.pop();
    if (colon === undefined) continue;
    const key = String(JSON.parse(quoted));
    if (objects.at(-1)?.has(key) === true) {
      const line = json.slice(0, match.index).split('\n').length;
      return `line ${line} repeats the field ${quoted}; remove one of them`;
    }
    objects.at(-1)?.add(key);
  }
  return undefined;
}
