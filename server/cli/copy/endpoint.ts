import { join } from 'node:path';
import { env } from 'node:process';
import { checkServerIdentity, type ConnectionOptions } from 'node:tls';
import { messageOf } from '../../../common/model/error.ts';
import { certificatesFromFile, keyFromFile } from '../../../common/security/tls-identity.ts';
import { EXIT, ExitError } from '../exit-code.ts';

export type Address = { readonly host: string; readonly port: number };

/** How to reach one side of a copy. */
export type Endpoint = Address & {
  readonly role: 'source' | 'target';
  /** Empty if there is none, like the password. */
  readonly user: string;
  readonly password: string;
  readonly database: number | undefined;
  readonly tls: ConnectionOptions | undefined;
};

const DEFAULT_PORT = 6379;
const EXPECTED =
  'expected redis[s]://[USER:PASSWORD@]HOST[:PORT][/DATABASE]; percent-encode the password';

/**
 * Parses the flags of one side, and reads its certificates.
 *
 * @throws ExitError, which never quotes the URL.
 */
export function endpointOf(
  side: 'from' | 'to',
  text: string,
  tlsPath: string | undefined,
  caFile: string | undefined,
): Endpoint {
  try {
    const url = redisUrlOf(text);
    const usesTls = url.protocol === 'rediss:';
    if (!usesTls && (tlsPath ?? caFile) !== undefined)
      throw new Error('its TLS flags need a URL with rediss://');
    const host = url.hostname.replace(/^\[(.*)\]$/, '$1');
    const defaultPassword = env[`ATOMIC_${side.toUpperCase()}_PASSWORD`] ?? '';
    return {
      role: side === 'from' ? 'source' : 'target',
      host,
      port: url.port === '' ? DEFAULT_PORT : Number(url.port),
      user: decodeURIComponent(url.username),
      password: decodeURIComponent(url.password) || defaultPassword,
      database: url.pathname.length > 1 ? Number(url.pathname.slice(1)) : undefined,
      tls: usesTls ? tlsOf(host, tlsPath, caFile) : undefined,
    };
  } catch (error) {
    const cause = error instanceof URIError ? EXPECTED : messageOf(error);
    throw new ExitError(`--${side}: ${cause}`, EXIT.badInput);
  }
}

function redisUrlOf(text: string): URL {
  const url = URL.parse(text);
  if (url?.protocol.startsWith('atomicraft') === true)
    throw new Error('this URL is for gRPC; give that of the Redis port, redis[s]://HOST:PORT');
  const hasServer = url !== null && /^rediss?:$/.test(url.protocol) && url.hostname !== '';
  if (hasServer && /^\/?\d{0,9}$/.test(url.pathname + url.search + url.hash)) return url;
  throw new Error(EXPECTED);
}

function tlsOf(host: string, folder?: string, caFile?: string): ConnectionOptions {
  const ca = caFile ?? (folder === undefined ? undefined : join(folder, 'ca.crt'));
  return {
    ...(ca !== undefined && { ca: certificatesFromFile(ca) }),
    ...(folder !== undefined && {
      cert: certificatesFromFile(join(folder, 'tls.crt')),
      key: keyFromFile(join(folder, 'tls.key')),
    }),
    // The nodes of a cluster often announce IP addresses, and share a certificate for the URL's host.
    checkServerIdentity: (node, certificate) =>
      checkServerIdentity(host, certificate) && checkServerIdentity(node, certificate),
  };
}
