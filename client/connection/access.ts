import process from 'node:process';
import { messageOf } from '../../common/model/error.ts';
import { parsePeers, peerFields } from '../../common/model/peer-id.ts';
import { ConnectionPool } from './connection-pool.ts';
import { Credentials } from './credentials.ts';
import { dialingFrom, type ClientTls, type TlsSettings } from './tls.ts';
import {
  CA_FILE_VARIABLE,
  SERVER_NAMES_VARIABLE,
  URL_VARIABLE,
  parseUrl,
  type ConnectionUrl,
} from './url.ts';

/** How a client reaches its servers and identifies itself. */
export type AccessOptions = {
  /**
   * `atomicraft://USER:PASSWORD@HOST:PORT[,HOST:PORT...]`, with a percent-encoded password. Omit
   * `USER:PASSWORD@` for anonymous access, which needs no scheme either. `atomicrafts://` uses TLS, and
   * takes the parameters `?ca=FILE&serverNames=NAMES` as defaults of `tls.caFile` and `tls.serverNames`.
   * Their own defaults are the environment variables ATOMIC_TLS_CA_FILE and ATOMIC_TLS_SERVER_NAMES.
   * Without a CA file, the client trusts the certificates in the parameter `ca-data`.
   */
  readonly url?: string | undefined;
  /** TLS settings. Default: those of the URL, or else plaintext. */
  readonly tls?: ClientTls | undefined;
  /**
   * Path of the file with the cluster's shared secret, which identifies the administrator and is
   * sent instead of the URL's password. The file is reloaded when it changes.
   */
  readonly authSecretFile?: string | undefined;
  /** The keyspace in which an administrator acts. Default: `default`. */
  readonly keyspace?: string | undefined;
};

export type Access = {
  /** The hosts of the URL, if there is one. */
  readonly servers: string | undefined;
  readonly credentials: Credentials;
  /** The caller must close it. */
  readonly pool: ConnectionPool;
};

/**
 * Parses the URL and loads the files. Opens no connection.
 *
 * @param servers - addresses that replace those of the URL.
 * @throws Error that names the invalid option, and never quotes the URL.
 */
export function accessOf(
  options: AccessOptions & { readonly authSecret?: (() => string) | undefined },
  servers?: string,
): Access {
  const { url: text, authSecret, authSecretFile, keyspace } = options;
  const url = text === undefined ? undefined : inOption('url', () => parseUrl(text));
  const authorization = url?.authorization;
  const credentials = new Credentials({ authorization, authSecret, authSecretFile, keyspace });
  const tls = mergedTls(urlTlsOf(url, text), options.tls);
  const given = parsePeers(servers ?? url?.servers ?? '');
  const hosts = given.ok ? Array.from(given.peers, (peer) => peerFields(peer).host) : [];
  const pool = inOption('tls', () => new ConnectionPool(tls && dialingFrom(tls, hosts)));
  return { servers: url?.servers, credentials, pool };
}

/** Returns the TLS settings of a URL, with the defaults from the environment. */
function urlTlsOf(url: ConnectionUrl | undefined, text?: string): TlsSettings | undefined {
  const caFile = process.env[CA_FILE_VARIABLE] || undefined;
  const defaults = { caFile, serverNames: process.env[SERVER_NAMES_VARIABLE] };
  // The scheme promises encryption, so there is no fallback to plaintext.
  if (url?.tls !== undefined) return { ...defaults, ...url.tls, mode: 'require' };
  // The CA file also selects TLS, but not for other servers that the program has chosen.
  const isOfEnvironment = url !== undefined && text === process.env[URL_VARIABLE];
  return isOfEnvironment && caFile !== undefined ? defaults : undefined;
}

function mergedTls(url: TlsSettings | undefined, given?: ClientTls): TlsSettings | undefined {
  if (url === undefined) return given;
  const { folder, caFile, serverNames = url.serverNames, mode = 'require' } = given ?? {};
  const trusted = folder === undefined ? { caFile: caFile ?? url.caFile } : { folder, caFile };
  return { ...trusted, caPem: url.caPem, serverNames, mode: url.mode ?? mode };
}

function inOption<Value>(name: string, build: () => Value): Value {
  try {
    return build();
  } catch (cause) {
    throw new Error(`${name}: ${messageOf(cause)}`, { cause });
  }
}
