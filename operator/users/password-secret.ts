import { isUtf8 } from 'node:buffer';
import { checkPassword } from '../../common/security/users-file.ts';
import type { SecretObject } from '../resources/secret-content.ts';

/** The usable passwords in a user's own Secret by key, and why another one is not usable. */
export type SuppliedPasswords = {
  readonly supplied: ReadonlyMap<string, string>;
  readonly problem?: string | undefined;
};

/** Extracts the passwords with these keys from the Secret `name`. No problem quotes a value. */
export function suppliedPasswords(
  secret: SecretObject | undefined,
  name: string,
  keys: readonly string[],
): SuppliedPasswords {
  const supplied = new Map<string, string>();
  if (secret === undefined) {
    const remedy = `create it with the key ${keys.join(' and ')}, or correct passwordSecretName`;
    return { supplied, problem: `the Secret ${name} does not exist: ${remedy}` };
  }
  const values = new Map(Object.entries(secret.data ?? {}));
  let problem: string | undefined;
  for (const key of keys) {
    const encoded = values.get(key);
    const bytes = Buffer.from(encoded ?? '', 'base64');
    const fault = encoded === undefined ? MISSING_KEY : faultOf(bytes);
    if (fault === undefined) supplied.set(key, bytes.toString());
    else problem ??= `the key ${key} of the Secret ${name} cannot be used: ${fault}`;
  }
  return { supplied, problem };
}

const MISSING_KEY = 'it does not exist; add it, or correct passwordKeys';

function faultOf(bytes: Buffer): string | undefined {
  if (isUtf8(bytes) && !/^\uFEFF|\p{Cc}/u.test(bytes.toString())) return checkPassword(bytes);
  return 'it has a line break, a byte-order mark, a control character or binary data; store only the password, as UTF-8 text';
}
