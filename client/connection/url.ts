import { X509Certificate } from 'node:crypto';
import { checkKeyspaceName } from '../../common/model/keyspace.ts';
import { parsePeers } from '../../common/model/peer-id.ts';

/** The environment variable with the default URL of the client and the command line. */
export const URL_VARIABLE = 'ATOMIC_URL';
/** The environment variables with the defaults of the URL's parameters `ca` and `serverNames`. */
export const CA_FILE_VARIABLE = 'ATOMIC_TLS_CA_FILE';
export const SERVER_NAMES_VARIABLE = 'ATOMIC_TLS_SERVER_NAMES';

/** The parts of a connection URL. */
export type ConnectionUrl = {
  /** Comma-separated `host:port`. */
  readonly servers: string;
  /** The value of the `authorization` metadata, if the URL has a password. */
  readonly authorization: string | undefined;
  /** Present for `atomicrafts://`. */
  readonly tls: UrlTls | undefined;
};

type UrlTls = {
  readonly caFile?: string;
  /** The certificates of the parameter `ca-data`, as PEM. */
  readonly caPem?: string;
  readonly serverNames?: string;
};

const FORM = 'atomicraft://USER:PASSWORD@HOST:PORT[,HOST:PORT...], or atomicrafts:// for TLS';
const ENCODING = 'percent-encode the password, for example with encodeURIComponent';
const URL_LENGTH_MAX = 65_536;

/**
 * Parses `atomicraft[s]://[[USER]:PASSWORD@]HOST:PORT[,HOST:PORT...][?PARAMETER&...]`, with the
 * parameters `ca=FILE`, `serverNames=NAMES` and `ca-data=DER[.DER...]` (unpadded base64url).
 * Addresses alone mean `atomicraft://`. The standard parser accepts only one host, and its errors
 * contain their input.
 *
 * @throws Error that quotes nothing, because any part of a malformed URL may be the password.
 */
export function parseUrl(text: string): ConnectionUrl {
  if (text.length > URL_LENGTH_MAX) {
    throw new Error(`it has more than ${URL_LENGTH_MAX} characters; use ${FORM}`);
  }
  // A password needs a scheme, which says whether it may be sent in plaintext.
  const url = /@|:\/\//.test(text) ? text.trim() : `atomicraft://${text.trim()}`;
  const [, scheme, rest] = /^(atomicrafts?):\/\/(.*)$/is.exec(url) ?? [];
  if (scheme === undefined || rest === undefined) throw new Error(`wrong scheme; use ${FORM}`);
  const at = rest.lastIndexOf('@');
  const authorization = at < 0 ? undefined : authorizationOf(rest.slice(0, at));
  const [location = '', ...query] = rest.slice(at + 1).split('?');
  const servers = serversOf(location.replace(/\/$/, ''));
  if (query.length > 1) throw new Error('it has a second "?"; join its parameters with "&"');
  if (scheme.toLowerCase() === 'atomicrafts') {
    return { servers, authorization, tls: tlsOf(query[0] ?? '') };
  }
  if (query.length > 0) throw new Error('only atomicrafts:// takes parameters; remove them');
  return { servers, authorization, tls: undefined };
}

function authorizationOf(userInfo: string): string {
  if (/[/?#]/.test(userInfo)) {
    throw new Error(`it has "/", "?" or "#" before an "@"; ${ENCODING}`);
  }
  const colon = userInfo.indexOf(':');
  if (colon < 0 || colon === userInfo.length - 1) {
    throw new Error(`it has a user but no password; use ${FORM}`);
  }
  const user = decoded(userInfo.slice(0, colon)) || 'default';
  const fault = checkKeyspaceName(user);
  if (fault !== undefined) throw new Error(`the user ${fault}`);
  const password = decoded(userInfo.slice(colon + 1));
  return `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}`;
}

function serversOf(hosts: string): string {
  const parsed = parsePeers(hosts);
  if (parsed.ok && parsed.peers.size > 0) return hosts;
  if (/\/\d+$/.test(hosts))
    throw new Error('it names a database, but this client sees only database 0; remove it');
  const rule = 'give each host once, with its port, and put an IPv6 address in brackets';
  throw new Error(`the hosts are not valid; ${rule}: ${FORM}`);
}

function tlsOf(query: string): UrlTls {
  const tls: { caFile?: string; caPem?: string; serverNames?: string } = {};
  for (const parameter of query.split('&').filter((one) => one !== '')) {
    const [, name, value] = /^(ca|ca-data|serverNames)=(.+)$/s.exec(parameter) ?? [];
    if (value === undefined) {
      const known = 'ca=FILE, ca-data=CERTIFICATES or serverNames=NAMES';
      throw new Error(`a parameter is unknown or empty; use ${known}`);
    }
    if (name === 'ca-data') tls.caPem = value.split('.').map(pemOf).join('');
    else tls[name === 'ca' ? 'caFile' : 'serverNames'] = decoded(value);
  }
  return tls;
}

function pemOf(encoded: string): string {
  try {
    const certificate = new X509Certificate(Buffer.from(encoded, 'base64url'));
    // Node skips other characters, and the bytes after a certificate.
    if (certificate.raw.toString('base64url') === encoded) return certificate.toString();
  } catch {
    // OpenSSL's error message is not helpful here.
  }
  throw new Error('its parameter ca-data is cut off or damaged; copy the whole URL again');
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw new Error(`it has a "%" that does not start an encoded UTF-8 character; ${ENCODING}`);
  }
}
