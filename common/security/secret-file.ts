import { createHash, timingSafeEqual } from 'node:crypto';
import { decodeText, filledLines } from '../files/decode-text.ts';
import { RaftError, messageOf } from '../model/error.ts';
import { bytesOf, FileValue, type FileValueOptions } from './file-value.ts';

/** Metadata key in which a caller of raft.v1 sends the cluster's shared secret. */
export const SECRET_METADATA = 'atomic-auth';

const SECRETS_MAX = 2;
/** The secret is sent as gRPC metadata, which allows only printable ASCII. */
const PRINTABLE = /^[\x21-\x7e](?:[\x20-\x7e]{14,1022})[\x21-\x7e]$/;

type KnownSecret = { readonly text: string; readonly digest: Buffer };

/**
 * The secret that a cluster's servers and administrators share. Its file has one line, or two during
 * a rotation: the first is sent and both are accepted. A changed file is reloaded on the next use.
 */
export class SecretFile {
  readonly #secrets: FileValue<readonly KnownSecret[]>;

  /** @throws RaftError EINVAL when the file cannot be read or holds no secret. */
  constructor(path: string, options: FileValueOptions) {
    const read = () => readSecrets(path).map((text) => ({ text, digest: digestOf(text) }));
    this.#secrets = new FileValue([path], read, options);
  }

  /** Returns the secret to send. */
  current(): string {
    return this.#secrets.current()[0]?.text ?? '';
  }

  /** Returns whether `given` is one of the secrets, using a constant-time comparison. */
  accepts(given: string): boolean {
    const digest = digestOf(given);
    // Compare with every secret, so that the timing does not reveal which one matched.
    const matching = this.#secrets
      .current()
      .filter((known) => timingSafeEqual(known.digest, digest));
    return matching.length > 0;
  }
}

function readSecrets(path: string): readonly string[] {
  const unusable = (reason: string, cause?: unknown): RaftError => {
    const advice =
      'provide a file with one secret, or with the new and the old secret on two lines';
    const message = `cannot use the secret file ${path}: ${reason}; ${advice}`;
    return new RaftError('EINVAL', message, { cause });
  };
  let text: string;
  try {
    text = decodeText(bytesOf(path));
  } catch (error) {
    throw unusable(messageOf(error), error);
  }
  const lines = filledLines(text);
  if (lines.length === 0) throw unusable('it is empty');
  const secrets = lines.map((line) => line.trim());
  if (secrets.some((secret) => secret.startsWith('# ')))
    throw unusable('a line starts with "# ", but the file cannot have comments');
  if (lines.length > SECRETS_MAX) throw unusable(`it has more than ${SECRETS_MAX} lines`);
  if (secrets.every((secret) => PRINTABLE.test(secret))) return secrets;
  throw unusable('a secret must have 16 to 1024 printable ASCII characters');
}

function digestOf(secret: string): Buffer {
  return createHash('sha256').update(secret).digest();
}
