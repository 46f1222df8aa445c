import { isDeepStrictEqual } from 'node:util';
import { USERS_SECRET_TYPE, type ClusterName } from '../api/names.ts';
import {
  checkWritable,
  ForeignObject,
  isControlledBy,
  ownershipOf,
  TerminatingObject,
  type OwnerDependencies,
} from '../cluster/objects/ownership.ts';
import { referenceTo, type OwnerReference } from '../controller/kubernetes-object.ts';
import { replacementPatch, type MergePatch } from '../controller/merge-patch.ts';
import { isForeignClaim } from '../observation/group/membership.ts';
import type { ClusterObjects } from '../observation/kubernetes-objects.ts';
import { claimView } from '../observation/kubernetes-view.ts';
import {
  forSecrets,
  metadataPatch,
  ownedMetadata,
  withCustomMetadata,
  type CustomMetadata,
} from '../resources/custom-metadata.ts';
import { CLAIMS, SECRETS } from '../resources/resource-types.ts';
import { textIn, type SecretObject } from '../resources/secret-content.ts';
import type { SecretMemory } from './secret-memory.ts';

export type SecretDependencies = OwnerDependencies & {
  readonly cluster: ClusterName;
  /** The claims that are to own the Secrets together with the cluster. */
  readonly claims: readonly OwnerReference[];
  readonly commonMetadata: CustomMetadata | undefined;
  readonly memory: SecretMemory;
};

/** Returns the dependencies of a cluster's Secrets. `write` applies a change of them. */
export function secretDependencies(
  objects: ClusterObjects,
  deps: OwnerDependencies & Pick<SecretDependencies, 'memory'>,
): SecretDependencies {
  const { metadata, spec, status } = objects.cluster;
  const claims = objects.claims.flatMap((claim) => {
    const view = claimView(objects, claim);
    if (view === undefined || view.deleting) return [];
    // Copies need no adoption for a restore, and a StatefulSet is already using its claims.
    const needsAdoption = view.isOriginal === true && objects.statefulSet === undefined;
    if (needsAdoption && isForeignClaim(view, status?.clusterID)) return [];
    return [referenceTo(CLAIMS, claim.metadata)];
  });
  const cluster = { namespace: metadata.namespace ?? '', name: metadata.name };
  return { ...deps, cluster, claims, commonMetadata: spec?.commonMetadata };
}

/**
 * A Secret that the operator writes, as it was last read or written. Every change carries that
 * version as a precondition. An existing Secret must have the operator's own type, which is
 * immutable, so no label or owner reference makes the operator take over another one.
 *
 * The cluster and each of its claims own the Secret, so Kubernetes deletes it with the last of them.
 * A later cluster of the same name gets it only together with those claims.
 */
export class OwnedSecret {
  readonly #name: string;
  readonly #deps: SecretDependencies;
  #live: SecretObject | undefined;
  #isRestoration = false;

  private constructor(name: string, live: SecretObject | undefined, deps: SecretDependencies) {
    this.#name = name;
    this.#live = live;
    this.#deps = deps;
  }

  /** Reads the Secret, and restores a deleted one that the operator remembers. @throws ApiError */
  static async read(name: string, deps: SecretDependencies): Promise<OwnedSecret> {
    const key = { namespace: deps.cluster.namespace, name };
    const secret = new OwnedSecret(name, await deps.api.get<SecretObject>(SECRETS, key), deps);
    const remembered = deps.memory.values.get(name);
    if (secret.isMissing && remembered !== undefined) {
      secret.expectRestoration();
      await secret.write(remembered);
    }
    return secret;
  }

  get isMissing(): boolean {
    return this.#live === undefined;
  }

  /** Declares that the Secret has existed, so that its creation is reported. */
  expectRestoration(): void {
    this.#isRestoration = true;
  }

  /** Returns the value of a key, or an empty string if it is missing or the Secret is foreign. */
  text(key: string): string {
    return textIn(this.own(), key);
  }

