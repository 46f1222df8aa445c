import type { AtomicClusterSpec } from '../../api/cluster/cluster-spec.ts';
import { memberSecretName, TLS_VOLUME, type PodTls, type Transport } from '../../resources/tls.ts';
import { serverContainerOf, type ClusterObjects, type PodSpec } from '../kubernetes-objects.ts';

type Unusable = 'SecretMissing' | 'CertificateInvalid' | 'CertificateExpired' | 'AwaitingTrust';

const ACTIVE = ['CertificateActive', 'CertificateExpiring', 'ClientsMayReject'] as const;
const USABLE = [...ACTIVE, 'PublicCertificateInvalid', 'Switching', 'Renewing'] as const;

/** Result of the last certificate check. */
export type CertificateView = {
  readonly reason: Unusable | (typeof USABLE)[number];
  readonly message: string;
  /** Set if every member requires TLS and has an expired certificate: the cause and the remedy. */
  readonly outage?: string | undefined;
  /** When the certificate or its CA expires, once every member presents it. RFC 3339. */
  readonly validUntil?: string;
  /** True while the operator replaces its CA, of which the message then gives the date. */
  readonly isChanging?: boolean;
  /** Whether the members may have a public certificate that a restarted pod could not load. */
  readonly risksPublic?: boolean;
};

type TlsState = {
  readonly spec: Pick<AtomicClusterSpec, 'tls' | 'hibernate'>;
  readonly transport?: Transport;
  readonly certificate?: CertificateView | undefined;
};

/** Returns why no client can connect, if an expired certificate is the cause. */
export function tlsOutage({ spec, certificate }: TlsState): string | undefined {
  return spec.tls === undefined || spec.hibernate ? undefined : certificate?.outage;
}

/** Returns whether pods use TLS, and the last check found no certificate that a new one could use. */
export function lacksUsableCertificate({ spec, transport, certificate }: TlsState): boolean {
  const usesTls = spec.tls !== undefined && transport !== 'plaintext';
  return usesTls && certificate !== undefined && !isUsable(certificate);
}

/** Returns whether every member presents the certificate of the Secret. */
export function isActive(certificate: CertificateView | undefined): boolean {
  return ACTIVE.some((reason) => reason === certificate?.reason);
}

export function isUsable(certificate: CertificateView | undefined): boolean {
  return USABLE.some((reason) => reason === certificate?.reason);
}

/**
 * Returns the desired TLS settings of the pods. While some pods use plaintext, the others must
 * accept both, so a running group migrates in two rolling restarts. An unusable Secret leaves the
 * settings unchanged.
 */
export function desiredTls(
  objects: Pick<ClusterObjects, 'cluster' | 'statefulSet' | 'pods'>,
  { tls }: Pick<AtomicClusterSpec, 'tls'>,
  certificate: CertificateView | undefined,
): PodTls | undefined {
  if (tls === undefined) return undefined;
  const { statefulSet, pods } = objects;
  const secretName = memberSecretName(objects.cluster.metadata.name, tls);
  const mode = tls.mode === 'Require' ? 'require' : 'prefer';
  // The first pods wait for the Secret, so that a new cluster never starts in plaintext.
  if (statefulSet === undefined && pods.length === 0) return { secretName, mode };
  // A recreated StatefulSet continues from the settings of the pods that it adopts.
  const specs = statefulSet ? [statefulSet.spec?.template.spec] : pods.map(({ spec }) => spec);
  const [present] = specs.flatMap((spec) => currentTls(spec) ?? []);
  if (!isUsable(certificate)) return present;
  const allUseTls =
    present !== undefined && pods.every(({ spec }) => currentTls(spec) !== undefined);
  return { secretName, mode: allUseTls ? mode : 'prefer' };
}

/** Returns what the gRPC ports of the existing pods, and of pods with `desired`, accept. */
export function transportOf(objects: Pick<ClusterObjects, 'pods'>, desired: PodSpec): Transport {
  const modes = modesOf(objects, desired);
  if (modes.every((mode) => mode === undefined)) return 'plaintext';
  return modes.every((mode) => mode === 'require') ? 'tls' : 'mixed';
}

/** Returns whether the existing pods, and pods with `desired`, all accept TLS. */
export function offersTls(objects: Pick<ClusterObjects, 'pods'>, desired: PodSpec): boolean {
  return modesOf(objects, desired).every((mode) => mode !== undefined);
}

function modesOf(objects: Pick<ClusterObjects, 'pods'>, desired: PodSpec) {
  const specs = [desired, ...objects.pods.map(({ spec }) => spec)];
  return specs.map((spec) => currentTls(spec)?.mode);
}

/** Returns the TLS settings in a pod spec, or undefined if the pod does not use TLS. */
export function currentTls(spec: PodSpec | undefined): PodTls | undefined {
  const volume = spec?.volumes?.find(({ name }) => name === TLS_VOLUME);
  if (volume === undefined) return undefined;
  const allowsPlaintext = serverContainerOf(spec)?.args?.includes('--tls_mode=prefer') ?? false;
  return {
    secretName: volume.secret?.secretName ?? '',
    mode: allowsPlaintext ? 'prefer' : 'require',
  };
}

/** Returns whether a pod has this Secret as its member certificate. */
export function isMounted(secretName: string, pods: ClusterObjects['pods']): boolean {
  return pods.some(({ spec }) => currentTls(spec)?.secretName === secretName);
}
