import type { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { duplexPair } from 'node:stream';
import { connect, createServer, type TLSSocket } from 'node:tls';
import { messageOf, systemErrorCode } from '../model/error.ts';
import { expiryMs } from './certificate-expiry.ts';
import { extensionOf, hasKeyUsage } from './certificate-extensions.ts';
import type { TlsIdentity } from './tls-identity.ts';
import { TLS_MINIMUMS } from './tls-strength.ts';

const PURPOSES = { serverAuth: '1.3.6.1.5.5.7.3.1', clientAuth: '1.3.6.1.5.5.7.3.2' } as const;
/** Go, for one, supports no other types of keys. */
const COMMON_KEY_TYPES: readonly unknown[] = ['rsa', 'ec', 'ed25519'];

/** A member is both a server and a client of the others. A public certificate only serves. */
export type CertificateUse = 'member' | 'public';

/**
 * Returns why peers would reject the identity, with the remedy, or undefined if they accept it. It
 * ends with a real handshake, so OpenSSL also checks constraints, digests and critical extensions.
 */
export async function faultOf(
  identity: TlsIdentity,
  use: CertificateUse,
): Promise<string | undefined> {
  const fault = chainFault(identity, use);
  if (fault !== undefined) return fault;
  try {
    await connectToItself(identity, use);
    return undefined;
  } catch (error) {
    // `chainFault` has checked the dates.
    if (['CERT_NOT_YET_VALID', 'CERT_HAS_EXPIRED'].includes(systemErrorCode(error))) return;
    const reason = messageOf(error).replace(/.*SSL routines:[^:]*:([^:]*).*/s, '$1');
    // The server gives no other cause if OpenSSL rejects its own chain.
    const hint = reason.includes('internal error') ? ', as it does if a CA is too weak' : '';
    return `a TLS handshake with the certificate fails (${reason})${hint}; correct it or its CAs`;
  }
}

/** Like `faultOf`, for the faults that need no handshake, which would not name their cause. */
export function chainFault(identity: TlsIdentity, use: CertificateUse): string | undefined {
  const { certificate, issuers } = identity;
  const chain = [certificate, ...issuers];
  const missing = missingIssuer(identity, use);
  if (missing !== undefined) return missing;
  const purposes = purposesOf(use);
  for (const one of chain) {
    const what = nameOf(one, certificate);
    const invalidity = invalidityOf(one);
    if (invalidity !== undefined) return `${what} ${invalidity}`;
    // Node's `keyUsage` is the extended key usage. Without one, every purpose is allowed.
    const allowed = one.keyUsage as readonly string[] | undefined;
    const lacking = purposes.find((purpose) => allowed?.includes(PURPOSES[purpose]) === false);
    if (lacking !== undefined) {
      return `${what} lacks the extended key usage ${lacking}; issue it with ${purposes.join(' and ')}`;
    }
    // OpenSSL accepts a root without basic constraints.
    if (one !== certificate && one !== chain.at(-1) && !one.ca) {
      return `${what} lacks the basic constraint CA:TRUE; use an issuer that has it`;
    }
  }
  return hasKeyUsage(certificate, 'digitalSignature') === false
    ? 'the certificate lacks the key usage digitalSignature; issue it with that usage'
    : undefined;
}

function missingIssuer(identity: TlsIdentity, use: CertificateUse): string | undefined {
  const { certificate, issuers, isTrusted } = identity;
  const issuer = oneLine((issuers.at(-1) ?? certificate).issuer);
  if (use === 'member' && !isTrusted) {
    return `tls.crt and ca.crt have no CA "${issuer}" that may sign certificates and has signed this chain; put the intermediate CAs into tls.crt and the root into ca.crt`;
  }
  // Public CAs say where their intermediate is. Browsers fetch it there, but libraries do not.
  const locatesIssuer = certificate.infoAccess?.includes('CA Issuers') === true;
  return locatesIssuer && issuers.length === 0 && !isSelfIssued(certificate)
    ? `tls.crt lacks the CA "${issuer}"; append it, as in fullchain.pem`
    : undefined;
}

function purposesOf(use: CertificateUse): readonly (keyof typeof PURPOSES)[] {
  return use === 'member' ? ['serverAuth', 'clientAuth'] : ['serverAuth'];
}

/**
 * Returns what members tolerate but some clients reject, such as Python from version 3.13, which
 * sets OpenSSL's X509_V_FLAG_X509_STRICT.
 */
export function strictFaults({ certificate, issuers }: TlsIdentity): readonly string[] {
  return [certificate, ...issuers].flatMap((one) => {
    const isCa = one !== certificate;
    const has = (name: Parameters<typeof extensionOf>[1]) => extensionOf(one, name) !== undefined;
    const requirements = {
      'an authority key identifier': isSelfIssued(one) || has('authorityKeyIdentifier'),
      'a subject key identifier': !isCa || has('subjectKeyIdentifier'),
      'the key usage keyCertSign': !isCa || has('keyUsage'),
      'critical basic constraints': !isCa || extensionOf(one, 'basicConstraints')?.isCritical,
      'a key usage without keyCertSign': isCa || one.ca || !hasKeyUsage(one, 'keyCertSign'),
      'a subject':
        Boolean(one.subject) || (!isCa && extensionOf(one, 'subjectAltName')?.isCritical),
      'a positive serial number': !one.serialNumber.startsWith('-'),
      'an RSA, ECDSA or Ed25519 key': COMMON_KEY_TYPES.includes(one.publicKey.asymmetricKeyType),
    };
    const lacking = Object.entries(requirements).flatMap(([text, isMet]) => (isMet ? [] : text));
    return lacking.length === 0 ? [] : `${nameOf(one, certificate)} lacks ${lacking.join(' and ')}`;
  });
}

function invalidityOf(one: X509Certificate): string | undefined {
  if (expiryMs(one) < Date.now()) return `expired on ${one.validTo}; renew it`;
  const isEarly = one.validFromDate.getTime() > Date.now();
  return isEarly ? `is not valid before ${one.validFrom}; wait, or check the clocks` : undefined;
}

function isSelfIssued({ subject, issuer }: X509Certificate): boolean {
  return subject === issuer;
}

function nameOf(one: X509Certificate, leaf: X509Certificate): string {
  return one === leaf ? 'the certificate' : `the CA "${oneLine(one.subject)}"`;
}

/** Node returns undefined for an empty name. */
function oneLine(name: string | undefined): string {
  return (name ?? '').replaceAll('\n', ', ');
}

/** Performs a handshake in memory. @throws Error if either side rejects the other. */
async function connectToItself({ pem, serving }: TlsIdentity, use: CertificateUse): Promise<void> {
  const [near, far] = duplexPair();
  const server = createServer({ ...serving, requestCert: true, rejectUnauthorized: false });
  // The root of a public certificate is known only to its clients.
  const trust = use === 'member' ? pem : { ca: lastIn(pem.cert), allowPartialTrustChain: true };
  const client = connect({
    ...trust,
    ...TLS_MINIMUMS,
    socket: near,
    rejectUnauthorized: true,
    checkServerIdentity: () => undefined,
  });
  const accepted = new Promise<TLSSocket>((resolve, reject) => {
    client.on('error', reject);
    server.on('tlsClientError', reject).on('secureConnection', (socket) => {
      resolve(socket.on('error', reject));
    });
  });
  server.emit('connection', far);
  try {
    const [socket] = await Promise.all([accepted, once(client, 'secureConnect')]);
    if (use === 'member' && !socket.authorized) {
      const code = String(socket.authorizationError);
      throw Object.assign(new Error(`as a client's certificate: ${code}`), { code });
    }
  } finally {
    client.destroy();
    far.destroy();
  }
}

function lastIn(chain: string): string {
  return chain.slice(chain.lastIndexOf('-----BEGIN CERTIFICATE'));
}
