import { randomBytes } from 'node:crypto';
import { ApiError } from '../../controller/api-error.ts';
import type { KubernetesApi } from '../../controller/api-client.ts';
import { secretToSend, type SecretObject } from '../../resources/secret-content.ts';
import { authSecretName, type ClusterName } from '../../api/names.ts';
import { SECRETS } from '../../resources/resource-types.ts';
import type { OwnerDependencies } from './ownership.ts';
import {
  ownedMetadata,
  withCustomMetadata,
  type CustomMetadata,
} from '../../resources/custom-metadata.ts';

const SECRET_BYTES = 32;
/** Minimum interval between reads of the Secret. */
const READ_INTERVAL_MS = 10_000;

type Dependencies = OwnerDependencies & { readonly commonMetadata: CustomMetadata | undefined };

/**
 * Caches the shared secret that authenticates the peers and administrators of one cluster. The
 * operator has no permission to watch Secrets, so it reads this one on demand. The value is never
 * logged.
 */
export class AuthSecret {
  readonly #cluster: ClusterName;
  #text = '';
  /** True if the last read found no Secret. */
  #isMissing = false;
  #readAtMs = -Infinity;
  #isSuspect = false;

  constructor(cluster: ClusterName) {
    this.#cluster = cluster;
  }

  /** The secret to send to servers; empty until it is known. */
  get text(): string {
    return this.#text;
  }

  /** Reads the Secret, unless the cached value works or was just read. `nowMs` is monotonic. */
  async read(api: KubernetesApi, nowMs: number): Promise<void> {
    if (this.#text !== '' && !this.#isSuspect) return;
    if (nowMs - this.#readAtMs < READ_INTERVAL_MS) return;
    this.#readAtMs = nowMs;
    const { namespace, name } = this.#cluster;
    const secret = await api.get<SecretObject>(SECRETS, { namespace, name: authSecretName(name) });
    this.#isMissing = secret === undefined;
    const text = secretToSend(secret);
    if (text !== '') this.#text = text;
  }

  /**
   * Marks the cached value as suspect while a pod is down, unresponsive or rejects the operator.
   */
  setSuspect(isSuspect: boolean): void {
    this.#isSuspect = isSuspect;
  }

  /**
   * Recreates the Secret if it was found missing. An existing Secret, created by a user or left by
   * a former cluster, is used but not adopted, because the operator never changes its value.
   *
   * @returns whether the recreated Secret has the same or another value; undefined if none was
   * created.
   */
  async recreateIfMissing(deps: Dependencies): Promise<'same' | 'another' | undefined> {
    if (!this.#isMissing) return undefined;
    this.#isMissing = false;
    const outcome = this.#text === '' ? 'another' : 'same';
    const text = this.#text === '' ? freshSecret() : this.#text;
    const isNew = await createSecret(deps, this.#cluster, text);
    if (isNew) this.#text = text;
    return isNew ? outcome : undefined;
  }
}

/** Creates the Secret of a new cluster with a random value. An existing Secret is kept. */
export async function ensureSecret(deps: Dependencies, cluster: ClusterName): Promise<void> {
  await createSecret(deps, cluster, freshSecret());
}

function freshSecret(): string {
  return randomBytes(SECRET_BYTES).toString('base64url');
}

/** Creates the Secret. Returns false if it already exists. */
async function createSecret(
  { api, owner, commonMetadata }: Dependencies,
  cluster: ClusterName,
  secret: string,
): Promise<boolean> {
  const own = ownedMetadata(cluster, owner, authSecretName(cluster.name));
  const metadata = withCustomMetadata(own, commonMetadata);
  try {
    await api.create<SecretObject>(SECRETS, { metadata, stringData: { secret } });
    return true;
  } catch (error) {
    if (error instanceof ApiError && error.reason === 'AlreadyExists') return false;
    throw error;
  }
}
