// Builds certificates with faults that the product's own functions cannot produce.
import 'reflect-metadata';
import { KeyObject, webcrypto } from 'node:crypto';
import {
  AuthorityKeyIdentifierExtension,
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  KeyUsageFlags,
  KeyUsagesExtension,
  SubjectAlternativeNameExtension,
  SubjectKeyIdentifierExtension,
  X509CertificateGenerator,
  type Extension,
} from '@peculiar/x509';
import type { TlsParts } from '../../../common/security/tls-identity.ts';

const HOUR_MS = 3_600_000;

/** How one certificate differs from a correct one. */
export type Link = {
  /** Replaces, adds or, with undefined, omits an extension. */
  readonly extensions?: Readonly<Record<string, Extension | undefined>>;
  readonly rsaBits?: number;
  /** The digest of the issuer's signature. */
  readonly digest?: string;
  readonly startsInMs?: number;
};

/** Returns an extended key usage. */
export function purposes(...names: readonly ('serverAuth' | 'clientAuth')[]): Extension {
  return new ExtendedKeyUsageExtension(names.map((name) => ExtendedKeyUsage[name]));
}

/** Builds a chain from the root to a leaf for `names`. `ca` has the root, and `cert` the others. */
export async function chainOf(names: readonly string[], links: readonly Link[]): Promise<TlsParts> {
  const texts: string[] = [];
  let issuer: { readonly subject: string; readonly keys: webcrypto.CryptoKeyPair } | undefined;
  for (const [at, link] of links.entries()) {
    const isLeaf = at === links.length - 1;
    const own = { subject: isLeaf ? 'CN=leaf' : `CN=ca${at}`, keys: await keysOf(link) };
    const signer = issuer ?? own;
    const usage = isLeaf ? KeyUsageFlags.digitalSignature : KeyUsageFlags.keyCertSign;
    const extensions: Link['extensions'] = {
      constraints: new BasicConstraintsExtension(!isLeaf, undefined, true),
      usage: new KeyUsagesExtension(usage, true),
      subjectKey: await SubjectKeyIdentifierExtension.create(own.keys.publicKey),
      authorityKey: await AuthorityKeyIdentifierExtension.create(signer.keys.publicKey),
      ...(isLeaf && {
        purposes: purposes('serverAuth', 'clientAuth'),
        names: new SubjectAlternativeNameExtension(names.map((value) => ({ type: 'dns', value }))),
      }),
      ...link.extensions,
    };
    const certificate = await X509CertificateGenerator.create({
      subject: own.subject,
      issuer: signer.subject,
      publicKey: own.keys.publicKey,
      signingKey: signer.keys.privateKey,
      signingAlgorithm: {
        name: signer.keys.privateKey.algorithm.name,
        hash: link.digest ?? 'SHA-256',
      },
      notBefore: new Date(Date.now() + (link.startsInMs ?? -HOUR_MS)),
      notAfter: new Date(Date.now() + 24 * HOUR_MS),
      extensions: Object.values(extensions).flatMap((one) => one ?? []),
    });
    texts.push(`${certificate.toString('pem')}\n`);
    issuer = own;
  }
  const [ca = '', ...others] = texts;
  if (issuer === undefined) throw new Error('a chain needs at least one certificate');
  const key = KeyObject.from(issuer.keys.privateKey).export({ type: 'pkcs8', format: 'pem' });
  return { ca, cert: others.reverse().join('') || ca, key };
}

function keysOf({ rsaBits: modulusLength }: Link): Promise<webcrypto.CryptoKeyPair> {
  const publicExponent = Uint8Array.of(1, 0, 1);
  const algorithm =
    modulusLength === undefined
      ? { name: 'ECDSA', namedCurve: 'P-256' }
      : { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256', modulusLength, publicExponent };
  return webcrypto.subtle.generateKey(algorithm, true, ['sign', 'verify']);
}
