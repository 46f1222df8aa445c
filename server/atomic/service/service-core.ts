import type { Clock, LogIndex } from '../../raft/index.ts';
import { encodeRegisterSession, type WriteColumns } from '../state/command.ts';
import { DEFAULT_SESSION_LIMITS, type SessionLimits } from '../limits.ts';
import { Admission, DEFAULT_SERVICE_LIMITS, type ServiceLimits } from './admission.ts';
import { Backpressure } from '../grpc/backpressure.ts';
import { DeadlineSweep } from './deadlines.ts';
import { STOPPING, TOO_LATE, failureOfWrite, notLeader, type Failure } from '../grpc/failure.ts';
import type { ServiceNode } from './service-node.ts';
import { OriginMetadata } from '../grpc/origin.ts';
import { ReadBatcher, type ReadRequest } from './reads.ts';
import { WriteBatcher, type WriteRequest } from './writes.ts';
import type { AtomicStateMachine } from '../state-machine.ts';

export type AtomicServiceOptions = {
  readonly node: ServiceNode;
  readonly stateMachine: AtomicStateMachine;
  readonly clock: Clock;
  /** Proposes with the term of this leadership (braft check_term). */
  readonly checkTerm?: boolean; // true
  readonly limits?: Partial<ServiceLimits>;
  readonly sessionLimits?: SessionLimits;
  /** For callers that name no deadline. */
  readonly requestTimeoutMs?: number; // 5000
  /** Told how long an entry of writes took from proposing to applied. */
  readonly onWriteLatency?: (durationMs: number, operations: number) => void;
  /** Told how long confirming a batch of reads took. */
  readonly onReadLatency?: (durationMs: number, operations: number) => void;
};

const REQUEST_TIMEOUT_MS = 5_000;
/** A group that gets nothing done still says so, well within the second that callers wait by default. */
const HELD_MS_MAX = 250;

/**
 * The service behind all protocols, for one group: admits requests, puts what arrives in one turn
 * of the event loop into one log entry or one read round, and answers.
 */
export class AtomicServiceCore {
  /** What every caller is told of where its answers come from. */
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

  /** The peer that leads, when known and another. */
  leader(): string | undefined {
    const { node } = this.#options;
    const leader = node.leaderId();
    return leader === node.peer ? undefined : leader;
  }

  /** The deadline of a request that arrives now, in the clock's milliseconds. */
  deadlineAfter(timeoutMs: number): number {
    const fallback = this.#options.requestTimeoutMs ?? REQUEST_TIMEOUT_MS;
    return this.#options.clock.now() + (timeoutMs > 0 ? timeoutMs : fallback);
  }

  /** Says why a message with this many bytes of operations is not taken, if it is not. */
  refuseMessage(bytes: number): Failure | undefined {
    return this.#admission.checkMessage(bytes);
  }

  /** Proposes with whatever else arrives in this turn. A refusal comes before this returns. */
  write(request: WriteRequest): void {
    const refusal = this.#refuseWrite(request.columns, request.deadline);
    if (refusal !== undefined) request.failed(refusal);
    else this.#writes.add(request);
  }

  /** Reads once the state is known to be recent enough. A refusal comes before this returns. */
  read(request: ReadRequest): void {
    const refusal =
      this.#refuseNow(request.deadline) ??
      (request.consistency === 'member' || this.#options.node.isLeader()
        ? undefined
        : notLeader(this.leader())) ??
      this.#admission.admitRead(request.ids);
    if (refusal !== undefined) request.failed(refusal);
    else this.#reads.add(request);
  }

  /** For a stream of which so many operations were refused as busy: calls `resume` when it should be read again. */
  whenRoom(operations: number, resume: () => void): void {
    if (this.operationsInFlight === 0) resume();
    else this.#backpressure.hold(operations, this.clock.now() + HELD_MS_MAX, resume);
  }

  /** Opens a session for exactly-once writes. */
  async registerSession(): Promise<LogIndex | Failure> {
    const { node, stateMachine, checkTerm = true } = this.#options;
    const term = stateMachine.leaderTerm;
    if (this.#stopped) return STOPPING;
    if (term === undefined) return notLeader(this.leader());
    const refusal = this.#admission.admitRegistration();
    if (refusal !== undefined) return refusal;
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

  /** Calls `listener` when the service closes, or soon if it has; the returned function forgets it. */
  onClose(listener: () => void): () => void {
    if (this.#stopped) queueMicrotask(listener);
    this.#closeListeners.add(listener);
    return () => this.#closeListeners.delete(listener);
  }

  /** Takes nothing more; streams end. What is in flight is still answered. Idempotent. */
  close(): void {
    this.#stopped = true;
    this.#backpressure.release(Infinity);
    for (const listener of [...this.#closeListeners]) listener();
    this.#deadlines.closeWhenIdle();
  }

  #refuseWrite(columns: WriteColumns, deadline: number): Failure | undefined {
    return (
      this.#refuseNow(deadline) ??
      (this.#options.stateMachine.leaderTerm === undefined
        ? notLeader(this.leader())
        : undefined) ??
      this.#admission.admitWrite(columns)
    );
  }

  #refuseNow(deadline: number): Failure | undefined {
    if (this.#stopped) return STOPPING;
    return deadline <= this.#options.clock.now() ? TOO_LATE : undefined;
  }
}
