import type { Logger } from '../../common/logging/logger.ts';
import { backoffMs } from '../../common/scheduling/backoff.ts';
import { pause } from '../../common/scheduling/pause.ts';
import type { KubernetesApi, ListOptions, WatchEvent } from './api-client.ts';
import { ApiError } from './api-error.ts';
import { type Clock, unlessAborted } from './clock.ts';
import { keyText, type KubernetesObject, type ResourceType } from './kubernetes-object.ts';
import type { Change, KeyedChange, ObjectStore } from './object-store.ts';

const BACKOFF_MAX_MS = 30_000;
/** The maximum applies after the jitter, so a long outage always gets the whole pause. */
const BACKOFF = { firstMs: 1_600, lastMs: 2 * BACKOFF_MAX_MS, jitter: 0.5 };
/** A watch that ends sooner than this without an event counts as a failure, whatever its status. */
const SHORT_WATCH_MS = 1_000;
/** The liveness probe fails after this long without contact. A short outage must not restart the operator. */
const SILENCE_MAX_MS = 900_000;

export type ReflectorMetrics = {
  listed(): void;
  /** A list or a watch failed. */
  failed(): void;
  handlerFailed(): void;
};

export type ReflectorState = 'starting' | 'synced' | 'forbidden';

export type ReflectorOptions<T extends KubernetesObject> = ListOptions & {
  readonly api: Pick<KubernetesApi, 'list' | 'watch'>;
  readonly type: ResourceType;
  readonly store: ObjectStore<T>;
  /** Called for every change after the store is updated. It should only add keys to queues. */
  readonly onChange?: (key: string, change: Change<T>) => void;
  /** Called after every list, once the store is updated. */
  readonly onListed?: () => void;
  /** Called instead of logging when the API server forbids a list or a watch. */
  readonly onForbidden?: (error: ApiError) => void;
  readonly clock: Clock;
  /** Returns a random number in [0, 1). */
  readonly random: () => number;
  readonly logger: Logger;
  readonly metrics?: ReflectorMetrics;
};

/**
 * Keeps a store in sync with the API server by listing and then watching. Every failure is retried;
 * only the abort signal stops it.
 */
export class Reflector<T extends KubernetesObject> {
  readonly name: string;
  readonly store: ObjectStore<T>;
  /** Resolves when the first list is in the store and `onChange` has been called for it. */
  readonly synced: Promise<void>;
  readonly #options: ReflectorOptions<T>;
  readonly #clock: Clock;
  readonly #synced = Promise.withResolvers<undefined>();
  #resourceVersion: string | undefined;
  #state: ReflectorState = 'starting';
  #failures = 0;
  #isRunning = false;
  #contactAt: number;

  constructor(options: ReflectorOptions<T>) {
    this.name = options.type.plural;
    this.store = options.store;
    this.synced = this.#synced.promise;
    this.#options = options;
    this.#clock = options.clock;
    this.#contactAt = this.#clock.now();
  }

  /** A forbidden reflector keeps its objects, and is synced again by its next list. */
  get state(): ReflectorState {
    return this.#state;
  }

  /**
   * Returns the milliseconds since the server last returned a list, sent an event or closed a
   * watch.
   */
  lastContactMs(): number {
    return this.#clock.now() - this.#contactAt;
  }

  /** Returns why this reflector may be missing changes, or undefined if it is healthy. */
  problem(): string | undefined {
    const silentMs = this.lastContactMs();
    if (silentMs <= SILENCE_MAX_MS) return undefined;
    return `no contact with the API server about ${this.name} for ${Math.round(silentMs / 1000)} s`;
  }

