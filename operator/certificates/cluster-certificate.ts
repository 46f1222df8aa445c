import type { X509Certificate } from 'node:crypto';
import { identityFrom, type TlsIdentity } from '../../client/admin/index.ts';
import { messageOf } from '../../common/model/error.ts';
import { expiryMs, firstToExpire, lifetimeMs } from '../../common/security/certificate-expiry.ts';
import { faultOf, strictFaults } from '../../common/security/certificate-faults.ts';
import { identityOf, publicIdentityOf } from '../../common/security/tls-identity.ts';
import type { KubernetesApi } from '../controller/api-client.ts';
import { tlsPartsIn, type SecretObject } from '../resources/secret-content.ts';
import { clientHost, type ClusterName } from '../api/names.ts';
import { SECRETS } from '../resources/resource-types.ts';
import { memberCertificateName, PUBLIC_TLS_VOLUME } from '../resources/tls.ts';
import { mayRespond, type PodObject } from '../observation/kubernetes-objects.ts';
import {
  currentTls,
  isActive,
  isMounted,
  isUsable,
  type CertificateView,
} from '../observation/pods/pod-tls.ts';
import type { Replicas } from '../observation/group/replicas.ts';
import { timestamp } from '../controller/kubernetes-time.ts';
import type { ClientTrust } from '../users/user-secret.ts';

/** Minimum interval between checks of the Secret and the members' certificates. */
const RECHECK_MS = 60_000;
/** The interval while the certificate is unusable or being changed. */
const RECHECK_SOON_MS = 10_000;
const HANDSHAKE_TIMEOUT_MS = 1_000;
/** Longer, because a failure of this handshake stalls the cluster. */
const TRIAL_TIMEOUT_MS = 5_000;
/** How long members may take to change their CA. It is bounded: the old key may have leaked. */
const CA_CHANGE_MS = 5 * 60_000;
const CANNOT_REJOIN =
  'Running members keep their certificate, but a restarted pod cannot rejoin, so rolling updates are paused';
