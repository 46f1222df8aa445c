import type { AtomicClusterSpec } from '../api/atomic-cluster.ts';
import type { ReasonOf } from '../api/condition-reasons.ts';
import { TLS_VOLUME, type PodTls } from '../resources/tls.ts';
import type { ClusterObjects, PodSpec } from './kubernetes-objects.ts';

const UNUSABLE = ['SecretMissing', 'CertificateInvalid'] as const;
const USABLE = ['CertificateActive', 'Switching', 'Renewing'] as const;

/** What was last seen of the certificates, under a reason of the condition TLSReady. */
export type CertificateView = {
  readonly reason: (typeof UNUSABLE | typeof USABLE)[number] & ReasonOf<'TLSReady'>;
  readonly message: string;
};

export function isCertificateReason(reason: string): reason is CertificateView['reason'] {
  return [...UNUSABLE, ...USABLE].some((one) => one === reason);
}

/**
 * How the pods are to speak TLS. While some run without, the others must understand both: a running
 * group changes over by two rounds of restarts. A Secret that is of no use changes nothing.
 */
export function wantedTls(
  { statefulSet, pods }: Pick<ClusterObjects, 'statefulSet' | 'pods'>,
  { tls }: Pick<AtomicClusterSpec, 'tls'>,
  certificate: CertificateView | undefined,
): PodTls | undefined {
  if (tls === undefined) return undefined;
  const { secretName } = tls;
  const mode = tls.mode === 'Require' ? 'require' : 'prefer';
  // The first pods wait for the Secret: they must not begin without.
  if (statefulSet === undefined) return { secretName, mode };
  const present = presentTls(statefulSet.spec?.template?.spec);
  if (!USABLE.some((reason) => reason === certificate?.reason)) return present;
  const isWhole = present !== undefined && pods.every(({ spec }) => presentTls(spec) !== undefined);
  return { secretName, mode: isWhole ? mode : 'prefer' };
}

/** How the server of a pod speaks TLS; undefined: it does not. */
export function presentTls(spec: PodSpec | undefined): PodTls | undefined {
  const volume = spec?.volumes?.find(({ name }) => name === TLS_VOLUME);
  if (volume === undefined) return undefined;
  const isOpen = spec?.containers?.[0]?.args?.includes('--tls_mode=prefer') ?? false;
  return { secretName: volume.secret?.secretName ?? '', mode: isOpen ? 'prefer' : 'require' };
}
