import { keyText, type KubernetesObject } from './kubernetes-object.ts';

/** Returns the values under which an object is indexed. */
export type Index<T> = (object: T) => readonly string[];

/** A change to one object. `current` is undefined if the object was deleted. */
export type Change<T> = { readonly old: T | undefined; readonly current: T | undefined };

export type KeyedChange<T> = Change<T> & { readonly key: string };

/**
 * Stores objects of one kind by `namespace/name` and by secondary indexes. Drops
 * `metadata.managedFields`, which makes up most of an object's size and is never read.
 */
export class ObjectStore<T extends KubernetesObject> {
  readonly #objects = new Map<string, T>();
  readonly #indexes: ReadonlyMap<string, Index<T>>;
  /** Object keys by index name, then by indexed value. */
  readonly #keys: ReadonlyMap<string, Map<string, Set<string>>>;

  constructor(indexes: Readonly<Record<string, Index<T>>> = {}) {
    this.#indexes = new Map(Object.entries(indexes));
    this.#keys = new Map(Object.keys(indexes).map((name) => [name, new Map()]));
  }

  get(key: string): T | undefined {
    return this.#objects.get(key);
  }

  list(): readonly T[] {
    return [...this.#objects.values()];
  }

  /** Returns the objects with this value in an index. @throws RangeError for an unknown index. */
  byIndex(name: string, value: string): readonly T[] {
    const index = this.#keys.get(name);
    if (index === undefined) throw new RangeError(`the store has no index named ${name}`);
    return [...(index.get(value) ?? [])].flatMap((key) => this.#objects.get(key) ?? []);
  }

  /** Inserts or replaces an object. */
  set(object: T): KeyedChange<T> {
    const key = keyText(object.metadata);
    const current = withoutManagedFields(object);
    const old = this.delete(key);
    this.#objects.set(key, current);
    for (const [name, values] of this.#keys) {
      for (const value of this.#indexes.get(name)?.(current) ?? []) {
        values.set(value, (values.get(value) ?? new Set<string>()).add(key));
      }
    }
    return { key, old, current };
  }

  /** Removes an object and returns it. */
  delete(key: string): T | undefined {
    const old = this.#objects.get(key);
    if (old === undefined) return undefined;
    this.#objects.delete(key);
    for (const [name, values] of this.#keys) {
      for (const value of this.#indexes.get(name)?.(old) ?? []) {
        const keys = values.get(value);
        keys?.delete(key);
        if (keys?.size === 0) values.delete(value);
      }
    }
    return old;
  }

  /** Replaces the store's contents with `objects` and returns the resulting changes. */
  replace(objects: readonly T[]): readonly KeyedChange<T>[] {
    const present = new Set(objects.map(({ metadata }) => keyText(metadata)));
    const gone = [...this.#objects.keys()].filter((key) => !present.has(key));
    const deleted = gone.map((key) => ({ key, old: this.delete(key), current: undefined }));
    const others = objects.filter((object) => {
      const known = this.#objects.get(keyText(object.metadata));
      return !isSameVersion(known, object);
    });
    return [...deleted, ...others.map((object) => this.set(object))];
  }
}

function isSameVersion(a: KubernetesObject | undefined, b: KubernetesObject): boolean {
  return (
    a?.metadata.resourceVersion !== undefined &&
    a.metadata.uid === b.metadata.uid &&
    a.metadata.resourceVersion === b.metadata.resourceVersion
  );
}

function withoutManagedFields<T extends KubernetesObject>(object: T): T {
  if (!('managedFields' in object.metadata)) return object;
  return { ...object, metadata: { ...object.metadata, managedFields: undefined } };
}
