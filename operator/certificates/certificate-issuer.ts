import { identityFrom } from '../../client/admin/index.ts';
import { messageOf } from '../../common/model/error.ts';
import { expiryMs, firstToExpire } from '../../common/security/certificate-expiry.ts';
import type { TlsParts } from '../../common/security/tls-identity.ts';
import { durationMs } from '../api/fields/duration.ts';
import { issuedAuthoritySecretName, issuedSecretName, type ClusterName } from '../api/names.ts';
import { AUTHORITY_LIFETIME, CERTIFICATE_LIFETIME, type TlsSpec } from '../api/cluster/tls.ts';
import { isServerRunning, type ClusterObjects } from '../observation/kubernetes-objects.ts';
import { currentTls, type CertificateView } from '../observation/pods/pod-tls.ts';
import { SECRETS } from '../resources/resource-types.ts';
import { tlsPartsIn, type SecretObject } from '../resources/secret-content.ts';
import { memberCertificateName } from '../resources/tls.ts';
import { OwnedSecret, type SecretDependencies } from '../users/owned-secret.ts';
import { SecretLost } from '../cluster/objects/secret-lost.ts';
import { RENEWAL_KEY, renewalStep, type Renewal } from '../users/renewal.ts';
import {
  advanced,
  authorityValues,
  bundleOf,
  following,
  parseAuthorities,
  type Authorities,
  type Authority,
} from './authorities.ts';
import { memberCertificate } from './member-certificate.ts';

/** The operator cannot watch Secrets. It reads them at this interval, or more often for a short lifetime. */
const RECHECK_MS_MAX = 60_000;
/** The key of a deleted CA is only in this process, so a deletion is looked for more often. */
const DELETION_CHECK_MS = 10_000;
const CHECKS_PER_LIFETIME = 30;
/** With this share of a certificate's lifetime left, a user's faulty Secret no longer delays a new CA. */
const URGENT_SHARE = 1 / 4;

/** The state of a cluster that decides its certificates. */
export type IssuingGoal = {
  readonly tls: TlsSpec;
  readonly objects: Pick<ClusterObjects, 'pods' | 'statefulSet'>;
  /** The CAs that every user's Secret has, in PEM; empty if that is not known. */
  readonly usersBundle: string;
  readonly renewal: Renewal;
};

/** The Secrets with a certificate that the members have. */
type Mounts = {
  /** Whether a running server has the issued one. */
  readonly isIssuedInUse: boolean;
  /** Another one, from an earlier `tls.secretName`, and whether a running server has that. */
  readonly former: string | undefined;
  readonly isFormerInUse: boolean;
};

/** A certificate that the members can use, until `untilMs`. */
type Usable = TlsParts & { readonly untilMs: number };

/**
 * Issues and renews the CA and the members' certificate of one cluster. It stores a CA before it
 * publishes it, and derives each step from the two Secrets, so it can be interrupted at any point.
 */
export class CertificateIssuer {
  #last: { readonly goal: string; readonly atMs: number } | undefined;
  #seenAtMs = -Infinity;
  /** What the last attempt has left to do. */
  #pending: string | undefined;

