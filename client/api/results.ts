// Converts the results of operations to the values that the client's methods return.
import type { Result } from '../../common/counters/results.ts';
import type { CounterPage as ServicePage } from '../../common/counters/service.ts';
import { AtomicError } from '../errors/atomic-error.ts';
import type { CounterPage } from './call-types.ts';

export function valueOf({ value }: Result): bigint {
  return value;
}

/** @throws AtomicError `upgradePending` if spent amounts are wanted, and the server does not give them. */
export function counterPage(
  { counters, nextPosition, usage }: ServicePage,
  withSpent = false,
): CounterPage {
  if (withSpent && counters.some(lacksSpent)) {
    const cause = 'withSpent: a server does not report spent amounts';
    throw new AtomicError('upgradePending', `${cause}; upgrade all servers to 0.9.0`);
  }
  return {
    counters: counters.map(({ name, value, spent, ttlMs, isText, kind, database, bytes }) => ({
      name,
      value,
      ...(withSpent && spent !== undefined && { spent }),
      ttlMs,
      ...(isText && { isText }),
      ...(kind && { kind }),
      ...(bytes !== undefined && { database, bytes }),
    })),
    ...(usage && { usage }),
    nextPageToken: nextPosition?.toString(),
  };
}

function lacksSpent({ kind, spent }: ServicePage['counters'][number]): boolean {
  return (kind === 'counter' || kind === 'sequence') && spent === undefined;
}
