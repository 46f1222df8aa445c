// Converts the results of operations to the values that the client's methods return.
import type { Result } from '../../common/counters/results.ts';
import type { CounterPage as ServicePage } from '../../common/counters/service.ts';
import type { CounterPage } from './call-types.ts';

export function valueOf({ value }: Result): bigint {
  return value;
}

/** A key of a page, to which the client may have added the spent amount. */
export type ListedKey = ServicePage['counters'][number] & { readonly spent?: bigint };

export function counterPage(
  { nextPosition, usage }: ServicePage,
  counters: readonly ListedKey[],
): CounterPage {
  return {
    counters: counters.map(({ name, value, spent, ttlMs, isText, kind, database, bytes }) => ({
      name,
      value,
      ...(spent !== undefined && { spent }),
      ttlMs,
      ...(isText && { isText }),
      ...(kind && { kind }),
      ...(bytes !== undefined && { database, bytes }),
    })),
    ...(usage && { usage }),
    nextPageToken: nextPosition?.toString(),
  };
}
