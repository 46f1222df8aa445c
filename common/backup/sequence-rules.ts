// The schemas of the rules and ranges of sequences, as flags, files and log entries hold them.
import { Buffer } from 'node:buffer';
import * as z from 'zod';
import { INT64_MAX } from '../counters/operation.ts';
import {
  SEQUENCE_PREFIX_BYTES_MAX,
  SEQUENCE_RULES_MAX,
  SEQUENCE_STEP_MAX,
  SEQUENCE_STEP_MIN,
  largest,
  overlaps,
  ruleText,
  type KeyPrefix,
} from '../counters/sequences.ts';
import { checkKeyspaceName } from '../model/keyspace.ts';

/** The most range ends that a restore takes from its source. */
export const RANGE_ENDS_MAX = 4_096;

export const keyspaceSchema = z
  .string()
  .refine((name) => checkKeyspaceName(name) === undefined, 'not a valid keyspace name');

/** The text by which a grant names the history that may use it. */
export const tokenSchema = z.string().max(64);

export const keyPrefixSchema = z.strictObject({
  keyspace: keyspaceSchema,
  prefix: z
    .string()
    .refine(
      (prefix) => prefix.isWellFormed() && Buffer.byteLength(prefix) <= SEQUENCE_PREFIX_BYTES_MAX,
      `not a text of at most ${SEQUENCE_PREFIX_BYTES_MAX} bytes`,
    ),
});

export const sequenceRuleSchema = keyPrefixSchema.extend({
  step: z.int().min(SEQUENCE_STEP_MIN).max(SEQUENCE_STEP_MAX),
});

/** The value of the server's `--sequences`. The rules are returned sorted. */
export const sequenceRulesSchema = z
  .array(sequenceRuleSchema)
  .max(SEQUENCE_RULES_MAX)
  .superRefine((rules, context) => {
    for (const [at, rule] of rules.entries()) {
      const other = rules.slice(0, at).find((earlier) => overlaps(earlier, rule));
      if (other !== undefined) context.addIssue(`${ruleText(rule)} overlaps ${ruleText(other)}`);
    }
  })
  .transform((rules) => rules.toSorted(byPrefix));

/** A number of a sequence, in decimal form. */
export const numberSchema = z
  .string()
  .refine(
    (text) => /^\d{1,19}$/.test(text) && BigInt(text) <= INT64_MAX,
    `not a whole number from 0 to ${INT64_MAX}`,
  );

/** The end of the last range of each prefix, and the token of the rule that has taken it. */
export const rangeEndsSchema = z
  .array(keyPrefixSchema.extend({ to: numberSchema, token: tokenSchema }))
  .max(RANGE_ENDS_MAX);

export type RangeEnd = Readonly<z.output<typeof rangeEndsSchema>[number]>;

/** Returns the number up to which keys under a prefix may have issued numbers. */
export function endFor(rule: KeyPrefix, ends: readonly RangeEnd[]): bigint {
  return largest(...ends.filter((end) => overlaps(end, rule)).map(({ to }) => BigInt(to)));
}

/** Orders rules by keyspace and prefix. */
export function byPrefix(first: KeyPrefix, second: KeyPrefix): number {
  return `${first.keyspace} ${first.prefix}` < `${second.keyspace} ${second.prefix}` ? -1 : 1;
}
