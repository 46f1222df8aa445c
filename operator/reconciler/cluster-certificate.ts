import type { TlsIdentity } from '../../client/index.ts';
import { messageOf } from '../../proto/model/error.ts';
import type { KubernetesApi } from '../controller/api-client.ts';
import { identityIn, textIn, type SecretObject } from '../resources/secret-content.ts';
import type { ClusterName } from '../api/names.ts';
import { SECRETS } from '../resources/resource-types.ts';
import { memberCertificateName } from '../resources/tls.ts';
import { mayRespond, type PodObject } from '../observation/kubernetes-objects.ts';
import { currentTls, type CertificateView } from '../observation/pod-tls.ts';
import type { Replicas } from '../observation/replicas.ts';

/** Minimum interval between checks of the Secret and the members' certificates. */
const RECHECK_MS = 60_000;
/** The interval while the certificate is unusable or being changed. */
const RECHECK_SOON_MS = 10_000;
const HANDSHAKE_TIMEOUT_MS = 1_000;

/**
 * Caches the member certificate of one cluster from its Secret. The operator authenticates to the
 * members with it and compares it with the certificates that they present.
 */
export class ClusterCertificate {
  readonly #cluster: ClusterName;
  #identity: TlsIdentity | undefined;
  #authority = '';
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
    const pauseMs = this.#view?.reason === 'CertificateActive' ? RECHECK_MS : RECHECK_SOON_MS;
    if (secretName === this.#secretName && nowMs - this.#readAtMs < pauseMs) return;
    this.#readAtMs = nowMs;
    const { namespace } = this.#cluster;
    const secret = await api.get<SecretObject>(SECRETS, { namespace, name: secretName });
    this.#secretName = secretName;
    this.#view = this.#load(secret);
  }

  /** Selects TLS or plaintext for each member and, once per read, checks their certificates. */
  async compare(
    pods: readonly PodObject[],
    replicas: Pick<Replicas, 'at' | 'setTlsAddresses'>,
  ): Promise<void> {
    replicas.setTlsAddresses(new Set(pods.flatMap((pod) => (this.#usesTls(pod) ? ipOf(pod) : []))));
    if (this.#identity === undefined) return;
    this.#view ??= await compareCertificates(this.#identity, pods, replicas);
  }

  /**
   * Returns whether to call a pod over TLS. Mode `prefer` gets plaintext until a certificate is
   * loaded.
   */
  #usesTls({ spec }: PodObject): boolean {
    const tls = currentTls(spec);
    return tls?.mode === 'require' || (tls !== undefined && this.#identity !== undefined);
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
      this.#identity = identityIn(secret, names);
      this.#authority = textIn(secret, 'ca.crt');
      return undefined;
    } catch (error) {
      const why = messageOf(error);
      return { reason: 'CertificateInvalid', message: `${what} cannot be used: ${why}` };
    }
  }
}

async function compareCertificates(
  { certificate: { fingerprint256, validTo } }: TlsIdentity,
  pods: readonly PodObject[],
  replicas: Pick<Replicas, 'at'>,
): Promise<CertificateView> {
  const plain = pods.filter(({ spec }) => currentTls(spec) === undefined);
  if (plain.length > 0) {
    return { reason: 'Switching', message: `not using TLS yet: ${namesOf(plain)}` };
  }
  const fingerprints = await Promise.all(pods.map((pod) => fingerprintOf(pod, replicas)));
  const others = pods.filter((_, at) => (fingerprints[at] ?? fingerprint256) !== fingerprint256);
  if (others.length > 0) {
    const message = `still using a different certificate: ${namesOf(others)}; members load a new one within two minutes`;
    return { reason: 'Renewing', message };
  }
  return { reason: 'CertificateActive', message: `the certificate is valid until ${validTo}` };
}

/** Returns the fingerprint of a member's certificate, or undefined if it does not respond. */
async function fingerprintOf(
  pod: PodObject,
  replicas: Pick<Replicas, 'at'>,
): Promise<string | undefined> {
  const [ip] = ipOf(pod);
  // Other conditions report unresponsive members.
  return ip === undefined
    ? undefined
    : replicas
        .at(ip)
        .shownCertificate(HANDSHAKE_TIMEOUT_MS)
        .catch(() => undefined);
}

function ipOf(pod: PodObject): readonly string[] {
  const ip = pod.status?.podIP;
  return ip !== undefined && mayRespond(pod) ? [ip] : [];
}

function namesOf(pods: readonly PodObject[]): string {
  return pods.map(({ metadata }) => metadata.name).join(', ');
}
