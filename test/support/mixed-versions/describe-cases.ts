// Descriptions and memory usage.
import { expect } from '@jest/globals';
import { connect } from '../../../client/index.ts';
import { AtomicServiceService } from '../../../proto/gen/atomic/v1/atomic.ts';
import { TIMEOUT_MS, urlOf } from './member-caller.ts';
import type { Target } from './target.ts';

export async function runDescribeCases({ member, keyspace, reader }: Target): Promise<void> {
  await using client = connect(urlOf(keyspace, [member.server]), {
    direct: false,
    timeoutMs: TIMEOUT_MS,
  });
  const name = 'described';
  await client.exchange(name, 7);
  expect(await client.listPage({ prefix: name, withUsage: true })).toMatchObject({
    counters: [{ name, kind: 'counter', database: 0 }],
    usage: {},
  });
  const { describe } = AtomicServiceService;
  const response = await member.call(describe, { name, database: 0 }, { user: reader });
  expect(response).toMatchObject({ kind: 'counter', value: 7n });
  await client.delete(name);
}
