import { randomBytes } from 'node:crypto';
import {
  silentLogger,
  type Clock,
  type CommitPosition,
  type Logger,
  type PeerId,
  type Problems,
} from '../../raft/index.ts';
import { encodeCloseSession, encodeRegisterSession } from '../state/command.ts';
import type { Settings } from '../state/settings.ts';
import type { Proposal } from '../proposal.ts';
import {
  Admission,
  DEFAULT_SERVICE_LIMITS,
  batchBytes,
  checkBatch,
  checkWriteId,
  isUnsigned,
  type ServiceLimits,
} from './admission.ts';
import { Backpressure } from './backpressure.ts';
import type {
  Call,
  CloseCall,
  EvaluateCall,
  KeyspaceService,
  LinkService,
  ListCall,
  ListQuery,
  ReadCall,
  RegisterCall,
  ReservationPage,
  WriteCall,
} from '../../../proto/counters/service.ts';
import { DeadlineSweep } from './deadlines.ts';
import { DEFAULT_SETTINGS } from './desired-settings.ts';
import type { Evaluator } from './evaluations.ts';
import { packedBytes } from '../../../proto/counters/procedures.ts';
import { Expiry } from './expiry.ts';
import {
  STOPPING,
  DEADLINE_PASSED,
  invalid,
  type Failure,
} from '../../../proto/counters/failure.ts';
import {
  RESULT_LOST,
  SESSION_ID_TAKEN,
  WRITE_TIMED_OUT,
  failureOfWrite,
  notLeader,
} from './failures.ts';
import { FormatCheck, type Formats } from './format-check.ts';
import { GroupClock } from './group-clock.ts';
import { OperationCounts } from './operation-counts.ts';
import { PositionCheck } from './position-check.ts';
import type { ServiceNode } from './service-node.ts';
import { ReadBatcher, type PageRequest } from './reads.ts';
import { SettingsSync } from './settings-sync.ts';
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
  /** The settings that this member desires. */
  readonly settings?: Settings;
  /** Fetches the settings that another member desires. If absent, the leader's own apply. */
  readonly fetchSettings?: (peer: PeerId) => Promise<Settings>;
  /** 8 bytes that seed the group's key hash if this member is its first leader. Default: random. */
  readonly hashSeed?: Uint8Array;
  /** Returns the ID for a new session, from 1 to 2^53 - 1. Default: unpredictable. */
  readonly drawSessionId?: () => number;
  /** Evaluates procedures. Without it, the service rejects them. */
  readonly evaluator?: Evaluator;
  /** Default: those of this build. */
  readonly formats?: Formats;
  readonly logger?: Logger;
  /** Receives ClientAhead. */
  readonly problems?: Problems;
  /** Called with the time from proposing an entry of writes to applying it. */
  readonly onWriteLatency?: (durationMs: number, operations: number) => void;
  /** Called with the time that confirming a batch of reads took. */
  readonly onReadLatency?: (durationMs: number, operations: number) => void;
};

/** The timeout of a call without a deadline. It covers a failover with several election rounds. */
const REQUEST_TIMEOUT_MS = 15_000;
/**
 * Maximum pause of a stream, so that a stalled group still reports that it is busy well within a
 * client's timeout.
 */
const HELD_MS_MAX = 250;
const HASH_SEED_BYTES = 8;
/** How often the service checks whether it must propose an entry of its own. */
const POLL_MS = 250;

/**
 * The protocol-independent counter service of one group. It admits requests, combines those that
 * arrive in one event loop turn into one log entry or one read round, and returns the results.
 * At the leader, it also proposes the settings and the ticks. It must be closed.
 */
export class AtomicServiceCore implements LinkService {
  readonly counts = new OperationCounts();
  readonly #options: AtomicServiceOptions;
  readonly #limits: ServiceLimits;
  readonly #formats: FormatCheck;
  readonly #expiry: Expiry;
  readonly #settings: SettingsSync;
  readonly #admission: Admission;
  readonly #deadlines: DeadlineSweep;
  readonly #backpressure: Backpressure;
  readonly #writes: WriteBatcher;
  readonly #reads: ReadBatcher;
  readonly #closeListeners = new Set<() => void>();
  #cancelPoll: () => void;
  #stopped = false;

