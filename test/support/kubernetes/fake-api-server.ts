import { isDeepStrictEqual } from 'node:util';
import type {
  CreateOptions,
  KubernetesApi,
  ListOptions,
  ObjectList,
  Preconditions,
  WatchEvent,
} from '../../../operator/controller/api-client.ts';
import { ApiError } from '../../../operator/controller/api-error.ts';
import type { Clock } from '../../../operator/controller/clock.ts';
import {
  apiVersionOf,
  pathOf,
  type KubernetesObject,
  type ObjectKey,
  type ResourceType,
} from '../../../operator/controller/kubernetes-object.ts';
import { timestamp } from '../../../operator/controller/kubernetes-time.ts';
import { FakeWatch } from './fake-watch.ts';
import { FieldOwnership } from './field-ownership.ts';
import { frozenCopy, mergePatched, without, type JsonMap } from './json-value.ts';
import { mustBeNewest, mustHold, mustNotExpect, rejection } from './preconditions.ts';
import { isSelected } from './selection.ts';
import { effective } from './subresource.ts';

/** Much longer than a real watch, so that renewals do not slow down the simulated hours. */
const WATCH_MS = 300_000;
const PODS: ResourceType = { group: '', version: 'v1', plural: 'pods', kind: 'Pod' };

/** A kind that the fake serves. */
export type FakeKind = ResourceType & {
  /** Whether the kind has a status subresource and a generation. Default: false. */
  readonly hasStatus?: boolean;
};

/** A request as passed to the fault hooks. */
export type FakeRequest = {
  /** Sequence number of the request, starting at 1. */
  readonly number: number;
  readonly verb: 'get' | 'list' | 'watch' | 'create' | 'apply' | 'patch' | 'delete' | 'evict';
  readonly type: ResourceType;
  readonly key?: ObjectKey | undefined;
  readonly subresource?: string | undefined;
  readonly body?: unknown;
};

export type FakeApiServerOptions = {
  readonly clock: Clock;
  readonly kinds: readonly FakeKind[];
  /**
   * Hook that can fail a request before it takes effect. Throwing simulates a crash of the caller.
   */
  readonly before?: (request: FakeRequest) => 'proceed' | ApiError;
  /** Hook that can fail a request after it took effect, which simulates a lost response. */
  readonly after?: (request: FakeRequest) => 'proceed' | ApiError;
  /** Whether disruption budgets allow the eviction of a pod. Default: yes. */
  readonly mayEvict?: (pod: KubernetesObject, options: { readonly dryRun: boolean }) => boolean;
  /** Called for every change of an object, before the write returns. It must not write. */
  readonly onChange?: (change: ObjectChange) => void;
};

type Stored = {
  readonly kind: FakeKind;
  readonly object: KubernetesObject & JsonMap;
  readonly ownership: FieldOwnership;
};

export type ObjectChange = {
  readonly version: number;
  readonly kind: FakeKind;
  readonly old: KubernetesObject | undefined;
  readonly current: KubernetesObject | undefined;
  /**
   * The object to send in the event. For a deletion, its last state with the deletion's version.
   */
  readonly object: KubernetesObject;
};

type OpenWatch = {
  readonly watch: FakeWatch;
  readonly kind: FakeKind;
  readonly options: ListOptions;
};

/**
 * An in-memory API server. Each request takes effect synchronously at the call, so runs are
 * deterministic. Returned objects are frozen. The synchronous methods are for test code and bypass
 * the fault hooks.
 */
export class FakeApiServer implements KubernetesApi {
  readonly #options: FakeApiServerOptions;
  readonly #objects = new Map<string, Stored>();
  readonly #watches = new Set<OpenWatch>();
  #changes: ObjectChange[] = [];
  /** Watches cannot start before this version. */
  #compactedAt = 0;
  /** Current resource version. Version 1 is the empty store, so no object has it. */
  #version = 1;
  #uids = 0;
  #requests = 0;

  /** All requests received, in order. */
  readonly requests: FakeRequest[] = [];