  /** Runs until `signal` is aborted. @throws Error if it is already running. */
  async run(signal: AbortSignal): Promise<void> {
    if (this.#isRunning) throw new Error(`the reflector of ${this.name} is already running`);
    this.#isRunning = true;
    this.#contactAt = this.#clock.now();
    try {
      while (!signal.aborted) await this.#listAndWatch(signal);
    } finally {
      this.#isRunning = false;
    }
  }

  async #listAndWatch(signal: AbortSignal): Promise<void> {
    try {
      this.#resourceVersion ??= await this.#list(signal);
      if (this.#resourceVersion !== undefined) await this.#watch(this.#resourceVersion, signal);
    } catch (error) {
      if (signal.aborted) return;
      await pause(this.#clock, this.#backoffAfter(error), signal);
    }
  }

  /**
   * Lists all objects. Returns the resource version, or undefined if `signal` was aborted first.
   */
  async #list(signal: AbortSignal): Promise<string | undefined> {
    const { api, type, namespace, labelSelector, metrics, onListed } = this.#options;
    const list = await unlessAborted(api.list<T>(type, { namespace, labelSelector }), signal);
    if (list === undefined) return undefined;
    metrics?.listed();
    this.#contactAt = this.#clock.now();
    for (const change of this.store.replace(list.items, namespace)) this.#notify(change);
    this.#state = 'synced';
    this.#synced.resolve(undefined);
    onListed?.();
    return list.resourceVersion;
  }

  async #watch(resourceVersion: string, signal: AbortSignal): Promise<void> {
    const { api, type, namespace, labelSelector } = this.#options;
    const startedAt = this.#clock.now();
    const watch = { namespace, labelSelector, resourceVersion, signal };
    let events = 0;
    for await (const event of api.watch(type, watch)) {
      events++;
      this.#handleEvent(event);
    }
    if (signal.aborted) return;
    this.#contactAt = this.#clock.now();
    if (events > 0) return;
    if (this.#clock.now() - startedAt < SHORT_WATCH_MS)
      throw new Error('the watch ended immediately');
    this.#failures = 0;
  }

  #handleEvent({ type, object }: WatchEvent): void {
    if (type === 'ERROR') {
      const { code = 0, reason = '', message = reason } = object as StatusObject;
      throw new ApiError(`the watch ended with an error: ${message}`, { code, reason });
    }
    this.#contactAt = this.#clock.now();
    this.#failures = 0;
    if (type === 'DELETED') {
      const key = keyText(object.metadata);
      this.#notify({ key, old: this.store.delete(key), current: undefined });
    } else if (type !== 'BOOKMARK') {
      this.#notify(this.store.set(object as T));
    }
    this.#resourceVersion = object.metadata.resourceVersion;
  }

  #notify({ key, old, current }: KeyedChange<T>): void {
    const { onChange, logger, metrics } = this.#options;
    try {
      onChange?.(key, { old, current });
    } catch (error) {
      metrics?.handlerFailed();
      logger.error('a change handler failed', {
        resource: this.name,
        object: key,
        error: String(error),
      });
    }
  }

  /** Records a failure and returns the delay in milliseconds before the next attempt. */
  #backoffAfter(error: unknown): number {
    const { logger, random, metrics } = this.#options;
    const isGone = error instanceof ApiError && error.isGone;
    if (isGone) this.#resourceVersion = undefined;
    const failures = this.#failures++;
    if (isGone && failures === 0) {
      logger.debug('the resource version expired, listing again', { resource: this.name });
      return 0;
    }
    metrics?.failed();
    const ownMs = Math.min(BACKOFF_MAX_MS, backoffMs(BACKOFF, failures, random()));
    const retryAfterMs = error instanceof ApiError ? (error.retryAfterMs ?? 0) : 0;
    const pauseMs = Math.max(ownMs, retryAfterMs);
    this.#failed(error, pauseMs);
    return pauseMs;
  }

  #failed(error: unknown, pauseMs: number): void {
    const { namespace, logger, onForbidden } = this.#options;
    const isForbidden = error instanceof ApiError && error.code === 403;
    if (isForbidden) {
      this.#state = 'forbidden';
      this.#resourceVersion = undefined;
    }
    const fields = { resource: this.name, namespace, error: String(error), pauseMs };
    if (isForbidden && onForbidden !== undefined) onForbidden(error);
    else logger.warn('list or watch failed, retrying', fields);
  }
}

type StatusObject = {
  readonly code?: number;
  readonly reason?: string;
  readonly message?: string;
};
