// A group that is being upgraded rejects a whole batch if it lacks the format of one operation.
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { NEWEST_FORMAT } from '../../../../common/counters/format.ts';
import type { Operation } from '../../../../common/counters/operation.ts';
import { layoutOf } from '../../../../common/counters/operations/table.ts';
import { decodeRows } from '../../../../common/counters/row-reader.ts';
import { encodeRows, RowWriter } from '../../../../common/counters/row-writer.ts';
import type { Rows } from '../../../../common/counters/rows.ts';
import { DEFAULT_KEYSPACE } from '../../../../common/model/keyspace.ts';
import type { Sender } from '../../../../common/session/sender.ts';
import { fakeServers } from '../../../support/client/fake-servers.ts';
import { operationsOf } from '../../../support/counters/fake-state.ts';
import { leaderRouter } from '../../../support/counters/leader-sender.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

const { serve, clientOf } = fakeServers({ exactlyOnce: false });

const ADD: Operation = { type: 'add', key: 'a', delta: 1n };
const DELETE: Operation = { type: 'delete', key: 'a' };
const GET: Operation = { type: 'get', key: 'a' };

const typesOf = (operations: readonly { readonly type: string }[]): string =>
  operations.map(({ type }) => type).join(' ');

beforeEach(() => {
  for (const type of ['delete', 'get'] as const) {
    jest.replaceProperty(layoutOf(type), 'since', NEWEST_FORMAT + 1);
  }
});

afterEach(() => {
  jest.restoreAllMocks();
});

it.each([
  ['writes, in order', [ADD, ADD, DELETE, DELETE, ADD], ['add add', 'delete delete', 'add']],
  ['reads', [GET, GET], ['get', 'get']],
])('the client sends new %s apart from other calls', async (_, operations, batches) => {
  const server = await serve();
  const client = clientOf([server]);
  await Promise.all(operations.map((operation) => client.execute(operation)));
  expect(server.batches.map((batch) => typesOf(operationsOf(batch)))).toEqual(batches);
});

describe('a member', () => {
  const ignore = (): void => undefined;
  const call = { deadline: 10_000, succeeded: ignore, failed: ignore };

  /** Returns the batches that the leader's service receives. */
  async function batchesOf(isUpgraded: boolean, send: (sender: Sender) => void) {
    const clock = new ManualClock();
    const received: Rows[] = [];
    const router = leaderRouter({ clock, isUpgraded: () => isUpgraded }, () => ({
      write: ({ batch, failed }) => {
        received.push(batch.rows);
        failed({ outcome: 'notProposed', code: 'invalid', reason: 'EINVAL', message: 'recorded' });
      },
    }));
    const sender = router.senderOf(DEFAULT_KEYSPACE);
    // The first write registers the session, during which nothing is merged.
    sender.enqueue({ ...call, path: 'write', rows: encodeRows([ADD]) });
    await clock.advance(50, 1);
    received.length = 0;
    send(sender);
    await clock.advance(50, 1);
    router.close();
    return received.map((rows) => typesOf(decodeRows(rows))).sort();
  }

  it.each([
    [false, ['add add', 'delete']],
    [true, ['add add delete']],
  ])('merges a new write only in an upgraded group: %s', async (isUpgraded, batches) => {
    const unary = (sender: Sender): void => {
      for (const operation of [ADD, ADD, DELETE])
        sender.write({ ...call, batch: { rows: encodeRows([operation]) }, mayMerge: true });
    };
    const queued = (sender: Sender): void => {
      for (const operation of [ADD, ADD, DELETE]) {
        // A connection reuses its writer, whose buffer keeps the earlier rows.
        const rows = new RowWriter();
        for (const earlier of [ADD, DELETE]) rows.write(earlier);
        rows.truncate(0);
        rows.write(operation);
        sender.enqueue({ ...call, path: 'write', rows });
      }
    };
    expect(await batchesOf(isUpgraded, unary)).toEqual(batches);
    expect(await batchesOf(isUpgraded, queued)).toEqual(batches);
  });
});
