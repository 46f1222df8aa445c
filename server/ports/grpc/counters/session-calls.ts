// The methods SessionCalls and SessionFollowUps. Each of a message's calls is a batch of its own,
// with its own numbers, so no call depends on the others in its message.
import { invalid, isFailure, type Failure } from '../../../../common/counters/failure.ts';
import { wordsOf } from '../../../../common/counters/operations/table.ts';
import type { ResultColumns } from '../../../../common/counters/results.ts';
import type { CounterService } from '../../../../common/counters/service.ts';
import type { WriteId } from '../../../../common/counters/write-id.ts';
import { detailOf } from '../../../../common/grpc/failure.ts';
import type { CommitPosition } from '../../../../common/model/commit-position.ts';
import type * as api from '../../../../proto/gen/atomic/v1/atomic.ts';
import { ArgumentError, writeIdOf } from './arguments.ts';
import type { MethodCall } from './call.ts';
import { MESSAGE_CALLS_MAX, MESSAGE_NUMBERS_MAX } from './definition.ts';
import {
  prepareExtend,
  prepareLockTry,
  prepareReportUsage,
  prepareReserve,
  prepareSettle,
  prepareSharedBatch,
  prepareTransaction,
  prepareUnlock,
  runPrepared,
  type PreparedCall,
} from './prepared-call.ts';
import { ReportedService } from './reported-service.ts';
import { rowsOfReport } from './reservations.ts';

type Request = NonNullable<api.SessionCall['request']>;
type Kind = Request['$case'];
type Call = MethodCall<api.SessionCallsResponse>;

const FOLLOW_UPS: readonly Kind[] = ['settle', 'extend', 'reportUsage', 'unlock'];
const ALL_KINDS: readonly Kind[] = ['batch', 'transaction', 'reserve', 'lock', ...FOLLOW_UPS];

/** @throws ArgumentError if the message as a whole is invalid. No call has started then. */
export const sessionCalls = methodFor(ALL_KINDS);

/** @throws ArgumentError as `sessionCalls` does. */
export const sessionFollowUps = methodFor(FOLLOW_UPS);

function methodFor(kinds: readonly Kind[]) {
  return (message: api.SessionCallsRequest, _service: CounterService, call: Call): void => {
    const calls = message.calls.splice(0);
    checkSize(calls);
    const results = new Results(calls.length, call);
    for (const [index, { sequence, request }] of calls.entries()) {
      try {
        if (request === undefined || !kinds.includes(request.$case)) {
          throw new ArgumentError(`request: set one of ${wordsOf(kinds.join(', '), '_')}`);
        }
        const prepared = prepare(request);
        const writeId = numbersOf(prepared, sequence, message);
        results.run(index, request.$case, prepared, writeId);
      } catch (error) {
        if (!(error instanceof ArgumentError)) throw error;
        results.reject(index, request?.$case ?? 'unknown', invalid(error.message));
      }
    }
  };
}

function checkSize(calls: readonly api.SessionCall[]): void {
  if (calls.length === 0) throw new ArgumentError('calls: is empty; send at least one call');
  const numbers = calls.reduce((sum, { request }) => sum + countOf(request), 0);
  if (calls.length <= MESSAGE_CALLS_MAX && numbers <= MESSAGE_NUMBERS_MAX) return;
  throw new ArgumentError(
    `calls: a message has at most ${MESSAGE_CALLS_MAX} calls, which use at most ` +
      `${MESSAGE_NUMBERS_MAX} sequence numbers; split it`,
  );
}

/** Returns the sequence numbers that a call uses, which are its rows if it is valid. */
function countOf(request: Request | undefined): number {
  switch (request?.$case) {
    case 'batch':
      return request.batch.operations.length;
    case 'transaction':
      return request.transaction.operations.reduce(
        (sum, { request: one }) => sum + 1 + (one?.$case === 'draw' ? one.draw.sources.length : 0),
        0,
      );
    case 'reserve':
      return 1 + request.reserve.holds.length;
    case 'settle':
      return 1 + request.settle.amounts.length;
    case 'reportUsage':
      return rowsOfReport(request.reportUsage);
    case 'lock':
    case 'unlock':
      return 2;
    case 'extend':
    case undefined:
      return 1;
  }
}

