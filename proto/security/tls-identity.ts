import { constants, createPrivateKey, X509Certificate } from 'node:crypto';
import { join } from 'node:path';
import { createSecureContext, type SecureContext, type SecureContextOptions } from 'node:tls';
import { RaftError } from '../model/error.ts';
import { FileValue, textOf, type FileValueOptions } from './file-value.ts';
import { namesIn, type NameRule } from './name-rule.ts';

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** What one side of a connection shows and believes. */
export type TlsIdentity = {
  /** The one that is shown. */
  readonly certificate: X509Certificate;
  /** For connections that this side opens. */
  readonly dialing: SecureContext;
  /** For connections that others open. */
  readonly serving: SecureContextOptions;
};

/** An identity that may be exchanged at any time: it is asked for at each connection. */
export type TlsSource = { current(): TlsIdentity };

export type TlsFolderOptions = FileValueOptions & {
  /** Called with each certificate before it is in force; throws when it must not be. */
  readonly accept?: (certificate: X509Certificate) => void;
};

/** Certificate, private key and authorities, each in PEM form or by the name that people know it by. */
export type TlsParts = Readonly<Record<'cert' | 'key' | 'ca', string>>;

const FILE_NAMES: TlsParts = { cert: 'tls.crt', key: 'tls.key', ca: 'ca.crt' };

/**
 * The identity in a folder with `tls.crt`, `tls.key` and `ca.crt`, the files of a Secret of Kubernetes;
 * read again when they change.
 *
 * @throws RaftError EINVAL that says which file is wrong, and how; or what `accept` throws.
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
    options.accept?.(identity.certificate);
    return identity;
  };
  return new FileValue(Object.values(paths), read, options);
}

/**
 * The identity of these texts, all or nothing: what is shown and what is believed belong together.
 *
 * @throws RaftError EINVAL that says by its name which of them is wrong, and how.
 */
export function identityOf({ cert, key, ca }: TlsParts, names = FILE_NAMES): TlsIdentity {
  const certificate = firstCertificate(names.cert, cert);
  firstCertificate(names.ca, ca);
  if (!certificate.checkPrivateKey(privateKey(names.key, key))) {
    throw unusable(names.key, `it is not the key of the certificate ${names.cert}`);
  }
  const shared = { cert, key, ca, minVersion: 'TLSv1.2' } as const;
  try {
    return {
      certificate,
      dialing: createSecureContext(shared),
      // A session that is taken up again would be judged by the authorities of before.
      serving: { ...shared, secureOptions: constants.SSL_OP_NO_TICKET },
    };
  } catch (cause) {
    // Keys that are too short, for example.
    throw unusable(names.cert, cause instanceof Error ? cause.message : String(cause));
  }
}

/**
 * Checks a certificate as those do to whom it is shown, each with a line in a log that nobody reads.
 *
 * @throws RaftError EINVAL
 */
export function checkFits(
  { subjectAltName, validTo }: X509Certificate,
  names: NameRule,
  {
    isPast,
    source = '',
  }: {
    /** By the wall clock. */
    readonly isPast: (date: string) => boolean;
    /** Stands before the rule where a message has it. */
    readonly source?: string;
  },
): void {
  if (isPast(validTo)) {
    throw new RaftError('EINVAL', `the certificate has expired on ${validTo}: renew it`);
  }
  if (names.matches(namesIn(subjectAltName))) return;
  const text = `the certificate has ${subjectAltName ?? 'no names'}, and nothing that fits`;
  throw new RaftError('EINVAL', `${text} ${source}${String(names)}: correct one of them`);
}

function pemIn(path: string): string {
  try {
    return textOf(path);
  } catch (error) {
    throw unusable(path, error instanceof Error ? error.message : String(error));
  }
}

/** All certificates must be readable, the first is that of the owner. */
function firstCertificate(path: string, pem: string): X509Certificate {
  const texts = pem.match(CERTIFICATE) ?? [];
  try {
    const [first] = texts.map((text) => new X509Certificate(text));
    if (first !== undefined) return first;
  } catch {
    // What OpenSSL says of it helps nobody.
    throw unusable(path, 'it has a damaged certificate');
  }
  throw unusable(path, 'it has no certificate in PEM form');
}

function privateKey(path: string, pem: string): ReturnType<typeof createPrivateKey> {
  try {
    return createPrivateKey(pem);
  } catch {
    throw unusable(path, 'it has no private key in PEM form, or one that needs a password');
  }
}

function unusable(path: string, reason: string): RaftError {
  return new RaftError('EINVAL', `cannot use ${path}: ${reason}`);
}
