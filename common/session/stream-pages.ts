// Converts the messages with the pages of lists.
import type { ReservationInfo } from '../counters/reservations.ts';
import type { CounterPage } from '../counters/service.ts';
import type { BatchResult, Reservation } from '../../proto/gen/atomic/v1/atomic.ts';
import type { Duration } from '../../proto/gen/google/protobuf/duration.ts';

export function pageOf({
  page,
  reservations,
}: Pick<BatchResult, 'page' | 'reservations'>): CounterPage {
  const token = (page ?? reservations)?.nextPageToken ?? '';
  return {
    counters: (page?.counters ?? []).map(({ name, value, ttl, isHash }) => ({
      name,
      value: value ?? 0n,
      ...(value === undefined && { isText: true as const }),
      ...(isHash === true && { isHash }),
      ttlMs: ttl && millisecondsOf(ttl),
    })),
    ...(reservations && { reservations: reservations.reservations.map(reservationOf) }),
    nextPosition: token === '' ? undefined : Number(token),
  };
}

export function reservationOf({
  reservationId,
  ttl,
  keepOnExpiry,
  holds,
  fence,
}: Reservation): ReservationInfo {
  return {
    id: reservationId,
    ttlMs: ttl === undefined ? 0 : millisecondsOf(ttl),
    keepOnExpiry,
    ...(fence !== undefined && { fence }),
    holds: holds.map(({ name, amount = 0n }) => ({ name, amount })),
  };
}

function millisecondsOf({ seconds, nanos }: Duration): number {
  return Number(seconds) * 1_000 + Math.ceil(nanos / 1_000_000);
}
