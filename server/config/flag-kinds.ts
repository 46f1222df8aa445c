import * as z from 'zod';
import { checkExpanded } from '../../common/files/unexpanded-path.ts';

/** Metadata of a flag, used by --help and by the command-line parser. */
export type FlagMeta = {
  readonly kind: 'integer' | 'boolean' | 'text' | 'choice' | 'list';
  /** The heading under which --help lists the flag. */
  readonly section?: string;
  readonly help: string;
  /** The default as shown by --help; empty if there is none. */
  readonly shownDefault: string;
  /** The value's placeholder in --help. */
  readonly placeholder: string;
};

/** Lists `flags` under a heading of --help, and returns them. */
export function section<Flags extends Readonly<Record<string, z.ZodType>>>(
  heading: string,
  flags: Flags,
): Flags {
  for (const flag of Object.values(flags))
    z.globalRegistry.add(flag, { ...flag.meta(), section: heading });
  return flags;
}

/** Defines an integer flag from `min` to `max`, inclusive. */
export function integer(
  range: { readonly min: number; readonly max: number; readonly fallback: number },
  help: string,
) {
  const { min, max, fallback } = range;
  const schema = z
    .string()
    .transform((text, context) => {
      const value = /^-?\d{1,16}$/.test(text) ? Number(text) : Number.NaN;
      if (value >= min && value <= max) return value;
      context.addIssue(`expected a whole number from ${min} to ${max}, got "${shortened(text)}"`);
      return z.NEVER;
    })
    .prefault(String(fallback));
  return schema.meta({
    kind: 'integer',
    shownDefault: String(fallback),
    placeholder: 'number',
    help,
  } satisfies FlagMeta);
}

/** Defines a boolean flag. Also accepts gflags' other spellings (1, 0, yes, no, t, f, y, n). */
export function boolean(fallback: boolean, help: string) {
  const schema = z
    .string()
    .transform((text, context) => {
      if (/^(true|t|yes|y|1)$/i.test(text)) return true;
      if (/^(false|f|no|n|0)$/i.test(text)) return false;
      context.addIssue(`expected true or false, got "${shortened(text)}"`);
      return z.NEVER;
    })
    .prefault(String(fallback));
  return schema.meta({
    kind: 'boolean',
    shownDefault: String(fallback),
    placeholder: 'true|false',
    help,
  } satisfies FlagMeta);
}

/** Defines a string flag. `check` returns an error message for an invalid value. */
export function text(
  options: {
    readonly fallback: string;
    readonly placeholder: string;
    readonly shownDefault?: string;
    readonly check?: (value: string) => string | undefined;
  },
  help: string,
) {
  const { fallback, placeholder, check } = options;
  const checkPath = placeholder === 'file' || placeholder === 'folder' ? checkExpanded : undefined;
  const schema = z
    .string()
    .superRefine((value, context) => {
      const wrong = value.includes('\0')
        ? 'must not contain NUL'
        : (checkPath?.(value) ?? check?.(value));
      if (wrong !== undefined) context.addIssue(wrong);
    })
    .prefault(fallback);
  const shownDefault = options.shownDefault ?? fallback;
  return schema.meta({ kind: 'text', shownDefault, placeholder, help } satisfies FlagMeta);
}

/** Defines a flag whose value is one of `choices`. */
export function choice<const Choice extends string>(
  choices: readonly [Choice, ...Choice[]],
  fallback: Choice,
  help: string,
) {
  const schema = z
    .enum(choices, {
      error: (issue) =>
        `expected one of ${choices.join(', ')}, got "${shortened(String(issue.input))}"`,
    })
    .prefault(() => fallback);
  return schema.meta({
    kind: 'choice',
    shownDefault: fallback,
    placeholder: choices.join('|'),
    help,
  } satisfies FlagMeta);
}

/** Defines a flag that may be repeated. */
export function list(
  options: {
    readonly fallback: readonly string[];
    readonly placeholder: string;
    readonly check: (values: readonly string[]) => string | undefined;
  },
  help: string,
) {
  const { fallback, placeholder, check } = options;
  const schema = z
    .array(z.string())
    .superRefine((values, context) => {
      const wrong = check(values);
      if (wrong !== undefined) context.addIssue(wrong);
    })
    .prefault([...fallback]);
  return schema.meta({
    kind: 'list',
    shownDefault: fallback.join(','),
    placeholder,
    help,
  } satisfies FlagMeta);
}

function shortened(value: string): string {
  return value.length > 80 ? `${value.slice(0, 80)}...` : value;
}
