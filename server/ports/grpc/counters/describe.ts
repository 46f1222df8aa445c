// The messages of the method Describe of atomic.v1.
import { DATABASES } from '../../../../common/counters/rows.ts';
import {
  describeQuery,
  type CounterPage,
  type ListQuery,
} from '../../../../common/counters/service.ts';
import { durationOf } from '../../../../common/grpc/duration.ts';
import type * as api from '../../../../proto/gen/atomic/v1/atomic.ts';
import { fail } from '../../../raft/index.ts';
import { ArgumentError } from './arguments.ts';
import { requestedOperation } from './messages.ts';

/** @throws ArgumentError */
export function describeQueryOf(request: api.DescribeRequest): ListQuery {
  const { database } = request;
  if (database >= DATABASES) {
    throw new ArgumentError(`database: ${database} does not exist; use 0 to ${DATABASES - 1}`);
  }
  return describeQuery(requestedOperation('get', request).key, database);
}

export function describeResponseOf({ description }: CounterPage): api.DescribeResponse {
  if (description === undefined) fail('the result of Describe has no description');
  const { ttlMs, rate, fields, holders, waiters, otherDatabases } = description;
  return {
    ...description,
    ttl: durationOf(ttlMs),
    rate: rate && { ...rate, period: durationOf(rate.periodMs) },
    fields: [...fields],
    holders: holders.map((holder) => ({ ...holder, ttl: durationOf(holder.ttlMs) })),
    waiters: [...waiters],
    otherDatabases: [...otherDatabases],
  };
}
