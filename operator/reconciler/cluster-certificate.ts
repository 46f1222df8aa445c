import type { TlsIdentity } from '../../client/index.ts';
import type { KubernetesApi } from '../controller/api-client.ts';
import { identityIn, type SecretObject } from '../resources/secret-content.ts';
import type { ClusterName } from '../resources/names.ts';
import { SECRETS } from '../resources/resource-types.ts';
import { memberCertificateName } from '../resources/tls.ts';
import type { PodObject } from '../observation/kubernetes-objects.ts';
import { presentTls, type CertificateView } from '../observation/pod-tls.ts';
import type { Replicas } from '../observation/replicas.ts';

/** Secret and members are looked at again no sooner than after this long. */
const LOOK_AGAIN_MS = 60_000;
/** The same while something is amiss or changes. */
const LOOK_SOON_MS = 10_000;
const SHOW_TIMEOUT_MS = 1_000;

/**
 * The certificate of the members of one cluster, as its Secret has it: the operator calls them with it,
 * and compares what they show.
 */
export class ClusterCertificate {
  readonly #cluster: ClusterName;
  #identity: TlsIdentity | undefined;
  #view: CertificateView | undefined;
  #secretName = '';
  #readAtMs = -Infinity;

  constructor(cluster: ClusterName) {
    this.#cluster = cluster;
  }

  /** The last one that could be used. @throws Error before there is one. */
  current(): TlsIdentity {
    if (this.#identity === undefined)
      throw new Error('there is no certificate to call members with');
    return this.#identity;
  }

  /** What was seen last; undefined before that. */
  get view(): CertificateView | undefined {
    return this.#view;
  }

  /** Reads the Secret, unless it has just been read. `nowMs` is monotonic. */
  async read(api: Pick<KubernetesApi, 'get'>, secretName: string, nowMs: number): Promise<void> {
    const pauseMs = this.#view?.reason === 'CertificateActive' ? LOOK_AGAIN_MS : LOOK_SOON_MS;
    if (secretName === this.#secretName && nowMs - this.#readAtMs < pauseMs) return;
    this.#readAtMs = nowMs;
    const { namespace } = this.#cluster;
    const secret = await api.get<SecretObject>(SECRETS, { namespace, name: secretName });
    this.#secretName = secretName;
    this.#view = this.#takeOver(secret);
  }

  /** Says how the members are called, and after each reading what they show. */
  async compare(
    pods: readonly PodObject[],
    replicas: Pick<Replicas, 'at' | 'speakTls'>,
  ): Promise<void> {
    replicas.speakTls(new Set(pods.flatMap((pod) => (this.#isCalled(pod) ? ipOf(pod) : []))));
    if (this.#identity === undefined) return;
    this.#view ??= await compared(this.#identity, pods, replicas);
  }

  /** Who also speaks without is called so for as long as there is nothing to show. */
  #isCalled({ spec }: PodObject): boolean {
    const tls = presentTls(spec);
    return tls?.mode === 'require' || (tls !== undefined && this.#identity !== undefined);
  }

  /** Takes over what the Secret holds; undefined: it is good. */
  #takeOver(secret: SecretObject | undefined): CertificateView | undefined {
    const what = `the Secret ${this.#secretName}`;
    const names = memberCertificateName(this.#cluster);
    if (secret === undefined) {
      const advice = `make it with tls.crt, tls.key and ca.crt, for the name ${names}`;
      return { reason: 'SecretMissing', message: `${what} does not exist: ${advice}` };
    }
    try {
      this.#identity = identityIn(secret, names);
      return undefined;
    } catch (error) {
      const why = error instanceof Error ? error.message : String(error);
      return { reason: 'CertificateInvalid', message: `${what} cannot be used: ${why}` };
    }
  }
}

async function compared(
  { certificate: { fingerprint256, validTo } }: TlsIdentity,
  pods: readonly PodObject[],
  replicas: Pick<Replicas, 'at'>,
): Promise<CertificateView> {
  const plain = pods.filter(({ spec }) => presentTls(spec) === undefined);
  if (plain.length > 0) {
    return { reason: 'Switching', message: `without TLS so far: ${namesOf(plain)}` };
  }
  const shown = await Promise.all(pods.map((pod) => shownBy(pod, replicas)));
  const others = pods.filter((_, at) => (shown[at] ?? fingerprint256) !== fingerprint256);
  if (others.length > 0) {
    const message = `still with another certificate: ${namesOf(others)}; members take a new one over within two minutes`;
    return { reason: 'Renewing', message };
  }
  return { reason: 'CertificateActive', message: `the certificate is valid until ${validTo}` };
}

/** The fingerprint of the certificate that a member shows; undefined when it does not answer. */
async function shownBy(
  pod: PodObject,
  replicas: Pick<Replicas, 'at'>,
): Promise<string | undefined> {
  const [ip] = ipOf(pod);
  // Silence is told elsewhere.
  return ip === undefined
    ? undefined
    : replicas
        .at(ip)
        .shownCertificate(SHOW_TIMEOUT_MS)
        .catch(() => undefined);
}

function ipOf({ status }: PodObject): readonly string[] {
  return status?.podIP === undefined || status.phase !== 'Running' ? [] : [status.podIP];
}

function namesOf(pods: readonly PodObject[]): string {
  return pods.map(({ metadata }) => metadata.name).join(', ');
}
