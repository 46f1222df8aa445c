import { z } from 'zod';
import { KEYSPACE_NAME_BYTES_MAX, KEYSPACE_NAME_PATTERN } from '../../../common/model/keyspace.ts';
import {
  DEFAULT_USER,
  PASSWORD_HASHES_MAX,
  USER_CONNECTIONS_MAX,
  USERS_MAX,
  type User,
} from '../../../common/security/users-file.ts';
import { customMetadata } from './pod-template/schema.ts';
import { quantityBytes } from '../fields/quantity.ts';
import { rule } from '../fields/validation-rule.ts';
import { optionalText } from '../fields/common-fields.ts';

const PASSWORD_KEY_LENGTH_MAX = 63;

const nameSchema = z.string().max(KEYSPACE_NAME_BYTES_MAX).regex(new RegExp(KEYSPACE_NAME_PATTERN));

const limitsSchema = z
  .object({
    // Only strings and whole units: the API server must be able to bound the cost of the rules.
    memory: z
      .string()
      .max(8)
      .regex(/^[1-9][0-9]{0,5}[MG]i?$/)
      .optional()
      .meta({
        description:
          "Memory of the user's keyspace: a whole number of Mi, Gi, M or G, such as 64Mi. " +
          'Keyspaces without a limit share the rest of the memory budget.',
      }),
    connections: z
      .int()
      .min(1)
      .max(USER_CONNECTIONS_MAX)
      .optional()
      .meta({ description: 'Connections of this user to each member, over both ports.' }),
  })
  .meta({ description: 'Limits of the user and its keyspace.' });

const userSchema = z.object({
  name: nameSchema.meta({
    description: 'Name of the user. Its credentials are in the Secret CLUSTER-user-NAME.',
  }),
  keyspace: nameSchema
    .optional()
    .meta({ description: "The set of keys that the user works in. Default: the user's name." }),
  access: z
    .enum(['ReadWrite', 'ReadOnly'])
    .default('ReadWrite')
    .meta({ description: 'What the user may do in its keyspace.' }),
  limits: limitsSchema.optional(),
  passwordKeys: z
    .array(
      z
        .string()
        .max(PASSWORD_KEY_LENGTH_MAX)
        .regex(/^[-._A-Za-z0-9]+$/),
    )
    .max(PASSWORD_HASHES_MAX)
    .default(['password'])
    .meta({
      description:
        'Names of the valid passwords. The operator generates a password for each, or reads ' +
        "that key of passwordSecretName. The user's Secret gets the last one once every member " +
        'accepts it. To rotate, append a name, and later remove the first. With an empty list, ' +
        'the user needs a client certificate and gets no Secret.',
      'x-kubernetes-list-type': 'atomic',
      'x-kubernetes-validations': [
        rule('size(self) < 2 || self[0] != self[1]', 'the new password needs another name'),
      ],
    }),
  passwordSecretName: z
    .string()
    .max(253)
    .regex(/^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$/)
    .optional()
    .meta({
      description:
        'Your own Secret in this namespace with the keys of passwordKeys. The operator reads it ' +
        'every minute and never changes it. Default: generated passwords.',
    }),
  secretMetadata: customMetadata(
    'the Secret',
    "Metadata of the user's Secret, such as the annotations with which a controller copies it " +
      'to another namespace.',
  ),
});

// CEL expressions about the user in the variable `user`.
const keyspaceOf = (user: string) => `(has(${user}.keyspace) ? ${user}.keyspace : ${user}.name)`;
const isLimited = (user: string) => `(has(${user}.limits) && has(${user}.limits.memory))`;
// In bytes, because Kubernetes 1.34 estimates an unbounded cost for `!=` between quantities.
const limitOf = (user: string) => `quantity(${user}.limits.memory).asInteger()`;
const LIMITS_SAME_KEYSPACE = `${isLimited('b')} && ${keyspaceOf('a')} == ${keyspaceOf('b')}`;
const KEEPS_A_PASSWORD =
  'size(a.passwordKeys) == 0 || size(b.passwordKeys) == 0 || a.passwordKeys.exists(k, k in b.passwordKeys)';

/** Schema of `spec.users`. */
export const usersSchema = z
  .array(userSchema)
  .max(USERS_MAX)
  .default([userSchema.parse({ name: DEFAULT_USER })])
  .meta({
    description:
      'The users that may connect. A list replaces the user default. Changes restart no pod, ' +
      'and removing a user keeps its data.',
    // In a map, a server-side apply would keep the user `default` of an existing cluster.
    'x-kubernetes-list-type': 'atomic',
    'x-kubernetes-validations': [
      rule(
        'self.all(a, self.exists_one(b, a.name == b.name))',
        'two users have the same name: remove or rename one of them',
      ),
      rule(
        `self.all(a, !${isLimited('a')} || !self.exists(b, ${LIMITS_SAME_KEYSPACE} && ${limitOf('a')} != ${limitOf('b')}))`,
        'two users give one keyspace different memory limits: set the limit on only one of them',
      ),
      // Applying a manifest that lacks the result of a patch would otherwise lock applications out.
      rule(
        `self.all(a, oldSelf.all(b, a.name != b.name || ${KEEPS_A_PASSWORD}))`,
        'this replaces all passwords of a user at once: keep a name of its present passwordKeys until the applications have the new password',
      ),
    ],
  });

/** Counts each keyspace once, at the user whose name sorts first. */
const LIMITS_IN_BYTES = `self.users.map(a, ${isLimited('a')} && !self.users.exists(b, b.name < a.name && ${LIMITS_SAME_KEYSPACE}) ? ${limitOf('a')} : 0)`;

/** A rule of `spec`. The operator checks a budget that is derived from the memory limit. */
export const LIMIT_SUM_RULE = rule(
  `!has(self.raft.memoryBudgetMiB) || ${LIMITS_IN_BYTES}.sum() <= self.raft.memoryBudgetMiB * 1048576`,
  'the memory limits of the keyspaces exceed raft.memoryBudgetMiB: lower them, or raise the budget',
);

const userStatusSchema = z.object({
  name: z.string().max(KEYSPACE_NAME_BYTES_MAX).meta({ description: 'Name of the user.' }),
  secretName: optionalText(253, "The Secret with the user's credentials, once it exists."),
  passwordKey: optionalText(PASSWORD_KEY_LENGTH_MAX, 'Name of the password in that Secret.'),
  message: optionalText(1024, 'What is wrong with a Secret of this user, and the remedy.'),
});

/** Schema of `status.users`. */
export const usersStatusSchema = z.array(userStatusSchema).max(USERS_MAX).meta({
  description: 'The users of the spec. The condition UsersReady covers all of them.',
  'x-kubernetes-list-type': 'atomic',
});

export type UserSpec = z.output<typeof userSchema>;
export type UserStatus = z.output<typeof userStatusSchema>;

/** Returns the entry of a user in the users file. */
export function fileEntryOf(user: UserSpec, passwordHashes: readonly string[] = []): User {
  const { name, keyspace = name, access, limits: { memory, connections } = {} } = user;
  const memoryBytes = memory === undefined ? undefined : quantityBytes(memory);
  // Sorted, so that the order of `passwordKeys` does not change the revision.
  const sorted = [...passwordHashes].sort();
  return { name, keyspace, access, passwordHashes: sorted, limits: { memoryBytes, connections } };
}
