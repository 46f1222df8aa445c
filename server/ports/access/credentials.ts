import { checkKeyspaceName } from '../../../proto/model/keyspace.ts';
import { DEFAULT_USER, PASSWORD_BYTES_MAX } from '../../../proto/security/users-file.ts';

/** Byte strings, as a caller has sent them. Never log either: a mistake can swap them. */
export type Credentials = { readonly user: string; readonly password: string };

const AUTHORIZATION = /^(basic|bearer) +(.*)$/is;

/**
 * Returns a small copy that is right exactly if the credentials are. The originals may be long, or
 * slices that keep a caller's whole input in memory.
 */
export function boundedCopyOf({ user, password }: Credentials): Credentials {
  return structuredClone({
    user: checkKeyspaceName(user) === undefined ? user : '',
    password: password.slice(0, PASSWORD_BYTES_MAX + 1),
  });
}

/** Parses `user:password`. Text that does not start with a name and a colon is a bare password. */
export function credentialsOfToken(token: string): Credentials {
  const colon = token.indexOf(':');
  const user = token.slice(0, Math.max(0, colon));
  if (checkKeyspaceName(user) !== undefined) return { user: DEFAULT_USER, password: token };
  return { user, password: token.slice(colon + 1) };
}

/** Parses `Basic BASE64` (RFC 7617) or `Bearer TOKEN`. Returns undefined for any other header. */
export function credentialsOfHeader(header: string): Credentials | undefined {
  const [, scheme, value] = AUTHORIZATION.exec(header) ?? [];
  if (scheme === undefined || value === undefined) return undefined;
  if (scheme.toLowerCase() === 'bearer') return credentialsOfToken(value);
  const pair = Buffer.from(value, 'base64').toString('latin1');
  const colon = pair.indexOf(':');
  if (colon === -1) return undefined;
  return { user: pair.slice(0, colon) || DEFAULT_USER, password: pair.slice(colon + 1) };
}
