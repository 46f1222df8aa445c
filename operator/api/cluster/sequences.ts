// The parts of an AtomicCluster that describe sequences.
import { z } from 'zod';
import { sequenceRulesSchema } from '../../../common/backup/sequence-rules.ts';
import {
  SEQUENCE_RULES_MAX,
  SEQUENCE_PREFIX_BYTES_MAX,
  SEQUENCE_STEP_MIN,
  SEQUENCE_STEP_MAX,
} from '../../../common/counters/sequences.ts';
import { DEFAULT_KEYSPACE } from '../../../common/model/keyspace.ts';
import { keyspaceNameSchema, type BackupPolicy } from './backup-spec.ts';
import { rule } from '../fields/validation-rule.ts';

const NEEDS_S3 =
  'sequences record their ranges in a bucket: set backup.destination.s3, or remove sequences';

/** The fields that identify a rule. */
export const ruleKeySchema = z.object({
  keyspace: keyspaceNameSchema,
  prefix: z
    .string()
    .max(SEQUENCE_PREFIX_BYTES_MAX)
    .meta({
      description:
        "Prefix of the sequences' keys. Its length limit is in bytes. An empty string selects " +
        'every key.',
    }),
});

/** Schema of `spec.sequences`. */
export const sequencesSchema = z
  .array(
    ruleKeySchema.extend({
      step: z
        .int()
        .min(SEQUENCE_STEP_MIN)
        .max(SEQUENCE_STEP_MAX)
        .meta({
          description:
            'How many numbers the operator reserves in S3 at a time. Choose twice the numbers that ' +
            'the busiest key issues during the longest outage of S3 or the operator. A larger step ' +
            'skips more numbers after a data loss.',
        }),
    }),
  )
  .max(SEQUENCE_RULES_MAX)
  .meta({
    description:
      'Counters that never repeat a number, also after a recovery or a restore; see ' +
      'docs/guides/sequences.md. Requires an S3 backup.destination. A change causes a rolling restart.',
    'x-kubernetes-list-type': 'atomic',
    'x-kubernetes-validations': [
      rule(
        'self.all(a, self.exists_one(b, a.keyspace == b.keyspace && a.prefix.startsWith(b.prefix)))',
        'two prefixes of one keyspace overlap: remove the longer one, which the shorter one covers',
      ),
    ],
  });

/** The rule of `spec` about `spec.sequences`. */
export const SEQUENCES_RULE = rule(
  '!has(self.sequences) || size(self.sequences) == 0 || (has(self.backup) && has(self.backup.destination.s3))',
  NEEDS_S3,
);

const ruleStatusSchema = ruleKeySchema.extend({
  state: z.enum(['Pending', 'Closed', 'Open', 'Low', 'Exhausted']).meta({
    description:
      'Pending: the keys work, but are unprotected until the first range is reserved. ' +
      'Closed: no numbers are issued until the next range is reserved. Low: less than a ' +
      'quarter of a step is left. Exhausted: no numbers are left.',
  }),
  protected: z.boolean().meta({
    description: 'Whether a Job has recorded all its ranges in the present destination.',
  }),
});

/** Schema of `status.sequences`. */
export const sequencesStatusSchema = z
  .object({
    // While a change is rolled out, the spec and the group can have different rules.
    rules: z
      .array(ruleStatusSchema)
      .max(2 * SEQUENCE_RULES_MAX)
      .meta({
        description: 'The rules of the spec, and up to 32 removed ones that the group still has.',
        'x-kubernetes-list-type': 'atomic',
      }),
    destination: z.string().max(1024).meta({ description: 'Where the Jobs record ranges.' }),
    failure: z
      .object({
        reason: z.string().max(64).meta({ description: 'Machine-readable cause.' }),
        message: z.string().max(2048).meta({ description: 'Cause and remedy.' }),
      })
      .optional()
      .meta({ description: 'Why the last Job failed. It is retried until one succeeds.' }),
    warnings: z.array(z.string().max(1024)).max(16).optional().meta({
      description: 'Warnings of the last Job that succeeded.',
      'x-kubernetes-list-type': 'atomic',
    }),
  })
  .meta({ description: 'State of the sequences, as last observed.' });

type RuleKey = Readonly<z.output<typeof ruleKeySchema>>;
export type RuleStatus = z.output<typeof ruleStatusSchema>;
export type SequencesStatus = z.output<typeof sequencesStatusSchema>;

/** Returns `KEYSPACE/PREFIX`, which identifies a rule. */
export function ruleName({ keyspace, prefix }: RuleKey): string {
  return `${keyspace}/${prefix}`;
}

/** Whether no user, and no anonymous caller, works in the keyspace of a rule. */
export function lacksUser(
  rule: RuleKey,
  spec: {
    readonly users: readonly { readonly name: string; readonly keyspace?: string | undefined }[];
    readonly allowAnonymous: boolean;
  },
): boolean {
  if (spec.allowAnonymous && rule.keyspace === DEFAULT_KEYSPACE) return false;
  return !spec.users.some(({ name, keyspace = name }) => keyspace === rule.keyspace);
}

/** Returns why no server may get these rules, with the remedy. The CRD cannot check everything. */
export function sequencesRejection(spec: {
  readonly sequences?: readonly RuleKey[] | undefined;
  readonly backup?: BackupPolicy | undefined;
}): string | undefined {
  const { sequences = [], backup } = spec;
  if (sequences.length === 0) return undefined;
  if (backup?.destination.s3 === undefined) return `spec.sequences: ${NEEDS_S3}`;
  const [issue] = sequenceRulesSchema.safeParse(sequences).error?.issues ?? [];
  return issue && `spec.${z.core.toDotPath(['sequences', ...issue.path])}: ${issue.message}`;
}
