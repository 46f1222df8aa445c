import type { RequestId } from '../core/event.ts';
import type { LogId, LogIndex } from '../../../common/model/ids.ts';
import { RaftError } from '../../../common/model/error.ts';

type PendingTask<Context> = {
  readonly context: Context | undefined;
  readonly bytes: number;
  readonly resolve: (id: LogId) => void;
  readonly reject: (error: RaftError) => void;
};

type ProposedTask<Context> = PendingTask<Context> & { readonly id: LogId };

/**
 * Tracks tasks from proposal to result (braft ClosureQueue): by request ID until they have a log
 * index, then by index. Every task is settled exactly once.
 */
export class PendingTasks<Context> {
  readonly #byRequestId = new Map<RequestId, PendingTask<Context>>();
  readonly #byIndex = new Map<number, ProposedTask<Context>>();
  readonly #limits: { readonly tasksMax: number; readonly bytesMax: number };
  #bytes = 0;

  constructor(limits: { readonly tasksMax: number; readonly bytesMax: number }) {
    this.#limits = limits;
  }

  size(): number {
    return this.#byRequestId.size + this.#byIndex.size;
  }

  /** The index of the oldest task that has not been applied, or 0. */
  firstIndex(): number {
    for (const index of this.#byIndex.keys()) return index;
    return 0;
  }

  /** Whether a task of `bytes` would exceed a limit. The caller then rejects it with EBUSY. */
  isFull(bytes: number): boolean {
    return this.size() >= this.#limits.tasksMax || this.#bytes + bytes > this.#limits.bytesMax;
  }

  add(requestId: RequestId, task: PendingTask<Context>): void {
    this.#byRequestId.set(requestId, task);
    this.#bytes += task.bytes;
  }

  proposed(requestId: RequestId, id: LogId): void {
    const task = this.#byRequestId.get(requestId);
    if (task === undefined) return;
    this.#byRequestId.delete(requestId);
    this.#byIndex.set(id.index, { ...task, id });
  }

  /** Rejects a task that has no index yet. Returns false if the request is not such a task. */
  reject(requestId: RequestId, error: RaftError): boolean {
    const task = this.#byRequestId.get(requestId);
    if (task === undefined) return false;
    this.#byRequestId.delete(requestId);
    this.#bytes -= task.bytes;
    task.reject(error);
    return true;
  }

  /** Returns the context of the task that this node proposed with this index and term. */
  contextAt(id: LogId): Context | undefined {
    const task = this.#at(id.index);
    return task?.id.term === id.term ? task.context : undefined;
  }

  /** Resolves the task at an applied index, or rejects it if another leader overwrote its entry. */
  applied(id: LogId): void {
    const task = this.#take(id.index);
    if (task?.id.term === id.term) task.resolve(task.id);
    else task?.reject(new RaftError('EPERM', 'leader stepped down', { outcome: 'unknown' }));
  }

  failAt(index: LogIndex, error: RaftError): void {
    this.#take(index)?.reject(error);
  }

  failUpTo(index: LogIndex, error: RaftError): void {
    for (const at of [...this.#byIndex.keys()]) {
      if (at <= index) this.#take(at)?.reject(error);
    }
  }

  /** Rejects the uncommitted tasks after a loss of leadership. Another leader may commit them. */
  failAbove(index: LogIndex, error: RaftError): void {
    for (const at of [...this.#byIndex.keys()]) {
      if (at > index) this.#take(at)?.reject(error);
    }
  }

  /** Rejects all tasks when the node stops. */
  failAll(errorOf: (outcome: 'notProposed' | 'unknown') => RaftError): void {
    for (const requestId of [...this.#byRequestId.keys()])
      this.reject(requestId, errorOf('notProposed'));
    for (const index of [...this.#byIndex.keys()]) this.#take(index)?.reject(errorOf('unknown'));
  }

  /** Skips the lookup in the common case of a follower or a log replay, which have no tasks. */
  #at(index: number): ProposedTask<Context> | undefined {
    return this.#byIndex.size === 0 ? undefined : this.#byIndex.get(index);
  }

  #take(index: number): ProposedTask<Context> | undefined {
    const task = this.#at(index);
    if (task === undefined) return undefined;
    this.#byIndex.delete(index);
    this.#bytes -= task.bytes;
    return task;
  }
}

/** Tracks requests other than tasks, such as membership changes and transfers, by request ID. */
export class PendingRequests {
  readonly #requests = new Map<
    RequestId,
    { readonly resolve: (value: unknown) => void; readonly reject: (error: RaftError) => void }
  >();
  readonly #newRequestId: () => RequestId;
  #closed: RaftError | undefined;

  constructor(newRequestId: () => RequestId) {
    this.#newRequestId = newRequestId;
  }

  /** Registers a request. The promise settles when the core responds to its ID. */
  open<Result>(): { readonly requestId: RequestId; readonly promise: Promise<Result> } {
    const requestId = this.#newRequestId();
    const promise = new Promise<Result>((resolve, reject) => {
      if (this.#closed !== undefined) {
        reject(this.#closed);
        return;
      }
      // The effect for this request ID carries the result type that the caller declared.
      this.#requests.set(requestId, { resolve: resolve as (value: unknown) => void, reject });
    });
    return { requestId, promise };
  }

  resolve(requestId: RequestId, result: unknown): void {
    const request = this.#requests.get(requestId);
    this.#requests.delete(requestId);
    request?.resolve(result);
  }

  reject(requestId: RequestId, error: RaftError): void {
    const request = this.#requests.get(requestId);
    this.#requests.delete(requestId);
    request?.reject(error);
  }

  /** Rejects all pending and future requests when the node stops. */
  failAll(error: RaftError): void {
    this.#closed ??= error;
    for (const requestId of [...this.#requests.keys()]) this.reject(requestId, error);
  }
}
