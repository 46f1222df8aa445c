import { Metadata, status } from '@grpc/grpc-js';
import { callMetadata, reportedOrigin } from '../../../common/grpc/call-metadata.ts';
import { failureOfCall, failureOfDetail } from '../../../common/grpc/failure.ts';
import { LineageGuard } from '../../../client/routing/lineage-guard.ts';
import {
  RESEND_BACKOFF,
  type decide,
  type Decision,
  type FailedAttempt,
} from '../../../common/session/retry.ts';
import type { Failure } from '../../../common/counters/failure.ts';
import { SeenPositions } from '../../../client/routing/seen-positions.ts';
import { parsePosition } from '../../../common/model/commit-position.ts';
import type { PeerId } from '../../../common/model/ids.ts';
import type { CounterPage } from '../../../common/counters/service.ts';
import { backoffMs } from '../../../common/scheduling/backoff.ts';
import type { Seen } from './client-record.ts';
import { ClientSession } from './client-session.ts';
import {
  ClientRecorder,
  type OperationStart,
  type RecorderDependencies,
} from './client-recorder.ts';
import { ClientWorkload, type ClientProfile } from './client-workload.ts';
import type {
  Call,
  CallOutcome,
  CounterRequest,
  CounterResponse,
  ListRequest,
  ProcedureResult,
} from './counter-service.ts';
import { RouteTable } from './route-table.ts';
import { identityOf, isUnique } from './write-identity.ts';
import type { GroupObserver } from '../observers/group-observer.ts';
import type { SimulationRandom } from '../random.ts';

export type ClientDependencies = RecorderDependencies & {
  readonly call: Call;
  /** The client library's retry policy. */
  readonly decide: typeof decide;
  readonly servers: () => readonly PeerId[];
};

/** A failed attempt and the retry decision for it. */
type Failed = { readonly type: 'failed'; readonly failure: Failure; readonly decision: Decision };

type Ended = Exclude<CounterResponse, { readonly type: 'failed' }> | Failed;

type Response = { readonly ended: Ended; readonly observer: GroupObserver };

type PendingRequest = OperationStart & { readonly request: CounterRequest };

const GROUP = 'simulated';
/** Time without a response after which the connection is considered lost. */
const ATTEMPT_TIMEOUT_MS = 3_000;
const OPERATION_TIMEOUT_MS = 5_000;
const FIRST_REGISTER = 1n;
const CLOSE_SESSION_CHANCE = 0.01;
/** The chance that a write has the request ID or the numbers of the previous one, which had other operations. */
const REUSE_ID_CHANCE = 0.03;

/** The failure of a call whose connection was lost. */
const CONNECTION_LOST = failureOfCall(
  {
    code: status.UNAVAILABLE,
    details: 'no response',
    metadata: new Metadata(),
  },
  false,
);

/**
 * A client that runs one operation, or a few procedures, at a time. It uses the real client library for routing, lineage
 * checks, commit positions and retry decisions.
 */
export class SimulatedClient {
  readonly #deps: ClientDependencies;
  readonly #profile: ClientProfile;
  readonly #random: SimulationRandom;
  readonly #workload: ClientWorkload;
  readonly #session = new ClientSession();
  readonly #routes = new RouteTable();
  #guard = new LineageGuard({ clusterId: '', lineage: '' });
  #positions = new SeenPositions();
  /** The latest lineage that each disk was reported to hold, or to be superseded by. */
  readonly #reported = { held: new Map<string, string>(), superseded: new Map<string, string>() };
  readonly #recorder: ClientRecorder;
  #stopped = false;
  #busy = false;
  /** Whether the next operation is scheduled or in progress. */
  #awake = false;
  #completed = 0;
  #written = 0;
  #requestIds = 0;
  /** The identities of the writes that have had the latest request ID. */
  readonly #writesOfId = new Set<string>();

  constructor(deps: ClientDependencies, profile: ClientProfile, random: SimulationRandom) {
    this.#deps = deps;
    this.#profile = profile;
    this.#random = random;
    this.#workload = new ClientWorkload(profile, random);
    this.#recorder = new ClientRecorder(deps, profile);
    this.#watchGuard();
    this.#routes.updateConfiguration(GROUP, deps.servers().join(','));
  }

