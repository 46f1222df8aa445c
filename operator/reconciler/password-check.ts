import type { KubernetesApi } from '../controller/api-client.ts';
import { PASSWORD_FIELD } from '../observation/resp-port.ts';
import { SECRETS } from '../resources/resource-types.ts';
import type { SecretKey } from '../resources/resp.ts';
import type { SecretObject } from '../resources/secret-content.ts';

/** Minimum interval between reads of the Secret. */
const RECHECK_MS = 60_000;
/** The interval while the Secret is unusable. */
const RECHECK_SOON_MS = 10_000;
/** The limits of the server's password file. */
const PASSWORDS_MAX = 2;
const PASSWORD_BYTES_MAX = 4_096;

/**
 * Checks the Secret with the password of one cluster's Redis protocol port, because a pod cannot
 * start without it. The password is neither kept nor logged.
 */
export class PasswordCheck {
  readonly #namespace: string;
  #checked: SecretKey | undefined;
  #problem: string | undefined;
  #readAtMs = -Infinity;

  constructor(namespace: string) {
    this.#namespace = namespace;
  }

  /** Why no pod could start with the Secret, and the remedy; undefined if it is usable or unused. */
  get problem(): string | undefined {
    return this.#problem && `${PASSWORD_FIELD}: ${this.#problem}`;
  }

  /**
   * Reads the Secret, unless it was read recently. `nowMs` is monotonic.
   *
   * @throws ApiError if the read fails. The last result for this Secret and key then remains.
   */
  async read(
    api: Pick<KubernetesApi, 'get'>,
    source: SecretKey | undefined,
    nowMs: number,
  ): Promise<void> {
    if (source?.name !== this.#checked?.name || source?.key !== this.#checked?.key) {
      this.#checked = source;
      this.#problem = source && `the operator could not read the Secret ${source.name} yet`;
      this.#readAtMs = -Infinity;
    }
    const pauseMs = this.#problem === undefined ? RECHECK_MS : RECHECK_SOON_MS;
    if (source === undefined || nowMs - this.#readAtMs < pauseMs) return;
    const key = { namespace: this.#namespace, name: source.name };
    this.#problem = problemOf(await api.get<SecretObject>(SECRETS, key), source);
    this.#readAtMs = nowMs;
  }
}

function problemOf(secret: SecretObject | undefined, { name, key }: SecretKey): string | undefined {
  if (secret === undefined) {
    return `the Secret ${name} does not exist: create it with the key ${key}, or correct the name`;
  }
  const encoded = secret.data?.[key];
  if (encoded === undefined) {
    return `the Secret ${name} has no key ${key}: add it, or correct the key in the spec`;
  }
  const text = Buffer.from(encoded, 'base64').toString('latin1');
  const lines = text.split(/\r?\n/).filter((line) => line.trim() !== '');
  const subject = `the key ${key} of the Secret ${name}`;
  if (lines.length === 0) return `${subject} is empty: store a password in it`;
  const fits = lines.every((line) => line.length <= PASSWORD_BYTES_MAX);
  if (fits && lines.length <= PASSWORDS_MAX) return undefined;
  const format = `one password of at most ${PASSWORD_BYTES_MAX} bytes, or two on separate lines`;
  return `${subject} is too long: store ${format}`;
}
