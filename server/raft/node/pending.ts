import type { RequestId } from '../core/event.ts';
import type { LogId, LogIndex } from '../../../proto/model/ids.ts';
import { RaftError } from '../../../proto/model/error.ts';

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
  readonly #byTicket = new Map<RequestId, PendingTask<Context>>();
  readonly #byIndex = new Map<number, ProposedTask<Context>>();
  readonly #limits: { readonly tasksMax: number; readonly bytesMax: number };
  #bytes = 0;

  constructor(limits: { readonly tasksMax: number; readonly bytesMax: number }) {
    this.#limits = limits;
  }

  size(): number {
    return this.#byTicket.size + this.#byIndex.size;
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

  add(ticket: RequestId, task: PendingTask<Context>): void {
    this.#byTicket.set(ticket, task);
    this.#bytes += task.bytes;
  }

  proposed(ticket: RequestId, id: LogId): void {
    const task = this.#byTicket.get(ticket);
    if (task === undefined) return;
    this.#byTicket.delete(ticket);
    this.#byIndex.set(id.index, { ...task, id });
  }

  /** Rejects a task that has no index yet. Returns false if the request is not such a task. */
  refuse(ticket: RequestId, error: RaftError): boolean {
    const task = this.#byTicket.get(ticket);
    if (task === undefined) return false;
    this.#byTicket.delete(ticket);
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
    for (const ticket of [...this.#byTicket.keys()]) this.refuse(ticket, errorOf('notProposed'));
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
  readonly #newTicket: () => RequestId;
  #closed: RaftError | undefined;

  constructor(newTicket: () => RequestId) {
    this.#newTicket = newTicket;
  }

  /** Registers a request. The promise settles when the core responds to its ID. */
  open<Answer>(): { readonly ticket: RequestId; readonly promise: Promise<Answer> } {
    const ticket = this.#newTicket();
    const promise = new Promise<Answer>((resolve, reject) => {
      if (this.#closed !== undefined) {
        reject(this.#closed);
        return;
      }
      // The effect for this request ID carries the result type that the caller declared.
      this.#requests.set(ticket, { resolve: resolve as (value: unknown) => void, reject });
    });
    return { ticket, promise };
  }

  resolve(ticket: RequestId, answer: unknown): void {
    const request = this.#requests.get(ticket);
    this.#requests.delete(ticket);
    request?.resolve(answer);
  }

  refuse(ticket: RequestId, error: RaftError): void {
    const request = this.#requests.get(ticket);
    this.#requests.delete(ticket);
    request?.reject(error);
  }

  /** Rejects all pending and future requests when the node stops. */
  failAll(error: RaftError): void {
    this.#closed ??= error;
    for (const ticket of [...this.#requests.keys()]) this.refuse(ticket, error);
  }
}
