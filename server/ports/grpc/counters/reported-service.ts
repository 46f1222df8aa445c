import type { Failure } from '../../../../common/counters/failure.ts';
import { LAYOUTS, isOperationType, wordsOf } from '../../../../common/counters/operations/table.ts';
import {
  CANCELLED,
  STILL_WAITING,
  type ResultColumns,
} from '../../../../common/counters/results.ts';
import { RowReader } from '../../../../common/counters/row-reader.ts';
import { STATUS_LABELS } from '../../../../common/counters/status-table.ts';
import type { Rows } from '../../../../common/counters/rows.ts';
import type {
  CloseCall,
  CounterService,
  ListCall,
  LockCall,
  ReadCall,
  RegisterCall,
  WriteCall,
} from '../../../../common/counters/service.ts';
import type { CallReport } from '../../calls/call-report.ts';
import {
  causeOfFailure,
  outcomeOfFailure,
  outcomeOfLock,
  outcomeOfStatus,
  type CallOutcome,
} from '../../calls/outcome.ts';

/** A transaction counts as one call. */
type Batch = { readonly rows: Rows; readonly transaction?: boolean | undefined };
type Callbacks = Pick<WriteCall, 'succeeded' | 'failed'>;

const OPERATION_NAMES = new Map(LAYOUTS.map(({ type }) => [type, wordsOf(type, '_')]));

/** Reports the calls of a gRPC client when they finish. Calls that a member forwards must bypass it. */
export class ReportedService implements CounterService {
  readonly #service: CounterService;
  readonly #startReport: () => CallReport;

  constructor(service: CounterService, startReport: () => CallReport) {
    this.#service = service;
    this.#startReport = startReport;
  }

  write(call: WriteCall): void {
    this.#service.write({ ...call, ...this.#reporting(call.batch, call) });
  }

  read(call: ReadCall): void {
    this.#service.read({ ...call, ...this.#reporting(call, call) });
  }

  list(call: ListCall): void {
    const report = this.#startReport();
    const { describedKey, reservations, database = 0 } = call;
    const listed = reservations === undefined ? 'list' : 'list_reservations';
    const operation = describedKey === undefined ? listed : 'describe';
    const listing = { operation, isRead: true, database, key: describedKey ?? reservations?.key };
    this.#service.list({
      ...call,
      succeeded: (page, position) => {
        report.endWith(listing, 'ok');
        call.succeeded(page, position);
      },
      failed: (failure) => {
        report.endWithFailure(listing, failure);
        call.failed(failure);
      },
    });
  }

  /** A long wait consists of several calls, of which only the last is reported. */
  lock(call: LockCall): void {
    const report = this.#startReport();
    const lock = { operation: 'lock', key: call.request.name };
    const mayWait = call.request.keepsPlace === true || report.isFuture(call.waitsUntil);
    if (mayWait) report.beginWait();
    this.#service.lock({
      ...call,
      succeeded: (result, position) => {
        if (mayWait) report.endWait();
        if (result.status !== STILL_WAITING) report.endWith(lock, outcomeOfLock(result));
        call.succeeded(result, position);
      },
      failed: (failure) => {
        if (mayWait) report.endWait();
        if (outcomeOfLock(failure) === 'denied') report.endWith(lock, 'denied');
        else report.endWithFailure(lock, failure);
        call.failed(failure);
      },
    });
  }

  /** Only a failure is reported, because it fails writes that this member never sees. */
  registerSession(call: RegisterCall): void {
    const report = this.#startReport();
    const failed = (failure: Failure): void => {
      report.endWithFailure({ operation: 'register_session' }, failure);
      call.failed(failure);
    };
    this.#service.registerSession({ ...call, failed });
  }

  closeSession(call: CloseCall): void {
    this.#service.closeSession(call);
  }

  #reporting(batch: Batch, { succeeded, failed }: Callbacks): Callbacks {
    const report = this.#startReport();
    return {
      succeeded: (columns, position, at) => {
        reportResults(report, batch, columns, at ?? 0);
        succeeded(columns, position, at);
      },
      failed: (failure) => {
        // The client of braft's service follows a redirect, and the leader then reports the call.
        const isRedirect = failure.code === 'precondition' && failure.reason === 'EPERM';
        if (!isRedirect) reportFailure(report, batch, failure);
        failed(failure);
      },
    };
  }
}

/** Omits the rows that another has cancelled, so a failure appears once, with the key that caused it. */
function reportResults(
  report: CallReport,
  { rows, transaction = false }: Batch,
  { statuses }: ResultColumns,
  first: number,
): void {
  let isCounted = false;
  for (let row = new RowReader(rows.bytes), at = first; row.next(); at++) {
    const status = statuses[at];
    const { type, isPart, isRead } = row.layout;
    if (isPart || status === CANCELLED) continue;
    if (!isCounted) count(report, outcomeOfStatus(status, type), isRead && !transaction);
    isCounted = transaction;
    if (!report.isWatched) continue;
    const { parts } = row;
    showResult(report, row, statuses.subarray(at, at + 1 + parts));
    at += parts;
  }
  report.end();
}

/** Shows an operation, given its status and those of its parts, and advances `row` to its last part. */
function showResult(report: CallReport, row: RowReader, statuses: Uint8Array): void {
  const [status = CANCELLED, ...ofParts] = statuses;
  const isInvalid = outcomeOfStatus(status, row.layout.type) === 'invalid';
  describe(report, row, isInvalid ? (STATUS_LABELS.get(status) ?? '') : '');
  showKey(report, row);
  // A reservation whose ID is in use fails without any key being to blame.
  const showsAll = !ofParts.includes(status);
  for (const ofPart of ofParts) {
    row.next();
    if (showsAll || ofPart === status) showKey(report, row);
  }
}

function reportFailure(
  report: CallReport,
  { rows, transaction = false }: Batch,
  failure: Failure,
): void {
  const outcome = outcomeOfFailure(failure);
  const cause = report.isWatched ? causeOfFailure(failure) : '';
  let isCounted = false;
  for (const row = new RowReader(rows.bytes); row.next();) {
    const { isPart } = row.layout;
    if (!isPart && !isCounted) count(report, outcome, false);
    isCounted = transaction;
    if (!report.isWatched) continue;
    if (!isPart) describe(report, row, cause);
    showKey(report, row);
  }
  report.end();
}

function count(report: CallReport, outcome: CallOutcome, isRead: boolean): void {
  report.count(outcome, isRead);
  if (report.isWatched) report.beginCall();
}

function describe(report: CallReport, { layout, database }: RowReader, cause: string): void {
  report.describe(OPERATION_NAMES.get(layout.type) ?? layout.type, database, cause);
}

function showKey(report: CallReport, row: RowReader): void {
  const { type } = row.layout;
  if (isOperationType(type) || type === 'hold' || type === 'source') {
    if (row.hasName) report.showKeyBytes(row.bytes, row.keyAt, row.keyAt + row.keyLength);
    else report.showKey(row.key());
  } else if (type === 'settle' || type === 'extend' || type === 'report' || type === 'once') {
    // These rows have a token or a hash in place of a key.
    report.showKey('');
  }
}
