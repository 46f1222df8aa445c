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
 * Returns the first to expire of the CAs that lead from `leaf` to a root; undefined if `bundle` lacks
 * the issuer. Other CAs in the bundle, such as one that is being retired, do not count.
 */
export function authorityOf(
  leaf: X509Certificate,
  bundle: readonly X509Certificate[],
): X509Certificate | undefined {
  // A renewed CA can have the same name and key as its predecessor.
  const latestFirst = bundle.toSorted((a, b) => expiryMs(b) - expiryMs(a));
  const chain: X509Certificate[] = [];
  let issuer = issuerOf(leaf, latestFirst);
  while (issuer !== undefined && !chain.includes(issuer) && chain.length < CHAIN_LENGTH_MAX) {
    chain.push(issuer);
    issuer = issuerOf(issuer, latestFirst);
  }
  return latestFirst.findLast((one) => chain.includes(one));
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
