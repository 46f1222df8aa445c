import { constants, createPrivateKey, X509Certificate } from 'node:crypto';
import { join } from 'node:path';
import { createSecureContext, type SecureContext, type SecureContextOptions } from 'node:tls';
import { RaftError, messageOf } from '../model/error.ts';
import { expiryMs, issuersOf, type CertificateChain } from './certificate-expiry.ts';
import { bytesOf, FileValue, type FileValueOptions } from './file-value.ts';
import { namesIn, type NameRule } from './name-rule.ts';
import { TLS_MINIMUMS } from './tls-strength.ts';

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;
const PEM_REMEDY = 'save it as PEM in UTF-8, not in UTF-16 or DER';

/** The certificate, private key and trusted CAs of one side of a connection. */
export type TlsIdentity = CertificateChain & {
  readonly pem: TlsParts;
  /** The certificate's issuer, then its issuer, and so on, as far as the files have them. */
  readonly issuers: readonly X509Certificate[];
  /** True if that chain ends at a root among the trusted CAs. */
  readonly isTrusted: boolean;
  /** Context for outgoing connections. */
  readonly dialing: SecureContext;
  /** Options for incoming connections. */
  readonly serving: SecureContextOptions;
};

/** Provides the active identity. It is called for each connection, so certificates can rotate. */
export type TlsSource = { current(): TlsIdentity };

export type TlsFolderOptions = FileValueOptions & {
  /** Validates each certificate before it becomes active, and throws to reject it. */
  readonly accept?: (chain: CertificateChain) => void;
};

/** Certificate, private key and CA bundle: either their PEM texts or their names for errors. */
export type TlsParts = Readonly<Record<'cert' | 'key' | 'ca', string>>;

const FILE_NAMES: TlsParts = { cert: 'tls.crt', key: 'tls.key', ca: 'ca.crt' };

/**
 * Loads the identity from a directory with `tls.crt`, `tls.key` and `ca.crt` (the layout of a
 * Kubernetes TLS Secret), and reloads it when the files change.
 *
 * @throws RaftError EINVAL that names the invalid file and the cause, or any error from `accept`.
 */
export function tlsFromFolder(folder: string, options: TlsFolderOptions): TlsSource {
  const paths = {
    cert: join(folder, FILE_NAMES.cert),
    key: join(folder, FILE_NAMES.key),
    ca: join(folder, FILE_NAMES.ca),
  };
  const read = (): TlsIdentity => {
    const pem = { cert: pemIn(paths.cert), key: pemIn(paths.key), ca: pemIn(paths.ca) };
    const identity = identityOf(pem, paths);
    options.accept?.(identity);
    return identity;
  };
  return new FileValue(Object.values(paths), read, options);
}

/** Like `tlsFromFolder`, for a certificate that only clients see, which needs no `ca.crt`. */
export function publicTlsFromFolder(folder: string, options: FileValueOptions): TlsSource {
  const [cert, key] = [join(folder, FILE_NAMES.cert), join(folder, FILE_NAMES.key)];
  const read = () => publicIdentityOf({ cert: pemIn(cert), key: pemIn(key) });
  return new FileValue([cert, key], read, options);
}

/** Like `identityOf`, for a certificate that only clients see. Its chain stands in for the CAs. */
export function publicIdentityOf({ cert, key }: Omit<TlsParts, 'ca'>): TlsIdentity {
  const identity = identityOf({ cert, key, ca: cert });
  if (identity.certificate.subjectAltName?.includes('DNS:') === true) return identity;
  throw unusable(FILE_NAMES.cert, 'it has no DNS name, by which clients would select it');
}

/**
 * Loads the CAs of a client that has no certificate, and reloads them when the file changes. Without
 * a file, the client trusts `caPem`, or else the CAs that Node trusts.
 *
 * @throws RaftError EINVAL that names the invalid file and the cause.
 */
export function trustFrom(
  { caFile, caPem }: Readonly<Record<'caFile' | 'caPem', string | undefined>>,
  options: FileValueOptions,
): FileValue<Pick<TlsIdentity, 'dialing'>> {
  const paths = caFile === undefined ? [] : [caFile];
  const read = () => {
    const ca = caFile === undefined ? caPem : certificatesFromFile(caFile);
    return { dialing: createSecureContext({ ca, ...TLS_MINIMUMS }) };
  };
  return new FileValue(paths, read, options);
}

/** Returns the certificates in a file as PEM. @throws RaftError EINVAL that names it and the cause. */
export function certificatesFromFile(path: string): string {
  return pemOf(certificatesIn(path, pemIn(path)));
}

/** Returns the private key in a file as PEM. @throws as `certificatesFromFile`. */
export function keyFromFile(path: string): string {
  const pem = pemIn(path);
  privateKey(path, pem);
  return pem;
}

