import { generateKeyPairSync } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createAuthority, createLeaf, type Pem } from '../operator/certificates/x509.ts';

const HOUR_MS = 3_600_000;
/** Longer than any test run. */
const DEFAULT_LIFE_MS = 24 * HOUR_MS;

export type { Pem };

export type CertificateRequest = {
  /** Subject alternative names: DNS names, IP addresses and URIs. */
  readonly names: readonly string[];
  /** A distinguished name such as `O=group, CN=user`. Default: `CN=test`. */
  readonly subject?: string;
  /** Default: both. */
  readonly usages?: readonly ('serverAuth' | 'clientAuth')[];
  /** Time until expiry in ms; negative for an expired certificate. Default: one day. */
  readonly lifeMs?: number;
};

/** A certificate authority for tests and for the test cluster. All keys are ECDSA P-256. */
export class TestAuthority implements Pem {
  readonly cert: string;
  readonly key: string;

  /** Restores an authority that `create` made earlier. */
  constructor({ cert, key }: Pem) {
    this.cert = cert;
    this.key = key;
  }

  /** Creates a self-signed authority that expires in `lifeMs`. */
  static async create(commonName: string, lifeMs = DEFAULT_LIFE_MS): Promise<TestAuthority> {
    return new TestAuthority(
      await createAuthority({ subject: `CN=${commonName}`, ...validityOf(lifeMs) }),
    );
  }

  /** Issues a certificate with a new key. */
  issue({
    names,
    subject = 'CN=test',
    usages = ['serverAuth', 'clientAuth'],
    lifeMs = DEFAULT_LIFE_MS,
  }: CertificateRequest): Promise<Pem> {
    return createLeaf({ subject, names, usages, ...validityOf(lifeMs) }, this);
  }
}

/** Writes a folder for --tls-path, replacing the files that were there. */
export function writeTlsFolder(folder: string, parts: Pem & { readonly ca: string }): void {
  mkdirSync(folder, { recursive: true });
  const names = { cert: 'tls.crt', key: 'tls.key', ca: 'ca.crt' } as const;
  // The certificate is written last, so a server that reloads it also finds the new CA.
  for (const part of ['ca', 'key', 'cert'] as const) {
    writeFileSync(join(folder, names[part]), parts[part]);
  }
}

/** Returns a new PEM-encoded private key, which matches no certificate. */
export function otherKey(): string {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  return privateKey.export({ type: 'pkcs8', format: 'pem' });
}

function validityOf(lifeMs: number): { notBefore: Date; notAfter: Date } {
  return { notBefore: new Date(Date.now() - HOUR_MS), notAfter: new Date(Date.now() + lifeMs) };
}
