import { clientHost, PORTS, type ClusterName } from '../api/names.ts';
import { memberCertificateName } from '../resources/tls.ts';
import type { NamedPassword } from './passwords.ts';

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
  return {
    username,
    [USER_SECRET_KEYS.password]: password,
    [USER_SECRET_KEYS.passwordKey]: key,
    host,
    ...(hasResp && { port: String(PORTS.resp), uri: uri('redis', PORTS.resp) }),
    // The client also connects to single members, whose host names are not in the certificate.
    'grpc-uri': uri('atomicraft', PORTS.grpc) + (hasTls ? `?serverNames=${names.join(',')}` : ''),
    ...(authority.pem !== '' && { [USER_SECRET_KEYS.authority]: authority.pem }),
  };
}