  /**
   * Gives the Secret exactly these values, and its owners and metadata, unless it has them.
   *
   * @throws ForeignObject, TerminatingObject, ApiError (a conflict if it changed after the read).
   */
  async write(values: Readonly<Record<string, string>>, custom?: CustomMetadata): Promise<void> {
    const { memory } = this.#deps;
    const isRestored = this.isMissing && this.#isRestoration;
    await this.#store(values, custom);
    memory.values.set(this.#name, values);
    if (isRestored) memory.restored.add(this.#name);
  }

  async #store(values: Readonly<Record<string, string>>, custom?: CustomMetadata): Promise<void> {
    const { api, cluster, owner, claims, commonMetadata } = this.#deps;
    const live = this.#live;
    const own = ownedMetadata(cluster, owner, this.#name);
    const metadata = withCustomMetadata(own, forSecrets(commonMetadata), custom);
    const data = Object.fromEntries(
      Object.entries(values).map(([key, text]) => [key, Buffer.from(text).toString('base64')]),
    );
    if (live === undefined) {
      const owned = { ...metadata, ownerReferences: [owner, ...claims] };
      this.#live = await api.create<SecretObject>(SECRETS, {
        metadata: owned,
        type: USERS_SECRET_TYPE,
        data,
      });
      return;
    }
    checkWritable(SECRETS, live, owner);
    if (live.type !== USERS_SECRET_TYPE) {
      throw new ForeignObject(SECRETS, live, 'the operator did not create it');
    }
    if (isLeftToOtherClaims(live, this.#deps)) {
      throw new TerminatingObject(SECRETS, live, 'the adoption or deletion of the volumes');
    }
    const { uid, resourceVersion, ownerReferences = [] } = live.metadata;
    // The garbage collector removes deleted claims. Doing that here too would conflict with it.
    const added = claims.filter((claim) => !ownerReferences.some((one) => one.uid === claim.uid));
    const changes = metadataPatch(metadata, live.metadata);
    const isOwned = isControlledBy(live, owner.uid) && added.length === 0;
    if (isOwned && changes === undefined && isDeepStrictEqual(data, { ...live.data })) return;
    const owners = [owner, ...ownerReferences.filter((one) => one.uid !== owner.uid), ...added];
    const body: MergePatch<SecretObject> = {
      metadata: { ...changes, uid, resourceVersion, ownerReferences: owners },
      data: replacementPatch(data, live.data),
    };
    this.#live = await api.patch<SecretObject>(SECRETS, metadata, { body });
  }

  /** Deletes the Secret if it is the cluster's own. @throws ApiError */
  async delete(): Promise<void> {
    this.#deps.memory.values.delete(this.#name);
    const metadata = this.own()?.metadata;
    if (metadata === undefined) return;
    const { uid = '', resourceVersion = '' } = metadata;
    await this.#deps.api.delete(SECRETS, metadata, { preconditions: { uid, resourceVersion } });
    this.#live = undefined;
  }

  /** Returns the Secret, or undefined if it is missing or foreign. */
  own(): SecretObject | undefined {
    return this.#live && isOwnSecret(this.#live, this.#deps) ? this.#live : undefined;
  }
}

/** Returns whether the operator has created a Secret for this cluster, or for its claims. */
export function isOwnSecret(secret: SecretObject, deps: SecretDependencies): boolean {
  if (secret.type !== USERS_SECRET_TYPE || isLeftToOtherClaims(secret, deps)) return false;
  const ownership = ownershipOf(secret, deps.owner);
  return ownership === 'ours' || ownership === 'adoptable';
}

/** Returns whether only the claims of a former cluster, which may be gone, keep the Secret. */
function isLeftToOtherClaims(secret: SecretObject, deps: SecretDependencies): boolean {
  const { ownerReferences = [] } = secret.metadata;
  const ours = [deps.owner, ...deps.claims].map(({ uid }) => uid);
  const isOurs = ownerReferences.some(({ uid }) => ours.includes(uid));
  return !isOurs && ownerReferences.some(({ kind }) => kind === CLAIMS.kind);
}