function prepare(request: Request): PreparedCall<object> {
  switch (request.$case) {
    case 'batch':
      return prepareSharedBatch(request.batch);
    case 'transaction':
      return prepareTransaction(request.transaction);
    case 'reserve':
      return prepareReserve(request.reserve);
    case 'settle':
      return prepareSettle(request.settle);
    case 'extend':
      return prepareExtend(request.extend);
    case 'reportUsage':
      return prepareReportUsage(request.reportUsage);
    case 'lock':
      return prepareLockTry(request.lock);
    case 'unlock':
      return prepareUnlock(request.unlock);
  }
}

function numbersOf(
  { batch, isRead }: PreparedCall<object>,
  sequence: number,
  { sessionId, lowestPending }: api.SessionCallsRequest,
): WriteId | undefined {
  if (sequence !== 0) return writeIdOf({ sessionId, sequence, lowestPending }, batch.rows.count);
  if (isRead === true) return undefined;
  throw new ArgumentError(
    'sequence: is required for writes; call RegisterSession, and number them',
  );
}

/** Collects the results of one message, and responds once it has them all. */
class Results {
  readonly #call: Call;
  readonly #service: CounterService;
  readonly #results: api.SessionCallResult[] = [];
  /** The attempts that have failed. */
  readonly #failures: Failure[] = [];
  readonly #count: number;
  #ended = 0;
  #position: CommitPosition | undefined;

  constructor(count: number, call: Call) {
    this.#count = count;
    this.#call = call;
    this.#service = new ReportedService(call.permitted, call.startReport);
  }

  run(index: number, kind: Kind, prepared: PreparedCall<object>, writeId?: WriteId): void {
    const { deadline, seen, guard, report } = this.#call;
    for (let left = prepared.omitted ?? 0; left > 0; left--) report.count('invalid', false);
    const succeeded = (columns: ResultColumns, position?: CommitPosition): void => {
      guard(() => {
        if ((position?.index ?? -1) > (this.#position?.index ?? -1)) this.#position = position;
        this.#set(index, resultOf(kind, prepared.responseOf(columns)));
      });
    };
    const failed = (failure: Failure): void => {
      this.#failures.push(failure);
      this.#set(index, { response: { $case: 'failure', failure: detailOf(failure) } });
    };
    runPrepared(this.#service, prepared, { deadline, seen, succeeded, failed }, writeId);
  }

  reject(index: number, operation: string, failure: Failure): void {
    this.#call.startReport().endWithFailure({ operation }, failure);
    this.#set(index, rejectionOf(failure));
  }

  #set(index: number, result: api.SessionCallResult): void {
    this.#results[index] = result;
    if (++this.#ended < this.#count) return;
    const { report, failed, succeededWith } = this.#call;
    // Each call has had a report of its own.
    report.end();
    const failure = this.#failureOfAll();
    if (failure !== undefined) failed(failure);
    else
      succeededWith((results: api.SessionCallResult[]) => ({ results }))(
        this.#results,
        this.#position,
      );
  }

  #failureOfAll(): Failure | undefined {
    const failures = this.#failures;
    const [first] = failures;
    if (failures.length === this.#count && failures.every((one) => isAlike(one, first)))
      return first;
    // The response would show the results from before a reset under the new lineage.
    const stale = failures.find(({ reason }) => reason === 'ESTALE');
    return stale && { ...stale, outcome: 'unknown' };
  }
}

function isAlike({ outcome, reason, message }: Failure, other: Failure | undefined): boolean {
  return outcome === other?.outcome && reason === other.reason && message === other.message;
}

function resultOf(kind: Kind, response: object): api.SessionCallResult {
  if (isFailure(response)) return rejectionOf(response);
  // A case of a oneof is in the property that `$case` names.
  return { response: { $case: kind, [kind]: response } } as api.SessionCallResult;
}

function rejectionOf(failure: Failure): api.SessionCallResult {
  return { response: { $case: 'rejection', rejection: detailOf(failure) } };
}
