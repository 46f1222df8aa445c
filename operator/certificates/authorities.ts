// The CAs of a cluster whose certificates the operator issues. A CA is first trusted, then signs, and
// stays trusted until it expires. One Secret holds the whole state, so every step is atomic.
import { createPrivateKey, randomUUID, X509Certificate } from 'node:crypto';
import { expiryMs } from '../../common/security/certificate-expiry.ts';
import { certificateTexts } from '../../common/security/tls-identity.ts';
import { needsRenewal, validityOf } from './validity.ts';
import { createAuthority, type Pem } from './x509.ts';

/** A CA gets its successor once this share of its life is left. */
const SUCCESSOR_SHARE = 2 / 3;
/** A successor waits for this share of its life, or for half of what its predecessor has left. */
const WAITING_SHARE = 1 / 3;

/** A CA whose key the operator has. */
export type Authority = Pem & { readonly certificate: X509Certificate };

export type Authorities = {
  /** What members and clients trust, including CAs whose keys the operator does not have. */
  readonly trusted: readonly X509Certificate[];
  /** Undefined while the members keep a certificate from another CA. */
  readonly signer?: Authority | undefined;
  readonly successor?: Authority | undefined;
  /** When the successor replaces the signer. It is set once members and users trust the successor. */
  readonly successionMs?: number | undefined;
};

/** What decides the next step. Times are in milliseconds, since the Unix epoch if absolute. */
export type AuthorityFacts = {
  readonly nowMs: number;
  readonly lifetimeMs: number;
  /** The end of the members' present certificate; undefined if they have no usable one. */
  readonly presentUntilMs: number | undefined;
  /** Whether a CA has reached those who must trust it. `leftMs` is the time until calls would fail. */
  readonly isDistributed: (authority: Authority, leftMs: number) => boolean;
};

/** Returns the CAs after the steps that are due. It has a signer unless the present certificate is usable. */
export async function advanced(stored: Authorities, facts: AuthorityFacts): Promise<Authorities> {
  const { nowMs, lifetimeMs, presentUntilMs = nowMs } = facts;
  const isLive = (certificate: X509Certificate): boolean => nowMs < expiryMs(certificate);
  const [signer, known] = [stored.signer, stored.successor].map((one) =>
    one && isLive(one.certificate) ? one : undefined,
  );
  const renewal = { share: SUCCESSOR_SHARE, lifetimeMsMax: lifetimeMs };
  const isDue = signer === undefined || needsRenewal(signer.certificate, renewal, nowMs);
  const successor = known ?? (isDue ? await newAuthority(facts) : undefined);
  const own = [signer, successor].flatMap((one) => one?.certificate ?? []);
  const trusted = distinct([...stored.trusted.filter(isLive), ...own]);
  if (successor === undefined) return { trusted, signer };

  const leftMs = (signer ? expiryMs(signer.certificate) : presentUntilMs) - nowMs;
  const successionMs = successionOf(successor, known && stored.successionMs, leftMs, facts);
  const succeeds = leftMs <= 0 || (successionMs ?? Infinity) <= nowMs;
  return succeeds ? { trusted, signer: successor } : { trusted, signer, successor, successionMs };
}

function successionOf(
  successor: Authority,
  plannedMs: number | undefined,
  leftMs: number,
  { nowMs, lifetimeMs, isDistributed }: AuthorityFacts,
): number | undefined {
  const latestMs = nowMs + lifetimeMs * WAITING_SHARE;
  // A shorter lifetime in the spec brings the date forward.
  if (plannedMs !== undefined && plannedMs <= latestMs) return plannedMs;
  return isDistributed(successor, leftMs) ? Math.min(latestMs, nowMs + leftMs / 2) : undefined;
}

/** Returns the CAs for members that have a certificate from elsewhere, and trust only `bundle`. */
export function following(stored: Authorities, bundle: string): Authorities {
  const trusted = distinct([...stored.trusted, ...certificatesOf(bundle)]);
  return { trusted, successor: stored.successor ?? stored.signer };
}

/**
 * Reads the values of the Secret, and ignores those that are corrupt.
 *
 * @param membersBundle - replaces a lost list of the trusted CAs.
 */
export function parseAuthorities(
  text: (key: string) => string,
  membersBundle: string,
): Authorities {
  const successionMs = Date.parse(text('successor-signs-from'));
  return {
    trusted: certificatesOf(text('ca.crt') || membersBundle),
    signer: authorityFrom({ cert: text('tls.crt'), key: text('tls.key') }),
    successor: authorityFrom({ cert: text('successor.crt'), key: text('successor.key') }),
    successionMs: Number.isNaN(successionMs) ? undefined : successionMs,
  };
}

/** Returns the values of the Secret. The signer has the keys that cert-manager's CA issuer reads. */
export function authorityValues(authorities: Authorities): Readonly<Record<string, string>> {
  const { signer, successor, successionMs } = authorities;
  return {
    'ca.crt': bundleOf(authorities),
    ...(signer && { 'tls.crt': signer.cert, 'tls.key': signer.key }),
    ...(successor && { 'successor.crt': successor.cert, 'successor.key': successor.key }),
    ...(successionMs !== undefined && {
      'successor-signs-from': new Date(successionMs).toISOString(),
    }),
  };
}

/** Returns the trusted CAs in PEM. */
export function bundleOf({ trusted }: Authorities): string {
  return trusted.map(String).join('');
}

async function newAuthority({ nowMs, lifetimeMs }: AuthorityFacts): Promise<Authority> {
  // Some clients look for an issuer only by its name, so each CA has its own.
  const subject = `CN=Atomicraft CA ${randomUUID()}`;
  const pem = await createAuthority({ subject, ...validityOf(lifetimeMs, nowMs) });
  return { ...pem, certificate: new X509Certificate(pem.cert) };
}

function authorityFrom(pem: Pem): Authority | undefined {
  try {
    const certificate = new X509Certificate(pem.cert);
    const key = createPrivateKey(pem.key);
    const canSign = certificate.ca && key.asymmetricKeyDetails?.namedCurve === 'prime256v1';
    return canSign && certificate.checkPrivateKey(key) ? { ...pem, certificate } : undefined;
  } catch {
    return undefined;
  }
}

function certificatesOf(bundle: string): readonly X509Certificate[] {
  return certificateTexts(bundle).flatMap((text) => {
    try {
      return [new X509Certificate(text)];
    } catch {
      return [];
    }
  });
}

function distinct(certificates: readonly X509Certificate[]): readonly X509Certificate[] {
  return [...new Map(certificates.map((one) => [one.fingerprint256, one])).values()];
}