  /** Returns the number of operations that succeeded. */
  completed(): number {
    return this.#completed;
  }

  /** Returns the number of writes that succeeded. */
  written(): number {
    return this.#written;
  }

  /** Returns whether an operation is in progress. */
  isBusy(): boolean {
    return this.#busy;
  }

  stop(): void {
    this.#stopped = true;
  }

  /**
   * Simulates a manual client restart if none of `disks` reported the client's current lineage. No
   * remaining server could then notify the client that this lineage was rolled back.
   */
  restartIfLineageLost(disks: ReadonlySet<string>): void {
    const { lineage } = this.#guard.seen;
    const reporters = (heard: ReadonlyMap<string, string>): readonly string[] =>
      [...heard].filter(([, reported]) => reported === lineage).map(([disk]) => disk);
    const held = reporters(this.#reported.held);
    const witnesses = held.length > 0 ? held : reporters(this.#reported.superseded);
    if (lineage === '' || witnesses.some((disk) => disks.has(disk))) return;
    this.#guard = new LineageGuard({ clusterId: '', lineage: '' });
    this.#positions = new SeenPositions();
    this.#watchGuard();
    this.#session.close();
  }

  /** Runs operations until `stop` is called. */
  start(): void {
    this.#stopped = false;
    if (!this.#awake) this.#scheduleNext();
  }

  /** Overwrites the first register at `member`, without retries. Returns whether it succeeded. */
  writeAt(member: PeerId): Promise<boolean> {
    return this.#callOnce(member, this.#workload.overwrite(FIRST_REGISTER));
  }

  /** Reads the first register at `member` with each consistency, without retries. */
  async readAt(member: PeerId): Promise<void> {
    const operations = [{ type: 'get', key: FIRST_REGISTER }] as const;
    await Promise.all(
      (['member', 'linearizable', 'lease'] as const).map((consistency) =>
        this.#callOnce(member, { type: 'read', operations, consistency }),
      ),
    );
  }

  async #callOnce(member: PeerId, plain: CounterRequest): Promise<boolean> {
    const pending = this.#begin(plain);
    const { request } = pending;
    const { ended, observer } = await this.#attempt(request, firstAttempt(request), member);
    const maybeDone = ended.type === 'failed' && mayHaveHappened(request, ended);
    this.#end(pending, seen(ended, maybeDone), observer);
    return ended.type === 'results';
  }

  #watchGuard(): void {
    this.#guard.onChange(() => {
      this.#session.close();
    });
  }

  #recordDisk(metadata: Metadata): void {
    const { lineage, incarnation, superseded } = reportedOrigin(metadata);
    if (incarnation !== '') this.#reported.held.set(incarnation, lineage);
    if (superseded !== '') this.#reported.superseded.set(superseded, lineage);
  }

  #scheduleNext(): void {
    this.#awake = true;
    this.#deps.scheduler.after(this.#random.exponential(this.#profile.thinkMs), () => {
      if (this.#stopped) {
        this.#awake = false;
        return;
      }
      this.#busy = true;
      const done = (): void => {
        this.#busy = false;
        this.#scheduleNext();
      };
      // A rejection is a violation that has already been reported and has ended the run.
      this.#operate().then(done, done);
    });
  }

  async #operate(): Promise<void> {
    const sessionId = this.#session.id();
    const { deleteChance } = this.#profile;
    if (sessionId === undefined && this.#profile.retries === 'session') {
      await this.#call(() => ({ type: 'registerSession' }));
    } else if (sessionId !== undefined && this.#random.chance(CLOSE_SESSION_CHANCE)) {
      const request: CounterRequest = { type: 'closeSession', sessionId };
      await this.#attempt(request, firstAttempt(request));
      this.#session.close();
    } else if (deleteChance > 0 && this.#random.chance(deleteChance)) {
      const request: CounterRequest = { type: 'deleteKeyspace' };
      await this.#attempt(request, firstAttempt(request));
    } else {
      await this.#callWorkload();
    }
  }

  #callWorkload(): Promise<unknown> {
    const procedures = this.#workload.drawProcedures();
    if (procedures.length > 0) return Promise.all(procedures.map((build) => this.#call(build)));
    const scan = this.#workload.drawScan();
    return scan === undefined ? this.#call(this.#workload.draw()) : this.#scan(scan);
  }

  /** Reads all pages, each from a random member. Gives up at a failure or a change of lineage. */
  async #scan(first: ListRequest): Promise<void> {
    const start = { ...this.#recorder.begin(first), ...first };
    const counters: CounterPage['counters'][number][] = [];
    let source: GroupObserver | undefined;
    for (let request = first; !this.#stopped;) {
      const page = request;
      const { ended, observer } = await this.#call(() => page);
      source ??= observer;
      if (ended.type !== 'page' || observer !== source) return;
      counters.push(...ended.page.counters);
      const position = ended.page.nextPosition;
      if (position === undefined) {
        this.#recorder.scanned(start, counters, observer);
        return;
      }
      request = { ...first, position };
    }
  }

  /** Sends a request until it succeeds or may not be retried. Returns the last response. */
  async #call(makeRequest: () => CounterRequest): Promise<Response> {
    const { scheduler } = this.#deps;
    const deadline = scheduler.now() + OPERATION_TIMEOUT_MS;
    let pending = this.#begin(makeRequest());
    let attempt = firstAttempt(pending.request);
    for (let failures = 1; ; failures++) {
      const { ended, observer } = await this.#attempt(pending.request, attempt);
      const isOpen = ended.type === 'failed' && mayHaveHappened(pending.request, ended);
      const maybeDone = attempt.mayBeApplied || isOpen;
      const afterMs = backoffMs(RESEND_BACKOFF, failures, this.#random.fraction());
      const mayRetry =
        this.#mayRetry(pending.request, ended) && scheduler.now() + afterMs < deadline;
      if (!mayRetry || !maybeDone) this.#end(pending, seen(ended, maybeDone), observer);
      if (!mayRetry) return { ended, observer };
      await scheduler.sleep(afterMs);
      attempt = { ...attempt, mayBeApplied: maybeDone };
      // Retry a possibly applied write unchanged. Otherwise use a new value, so that checkers can
      // distinguish the attempts.
      if (!maybeDone) pending = this.#begin(makeRequest());
    }
  }

  #begin(plain: CounterRequest): PendingRequest {
    const request = this.#identified(plain);
    return { request, ...this.#recorder.begin(request) };
  }

  /** Adds the ID that makes a write safe to retry, if the client uses one. */
  #identified(request: CounterRequest): CounterRequest {
    if (request.type !== 'write') return request;
    switch (this.#profile.retries) {
      case 'none':
        return request;
      case 'session': {
        const reuses = this.#random.chance(REUSE_ID_CHANCE) && isUnique(request);
        return { ...request, writeId: this.#session.nextId(request.operations.length, reuses) };
      }
      case 'requestId': {
        // With the same ID, an equal write would be a retry, which rightly gets the stored result.
        const identity = identityOf(request);
        if (!this.#random.chance(REUSE_ID_CHANCE) || this.#writesOfId.has(identity)) {
          this.#requestIds++;
          this.#writesOfId.clear();
        }
        this.#writesOfId.add(identity);
        return { ...request, requestId: `${this.#profile.requestIdPrefix}-${this.#requestIds}` };
      }
    }
  }

  async #attempt(
    request: CounterRequest,
    attempt: FailedAttempt,
    target = this.#targetOf(request),
  ): Promise<Response> {
    const { call, lineages } = this.#deps;
    const { seen: origin } = this.#guard;
    const position = this.#positions.textFor(origin.lineage);
    const { keyspace, number } = this.#profile;
    // Half of the clients stand for stock ones, which number their writes without this flag.
    const isOnlyCopy = !attempt.mayBeApplied && number % 2 === 0;
    const envelope = {
      request,
      keyspace,
      position,
      isOnlyCopy,
      caller: callMetadata(GROUP, origin),
    };
    const checkOrigin = this.#guard.beginCall(target);
    const reply = await call(target, envelope, ATTEMPT_TIMEOUT_MS);
    const mismatch = reply.server && checkOrigin(reply.server);
    if (reply.server !== undefined && mismatch === undefined) this.#recordDisk(reply.server);
    this.#positions.record(parsePosition(reply.position));
    const body = mismatch === undefined ? reply.body : discardResult(reply.body);
    const ended = this.#classify(body, attempt);
    if (ended.type === 'failed') this.#updateRoute(ended);
    else if (reply.leader !== undefined) this.#routes.updateLeader(GROUP, reply.leader);
    if (ended.type === 'registered') this.#session.open(ended.sessionId);
    return { ended, observer: reply.observer ?? lineages.first };
  }

  #mayRetry(request: CounterRequest, ended: Ended): boolean {
    if (ended.type !== 'failed' || ended.decision === 'fail' || this.#stopped) return false;
    if (ended.decision === 'renumber') this.#session.close();
    const writeId = request.type === 'write' ? request.writeId : undefined;
    // The numbers of a closed session are not sent again.
    return writeId === undefined || this.#session.holds(writeId);
  }

  #end(pending: PendingRequest, outcome: Seen | ProcedureResult, observer: GroupObserver): void {
    const { request } = pending;
    if (request.type === 'procedure')
      this.#recorder.procedureEnded({ ...pending, ...request }, outcome, observer);
    if (outcome.type === 'output') {
      if (outcome.output === undefined) return;
      this.#completed++;
      this.#workload.learnOutput(outcome.output);
      return;
    }
    if (request.type !== 'write' && request.type !== 'read') return;
    this.#recorder.ended({ ...pending, request }, outcome, observer);
    if (outcome.type !== 'results') return;
    this.#completed++;
    if (request.type === 'write') this.#written++;
    this.#workload.learn(request, outcome);
  }

  #targetOf(request: CounterRequest): PeerId {
    const isMemberRead = request.type === 'read' && request.consistency === 'member';
    const isAnyMember = this.#profile.anyMember || isMemberRead || request.type === 'list';
    const member = isAnyMember ? this.#random.pick(this.#routes.refreshPlan(GROUP)) : undefined;
    return member ?? this.#leader();
  }

  /** Returns the known leader, or a random member if no leader is known. */
  #leader(): PeerId {
    const known = this.#routes.selectLeader(GROUP);
    if (known.type === 'leader') return known.peer;
    const guess = this.#random.pick(this.#routes.refreshPlan(GROUP));
    if (guess === undefined) throw new Error('the client has no servers in its route table');
    this.#routes.updateLeader(GROUP, guess);
    return guess;
  }

  #classify(body: CallOutcome, attempt: FailedAttempt): Ended {
    if (body.type !== 'failed' && body.type !== 'noResponse') return body;
    const failure = body.type === 'failed' ? failureOfDetail(body.detail) : CONNECTION_LOST;
    const { decide } = this.#deps;
    const decision = decide(attempt, failure);
    return { type: 'failed', failure, decision };
  }

  #updateRoute({ failure }: Failed): void {
    if (failure.code !== 'exhausted') this.#routes.updateLeader(GROUP, failure.leader ?? '');
  }
}

function firstAttempt(request: CounterRequest): FailedAttempt {
  const isWrite = request.type === 'write';
  const hasRequestId = isWrite && request.requestId !== undefined;
  const isNumbered = isWrite && request.writeId !== undefined;
  const isRepeatable = !mayWrite(request) || hasRequestId || isNumbered;
  return { isRepeatable, isNumbered, hasRequestId, mayBeApplied: false, isPatient: true };
}

function mayWrite({ type }: CounterRequest): boolean {
  return type === 'write' || type === 'procedure';
}

function mayHaveHappened(request: CounterRequest, { failure }: Failed): boolean {
  return mayWrite(request) && failure.outcome === 'unknown';
}

/** Returns the outcome that the caller of an operation observes. */
function seen(ended: Ended, maybeDone: boolean): Seen | ProcedureResult {
  if (ended.type === 'results' || ended.type === 'output') return ended;
  return { type: maybeDone ? 'unknown' : 'rejected' };
}

/** Discards the result and leader hint of a server from another lineage. */
function discardResult(body: CallOutcome): CallOutcome {
  if (body.type !== 'failed') return { type: 'noResponse' };
  return { ...body, detail: { ...body.detail, leader: undefined } };
}