  constructor(options: FakeApiServerOptions) {
    this.#options = options;
  }

  /** The mutating requests received so far. */
  get writes(): readonly FakeRequest[] {
    return this.requests.filter(({ verb }) => !['get', 'list', 'watch'].includes(verb));
  }

  get<T extends KubernetesObject>(type: ResourceType, key: ObjectKey): Promise<T | undefined> {
    return this.#serve({ verb: 'get', type, key }, () => this.peek<T>(type, key));
  }

  list<T extends KubernetesObject>(
    type: ResourceType,
    options: ListOptions = {},
  ): Promise<ObjectList<T>> {
    return this.#serve({ verb: 'list', type }, () => ({
      items: this.peekAll<T>(type, options),
      resourceVersion: String(this.#version),
    }));
  }

  create<T extends KubernetesObject>(
    type: ResourceType,
    object: T,
    { dryRun = false }: CreateOptions = {},
  ): Promise<T> {
    const request = { verb: 'create', type, key: object.metadata, body: object } as const;
    return this.#serve(request, () => {
      const kind = this.#kindOf(type);
      const initial = asObject(kind.hasStatus === true ? without(object, 'status') : object);
      if (this.peek(type, object.metadata) !== undefined) {
        throw rejection(409, 'AlreadyExists', `${nameOf(type, object.metadata)} already exists`);
      }
      if (dryRun) return object;
      const ownership = new FieldOwnership();
      ownership.changed({}, initial, 'create');
      return this.#store(kind, { object: initial, ownership }) as T;
    });
  }

  apply<T extends KubernetesObject>(
    type: ResourceType,
    object: KubernetesObject,
    options: { readonly fieldManager: string; readonly force?: boolean; readonly dryRun?: boolean },
  ): Promise<T> {
    const request = { verb: 'apply', type, key: object.metadata, body: object } as const;
    return this.#serve(request, () => {
      const { fieldManager: manager, force = true, dryRun = false } = options;
      const kind = this.#kindOf(type);
      const applied = kind.hasStatus === true ? without(object, 'status') : asObject(object);
      const stored = this.#find(type, object.metadata);
      if (stored !== undefined) mustBeNewest(stored.object, object.metadata);
      else mustNotExpect(object.metadata);
      const ownership = stored?.ownership.clone() ?? new FieldOwnership();
      const live = stored?.object ?? { metadata: identityOf(object.metadata) };
      const outcome = ownership.apply(live, applied, { manager, force });
      if ('conflict' in outcome) {
        const message = `conflict with ${outcome.owner} about ${outcome.conflict}`;
        throw rejection(409, 'Conflict', message);
      }
      const result = outcome.object as KubernetesObject & JsonMap;
      if (dryRun) return frozenCopy(result) as unknown as T;
      return this.#store(kind, { object: result, ownership }) as T;
    });
  }

  patch<T extends KubernetesObject>(
    type: ResourceType,
    key: ObjectKey,
    patch: {
      readonly body: unknown;
      readonly subresource?: string;
      readonly fieldManager?: string;
    },
  ): Promise<T> {
    const { body, subresource, fieldManager = 'patch' } = patch;
    return this.#serve({ verb: 'patch', type, key, subresource, body }, () => {
      const { kind, object, ownership } = this.#mustFind(type, key);
      const preconditions = (body as { readonly metadata?: Preconditions }).metadata ?? {};
      mustBeNewest(object, preconditions);
      const patched = mergePatched(object, body) as KubernetesObject & JsonMap;
      const result = effective(kind, { before: object, patched, subresource });
      const owners = ownership.clone();
      owners.changed(object, result, fieldManager);
      return this.#store(kind, { object: result, ownership: owners }) as T;
    });
  }

  delete(
    type: ResourceType,
    key: ObjectKey,
    options: {
      readonly preconditions?: Preconditions;
      readonly propagationPolicy?: 'Orphan' | 'Background' | 'Foreground';
    } = {},
  ): Promise<void> {
    return this.#serve({ verb: 'delete', type, key, body: options }, () => {
      const stored = this.#find(type, key);
      if (stored === undefined) return;
      mustHold(stored.object, options.preconditions ?? {});
      this.remove(type, key, options.propagationPolicy);
    });
  }

  evict(
    pod: ObjectKey,
    { uid, dryRun = false }: { readonly uid: string; readonly dryRun?: boolean },
  ): Promise<void> {
    return this.#serve({ verb: 'evict', type: PODS, key: pod, body: { uid, dryRun } }, () => {
      const { object } = this.#mustFind(PODS, pod);
      mustHold(object, { uid });
      if (this.#options.mayEvict?.(object, { dryRun }) === false) {
        throw rejection(429, 'TooManyRequests', 'a disruption budget forbids the eviction');
      }
      if (!dryRun) this.remove(PODS, pod);
    });
  }

  async *watch(
    type: ResourceType,
    options: ListOptions & {
      readonly resourceVersion: string;
      readonly signal: AbortSignal;
    },
  ): AsyncIterable<WatchEvent> {
    const { resourceVersion, signal } = options;
    const watch = await this.#serve({ verb: 'watch', type }, () => {
      if (Number(resourceVersion) < this.#compactedAt) {
        throw rejection(410, 'Expired', `too old resource version: ${resourceVersion}`);
      }
      return this.#open(this.#kindOf(type), options);
    });
    const cancel = this.#options.clock.after(WATCH_MS, () => {
      watch.end();
    });
    const abort = (): void => {
      watch.end(new ApiError('the watch was aborted', { code: 0 }));
    };
    signal.addEventListener('abort', abort);
    if (signal.aborted) abort();
    try {
      yield* watch;
    } finally {
      cancel();
      signal.removeEventListener('abort', abort);
    }
  }

  /** Returns a stored object without recording a request. */
  peek<T extends KubernetesObject>(type: ResourceType, key: ObjectKey): Readonly<T> | undefined {
    return this.#find(type, key)?.object as Readonly<T> | undefined;
  }

  /** Returns all objects of a kind, sorted by key, without recording a request. */
  peekAll<T extends KubernetesObject>(type: ResourceType, options: ListOptions = {}): T[] {
    this.#kindOf(type);
    return [...this.#objects]
      .filter(([, { kind }]) => isSameType(kind, type))
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([, { object }]) => object as unknown as T)
      .filter((object) => isSelected(object, options));
  }

  /** Creates or overwrites an object, including its status, as another controller would. */
  put(
    type: ResourceType,
    object: KubernetesObject & { readonly spec?: unknown; readonly status?: unknown },
    manager = 'put',
  ): KubernetesObject {
    const stored = this.#find(type, object.metadata);
    const ownership = stored?.ownership.clone() ?? new FieldOwnership();
    ownership.changed(stored?.object ?? {}, object, manager);
    return this.#store(this.#kindOf(type), { object, ownership });
  }

  /**
   * Deletes an object and its dependents. An object with finalizers only gets a deletion timestamp.
   */
  remove(
    type: ResourceType,
    key: ObjectKey,
    propagation: 'Orphan' | 'Background' | 'Foreground' = 'Background',
  ): void {
    const stored = this.#find(type, key);
    if (stored === undefined) return;
    const { kind, object, ownership } = stored;
    if (propagation === 'Orphan') this.#orphan(object.metadata.uid);
    if ((object.metadata.finalizers ?? []).length === 0) {
      this.#drop(stored);
      return;
    }
    const deletionTimestamp = object.metadata.deletionTimestamp ?? this.#timestamp();
    const metadata = { ...object.metadata, deletionTimestamp };
    this.#store(kind, { object: { ...object, metadata }, ownership });
  }

  /** Discards past events. Watches that start from an earlier version fail with `Expired`. */
  compact(): void {
    this.#compactedAt = this.#version;
    this.#changes = [];
  }

  /** Sends all open watches of a kind a bookmark. */
  bookmark(type: ResourceType): void {
    const metadata = { name: '', resourceVersion: String(this.#version) };
    this.#send(type, { type: 'BOOKMARK', object: { metadata } });
  }

  /** Sends an event to all open watches of a kind, ignoring their selectors. */
  #send(type: ResourceType, event: WatchEvent): void {
    for (const { kind, watch } of this.#watches) if (isSameType(kind, type)) watch.push(event);
  }

  /** Sends all open watches of a kind an ERROR event and ends them. */
  failWatches(
    type: ResourceType,
    status: { readonly code: number; readonly reason: string },
  ): void {
    this.#send(type, { type: 'ERROR', object: { metadata: { name: '' }, ...status } });
    this.endWatches(type);
  }

  /** Ends all open watches of a kind, with `error` if given. */
  endWatches(type: ResourceType, error?: ApiError): void {
    for (const { kind, watch } of [...this.#watches]) {
      if (isSameType(kind, type)) watch.end(error);
    }
  }

  get openWatches(): number {
    return this.#watches.size;
  }

  /** Records a request and runs its effect synchronously between the two fault hooks. */
  async #serve<V>(details: Omit<FakeRequest, 'number'>, effect: () => V): Promise<V> {
    const request = { number: ++this.#requests, ...details };
    this.requests.push(request);
    const fault = this.#options.before?.(request) ?? 'proceed';
    if (fault !== 'proceed') return Promise.reject(fault);
    const result = effect();
    const lost = this.#options.after?.(request) ?? 'proceed';
    return lost === 'proceed' ? Promise.resolve(result) : Promise.reject(lost);
  }

  #kindOf(type: ResourceType): FakeKind {
    const kind = this.#options.kinds.find((each) => isSameType(each, type));
    if (kind === undefined) throw rejection(404, 'NotFound', `${type.plural} are not served`);
    return kind;
  }

  #find(type: ResourceType, { namespace, name }: ObjectKey): Stored | undefined {
    this.#kindOf(type);
    return this.#objects.get(pathOf(type, namespace, name));
  }

  #mustFind(type: ResourceType, key: ObjectKey): Stored {
    const stored = this.#find(type, key);
    if (stored === undefined) throw rejection(404, 'NotFound', `${nameOf(type, key)} not found`);
    return stored;
  }

  /** Stores an object. If it is unchanged, its version stays the same and no event is sent. */
  #store(
    kind: FakeKind,
    {
      object,
      ownership,
    }: { readonly object: KubernetesObject; readonly ownership: FieldOwnership },
  ): KubernetesObject {
    const path = pathOf(kind, object.metadata.namespace, object.metadata.name);
    const stored = this.#objects.get(path);
    const old = stored?.object;
    const current = this.#completed(kind, object, old);
    const isSame = old !== undefined && isDeepStrictEqual(frozenCopy(current), old);
    const kept = isSame ? old : this.#versioned(current);
    this.#objects.set(path, { kind, object: asObject(kept), ownership });
    if (isSame) return kept;
    this.#recordChange({ kind, old, current: kept, object: kept });
    const isFinal =
      kept.metadata.deletionTimestamp !== undefined &&
      (kept.metadata.finalizers ?? []).length === 0;
    if (isFinal) this.#drop(this.#mustFind(kind, kept.metadata));
    return kept;
  }

  /** Adds the fields that the API server sets. */
  #completed(
    kind: FakeKind,
    object: KubernetesObject,
    old: KubernetesObject | undefined,
  ): KubernetesObject {
    const generation = old?.metadata.generation ?? 0;
    const isNewSpec = old === undefined || !isDeepStrictEqual(specOf(old), specOf(object));
    return {
      ...object,
      apiVersion: apiVersionOf(kind),
      kind: kind.kind,
      metadata: {
        ...object.metadata,
        uid: old?.metadata.uid ?? `uid-${++this.#uids}`,
        creationTimestamp: old?.metadata.creationTimestamp ?? this.#timestamp(),
        resourceVersion: old?.metadata.resourceVersion ?? '',
        ...(kind.hasStatus === true && { generation: generation + Number(isNewSpec) }),
      },
    };
  }

  #versioned(object: KubernetesObject): KubernetesObject {
    const resourceVersion = String(++this.#version);
    return frozenCopy({ ...object, metadata: { ...object.metadata, resourceVersion } });
  }

  #drop({ kind, object }: Stored): void {
    this.#objects.delete(pathOf(kind, object.metadata.namespace, object.metadata.name));
    const last = this.#versioned(object);
    this.#recordChange({ kind, old: object, current: undefined, object: last });
    this.#collect(object.metadata.uid);
  }

  /** Garbage-collects the objects whose only owner was `uid`. */
  #collect(uid: string | undefined): void {
    for (const { kind, object, ownership } of [...this.#objects.values()]) {
      const { ownerReferences = [], ...metadata } = object.metadata;
      const others = ownerReferences.filter((owner) => owner.uid !== uid);
      if (others.length === ownerReferences.length) continue;
      if (others.length === 0) {
        this.remove(kind, object.metadata);
        continue;
      }
      const kept = { ...object, metadata: { ...metadata, ownerReferences: others } };
      this.#store(kind, { object: kept, ownership });
    }
  }

  /** Removes the owner `uid` from all its dependents. */
  #orphan(uid: string | undefined): void {
    for (const { kind, object, ownership } of [...this.#objects.values()]) {
      const { ownerReferences = [], ...metadata } = object.metadata;
      const others = ownerReferences.filter((owner) => owner.uid !== uid);
      if (others.length === ownerReferences.length) continue;
      const rest = others.length === 0 ? {} : { ownerReferences: others };
      this.#store(kind, { object: { ...object, metadata: { ...metadata, ...rest } }, ownership });
    }
  }

  #recordChange(change: Omit<ObjectChange, 'version'>): void {
    const recorded = { version: this.#version, ...change };
    this.#changes.push(recorded);
    this.#options.onChange?.(recorded);
    for (const { kind, watch, options } of this.#watches) {
      if (!isSameType(kind, change.kind)) continue;
      const event = eventOf(recorded, options);
      if (event !== undefined) watch.push(event);
    }
  }

  #open(kind: FakeKind, options: ListOptions & { readonly resourceVersion: string }): FakeWatch {
    const watch = new FakeWatch(() => this.#watches.delete(open));
    const open = { watch, kind, options };
    this.#watches.add(open);
    for (const recorded of this.#changes) {
      if (recorded.version <= Number(options.resourceVersion)) continue;
      if (!isSameType(recorded.kind, kind)) continue;
      const event = eventOf(recorded, options);
      if (event !== undefined) watch.push(event);
    }
    return watch;
  }

  #timestamp(): string {
    return timestamp(this.#options.clock.wallTime());
  }
}

function nameOf(type: ResourceType, { name }: ObjectKey): string {
  return `${type.plural} "${name}"`;
}

/** Casts JSON that is known to be a Kubernetes object. */
function asObject(value: JsonMap): KubernetesObject & JsonMap {
  return value as KubernetesObject & JsonMap;
}

function identityOf({ name, namespace }: ObjectKey): ObjectKey {
  return { name, ...(namespace !== undefined && { namespace }) };
}

function isSameType(a: ResourceType, b: ResourceType): boolean {
  return a.group === b.group && a.version === b.version && a.plural === b.plural;
}

function specOf(object: KubernetesObject): unknown {
  return frozenCopy(without(object, 'metadata', 'status', 'apiVersion', 'kind'));
}

/** Returns the event that a watch sees for a change. An object can enter or leave its selection. */
function eventOf(
  { old, current, object }: ObjectChange,
  options: ListOptions,
): WatchEvent | undefined {
  const wasIn = old !== undefined && isSelected(old, options);
  const isIn = current !== undefined && isSelected(current, options);
  if (!wasIn && !isIn) return undefined;
  if (!wasIn) return { type: 'ADDED', object };
  return { type: isIn ? 'MODIFIED' : 'DELETED', object };
}
