// Converts the messages with the pages of lists and with descriptions.
import { KEY_KINDS, type Description, type KeyKind } from '../counters/descriptions.ts';
import type { ReservationInfo } from '../counters/reservations.ts';
import type { CounterPage } from '../counters/service.ts';
import type {
  BatchResult,
  DescribeResponse,
  Reservation,
} from '../../proto/gen/atomic/v1/atomic.ts';
import { millisecondsOf } from '../grpc/duration.ts';

export function pageOf({
  page,
  reservations,
}: Pick<BatchResult, 'page' | 'reservations'>): CounterPage {
  const token = (page ?? reservations)?.nextPageToken ?? '';
  return {
    counters: (page?.counters ?? []).map(
      ({ name, value, ttl, isHash, kind, hasHolds, spent, database, bytes }) => ({
        name,
        value: value ?? 0n,
        ...(value === undefined && { isText: true as const }),
        ...(isHash === true && { isHash }),
        ...(isKind(kind) && { kind }),
        ...(hasHolds !== undefined && { hasHolds }),
        ...(spent !== undefined && { spent }),
        ...(bytes !== undefined && { database, bytes }),
        ttlMs: ttl && millisecondsOf(ttl),
      }),
    ),
    ...(page?.usage && { usage: page.usage }),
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
    ttlMs: millisecondsOf(ttl),
    keepOnExpiry,
    ...(fence !== undefined && { fence }),
    holds: holds.map(({ name, amount = 0n, recorded }) => ({
      name,
      amount,
      ...(recorded !== undefined && { recorded }),
    })),
  };
}

export function descriptionOf({
  kind,
  ttl,
  rate,
  holders,
  ...rest
}: DescribeResponse): Description {
  return {
    kind: isKind(kind) || kind === 'none' ? kind : 'unknown',
    ttlMs: ttl && millisecondsOf(ttl),
    rate: rate && {
      usedTokens: rate.usedTokens,
      count: rate.count,
      periodMs: millisecondsOf(rate.period),
    },
    ...rest,
    holders: holders.map(({ ttl: left, ...holder }) => ({
      ...holder,
      ttlMs: millisecondsOf(left),
    })),
  };
}

function isKind(text: string | undefined): text is KeyKind {
  return KEY_KINDS.some((kind) => kind === text);
}
