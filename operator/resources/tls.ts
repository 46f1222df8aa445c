import { issuedSecretName, peerServiceName, type ClusterName } from '../api/names.ts';
import type { TlsSpec } from '../api/cluster/tls.ts';

/** Name and mount path of the certificate volume. */
export const TLS_VOLUME = 'tls';
export const TLS_FOLDER = '/etc/atomicraft/tls';
/** The volume of the public certificate. The prefix avoids those that older manifests may add. */
export const PUBLIC_TLS_VOLUME = 'atomicraft-public-tls';

/** TLS settings of a cluster's pods. */
export type PodTls = {
  /** The Secret with `tls.crt`, `tls.key` and `ca.crt`. */
  readonly secretName: string;
  /** `prefer` also accepts plaintext, for use while other pods do not use TLS. */
  readonly mode: 'prefer' | 'require';
};

/** What the members' gRPC ports accept. `mixed`: TLS is optional, or only some members use it. */
export type Transport = 'plaintext' | 'tls' | 'mixed';

/** Returns the name that every member's certificate must contain. It may contain others too. */
export function memberCertificateName({ namespace, name }: ClusterName): string {
  return `*.${peerServiceName(name)}.${namespace}.svc`;
}

/** Returns the name of the Secret with the members' certificate. */
export function memberSecretName(cluster: string, { secretName }: TlsSpec): string {
  return secretName ?? issuedSecretName(cluster);
}
