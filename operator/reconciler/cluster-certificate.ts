import type { X509Certificate } from 'node:crypto';
import { identityFrom, type TlsIdentity } from '../../client/index.ts';
import { messageOf } from '../../proto/model/error.ts';
import { expiryMs, firstToExpire, lifetimeMs } from '../../proto/security/certificate-expiry.ts';
import { identityOf } from '../../proto/security/tls-identity.ts';
import type { KubernetesApi } from '../controller/api-client.ts';
import { tlsPartsIn, type SecretObject } from '../resources/secret-content.ts';
import type { ClusterName } from '../api/names.ts';
import { SECRETS } from '../resources/resource-types.ts';
import { memberCertificateName } from '../resources/tls.ts';
import { mayRespond, type PodObject } from '../observation/kubernetes-objects.ts';
import { currentTls, memberPods, type CertificateView } from '../observation/pods/pod-tls.ts';
import type { Replicas } from '../observation/group/replicas.ts';

/** Minimum interval between checks of the Secret and the members' certificates. */
const RECHECK_MS = 60_000;
/** The interval while the certificate is unusable or being changed. */
const RECHECK_SOON_MS = 10_000;
const HANDSHAKE_TIMEOUT_MS = 1_000;
/**
 * A certificate is expiring in the last quarter of its life, but at most this long. cert-manager
 * renews before that. The alert AtomicCertificateExpiring has the same thresholds.
 */
const EXPIRING_MS_MAX = 21 * 24 * 3_600_000;
const EXPIRING_SHARE = 1 / 4;

/** A member's pod, and the certificate that it presented, if it responded. */
type Member = { readonly pod: PodObject; readonly shown: X509Certificate | undefined };

/**
 * Caches the member certificate of one cluster from its Secret. The operator authenticates to the
 * members with it and compares it with the certificates that they present.
 */
export class ClusterCertificate {
  readonly #cluster: ClusterName;
  #identity: TlsIdentity | undefined;
  /** The last certificate that could be parsed, even if it has expired. */
  #parsed: TlsIdentity | undefined;
  #authority = '';
  /** Why the Secret was unusable when it was last read. */
  #problem: CertificateView | undefined;
  #isCompared = true;
  #view: CertificateView | undefined;
  #secretName = '';
  #readAtMs = -Infinity;

  constructor(cluster: ClusterName) {
    this.#cluster = cluster;
  }