  /**
   * Takes the steps that are due, and returns whether the members' Secret has changed. `nowMs` is monotonic.
   *
   * @throws ForeignObject, TerminatingObject or ApiError if a Secret cannot be read or written.
   * @throws SecretLost if the CA of running members is no longer known.
   */
  async reconcile(goal: IssuingGoal, nowMs: number, deps: SecretDependencies): Promise<boolean> {
    const mounts = mountsOf(goal.objects, issuedSecretName(deps.cluster.name));
    const goalText = JSON.stringify([
      goal.tls,
      goal.usersBundle,
      goal.renewal.requested,
      mounts,
      deps.claims,
      deps.commonMetadata,
    ]);
    const pauseMs = Math.min(
      RECHECK_MS_MAX,
      lifetimesOf(goal.tls).certificateMs / CHECKS_PER_LIFETIME,
    );
    const isCurrent = this.#last?.goal === goalText && nowMs - this.#last.atMs < pauseMs;
    if (isCurrent && !(await this.#isDeleted(nowMs, deps))) return false;
    this.#last = undefined;
    this.#seenAtMs = nowMs;
    const hasChanged = await this.#issue(goal, mounts, deps);
    this.#last = { goal: goalText, atMs: nowMs };
    return hasChanged;
  }

  /** Adds to the result of a certificate check what the operator will do, or why it does nothing. */
  explain(view: CertificateView, isPaused: boolean): CertificateView {
    const failure = this.#last
      ? undefined
      : 'the operator cannot write its Secrets; see the other problems';
    const note = isPaused
      ? 'spec.paused keeps the operator from issuing certificates'
      : (failure ?? this.#pending);
    if (view.reason === 'SecretMissing') {
      return {
        ...view,
        message: `no certificate has been issued: ${note ?? 'the operator is about to do so'}`,
      };
    }
    const next = note ?? "the operator renews the members' certificate";
    return {
      ...view,
      message: `${view.message}; ${next}`,
      isChanging: this.#pending !== undefined,
    };
  }

  async #isDeleted(nowMs: number, { api, cluster }: SecretDependencies): Promise<boolean> {
    if (nowMs - this.#seenAtMs < DELETION_CHECK_MS) return false;
    this.#seenAtMs = nowMs;
    const key = { namespace: cluster.namespace, name: issuedAuthoritySecretName(cluster.name) };
    return (await api.get(SECRETS, key)) === undefined;
  }

  async #issue(goal: IssuingGoal, mounts: Mounts, deps: SecretDependencies): Promise<boolean> {
    const { cluster } = deps;
    // Read first: its version then keeps a superseded operator from publishing older CAs.
    const members = await OwnedSecret.read(issuedSecretName(cluster.name), deps);
    const state = await OwnedSecret.read(issuedAuthoritySecretName(cluster.name), deps);
    const renewal = renewalStep(goal.renewal, state.text(RENEWAL_KEY));
    if (mounts.isIssuedInUse && !renewal.isDue) {
      if (state.isMissing)
        throw new SecretLost(cluster, issuedAuthoritySecretName(cluster.name), 'ca');
      members.expectRestoration();
    }
    // A renewal starts from nothing, because the old keys may have leaked.
    const issued = tlsPartsIn(renewal.isDue ? undefined : members.own());
    const stored = parseAuthorities((key) => (renewal.isDue ? '' : state.text(key)), issued.ca);
    const start = await startingPoint(stored, issued, mounts, deps);
    if (typeof start === 'string') {
      this.#pending = start;
      return false;
    }
    const { present } = start;
    const { authorityMs, certificateMs } = lifetimesOf(goal.tls);
    // The system's clock, as TLS itself uses it.
    const nowMs = Date.now();
    const isDistributed = ({ certificate }: Authority, leftMs: number): boolean =>
      mounts.former === undefined &&
      issued.ca.includes(String(certificate)) &&
      (goal.usersBundle.includes(String(certificate)) || leftMs < certificateMs * URGENT_SHARE);
    const facts = {
      nowMs,
      lifetimeMs: authorityMs,
      presentUntilMs: present?.untilMs,
      isDistributed,
    };
    const authorities = await advanced(start.authorities, facts);
    await state.write({ ...authorityValues(authorities), ...renewal.values });
    this.#pending = successionText(authorities);

    const { signer } = authorities;
    const { additionalNames = [] } = goal.tls;
    const desired = { ...cluster, additionalNames, lifetimeMs: certificateMs };
    const { cert, key } = signer
      ? await memberCertificate(desired, signer, present, nowMs)
      : (present ?? issued);
    const ca = bundleOf(authorities);
    await members.write({ 'tls.crt': cert, 'tls.key': key, 'ca.crt': ca });
    return cert !== issued.cert || ca !== issued.ca;
  }
}

/**
 * Returns the certificate to continue from, or why there is no safe way to continue. Members that have
 * another Secret trust only its CAs, so the issued Secret starts as a copy that also trusts ours.
 */
async function startingPoint(
  stored: Authorities,
  issued: TlsParts,
  { former, isFormerInUse, isIssuedInUse }: Mounts,
  { api, cluster }: SecretDependencies,
): Promise<{ readonly authorities: Authorities; readonly present: Usable | undefined } | string> {
  const own = { authorities: stored, present: usable(issued, cluster) };
  if (former === undefined || (isIssuedInUse && stored.signer !== undefined)) return own;
  const parts = tlsPartsIn(
    await api.get<SecretObject>(SECRETS, { namespace: cluster.namespace, name: former }),
  );
  try {
    return { authorities: following(stored, parts.ca), present: checked(parts, cluster) };
  } catch (error) {
    const isCopied = stored.signer === undefined && own.present !== undefined;
    if (isCopied || !isFormerInUse) return own;
    // Pods return from hibernation with the former Secret, and get the issued one only if they cannot start.
    return (
      `the members' Secret ${former} cannot be used (${messageOf(error)}). Restore that ` +
      'Secret, and keep it until all members have restarted. If you cannot, delete the ' +
      'Secret, stop all pods with kubectl atomic hibernate, and start them with kubectl ' +
      'atomic wake'
    );
  }
}

/** @throws Error with the cause if the members cannot use the certificate. */
function checked(parts: TlsParts, cluster: ClusterName): Usable {
  const identity = identityFrom(parts, memberCertificateName(cluster));
  return { ...parts, untilMs: expiryMs(firstToExpire(identity)) };
}

function usable(parts: TlsParts, cluster: ClusterName): Usable | undefined {
  try {
    return checked(parts, cluster);
  } catch {
    return undefined;
  }
}

function mountsOf(objects: IssuingGoal['objects'], issued: string): Mounts {
  const inUse = objects.pods
    .filter(isServerRunning)
    .flatMap(({ spec }) => currentTls(spec)?.secretName ?? []);
  const others = [...objects.pods, objects.statefulSet?.spec?.template].flatMap(
    (pod) => currentTls(pod?.spec)?.secretName ?? [],
  );
  const former = [...inUse, ...others].find((name) => name !== issued);
  return {
    former,
    isFormerInUse: inUse.some((name) => name !== issued),
    isIssuedInUse: inUse.includes(issued),
  };
}

function lifetimesOf({ certificateLifetime, caLifetime }: TlsSpec) {
  return {
    certificateMs: durationMs(certificateLifetime ?? CERTIFICATE_LIFETIME),
    authorityMs: durationMs(caLifetime ?? AUTHORITY_LIFETIME),
  };
}

function successionText({ signer, successor, successionMs }: Authorities): string | undefined {
  if (successor === undefined) return undefined;
  const cause = signer ? '' : "the operator does not have the key of this certificate's CA, so ";
  return successionMs === undefined
    ? `${cause}a new CA is being added, which is not yet in every member's pod and every user's Secret`
    : `${cause}a new CA signs certificates from ${new Date(successionMs).toISOString()}; ` +
        "before then, applications must restart with their Secret's new url, or reload its ca.crt";
}
