import { X509Certificate } from 'node:crypto';
import type { TlsParts } from '../../../common/security/tls-identity.ts';
import { memberCertificate } from '../../../operator/certificates/member-certificate.ts';
import { validityOf } from '../../../operator/certificates/validity.ts';
import { createAuthority } from '../../../operator/certificates/x509.ts';

const DAY_MS = 86_400_000;

/** Returns what the operator issues for the cluster `name` in the namespace `demo`. */
export async function issuedByOperator(
  name: string,
  additionalNames: readonly string[] = [],
): Promise<TlsParts> {
  const ca = await createAuthority({ subject: `CN=${name} CA`, ...validityOf(DAY_MS, Date.now()) });
  const goal = { namespace: 'demo', name, additionalNames, lifetimeMs: DAY_MS };
  const signer = { ...ca, certificate: new X509Certificate(ca.cert) };
  return { ...(await memberCertificate(goal, signer, undefined, Date.now())), ca: ca.cert };
}
