// @peculiar/x509 needs this polyfill to be loaded first.
import 'reflect-metadata';
import { createPrivateKey, KeyObject, webcrypto } from 'node:crypto';
import { isIP } from 'node:net';
import {
  AuthorityKeyIdentifierExtension,
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  KeyUsageFlags,
  KeyUsagesExtension,
  SubjectAlternativeNameExtension,
  SubjectKeyIdentifierExtension,
  X509Certificate,
  X509CertificateGenerator,
  type Extension,
  type JsonGeneralName,
} from '@peculiar/x509';

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };

/** A certificate and its PKCS #8 private key, both PEM-encoded. */
export type Pem = { readonly cert: string; readonly key: string };

/** What every certificate has. */
export type CertificateFields = {
  /** A distinguished name such as `O=group, CN=user`. */
  readonly subject: string;
  readonly notBefore: Date;
  readonly notAfter: Date;
};

export type LeafFields = CertificateFields & {
  /** Subject alternative names: DNS names, IP addresses and URIs. */
  readonly names: readonly string[];
  readonly usages: readonly ('serverAuth' | 'clientAuth')[];
};

/** Creates a self-signed CA with a new ECDSA P-256 key. */
export function createAuthority(fields: CertificateFields): Promise<Pem> {
  return sign(fields, [
    new BasicConstraintsExtension(true, undefined, true),
    new KeyUsagesExtension(KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign, true),
  ]);
}

/** Issues a certificate with a new ECDSA P-256 key. `issuer` must come from `createAuthority`. */
export function createLeaf({ names, usages, ...fields }: LeafFields, issuer: Pem): Promise<Pem> {
  const extensions = [
    new BasicConstraintsExtension(false, undefined, true),
    new KeyUsagesExtension(KeyUsageFlags.digitalSignature, true),
    new ExtendedKeyUsageExtension(usages.map((usage) => ExtendedKeyUsage[usage])),
    ...(names.length === 0 ? [] : [new SubjectAlternativeNameExtension(names.map(generalName))]),
  ];
  return sign(fields, extensions, issuer);
}

async function sign(
  fields: CertificateFields,
  extensions: readonly Extension[],
  issuer?: Pem,
): Promise<Pem> {
  const { publicKey, privateKey } = await webcrypto.subtle.generateKey(ALGORITHM, true, [
    'sign',
    'verify',
  ]);
  const parent = issuer && new X509Certificate(issuer.cert);
  const certificate = await X509CertificateGenerator.create({
    ...fields,
    issuer: parent?.subjectName ?? fields.subject,
    publicKey,
    signingKey: issuer
      ? createPrivateKey(issuer.key).toCryptoKey(ALGORITHM, false, ['sign'])
      : privateKey,
    signingAlgorithm: ALGORITHM,
    extensions: [
      ...extensions,
      // RFC 5280, sections 4.2.1.1 and 4.2.1.2. Python 3.13 and later reject a chain without them.
      await SubjectKeyIdentifierExtension.create(publicKey),
      await AuthorityKeyIdentifierExtension.create(parent?.publicKey ?? publicKey),
    ],
  });
  return {
    // With the final newline, certificates can be concatenated into a bundle.
    cert: `${certificate.toString('pem')}\n`,
    key: KeyObject.from(privateKey).export({ type: 'pkcs8', format: 'pem' }),
  };
}

function generalName(value: string): JsonGeneralName {
  if (isIP(value) !== 0) return { type: 'ip', value };
  return { type: value.includes(':') ? 'url' : 'dns', value };
}
