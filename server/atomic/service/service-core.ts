import { columnsFromRows } from '../../../proto/counters/columns.ts';
import { GET } from '../../../proto/counters/rows.ts';
import type { Clock, LogIndex } from '../../raft/index.ts';
import { encodeRegisterSession, type WriteColumns } from '../state/command.ts';
import { DEFAULT_SESSION_LIMITS, type SessionLimits } from '../limits.ts';
import { Admission, DEFAULT_SERVICE_LIMITS, type ServiceLimits } from './admission.ts';
import { Backpressure } from '../grpc/backpressure.ts';
import type { Call, CounterService, ListCall, ReadCall, WriteCall } from './counter-service.ts';
import type { WriteBatch } from '../state/write-batch.ts';
import { DeadlineSweep } from './deadlines.ts';
import {
  STOPPING,
  DEADLINE_PASSED,
  failureOfWrite,
  notLeader,
  upgradePending,
  type Failure,
} from '../grpc/failure.ts';
import type { ServiceNode } from './service-node.ts';
import { OriginMetadata } from '../grpc/origin.ts';
import { ReadBatcher } from './reads.ts';
import { WriteBatcher } from './writes.ts';
import type { AtomicStateMachine } from '../state-machine.ts';

export type AtomicServiceOptions = {
  readonly node: ServiceNode;
  readonly stateMachine: AtomicStateMachine;
  readonly clock: Clock;
  /**
   * Rejects a proposal if the term has changed since this node became leader (braft check_term).
   */
  readonly checkTerm?: boolean; // true
  readonly limits?: Partial<ServiceLimits>;
  readonly sessionLimits?: SessionLimits;
  /** Called with the time from proposing an entry of writes to applying it. */
  readonly onWriteLatency?: (durationMs: number, operations: number) => void;
  /** Called with the time that confirming a batch of reads took. */
  readonly onReadLatency?: (durationMs: number, operations: number) => void;
};

const REQUEST_TIMEOUT_MS = 5_000;
/**
 * Maximum pause of a stream, so that a stalled group still reports that it is busy well within the
 * client's default timeout of one second.
 */
const HELD_MS_MAX = 250;

/**
 * The protocol-independent counter service of one group. It admits requests, combines those that
 * arrive in one event loop turn into one log entry or one read round, and returns the results.
 */
export class AtomicServiceCore implements CounterService {
  /** The origin (lineage, cluster ID and incarnation) that is sent with every response. */
  readonly origin: OriginMetadata;
  readonly #options: AtomicServiceOptions;
  readonly #admission: Admission;
  readonly #deadlines: DeadlineSweep;
  readonly #backpressure: Backpressure;
  readonly #writes: WriteBatcher;
  readonly #reads: ReadBatcher;
  readonly #closeListeners = new Set<() => void>();
  #stopped = false;

