import { isDeepStrictEqual } from 'node:util';
import { USERS_SECRET_TYPE, type ClusterName } from '../api/names.ts';
import {
  checkWritable,
  ForeignObject,
  isControlledBy,
  ownershipOf,
  type OwnerDependencies,
} from '../cluster/objects/ownership.ts';
import { replacementPatch } from '../controller/merge-patch.ts';
import { ownedMetadata } from '../resources/custom-metadata.ts';
import { SECRETS } from '../resources/resource-types.ts';
import { textIn, type SecretObject } from '../resources/secret-content.ts';

export type SecretDependencies = OwnerDependencies & { readonly cluster: ClusterName };

/**
 * A Secret that the operator writes, as it was last read or written. Every change carries that
 * version as a precondition. An existing Secret must have the operator's own type, which is
 * immutable, so no label or owner reference makes the operator take over another one.
 */
export class OwnedSecret {
  readonly #name: string;
  readonly #deps: SecretDependencies;
  #live: SecretObject | undefined;

  private constructor(name: string, live: SecretObject | undefined, deps: SecretDependencies) {
    this.#name = name;
    this.#live = live;
    this.#deps = deps;
  }

  /** @throws ApiError */
  static async read(name: string, deps: SecretDependencies): Promise<OwnedSecret> {
    const key = { namespace: deps.cluster.namespace, name };
    return new OwnedSecret(name, await deps.api.get<SecretObject>(SECRETS, key), deps);
  }

  /** Returns the value of a key, or an empty string if it is missing or the Secret is foreign. */
  text(key: string): string {
    return textIn(this.#own(), key);
  }

  /**
   * Gives the Secret exactly these values, unless it has them.
   *
   * @throws ForeignObject, TerminatingObject, ApiError (a conflict if it changed after the read).
   */
  async write(values: Readonly<Record<string, string>>): Promise<void> {
    const { api, cluster, owner } = this.#deps;
    const live = this.#live;
    const metadata = ownedMetadata(cluster, owner, this.#name);
    const data = Object.fromEntries(
      Object.entries(values).map(([key, text]) => [key, Buffer.from(text).toString('base64')]),
    );
    if (live === undefined) {
      this.#live = await api.create(SECRETS, { metadata, type: USERS_SECRET_TYPE, data });
      return;
    }
    checkWritable(SECRETS, live, owner);
    if (live.type !== USERS_SECRET_TYPE) {
      throw new ForeignObject(SECRETS, live, 'the operator did not create it');
    }
    if (isControlledBy(live, owner.uid) && isDeepStrictEqual(data, { ...live.data })) return;
    const { uid, resourceVersion, ownerReferences = [] } = live.metadata;
    const owners = [...ownerReferences.filter((one) => one.uid !== owner.uid), owner];
    const body = {
      metadata: { uid, resourceVersion, ownerReferences: owners },
      data: replacementPatch(data, live.data),
    };
    this.#live = await api.patch<SecretObject>(SECRETS, metadata, { body });
  }

  /** Deletes the Secret if it is the cluster's own. @throws ApiError */
  async delete(): Promise<void> {
    const metadata = this.#own()?.metadata;
    if (metadata === undefined) return;
    const { uid = '', resourceVersion = '' } = metadata;
    await this.#deps.api.delete(SECRETS, metadata, { preconditions: { uid, resourceVersion } });
    this.#live = undefined;
  }

  #own(): SecretObject | undefined {
    const live = this.#live;
    if (live?.type !== USERS_SECRET_TYPE) return undefined;
    const ownership = ownershipOf(live, this.#deps.owner);
    return ownership === 'ours' || ownership === 'adoptable' ? live : undefined;
  }
}
