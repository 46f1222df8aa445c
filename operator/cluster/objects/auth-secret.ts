import { randomBytes } from 'node:crypto';
import { ApiError } from '../../controller/api-error.ts';
import { recordEvent } from '../../observation/reconciliation.ts';
import { secretToSend, textIn, type SecretObject } from '../../resources/secret-content.ts';
import { authSecretName, type ClusterName } from '../../api/names.ts';
import { SECRETS } from '../../resources/resource-types.ts';
import type { OwnerDependencies } from './ownership.ts';
import type { Writing } from './write-attempts.ts';
import {
  forSecrets,
  ownedMetadata,
  withCustomMetadata,
  type CustomMetadata,
} from '../../resources/custom-metadata.ts';

const SECRET_BYTES = 32;
/** Interval between reads of the Secret. Its value is lost if the operator restarts before it notices a deletion. */
const READ_INTERVAL_MS = 10_000;

type Dependencies = OwnerDependencies & { readonly commonMetadata: CustomMetadata | undefined };

/**
 * Caches the shared secret that authenticates the peers and administrators of one cluster. The
 * operator has no permission to watch Secrets, so it polls this one. The value is never logged.
 */
export class AuthSecret {
  readonly #cluster: ClusterName;
  /** The whole value, which has two lines during a rotation. */
  #value = '';
  #text = '';
  /** True if the last read found no Secret. */
  #isMissing = false;
  #readAtMs = -Infinity;

  constructor(cluster: ClusterName) {
    this.#cluster = cluster;
  }

  /** The secret to send to servers; empty until it is known. */
  get text(): string {
    return this.#text;
  }

  /** True from a read that found no Secret until it is recreated. */
  get isMissing(): boolean {
    return this.#isMissing;
  }

  /** Reads the Secret, unless it was just read. Once known, it matters only to pods with a node. */
  async read({ api, clock, objects, attempts }: Writing): Promise<void> {
    const isUsed = objects.pods.some(({ spec }) => spec?.nodeName !== undefined);
    if (objects.statefulSet === undefined || (!isUsed && this.#text !== '')) return;
    const name = authSecretName(this.#cluster.name);
    await attempts.write(`Secret ${name}`, async () => {
      if (clock.now() - this.#readAtMs < READ_INTERVAL_MS) return;
      this.#readAtMs = clock.now();
      const secret = await api.get<SecretObject>(SECRETS, { ...this.#cluster, name });
      this.#isMissing = secret === undefined;
      const text = secretToSend(secret);
      if (text === '') return;
      this.#text = text;
      this.#value = textIn(secret, 'secret');
    });
  }

  /**
   * Recreates the Secret if it was found missing. An existing Secret, created by a user or left by
   * a former cluster, is used but not adopted, because the operator never changes its value.
   */
  async recreateIfMissing(run: Writing): Promise<void> {
    const name = authSecretName(this.#cluster.name);
    await run.attempts.write(`Secret ${name}`, async () => {
      if (!this.#isMissing) return;
      this.#isMissing = false;
      const isKnown = this.#text !== '';
      const value = this.#value === '' ? freshSecret() : this.#value;
      const deps = { ...run, commonMetadata: run.cluster.spec?.commonMetadata };
      if (!(await createSecret(deps, this.#cluster, value))) return;
      if (!isKnown) this.#text = this.#value = value;
      const content = isKnown ? 'the same content' : 'new content for all members';
      const note = `the Secret ${name} was missing and has been recreated with ${content}`;
      recordEvent(run, { type: 'Warning', reason: 'SecretMissing', action: 'CreateSecret', note });
    });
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
  const metadata = withCustomMetadata(own, forSecrets(commonMetadata));
  try {
    await api.create<SecretObject>(SECRETS, { metadata, stringData: { secret } });
    return true;
  } catch (error) {
    if (error instanceof ApiError && error.reason === 'AlreadyExists') return false;
    throw error;
  }
}