/** In files that were joined, OpenSSL would overlook a certificate that does not start its line. */
function pemOf(certificates: readonly X509Certificate[]): string {
  return certificates.map((certificate) => certificate.toString()).join('');
}

/**
 * Builds an identity from PEM texts. All three must be valid, because they are activated together.
 *
 * @throws RaftError EINVAL that names the invalid part and the cause.
 */
export function identityOf({ cert, key, ca }: TlsParts, names = FILE_NAMES): TlsIdentity {
  const [certificate, ...intermediates] = certificatesIn(names.cert, cert);
  const trusted = certificatesIn(names.ca, ca);
  const ownKey = privateKey(names.key, key);
  if (!certificate.checkPrivateKey(ownKey)) {
    if (intermediates.some((later) => later.checkPrivateKey(ownKey))) {
      const cause = `the certificate of ${names.key} is not the first`;
      throw unusable(names.cert, `${cause}; put it before the certificates of its CAs`);
    }
    throw unusable(names.key, `it does not match the certificate ${names.cert}`);
  }
  const issuers = issuersOf(certificate, trusted, intermediates);
  const root = issuers.at(-1) ?? certificate;
  const chain = pemOf([certificate, ...intermediates]);
  const shared = { cert: chain, key, ca: pemOf(trusted), ...TLS_MINIMUMS };
  try {
    return {
      certificate,
      authority: issuers.toSorted((a, b) => expiryMs(a) - expiryMs(b))[0],
      pem: { cert, key, ca },
      issuers,
      isTrusted: root.subject === root.issuer && trusted.some(({ raw }) => raw.equals(root.raw)),
      dialing: createSecureContext(shared),
      // Disable resumption: a resumed session would have been verified against the previous CAs.
      serving: { ...shared, secureOptions: constants.SSL_OP_NO_TICKET },
    };
  } catch (cause) {
    // For example, the key is too short.
    throw unusable(names.cert, messageOf(cause));
  }
}

/**
 * Checks the expiry and names of the local certificate. Otherwise these errors would appear only in
 * the logs of the peers that reject it.
 *
 * @param source - text that precedes the name rule in the error message, such as a flag name.
 * @throws RaftError EINVAL if the certificate or its CA has expired, or it matches none of `names`.
 */
export function validateCertificate(
  { certificate, authority }: CertificateChain,
  names: NameRule,
  source = '',
): void {
  const { subjectAltName, validTo } = certificate;
  if (expiryMs(certificate) < Date.now()) {
    throw new RaftError('EINVAL', `the certificate expired on ${validTo}; renew it`);
  }
  if (authority !== undefined && expiryMs(authority) < Date.now()) {
    const remedy = 'renew the CA and the certificate';
    throw new RaftError(
      'EINVAL',
      `the certificate's CA expired on ${authority.validTo}; ${remedy}`,
    );
  }
  if (names.matches(namesIn(subjectAltName))) return;
  const text = `the certificate has ${subjectAltName ?? 'no names'}, which does not match`;
  throw new RaftError(
    'EINVAL',
    `${text} ${source}${String(names)}; correct the certificate or the expected names`,
  );
}

/**
 * PEM is ASCII, and the comments around it may have any encoding. OpenSSL ends no line at a lone CR,
 * and takes a blank line for the end of a header.
 */
function pemIn(path: string): string {
  try {
    return bytesOf(path)
      .toString()
      .replaceAll(/[\r\n]\s*/g, '\n');
  } catch (error) {
    throw unusable(path, messageOf(error));
  }
}

/** Returns the certificates in a PEM text, unparsed. */
export function certificateTexts(pem: string): readonly string[] {
  return pem.match(CERTIFICATE) ?? [];
}

/** Parses all certificates in a PEM text. In a chain, the first is the leaf. */
function certificatesIn(
  path: string,
  pem: string,
): readonly [X509Certificate, ...X509Certificate[]] {
  const texts = certificateTexts(pem);
  try {
    const [first, ...others] = texts.map((text) => new X509Certificate(text));
    if (first !== undefined) return [first, ...others];
  } catch {
    // OpenSSL's error message is not helpful here.
    throw unusable(path, 'it contains a corrupt certificate');
  }
  throw unusable(path, `it contains no certificate in PEM format; ${PEM_REMEDY}`);
}

function privateKey(path: string, pem: string): ReturnType<typeof createPrivateKey> {
  try {
    return createPrivateKey(pem);
  } catch {
    throw unusable(
      path,
      `it contains no private key in PEM format, or the key requires a password; ${PEM_REMEDY}`,
    );
  }
}

function unusable(path: string, reason: string): RaftError {
  return new RaftError('EINVAL', `cannot use ${path}: ${reason}`);
}