  constructor(options: AtomicServiceOptions) {
    const { node, stateMachine, clock } = options;
    this.#options = options;
    this.origin = new OriginMetadata(() => node.origin());
    const limits = { ...DEFAULT_SERVICE_LIMITS, ...options.limits };
    this.#deadlines = new DeadlineSweep(clock);
    this.#backpressure = new Backpressure(this.#deadlines);
    const counters = () => stateMachine.state.counters;
    this.#admission = new Admission(limits, counters, (operations) => {
      this.#backpressure.release(this.operationsInFlight === 0 ? Infinity : operations);
    });
    const shared = {
      node,
      stateMachine,
      clock,
      admission: this.#admission,
      deadlines: this.#deadlines,
      leader: () => this.leader(),
    };
    this.#writes = new WriteBatcher({
      ...shared,
      checkTerm: options.checkTerm ?? true,
      entryOperationsMax: limits.entryOperationsMax,
      ...(options.onWriteLatency === undefined ? {} : { onLatency: options.onWriteLatency }),
    });
    this.#reads = new ReadBatcher({
      ...shared,
      ...(options.onReadLatency === undefined ? {} : { onLatency: options.onReadLatency }),
    });
  }

  get clock(): Clock {
    return this.#options.clock;
  }

  get operationsInFlight(): number {
    return this.#admission.operationsInFlight;
  }

  /** Returns the leader's peer ID, if it is known and is not this node. */
  leader(): string | undefined {
    const { node } = this.#options;
    const leader = node.leaderId();
    return leader === node.peer ? undefined : leader;
  }

  /**
   * Returns the deadline of a request that arrives now, in milliseconds on `clock`. 0 selects the
   * default timeout.
   */
  deadlineAfter(timeoutMs: number): number {
    const fallback = REQUEST_TIMEOUT_MS;
    return this.#options.clock.now() + (timeoutMs > 0 ? timeoutMs : fallback);
  }

  /** Returns a failure if a message with this many bytes of operations is too large. */
  checkMessage(bytes: number): Failure | undefined {
    return this.#admission.checkMessage(bytes);
  }

  /**
   * Proposes the writes with all others of this event loop turn. A rejection is reported
   * synchronously.
   */
  write({ batch, deadline, succeeded, failed }: WriteCall): void {
    const columns = columnsOf(batch);
    if (columns === undefined) {
      failed(upgradePending([]));
      return;
    }
    const rejection = this.#admitWrite(columns, deadline);
    if (rejection !== undefined) failed(rejection);
    else this.#writes.add({ columns, deadline, succeeded, failed });
  }

  /**
   * Reads once the state is confirmed to be recent enough. A rejection is reported synchronously.
   */
  read(request: ReadCall): void {
    const rejection =
      this.#checkAvailable(request.deadline) ??
      (request.consistency === 'member' || this.#options.node.isLeader()
        ? undefined
        : notLeader(this.leader())) ??
      this.#admission.admitRead(request.rows.count);
    if (rejection !== undefined) request.failed(rejection);
    else this.#reads.add(request);
  }

  /** Calls `resume` when a stream that had `operations` rejected as busy should be read again. */
  waitForCapacity(operations: number, resume: () => void): void {
    if (this.operationsInFlight === 0) resume();
    else this.#backpressure.hold(operations, this.clock.now() + HELD_MS_MAX, resume);
  }

  list(call: ListCall): void {
    call.failed(upgradePending([]));
  }

  registerSession(call: Call<number>): void {
    void this.#register().then((registered) => {
      if (typeof registered === 'number') call.succeeded(registered);
      else call.failed(registered);
    });
  }

  /** Format version 1 cannot close a session; the table evicts it later. */
  closeSession(call: Call<void> & { readonly sessionId: number }): void {
    call.succeeded();
  }

  /** Opens a session for the writes that a member forwards, and returns its ID. */
  registerForwarder(call: Call<number>): void {
    call.failed(upgradePending([]));
  }

  /** Returns whether format version 2 is in use, is about to be, or waits for an upgrade. */
  activation(): 'active' | 'imminent' | 'blocked' {
    return 'blocked';
  }

  async #register(): Promise<LogIndex | Failure> {
    const { node, stateMachine, checkTerm = true } = this.#options;
    const term = stateMachine.leaderTerm;
    if (this.#stopped) return STOPPING;
    if (term === undefined) return notLeader(this.leader());
    const rejection = this.#admission.admitRegistration();
    if (rejection !== undefined) return rejection;
    const data = encodeRegisterSession(this.#options.sessionLimits ?? DEFAULT_SESSION_LIMITS);
    try {
      const { index } = await node.apply({ data, ...(checkTerm ? { expectedTerm: term } : {}) });
      return index;
    } catch (error) {
      return failureOfWrite(error, this.leader());
    } finally {
      this.#admission.releaseRegistration();
    }
  }

  /**
   * Calls `listener` when the service closes, or in a microtask if it is already closed. Returns a
   * function that removes the listener.
   */
  onClose(listener: () => void): () => void {
    if (this.#stopped) queueMicrotask(listener);
    this.#closeListeners.add(listener);
    return () => this.#closeListeners.delete(listener);
  }

  /**
   * Stops accepting requests and ends the streams. In-flight requests still complete. Idempotent.
   */
  close(): void {
    this.#stopped = true;
    this.#backpressure.release(Infinity);
    for (const listener of [...this.#closeListeners]) listener();
    this.#deadlines.closeWhenIdle();
  }

  #admitWrite(columns: WriteColumns, deadline: number): Failure | undefined {
    return (
      this.#checkAvailable(deadline) ??
      (this.#options.stateMachine.leaderTerm === undefined
        ? notLeader(this.leader())
        : undefined) ??
      this.#admission.admitWrite(columns)
    );
  }

  #checkAvailable(deadline: number): Failure | undefined {
    if (this.#stopped) return STOPPING;
    return deadline <= this.#options.clock.now() ? DEADLINE_PASSED : undefined;
  }
}

/** Converts a batch to format version 1, or returns undefined if that cannot express it. */
function columnsOf(batch: WriteBatch): WriteColumns | undefined {
  const { rows, transaction, requestId, forwarderId, writeId } = batch;
  if (transaction === true || requestId !== undefined || forwarderId !== undefined)
    return undefined;
  const columns = rows.bytes[0] === GET ? undefined : columnsFromRows(rows);
  return columns && { ...columns, writeId };
}