  constructor(options: AtomicServiceOptions) {
    const { node, stateMachine, clock, problems, logger = silentLogger } = options;
    this.#options = options;
    const limits = { ...DEFAULT_SERVICE_LIMITS, ...options.limits };
    this.#limits = limits;
    this.#deadlines = new DeadlineSweep(clock);
    this.#backpressure = new Backpressure(this.#deadlines);
    this.#admission = new Admission(limits, (operations) => {
      this.#backpressure.release(this.operationsInFlight === 0 ? Infinity : operations);
    });
    const groupClock = new GroupClock(clock, stateMachine);
    this.#formats = new FormatCheck(node, options.formats);
    this.#expiry = new Expiry({ node, stateMachine, clock, groupClock });
    this.#settings = settingsSyncOf(options);
    this.#cancelPoll = clock.after(POLL_MS, this.#poll);
    const shared = {
      groupClock,
      expiry: this.#expiry,
      counts: this.counts,
      node,
      stateMachine,
      clock,
      admission: this.#admission,
      deadlines: this.#deadlines,
      positions: new PositionCheck({ node, clock, logger, problems }),
      leader: () => this.leader(),
    };
    this.#writes = new WriteBatcher({
      ...shared,
      apply: this.#apply,
      entryOperationsMax: limits.entryOperationsMax,
      evaluator: options.evaluator ?? (() => []),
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

  /** Returns the service of a keyspace, which need not exist yet. The name must be valid. */
  serviceOf(_keyspace: string): KeyspaceService {
    return this;
  }

  commitPosition(): CommitPosition | undefined {
    return this.#options.node.commitPosition();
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
  write(call: WriteCall): void {
    if (this.#lacksSeen(call))
      this.#confirmSeen(call, () => {
        this.#write(call);
      });
    else this.#write(call);
  }

  #write(call: WriteCall): void {
    const { batch } = call;
    const load = { operations: batch.rows.count, bytes: batchBytes(batch) };
    const rejection =
      this.#checkLeader(call.deadline) ??
      this.#formats.check(batch.rows, this.#options.stateMachine.leaderTerm) ??
      checkBatch(batch) ??
      this.#admission.admit(load.operations, load.bytes);
    if (rejection !== undefined) this.#reject(call, rejection);
    else this.#writes.add(call, load);
  }

  /** Evaluates a member's procedures once the earlier writes are applied, and logs their writes. */
  evaluate(call: EvaluateCall): void {
    const { procedures, writeId } = call;
    const load = { operations: procedures.length, bytes: packedBytes(procedures) };
    const rejection =
      this.#checkLeader(call.deadline) ??
      (this.#options.evaluator ? undefined : invalid('this server evaluates no procedures')) ??
      checkWriteId(writeId, load.operations) ??
      this.#admission.admit(load.operations, load.bytes);
    if (rejection !== undefined) this.#reject(call, rejection);
    else this.#writes.addProcedures(call, load);
  }

  /**
   * Reads once the state is confirmed to be recent enough. A follower redirects a read of a key
   * with a TTL.
   */
  read(call: ReadCall): void {
    const isLeader = this.#options.node.isLeader();
    const canServe = isLeader || call.leaderOnly !== true;
    const rejection =
      this.#checkAvailable(call.deadline) ??
      (canServe ? this.#admission.admit(call.rows.count) : notLeader(this.leader()));
    if (rejection !== undefined) this.#reject(call, rejection);
    else this.#reads.add(call, isLeader ? call.consistency : 'member');
  }

  /** Lists at any member. Expiry and remaining TTLs follow the last applied stamp. */
  list(call: ListCall): void {
    this.#readPage({
      ...call,
      respond: (state, position) => {
        call.succeeded(state.list(call), position);
      },
    });
  }

  /** As `list`. */
  listReservations(call: Call<ReservationPage> & ListQuery): void {
    this.#readPage({
      ...call,
      respond: (state, position) => {
        call.succeeded(state.listReservations(call), position);
      },
    });
  }

  #readPage(call: PageRequest): void {
    const rejection = this.#checkAvailable(call.deadline) ?? this.#admission.admit(1);
    if (rejection !== undefined) this.#reject(call, rejection);
    else this.#reads.add(call, 'member');
  }

  /** Calls `resume` when a stream that had `operations` rejected as busy should be read again. */
  waitForCapacity(operations: number, resume: () => void): void {
    if (this.operationsInFlight === 0) resume();
    else this.#backpressure.hold(operations, this.clock.now() + HELD_MS_MAX, resume);
  }

  registerSession(call: RegisterCall): void {
    const { deadline, seen, failed, isMember = false } = call;
    const sessionId = (this.#options.drawSessionId ?? randomSessionId)();
    const sessionsMax = isMember ? this.#limits.memberSessionsMax : this.#limits.clientSessionsMax;
    const succeeded: Call<void>['succeeded'] = (_nothing, position) => {
      call.succeeded(sessionId, position);
    };
    const data = encodeRegisterSession({ sessionId, isMember, sessionsMax });
    this.#propose({ deadline, seen, succeeded, failed }, data);
  }

  closeSession(call: CloseCall): void {
    if (isUnsigned(call.sessionId)) this.#propose(call, encodeCloseSession(call.sessionId));
    else call.failed(invalid('session_id: use the ID from RegisterSession'));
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
    this.#cancelPoll();
    this.#backpressure.release(Infinity);
    for (const listener of [...this.#closeListeners]) listener();
    this.#deadlines.closeWhenIdle();
  }

  readonly #poll = (): void => {
    this.#settings.poll();
    this.#cancelPoll = this.clock.after(Math.min(POLL_MS, this.#expiry.poll()), this.#poll);
  };

  /** Proposes a caller's entry. No such entry precedes the group's seed and settings. */
  readonly #apply: ServiceNode['apply'] = (task) => {
    const { node, stateMachine, checkTerm = true } = this.#options;
    const expectedTerm = stateMachine.leaderTerm;
    const checked = checkTerm && expectedTerm !== undefined ? { ...task, expectedTerm } : task;
    return this.#settings.configuring()?.then(() => node.apply(checked)) ?? node.apply(checked);
  };

  #lacksSeen({ seen }: Call<never>): boolean {
    return seen !== undefined && this.#options.node.lacksPosition(seen);
  }

  /**
   * Runs `proceed` if the group has the caller's position, and otherwise fails the call. A deposed
   * leader also lacks positions, so a quorum must first confirm this one.
   */
  #confirmSeen(call: Call<never>, proceed: () => void): void {
    const { deadline, seen, failed } = call;
    const rejection = this.#checkLeader(deadline) ?? this.#admission.admit(1);
    if (rejection !== undefined) this.#reject(call, rejection);
    else this.#reads.add({ deadline, seen, succeeded: proceed, failed }, 'linearizable');
  }

  /** Proposes an entry of its own for a call. */
  #propose(call: Call<void>, data: Uint8Array): void {
    if (this.#lacksSeen(call))
      this.#confirmSeen(call, () => {
        this.#proposeNow(call, data);
      });
    else this.#proposeNow(call, data);
  }

  #proposeNow(call: Call<void>, data: Uint8Array): void {
    const { node } = this.#options;
    const rejection = this.#checkLeader(call.deadline) ?? this.#admission.admit(1);
    if (rejection !== undefined) {
      this.#reject(call, rejection);
      return;
    }
    let hasExpired = false;
    const expire = (): void => {
      hasExpired = true;
      call.failed(WRITE_TIMED_OUT);
    };
    const deadlineLink = this.#deadlines.add({ deadline: call.deadline, expire });
    const finish = (failure: Failure | undefined): void => {
      this.#deadlines.remove(deadlineLink);
      this.#admission.release(1);
      if (hasExpired) return;
      if (failure === undefined) call.succeeded(undefined, node.commitPosition());
      else call.failed(failure);
    };
    const proposal: Proposal = { applied: false };
    this.#apply({ data, context: proposal }).then(
      () => {
        if (proposal.isRejected === true) finish(SESSION_ID_TAKEN);
        else finish(proposal.applied ? undefined : RESULT_LOST);
      },
      (error: unknown) => {
        finish(failureOfWrite(error, this.leader()));
      },
    );
  }

  #reject(call: Pick<Call<never>, 'failed'>, rejection: Failure): void {
    this.counts.recordRejection(rejection);
    call.failed(rejection);
  }

  #checkLeader(deadline: number): Failure | undefined {
    const isLeader = this.#options.stateMachine.leaderTerm !== undefined;
    return this.#checkAvailable(deadline) ?? (isLeader ? undefined : notLeader(this.leader()));
  }

  #checkAvailable(deadline: number): Failure | undefined {
    if (this.#stopped) return STOPPING;
    return deadline <= this.#options.clock.now() ? DEADLINE_PASSED : undefined;
  }
}

/** 0 is not an ID, because protobuf cannot tell it from an absent one. */
function randomSessionId(): number {
  return Math.max(1, Number(randomBytes(8).readBigUInt64LE() >> 11n));
}

function settingsSyncOf(options: AtomicServiceOptions): SettingsSync {
  const { node, stateMachine, clock, logger = silentLogger } = options;
  return new SettingsSync({
    node,
    stateMachine,
    clock,
    logger,
    desired: options.settings ?? DEFAULT_SETTINGS,
    fetchDesired: options.fetchSettings,
    hashSeed: options.hashSeed ?? randomBytes(HASH_SEED_BYTES),
  });
}
