// The mapping between the atomic.v1 messages of reservations and their rows.
import type { RowOperation } from '../../../../common/counters/operation.ts';
import {
  extendOperations,
  REPORT_ROWS_MAX,
  reportOperations,
  reserveOperations,
  settleOperations,
} from '../../../../common/counters/reservations.ts';
import {
  DONE,
  NOT_APPLIED,
  NOT_RECORDED,
  type ResultColumns,
} from '../../../../common/counters/results.ts';
import type { CounterPage } from '../../../../common/counters/service.ts';
import { durationOf } from '../../../../common/grpc/duration.ts';
import type * as api from '../../../../proto/gen/atomic/v1/atomic.ts';
import { ReportUsageResponse_Result as ReportResult } from '../../../../proto/gen/atomic/v1/atomic.ts';
import type { Duration } from '../../../../proto/gen/google/protobuf/duration.ts';
import { ArgumentError, within } from './arguments.ts';
import { DIALECT, keyOf, checkedMilliseconds } from './messages.ts';

const REPORT_RESULTS: ReadonlyMap<number | undefined, ReportResult> = new Map([
  [DONE, ReportResult.RESULT_RECORDED],
  [NOT_APPLIED, ReportResult.RESULT_GONE],
  [NOT_RECORDED, ReportResult.RESULT_NOT_RECORDED],
]);

// These functions throw ArgumentError.

export function reserveOperationsOf(request: api.ReserveRequest): RowOperation[] {
  const { reservationId: id, keepOnExpiry } = request;
  const holds = request.holds.map((hold, index) =>
    within(`holds[${index}].`, () => {
      const key = keyOf(hold);
      const ttlMs = hold.ttl && checkedMilliseconds(hold.ttl, 'ttl');
      return {
        key,
        amount: required(hold.amount, 'amount'),
        max: required(hold.max, 'max'),
        ttlMs,
      };
    }),
  );
  return reserveOperations({ id, ttlMs: ttlOf(request), keepOnExpiry, holds }, DIALECT);
}

export function settleOperationsOf({ reservationId, amounts }: api.SettleRequest): RowOperation[] {
  return settleOperations(reservationId, amounts, DIALECT);
}

export function extendOperationsOf(request: api.ExtendRequest): RowOperation[] {
  return extendOperations(request.reservationId, ttlOf(request), DIALECT);
}

export function rowsOfReport({ usages }: api.ReportUsageRequest): number {
  return usages.reduce((rows, { totals }) => rows + 1 + totals.length, 0);
}

export function reportOperationsOf(request: api.ReportUsageRequest): RowOperation[] {
  const rows = rowsOfReport(request);
  if (rows === 0 || rows > REPORT_ROWS_MAX) {
    const cause = `usages: has ${rows} reservations and totals together`;
    throw new ArgumentError(`${cause}; use 1 to ${REPORT_ROWS_MAX}`);
  }
  return request.usages.flatMap(({ reservationId, totals }, index) => {
    const nameOf = (field: string): string =>
      `usages[${index}].${field === 'amounts' ? 'totals' : DIALECT.nameOf(field)}`;
    return reportOperations(reservationId, totals, { ...DIALECT, nameOf });
  });
}

/** @param counts - the number of totals of each reservation. */
export function reportResponseOf(
  counts: readonly number[],
  { statuses }: ResultColumns,
): api.ReportUsageResponse {
  const results: ReportResult[] = [];
  let at = 0;
  for (const count of counts) {
    results.push(REPORT_RESULTS.get(statuses[at]) ?? ReportResult.RESULT_WRONG_COUNT);
    at += 1 + count;
  }
  return { results };
}

export function reservationsResponseOf(page: CounterPage): api.ListReservationsResponse {
  return {
    reservations: (page.reservations ?? []).map(({ id, ttlMs, keepOnExpiry, holds, fence }) => ({
      reservationId: id,
      ttl: durationOf(ttlMs),
      keepOnExpiry,
      holds: [...holds],
      fence,
    })),
    nextPageToken: page.nextPosition?.toString() ?? '',
  };
}

export function ttlOf({ ttl }: { readonly ttl?: Duration | undefined }): number {
  return checkedMilliseconds(required(ttl, 'ttl'), 'ttl');
}

export function required<Value>(value: Value | undefined, field: string): Value {
  if (value === undefined) throw new ArgumentError(`${field}: is required; set it`);
  return value;
}
