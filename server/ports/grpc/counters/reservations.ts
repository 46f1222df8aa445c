// The mapping between the atomic.v1 messages of reservations and their rows.
import type { RowOperation } from '../../../../common/counters/operation.ts';
import {
  extendOperations,
  reserveOperations,
  settleOperations,
} from '../../../../common/counters/reservations.ts';
import type { CounterPage } from '../../../../common/counters/service.ts';
import { durationOf } from '../../../../common/grpc/duration.ts';
import type * as api from '../../../../proto/gen/atomic/v1/atomic.ts';
import type { Duration } from '../../../../proto/gen/google/protobuf/duration.ts';
import { ArgumentError, within } from './arguments.ts';
import { DIALECT, keyOf, checkedMilliseconds } from './messages.ts';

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