  /** Returns the last usable certificate. @throws Error if there has been none. */
  current(): TlsIdentity {
    if (this.#identity === undefined)
      throw new Error('cannot connect to members: no usable certificate has been loaded');
    return this.#identity;
  }

  /** The CA certificates of the last usable certificate, in PEM; empty if there has been none. */
  get authority(): string {
    return this.#authority;
  }

  /** Result of the last check; undefined before the first. */
  get view(): CertificateView | undefined {
    return this.#view;
  }

  /** Reads the Secret, unless it was read recently. `nowMs` is monotonic. */
  async read(api: Pick<KubernetesApi, 'get'>, secretName: string, nowMs: number): Promise<void> {
    const pauseMs = this.#isSettled() ? RECHECK_MS : RECHECK_SOON_MS;
    if (secretName === this.#secretName && nowMs - this.#readAtMs < pauseMs) return;
    this.#readAtMs = nowMs;
    const { namespace } = this.#cluster;
    const secret = await api.get<SecretObject>(SECRETS, { namespace, name: secretName });
    this.#secretName = secretName;
    this.#problem = this.#load(secret);
    this.#isCompared = false;
  }

  /** Call it after the operator has changed the Secret. */
  invalidate(): void {
    this.#readAtMs = -Infinity;
  }

  /** Selects TLS or plaintext for each member and, once per read, checks their certificates. */
  async compare(
    pods: readonly PodObject[],
    replicas: Pick<Replicas, 'at' | 'setTlsAddresses'>,
  ): Promise<void> {
    replicas.setTlsAddresses(new Set(pods.flatMap((pod) => (this.#usesTls(pod) ? ipOf(pod) : []))));
    if (this.#isCompared) return;
    const members = await Promise.all(
      memberPods({ pods }).map(async (pod) => ({
        pod,
        shown: await shownCertificate(pod, this.#identity, replicas),
      })),
    );
    const view = this.#problem ?? compareCertificates(this.current(), members);
    this.#view = this.#withExpiry(view, members);
    this.#isCompared = true;
  }

  #isSettled(): boolean {
    const { reason } = this.#view ?? {};
    const isActive = reason === 'CertificateActive' || reason === 'CertificateExpiring';
    return isActive && this.#hasValidIdentity();
  }

  #hasValidIdentity(): boolean {
    return this.#identity !== undefined && !hasExpired(firstToExpire(this.#identity));
  }

  /** Returns whether to call a pod over TLS. Mode `prefer` gets plaintext without a certificate. */
  #usesTls({ spec }: PodObject): boolean {
    const tls = currentTls(spec);
    return tls?.mode === 'require' || (tls !== undefined && this.#hasValidIdentity());
  }

  /**
   * Reports that every member has an expired certificate. Open connections outlast the expiry, so
   * the members' responses to the operator do not show it.
   */
  #withExpiry(view: CertificateView, members: readonly Member[]): CertificateView {
    const limits = members.map((member) => this.#limitOf(member));
    const [limit] = limits;
    if (limit === undefined || !limits.every((one) => one && hasExpired(one))) return view;
    const renewal = this.#missingRenewal(members);
    const remedy = renewal ?? view.message;
    const message = `the members' certificate or its CA expired on ${limit.validTo}, so new TLS connections fail: ${remedy}`;
    const isRequired = members.every(({ pod }) => currentTls(pod.spec)?.mode === 'require');
    return {
      reason: renewal === undefined ? view.reason : 'CertificateExpired',
      message,
      outage: isRequired ? message : undefined,
    };
  }

  /** Returns what an administrator must do, or undefined if the members will load a valid certificate. */
  #missingRenewal(members: readonly Member[]): string | undefined {
    const mounted = members.flatMap(({ pod }) => currentTls(pod.spec)?.secretName ?? []);
    const former = mounted.find((name) => name !== this.#secretName);
    // A member that restarted with the other Secret could not connect to the rest.
    if (former !== undefined) {
      return `put a renewed certificate into the Secret ${former}, which they use until they can be restarted`;
    }
    return this.#problem && `put a renewed certificate into the Secret; ${this.#problem.message}`;
  }

  /** Returns the first to expire of a member's chain. One that is down would load the Secret's. */
  #limitOf({ pod, shown }: Member): X509Certificate | undefined {
    if (currentTls(pod.spec) === undefined) return undefined;
    const known = [this.#parsed, this.#identity].find(
      (one) => shown === undefined || one?.certificate.fingerprint256 === shown.fingerprint256,
    );
    return known === undefined ? shown : firstToExpire(known);
  }

  /** Loads the certificate from the Secret. Returns the problem, or undefined if it is usable. */
  #load(secret: SecretObject | undefined): CertificateView | undefined {
    const what = `the Secret ${this.#secretName}`;
    const names = memberCertificateName(this.#cluster);
    if (secret === undefined) {
      const advice = `create it with tls.crt, tls.key and ca.crt, for the name ${names}`;
      return { reason: 'SecretMissing', message: `${what} does not exist: ${advice}` };
    }
    try {
      const parts = tlsPartsIn(secret);
      this.#parsed = identityOf(parts);
      this.#identity = identityFrom(parts, names);
      this.#authority = parts.ca;
      return undefined;
    } catch (error) {
      const why = messageOf(error);
      return { reason: 'CertificateInvalid', message: `${what} cannot be used: ${why}` };
    }
  }
}

function compareCertificates(identity: TlsIdentity, members: readonly Member[]): CertificateView {
  const plain = members.filter(({ pod }) => currentTls(pod.spec) === undefined);
  if (plain.length > 0) {
    return { reason: 'Switching', message: `not using TLS yet: ${namesOf(plain)}` };
  }
  const { certificate } = identity;
  // Other conditions report unresponsive members.
  const others = members.filter(
    ({ shown = certificate }) => shown.fingerprint256 !== certificate.fingerprint256,
  );
  if (others.length > 0) {
    const message = `still using a different certificate: ${namesOf(others)}; members load a new one within two minutes`;
    return { reason: 'Renewing', message };
  }
  const limit = firstToExpire(identity);
  const what = limit === certificate ? 'the certificate' : "the certificate's CA";
  const message = `${what} is valid until ${limit.validTo}`;
  const warningMs = Math.min(EXPIRING_MS_MAX, lifetimeMs(limit) * EXPIRING_SHARE);
  if (expiryMs(limit) - Date.now() >= warningMs) return { reason: 'CertificateActive', message };
  return {
    reason: 'CertificateExpiring',
    message: `${message}: renew it before then, or no client can connect over TLS`,
  };
}

/** Uses the system's clock, as TLS itself does. */
function hasExpired(certificate: X509Certificate): boolean {
  return expiryMs(certificate) < Date.now();
}

/** Returns a member's certificate, or undefined if it does not use TLS or does not respond. */
async function shownCertificate(
  pod: PodObject,
  identity: TlsIdentity | undefined,
  replicas: Pick<Replicas, 'at'>,
): Promise<X509Certificate | undefined> {
  const [ip] = ipOf(pod);
  if (ip === undefined || currentTls(pod.spec) === undefined) return undefined;
  return replicas
    .at(ip)
    .shownCertificate(identity, HANDSHAKE_TIMEOUT_MS)
    .catch(() => undefined);
}

function ipOf(pod: PodObject): readonly string[] {
  const ip = pod.status?.podIP;
  return ip !== undefined && mayRespond(pod) ? [ip] : [];
}

function namesOf(members: readonly Member[]): string {
  return members.map(({ pod }) => pod.metadata.name).join(', ');
}
