import { KEYSPACE_NAME_BYTES_MAX, checkKeyspaceName } from '../../../common/model/keyspace.ts';
import { DEFAULT_USER, PASSWORD_BYTES_MAX } from '../../../common/security/users-file.ts';

/** Byte strings, as a caller has sent them. Never log either: a mistake can swap them. */
export type Credentials = { readonly user: string; readonly password: string };

/** The longest `user:password`. */
const TOKEN_BYTES_MAX = KEYSPACE_NAME_BYTES_MAX + 1 + PASSWORD_BYTES_MAX;
const AUTHORIZATION = /^(basic|bearer) +(.*)$/is;

/**
 * Returns a small copy that is right exactly if the credentials are. The originals may be long, or
 * slices that keep a caller's whole input in memory.
 */
export function boundedCopyOf({ user, password }: Credentials): Credentials {
  return structuredClone({
    user: checkKeyspaceName(user) === undefined ? user : '',
    password: password.slice(0, TOKEN_BYTES_MAX + 1),
  });
}

/**
 * Returns what credentials can mean, the more likely first. A client without a user name setting sends
 * `user:password` as the password, and with RESP3 it adds the name `default`. The password of the
 * user `default` may contain a colon too.
 */
export function interpretationsOf(sent: Credentials): readonly [Credentials, ...Credentials[]] {
  const colon = sent.user === DEFAULT_USER ? sent.password.indexOf(':') : -1;
  const user = sent.password.slice(0, Math.max(0, colon));
  if (checkKeyspaceName(user) !== undefined) return [sent];
  return [{ user, password: sent.password.slice(colon + 1) }, sent];
}

/**
 * Returns whether credentials ask for a user other than `default`. A server without users must reject
 * them, or it would give the callers of all users the same keys.
 */
export function namesOtherUser(sent: Credentials): boolean {
  return interpretationsOf(sent)[0].user !== DEFAULT_USER;
}

/** Parses `Basic BASE64` (RFC 7617) or `Bearer TOKEN`. Returns undefined for any other header. */
export function credentialsOfHeader(header: string): Credentials | undefined {
  const [, scheme, value] = AUTHORIZATION.exec(header) ?? [];
  if (scheme === undefined || value === undefined) return undefined;
  if (scheme.toLowerCase() === 'bearer') return { user: DEFAULT_USER, password: value };
  const pair = Buffer.from(value, 'base64').toString('latin1');
  const colon = pair.indexOf(':');
  if (colon === -1) return undefined;
  return { user: pair.slice(0, colon) || DEFAULT_USER, password: pair.slice(colon + 1) };
}