const LOSES_PUBLIC =
  'A restarted pod would have no public certificate, so rolling updates are paused until that Secret is usable or tls.publicSecretName is removed';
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
  /** The last `#identity` that no running member rejected. The operator connects with it. */
  #accepted: TlsIdentity | undefined;
  /** The last `#identity` that no running member had yet to load. */
  #presented: TlsIdentity | undefined;
  /** The public certificate, or why it is unusable. */
  #public: { readonly secretName: string; readonly content: TlsIdentity | string } | undefined;
  /** True if the last comparison followed a read. */
  #isFresh = false;
  /** The last certificate that could be parsed, even if it has expired. */
  #parsed: TlsIdentity | undefined;
  /** Why the Secret was unusable when it was last read. */
  #problem: CertificateView | undefined;
  #isCompared = true;
  #view: CertificateView | undefined;
  #secretName = '';
  #readAtMs = -Infinity;
  #caChangedAtMs = -Infinity;
  #rejectedSinceMs: number | undefined;

  constructor(cluster: ClusterName) {
    this.#cluster = cluster;
  }

  /** Returns the last usable certificate. @throws Error if there has been none. */
  current(): TlsIdentity {
    if (this.#identity === undefined)
      throw new Error('cannot connect to members: no usable certificate has been loaded');
    const accepted = this.#accepted ?? this.#identity;
    return hasExpired(firstToExpire(accepted)) ? this.#identity : accepted;
  }

  /** The CA certificates for clients. */
  get authority(): ClientTrust {
    // Clients need both while the members still present the previous CA's certificate.
    const identities = [this.#presented, this.#accepted, this.#identity];
    const pem = [...new Set(identities.flatMap((one) => one?.pem.ca ?? []))].join('\n');
    return { pem, isComplete: this.#presented !== undefined };
  }

  /** Returns the CAs of the Secret alone, if it is usable and is that of every pod. */
  ownAuthority(pods: readonly PodObject[]): ClientTrust | undefined {
    const isShared = pods.length > 0 && pods.every((pod) => isMounted(this.#secretName, [pod]));
    if (!isShared || this.#problem !== undefined) return undefined;
    return this.#identity && { pem: this.#identity.pem.ca, isComplete: true };
  }

  /** Result of the last check; undefined before the first. */
  get view(): CertificateView | undefined {
    return this.#view;
  }

  /**
   * Reads the Secret, unless it was read recently. `nowMs` is monotonic. A Secret that `accepts`
   * rejects counts as missing.
   */
  async read(
    api: Pick<KubernetesApi, 'get'>,
    secretName: string,
    nowMs: number,
    accepts: (secret: SecretObject) => boolean = () => true,
  ): Promise<void> {
    const pauseMs = this.#isSettled() ? RECHECK_MS : RECHECK_SOON_MS;
    if (secretName === this.#secretName && nowMs - this.#readAtMs < pauseMs) return;
    this.#readAtMs = nowMs;
    const { namespace } = this.#cluster;
    const secret = await api.get<SecretObject>(SECRETS, { namespace, name: secretName });
    this.#secretName = secretName;
    this.#problem = await this.#load(secret && accepts(secret) ? secret : undefined);
    this.#isCompared = false;
  }

  /** Call it after the operator has changed the Secret. */
  invalidate(): void {
    this.#readAtMs = -Infinity;
  }

  /** Reads the Secret with the public certificate whenever `read` has read the other one. */
  async readPublic(api: Pick<KubernetesApi, 'get'>, secretName: string | undefined): Promise<void> {
    if (this.#isCompared && secretName === this.#public?.secretName) return;
    this.#isCompared = false;
    this.#public = undefined;
    if (secretName === undefined) return;
    try {
      const secret = await api.get<SecretObject>(SECRETS, { ...this.#cluster, name: secretName });
      if (secret === undefined)
        throw new Error('it does not exist; create it with tls.crt and tls.key');
      const identity = publicIdentityOf(tlsPartsIn(secret));
      this.#public = { secretName, content: (await faultOf(identity, 'public')) ?? identity };
    } catch (error) {
      this.#public = { secretName, content: messageOf(error) };
    }
  }

  /**
   * Returns whether this reconciliation has read the Secret, and otherwise makes the next one do so.
   * A restarted pod gets the Secret's present content, which the operator cannot watch.
   */
  confirm(): boolean {
    if (!this.#isFresh) this.invalidate();
    return this.#isFresh;
  }

  /** Selects TLS or plaintext for each member and, once per read, checks their certificates. */
  async compare(
    pods: readonly PodObject[],
    replicas: Pick<Replicas, 'at' | 'setTlsAddresses'>,
  ): Promise<void> {
    replicas.setTlsAddresses(new Set(pods.flatMap((pod) => (this.#usesTls(pod) ? ipOf(pod) : []))));
    this.#isFresh = !this.#isCompared;
    if (this.#isCompared) return;
    const members = await Promise.all(
      pods.map(async (pod) => ({
        pod,
        shown: await shownCertificate(pod, this.#identity, replicas),
      })),
    );
    const compared = await this.#compareUsable(members, replicas);
    const view = this.#problem ?? compared;
    const risksPublic = typeof this.#public?.content === 'string' && allMountPublic(members);
    const message = [
      view.message,
      ...(isMounted(this.#secretName, pods) && !isUsable(view) ? [CANNOT_REJOIN] : []),
      ...(risksPublic ? [LOSES_PUBLIC] : []),
    ].join('. ');
    this.#view = { ...this.#withExpiry({ ...view, message }, members), risksPublic };
    this.#isCompared = true;
  }

  async #compareUsable(
    members: readonly Member[],
    replicas: Pick<Replicas, 'at'>,
  ): Promise<CertificateView> {
    const identity = this.#identity;
    if (identity === undefined)
      return { reason: 'SecretMissing', message: 'the Secret could not be read' };
    const tls = {
      identity: { current: () => identity },
      serverNames: memberCertificateName(this.#cluster),
    };
    const failures = await Promise.all(
      members
        .filter((member) => this.#mayReject(member))
        .map(async ({ pod }) => {
          const failure = await replicas
            .at(pod.status?.podIP ?? '')
            .handshakeFailure(tls, TRIAL_TIMEOUT_MS);
          return failure === undefined ? [] : [`${pod.metadata.name} (${failure})`];
        }),
    );
    const [failure] = failures.flat();
    if (failure !== undefined) {
      const remedy =
        "If you changed the CA in the members' current Secret, they load it within four " +
        'minutes. If you also switch to another Secret, first put both CAs into ca.crt of both ' +
        'Secrets';
      const message = `a pod with the Secret ${this.#secretName} cannot connect to ${failure}. ${remedy}`;
      this.#rejectedSinceMs ??= this.#readAtMs;
      const isRecent = this.#readAtMs - this.#rejectedSinceMs < CA_CHANGE_MS;
      const willLoad = members.every(({ pod }) => isMounted(this.#secretName, [pod]));
      return { reason: isRecent && willLoad ? 'AwaitingTrust' : 'CertificateInvalid', message };
    }
    this.#rejectedSinceMs = undefined;
    const view = compareCertificates(identity, members);
    // A member that has missed the handshake may still present the previous CA's certificate.
    const isUncertain =
      this.#readAtMs - this.#caChangedAtMs < CA_CHANGE_MS &&
      members.some(({ pod, shown }) => !shown && currentTls(pod.spec) && mayRespond(pod));
    if (!isUncertain || members.some(({ shown }) => shown)) this.#accepted = identity;
    if (!isUncertain && view.reason !== 'Renewing') this.#presented = identity;
    return this.#withClients(view, identity);
  }

  /** Returns whether a member that requires TLS has another certificate, which is still valid. */
  #mayReject(member: Member): boolean {
    const { pod, shown } = member;
    const limit = this.#limitOf(member);
    if (shown === undefined || limit === undefined || hasExpired(limit)) return false;
    const isOther = shown.fingerprint256 !== this.#identity?.certificate.fingerprint256;
    return isOther && currentTls(pod.spec)?.mode === 'require';
  }

  /** Adds what affects only clients: the public certificate, the host name and strict checks. */
  #withClients(view: CertificateView, identity: TlsIdentity): CertificateView {
    if (!isActive(view)) return view;
    const { secretName = '', content } = this.#public ?? {};
    if (typeof content === 'string') {
      const message = `the Secret ${secretName} cannot be used: ${content}. For the members, ${view.message}`;
      return { reason: 'PublicCertificateInvalid', message };
    }
    const host = clientHost(this.#cluster);
    const hasHost = [identity, content].some((one) =>
      one?.certificate.checkHost(host, { subject: 'never' }),
    );
    const faults = [
      ...(hasHost ? [] : [`the certificate lacks the name ${host}`]),
      ...strictFaults(identity),
      ...(content ? strictFaults(content) : []).map((fault) => `in ${secretName}, ${fault}`),
    ];
    const views = [view, ...(content ? [validityOf(content, 'the public certificate')] : [])];
    if (faults.length > 0) {
      const message = `some clients cannot connect, because ${faults.join(', and ')}`;
      views.push({ reason: 'ClientsMayReject', message });
    }
    const { reason } = views.find((one) => one.reason !== 'CertificateActive') ?? view;
    return { ...view, reason, message: views.map(({ message }) => message).join('; ') };
  }

  #isSettled(): boolean {
    return isActive(this.#view) && this.#hasValidIdentity() && this.#accepted === this.#identity;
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
      return (
        `put a renewed certificate into the Secret ${former}, which the members use until they ` +
        'can be restarted'
      );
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
  async #load(secret: SecretObject | undefined): Promise<CertificateView | undefined> {
    const what = `the Secret ${this.#secretName}`;
    const names = memberCertificateName(this.#cluster);
    if (secret === undefined) {
      const advice = `create it with tls.crt, tls.key and ca.crt, for the name ${names}`;
      return { reason: 'SecretMissing', message: `${what} does not exist: ${advice}` };
    }
    try {
      const parts = tlsPartsIn(secret);
      this.#parsed = identityOf(parts);
      const identity = identityFrom(parts, names);
      const fault = await faultOf(identity, 'member');
      if (fault !== undefined) throw new Error(fault);
      if (identity.pem.ca !== this.#identity?.pem.ca) this.#caChangedAtMs = this.#readAtMs;
      this.#identity = identity;
      return undefined;
    } catch (error) {
      const why = messageOf(error);
      return { reason: 'CertificateInvalid', message: `${what} cannot be used: ${why}` };
    }
  }
}

/** The rolling update that adds the volume can lose no public certificate, and need not wait. */
function allMountPublic(members: readonly Member[]): boolean {
  const mounts = ({ pod }: Member) =>
    pod.spec?.volumes?.some(({ name }) => name === PUBLIC_TLS_VOLUME);
  return members.length > 0 && members.every(mounts);
}

function compareCertificates(identity: TlsIdentity, members: readonly Member[]): CertificateView {
  const plain = members.filter(({ pod }) => currentTls(pod.spec) === undefined);
  if (plain.length > 0) {
    return { reason: 'Switching', message: `not using TLS yet: ${namesOf(plain)}` };
  }
  const { certificate } = identity;
  // Other checks report unresponsive members.
  const others = members.filter(
    ({ shown = certificate }) => shown.fingerprint256 !== certificate.fingerprint256,
  );
  if (others.length > 0) {
    const message = `still using a different certificate: ${namesOf(others)}; members load a new one within two minutes`;
    return { reason: 'Renewing', message };
  }
  return validityOf(identity, 'the certificate');
}

function validityOf(identity: TlsIdentity, name: string): CertificateView {
  const limit = firstToExpire(identity);
  const what = limit === identity.certificate ? name : `${name}'s CA`;
  const message = `${what} is valid until ${limit.validTo}`;
  const warningMs = Math.min(EXPIRING_MS_MAX, lifetimeMs(limit) * EXPIRING_SHARE);
  const validUntil = timestamp(limit.validToDate);
  if (expiryMs(limit) - Date.now() >= warningMs)
    return { reason: 'CertificateActive', message, validUntil };
  return {
    validUntil,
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
