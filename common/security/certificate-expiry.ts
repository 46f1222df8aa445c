import type { X509Certificate } from 'node:crypto';

/** Limits the signature checks that a crafted bundle can cause. */
const CHAIN_LENGTH_MAX = 8;
const CANDIDATES_MAX = 8;

/** A certificate, and the CA certificate of its chain that expires first, if that is known. */
export type CertificateChain = {
  readonly certificate: X509Certificate;
  readonly authority: X509Certificate | undefined;
};

/** Returns the end of a certificate's validity, in milliseconds since the Unix epoch. */
export function expiryMs({ validToDate }: X509Certificate): number {
  return validToDate.getTime();
}

/** Returns the length of a certificate's validity period in milliseconds. */
export function lifetimeMs(certificate: X509Certificate): number {
  return expiryMs(certificate) - certificate.validFromDate.getTime();
}

/** Returns the certificate whose expiry ends the validity of the chain. */
export function firstToExpire({ certificate, authority }: CertificateChain): X509Certificate {
  const isAuthority = authority !== undefined && expiryMs(authority) < expiryMs(certificate);
  return isAuthority ? authority : certificate;
}

/**
 * Returns the CAs that lead from `leaf` towards a root, as far as they are known. Like OpenSSL, it
 * prefers trusted ones. Other CAs, such as one that is being retired, do not count.
 */
export function issuersOf(
  leaf: X509Certificate,
  trusted: readonly X509Certificate[],
  intermediates: readonly X509Certificate[],
): readonly X509Certificate[] {
  // A renewed CA can have the same name and key as its predecessor.
  const endMs = (one: X509Certificate) =>
    one.validFromDate.getTime() > Date.now() ? 0 : expiryMs(one);
  const bundle = [trusted, intermediates].flatMap((some) =>
    some.toSorted((a, b) => endMs(b) - endMs(a)),
  );
  const chain: X509Certificate[] = [];
  let issuer = issuerOf(leaf, bundle);
  while (issuer !== undefined && !issuer.raw.equals((chain.at(-1) ?? leaf).raw)) {
    if (chain.push(issuer) === CHAIN_LENGTH_MAX) break;
    issuer = issuerOf(issuer, bundle);
  }
  return chain;
}

function issuerOf(
  certificate: X509Certificate,
  bundle: readonly X509Certificate[],
): X509Certificate | undefined {
  return bundle
    .filter((one) => certificate.checkIssued(one))
    .slice(0, CANDIDATES_MAX)
    .find(({ publicKey }) => certificate.verify(publicKey));
}
