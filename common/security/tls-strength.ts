// The weakest protocol, keys and signatures that a connection may use, whatever the defaults of the
// application's runtime are.
import { X509Certificate } from 'node:crypto';
import process from 'node:process';
import { DEFAULT_CIPHERS, type PeerCertificate } from 'node:tls';

/** Bun and Deno do not use OpenSSL, and Bun rejects a list of ciphers that names a level. */
const HAS_SECURITY_LEVELS = !Reflect.get(process.features, 'openssl_is_boringssl');

const KEY_BITS_MIN = { modulus: 2_048, curve: 224 } as const;
const WEAK_DIGEST = /md[245]|sha1/i;

/** OpenSSL's security level 2 rejects RSA keys below 2048 bits, and signatures with SHA-1. */
export const TLS_MINIMUMS = {
  minVersion: 'TLSv1.2',
  ciphers: HAS_SECURITY_LEVELS ? `${DEFAULT_CIPHERS}:@SECLEVEL=2` : DEFAULT_CIPHERS,
} as const;

/** A certificate with its issuers, as `checkServerIdentity` receives it. A root is its own issuer. */
type Chain = PeerCertificate & { readonly issuerCertificate?: Chain };

/** Applies security level 2 where `TLS_MINIMUMS` cannot. Returns what is too weak, if anything. */
export function weaknessOf(chain: Chain): string | undefined {
  if (HAS_SECURITY_LEVELS) return undefined;
  const { raw, bits = Infinity, modulus, issuerCertificate: issuer } = chain;
  if (bits < KEY_BITS_MIN[modulus === undefined ? 'curve' : 'modulus']) {
    return `a key of ${bits} bits`;
  }
  // Nothing relies on the signature of a root.
  if (issuer?.raw.equals(raw) === true) return undefined;
  const { signatureAlgorithm = '' } = new X509Certificate(raw);
  if (WEAK_DIGEST.test(signatureAlgorithm)) return `a signature with ${signatureAlgorithm}`;
  return issuer && weaknessOf(issuer);
}
