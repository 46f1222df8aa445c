// @peculiar/x509 needs this polyfill to be loaded first.
import 'reflect-metadata';
import { createPrivateKey, generateKeyPairSync, KeyObject, webcrypto } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { join } from 'node:path';
import {
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  KeyUsageFlags,
  KeyUsagesExtension,
  SubjectAlternativeNameExtension,
  X509Certificate,
  X509CertificateGenerator,
  type Extension,
  type JsonGeneralName,
} from '@peculiar/x509';

const HOUR_MS = 3_600_000;
/** Longer than any test run. */
const DEFAULT_LIFE_MS = 24 * HOUR_MS;
const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };

/** A certificate and its PKCS #8 private key, both PEM-encoded. */
export type Pem = { readonly cert: string; readonly key: string };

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
    const extensions = [
      new BasicConstraintsExtension(true, undefined, true),
      new KeyUsagesExtension(KeyUsageFlags.keyCertSign, true),
    ];
    return new TestAuthority(await sign({ subject: `CN=${commonName}`, extensions, lifeMs }));
  }

  /** Issues a certificate with a new key. */
  issue({
    names,
    subject = 'CN=test',
    usages = ['serverAuth', 'clientAuth'],
    lifeMs = DEFAULT_LIFE_MS,
  }: CertificateRequest): Promise<Pem> {
    const extensions = [
      new KeyUsagesExtension(KeyUsageFlags.digitalSignature, true),
      new ExtendedKeyUsageExtension(usages.map((usage) => ExtendedKeyUsage[usage])),
      ...(names.length === 0 ? [] : [new SubjectAlternativeNameExtension(names.map(generalName))]),
    ];
    return sign({ subject, extensions, lifeMs }, this);
  }
}

/** Writes a folder for --tls_path, replacing the files that were there. */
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
  return pemOf(generateKeyPairSync('ec', { namedCurve: ALGORITHM.namedCurve }).privateKey);
}

/** Creates a key and its certificate, which is self-signed if there is no issuer. */
async function sign(
  fields: { readonly subject: string; readonly extensions: Extension[]; readonly lifeMs: number },
  issuer?: Pem,
): Promise<Pem> {
  const { subject, extensions, lifeMs } = fields;
  const keys = await webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
  const certificate = await X509CertificateGenerator.create({
    subject,
    issuer: issuer === undefined ? subject : new X509Certificate(issuer.cert).subjectName,
    publicKey: keys.publicKey,
    signingKey:
      issuer === undefined
        ? keys.privateKey
        : createPrivateKey(issuer.key).toCryptoKey(ALGORITHM, false, ['sign']),
    signingAlgorithm: ALGORITHM,
    notBefore: new Date(Date.now() - HOUR_MS),
    notAfter: new Date(Date.now() + lifeMs),
    extensions,
  });
  // The final newline lets tests concatenate certificates into a bundle.
  return { cert: `${certificate.toString('pem')}\n`, key: pemOf(KeyObject.from(keys.privateKey)) };
}

function generalName(value: string): JsonGeneralName {
  if (isIP(value) !== 0) return { type: 'ip', value };
  return { type: value.includes(':') ? 'url' : 'dns', value };
}

function pemOf(privateKey: KeyObject): string {
  return privateKey.export({ type: 'pkcs8', format: 'pem' }).toString();
}
