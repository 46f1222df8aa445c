// The rules of sequences in log entries and snapshots. They are small and rarely change, so they are JSON.
import { Buffer } from 'node:buffer';
import * as z from 'zod';
import { FORMAT_OF, NEWEST_FORMAT } from '../../../../common/counters/format.ts';
import { raisesSchema } from '../../../../common/backup/raise.ts';
import {
  keyPrefixSchema,
  keyspaceSchema,
  numberSchema,
  rangeEndsSchema,
  sequenceRuleSchema,
  sequenceRulesSchema,
  tokenSchema,
} from '../../../../common/backup/sequence-rules.ts';
import { NAME_BYTES_MAX } from '../../../../common/counters/operation.ts';
import { DATABASES } from '../../../../common/counters/rows.ts';
import {
  SEQUENCE_SET_KEYS_MAX,
  SEQUENCE_SET_MAX,
  SEQUENCE_STATES,
} from '../../../../common/counters/sequences.ts';
import { messageOf } from '../../../../common/model/error.ts';
import { parseJson } from '../../../../common/files/parse-json.ts';
import { LINEAGE_LENGTH_MAX } from '../../../../common/model/lineage-path.ts';

const token = tokenSchema;
const number = numberSchema.transform(BigInt);
const database = z
  .int()
  .min(0)
  .max(DATABASES - 1);
const key = z
  .string()
  .refine(
    (text) => text !== '' && text.isWellFormed() && Buffer.byteLength(text) <= NAME_BYTES_MAX,
    `not a text of 1 to ${NAME_BYTES_MAX} bytes`,
  );
const lineage = z.string().max(LINEAGE_LENGTH_MAX);
/** The format version of the state; absent before the feature `recordedFormat`. */
const format = z.int().min(FORMAT_OF.recordedFormat).max(NEWEST_FORMAT).optional();

/** What a restore or a recovery has prepared for the start of a lineage. */
export const preparationSchema = z.object({
  lineage,
  raises: raisesSchema.optional(),
  /** The ranges in the destination from which the group was restored. */
  ends: rangeEndsSchema.optional(),
});

const changeSchema = z.discriminatedUnion('type', [
  preparationSchema.extend({ type: z.literal('open'), format, token, rules: sequenceRulesSchema }),
  z.object({ type: z.literal('setRules'), token, rules: sequenceRulesSchema }),
  z.object({ type: z.literal('close'), token }),
  keyPrefixSchema.extend({
    type: z.literal('grant'),
    token,
    from: number,
    to: number,
    isRecorded: z.boolean(),
  }),
  z.object({ type: z.literal('deleteKey'), keyspace: keyspaceSchema, database, key }),
  z.object({
    type: z.literal('setKeys'),
    keyspace: keyspaceSchema,
    database,
    values: z
      .array(z.object({ key, value: number.pipe(z.bigint().max(SEQUENCE_SET_MAX)) }))
      .max(SEQUENCE_SET_KEYS_MAX),
  }),
]);

const imageSchema = z.object({
  lineage,
  format,
  removed: z.array(keyPrefixSchema),
  former: z
    .object({ ends: z.array(keyPrefixSchema.extend({ to: number })), othersTo: number })
    .optional(),
  rules: z.array(
    sequenceRuleSchema.extend({
      state: z.enum(SEQUENCE_STATES),
      token,
      floor: number,
      ceiling: number,
      highest: number,
      isRecorded: z.boolean(),
      openings: z.int().nonnegative(),
    }),
  ),
});

export type Preparation = z.output<typeof preparationSchema>;
export type SequenceChange = z.output<typeof changeSchema>;
export type OpeningChange = Extract<SequenceChange, { type: 'open' }>;
/** `lineage` and `format` are those of ../opening.ts, which snapshots store with the rules. */
export type SequencesImage = z.output<typeof imageSchema>;

type Failure = new (message: string) => Error;

/** The state hash covers these bytes, so the fields are sorted. */
export function encodeSequences(value: SequenceChange | SequencesImage): Uint8Array {
  const canonical = (_key: string, each: unknown): unknown => {
    if (typeof each === 'bigint') return String(each);
    if (typeof each !== 'object' || each === null || Array.isArray(each)) return each;
    return Object.fromEntries(Object.entries(each).sort(([a], [b]) => (a < b ? -1 : 1)));
  };
  return Buffer.from(JSON.stringify(value, canonical));
}

/** @throws `Failure` if the bytes are not a valid change. */
export function decodeSequenceChange(bytes: Uint8Array, Failure: Failure): SequenceChange {
  return decode(changeSchema, bytes, Failure);
}

/** @throws `Failure` if the bytes are not a valid image. */
export function decodeSequencesImage(bytes: Uint8Array, Failure: Failure): SequencesImage {
  return decode(imageSchema, bytes, Failure);
}

function decode<Value>(schema: z.ZodType<Value>, bytes: Uint8Array, Failure: Failure): Value {
  try {
    return parseJson(schema, Buffer.from(bytes).toString());
  } catch (error) {
    throw new Failure(`the data of sequences is not valid: ${messageOf(error)}`);
  }
}
