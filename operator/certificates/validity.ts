import type { X509Certificate } from 'node:crypto';
import { expiryMs, lifetimeMs } from '../../common/security/certificate-expiry.ts';
import type { CertificateFields } from './x509.ts';

/** A certificate is already valid for a while when it is issued, because clocks differ. */
const BACKDATED_MS_MAX = 3_600_000;
const BACKDATED_SHARE = 1 / 10;

/** Returns a validity period of `lengthMs` for a certificate that is issued at `nowMs`. */
export function validityOf(lengthMs: number, nowMs: number): Omit<CertificateFields, 'subject'> {
  const startMs = nowMs - Math.min(BACKDATED_MS_MAX, lengthMs * BACKDATED_SHARE);
  return { notBefore: new Date(startMs), notAfter: new Date(startMs + lengthMs) };
}

/** Whether less than a share of a certificate's life is left, or more than the spec now allows. */
export function needsRenewal(
  certificate: X509Certificate,
  { share, lifetimeMsMax }: { readonly share: number; readonly lifetimeMsMax: number },
  nowMs: number,
): boolean {
  const leftMs = expiryMs(certificate) - nowMs;
  return leftMs < lifetimeMs(certificate) * share || leftMs > lifetimeMsMax;
}
