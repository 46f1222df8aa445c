import { X509Certificate } from 'node:crypto';
import { expiryMs } from '../../common/security/certificate-expiry.ts';
import { certificateTexts } from '../../common/security/tls-identity.ts';
import { clientHost, PORTS, type ClusterName } from '../api/names.ts';
import { memberCertificateName } from '../resources/tls.ts';
import type { NamedPassword } from './passwords.ts';

/** Room for dozens of CAs, in half of the length that the clients accept for a URL. */
const CA_DATA_LENGTH_MAX = 32_768;

/** The CAs that clients must trust. */
export type ClientTrust = {
  /** The certificates in PEM; empty if there are none or they are not known. */
  readonly pem: string;
  /** False if members may present a certificate of another CA, which an earlier operator published. */
  readonly isComplete: boolean;
};

/** How applications reach a cluster. */
export type Endpoint = ClusterName & {
  readonly hasResp: boolean;
  /** True if every member offers TLS. */
  readonly hasTls: boolean;
  /** True if clients may get a public certificate, which lacks the members' name. */
  readonly hasPublicCertificate?: boolean;
  readonly authority: ClientTrust;
};

/** The keys of a user's Secret that the operator reads back. */
export const USER_SECRET_KEYS = {
  password: 'password',
  passwordKey: 'password-key',
  authority: 'ca.crt',
} as const;

/** Returns the content of the Secret `CLUSTER-user-NAME`. `port` and `uri` are for Redis clients. */
export function userSecretValues(
  username: string,
  { key, password }: NamedPassword,
  endpoint: Endpoint,
): Readonly<Record<string, string>> {
  const { hasResp, hasTls, authority } = endpoint;
  const host = clientHost(endpoint);
  const uri = (scheme: string, port: number): string =>
    `${scheme}${hasTls ? 's' : ''}://${username}:${encodeURIComponent(password)}@${host}:${port}`;
  const names = [memberCertificateName(endpoint), ...(endpoint.hasPublicCertificate ? [host] : [])];
  // The client also connects to single members, whose host names are not in the certificate.
  const grpcUri = uri('atomicraft', PORTS.grpc) + (hasTls ? `?serverNames=${names.join(',')}` : '');
  const url = hasTls ? withAuthorities(grpcUri, authority.pem) : grpcUri;
  return {
    username,
    [USER_SECRET_KEYS.password]: password,
    [USER_SECRET_KEYS.passwordKey]: key,
    host,
    ...(hasResp && { port: String(PORTS.resp), uri: uri('redis', PORTS.resp) }),
    'grpc-uri': grpcUri,
    ...(url !== undefined && { url }),
    ...(authority.pem !== '' && { [USER_SECRET_KEYS.authority]: authority.pem }),
  };
}

/**
 * Adds the unexpired CAs to a TLS URL. Without any, it returns undefined: a pod then waits for the
 * key, whereas it would keep a useless value until its next start.
 */
function withAuthorities(url: string, pem: string): string | undefined {
  const encoded = new Set(certificateTexts(pem).flatMap(unexpiredDer));
  if (encoded.size === 0) return undefined;
  const data = [...encoded].join('.');
  // Such a bundle is a system's trust store, which a client uses by default.
  return data.length > CA_DATA_LENGTH_MAX ? url : `${url}&ca-data=${data}`;
}

function unexpiredDer(pem: string): readonly string[] {
  try {
    const certificate = new X509Certificate(pem);
    // The system's clock, as TLS itself uses it.
    return expiryMs(certificate) > Date.now() ? [certificate.raw.toString('base64url')] : [];
  } catch {
    // The text may come from a user's Secret that somebody has edited.
    return [];
  }
}
