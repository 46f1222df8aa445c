import { expect, it } from '@jest/globals';
import { exhausted, TOO_MANY_OPERATIONS } from '../../../../common/counters/failure.ts';
import { encodeRows } from '../../../../common/counters/row-writer.ts';
import type { Call } from '../../../../common/counters/service.ts';
import { KEYSPACES_MAX } from '../../../../common/model/keyspace.ts';
import { MEMORY_FULL, REQUEST_TABLE_FULL } from '../../../../common/counters/results.ts';
import { REJECTIONS } from '../../../../common/counters/status-table.ts';
import { BATCH_FAILURES } from '../../../../server/atomic/service/failures.ts';
import { Identity } from '../../../../server/ports/access/identity.ts';
import { Calls, type FinishedCall } from '../../../../server/ports/calls/calls.ts';
import { outcomeOfFailure } from '../../../../server/ports/calls/outcome.ts';
import { reportRefusedLogin } from '../../../../server/ports/calls/refused-login.ts';
import { PermittedService } from '../../../../server/ports/grpc/counters/permitted-service.ts';
import { ReportedService } from '../../../../server/ports/grpc/counters/reported-service.ts';
import { CommandReport } from '../../../../server/ports/resp/command-report.ts';
import { requestOf } from '../../../../server/ports/resp/protocol/request-parser.ts';
import { systemClock } from '../../../../server/raft/index.ts';

const SHOP = { user: 'app', keyspace: 'shop', access: 'ReadWrite' } as const;

function watched(keyspace = 'shop') {
  const calls = new Calls();
  const seen: FinishedCall[] = [];
  const detach = calls.watch({
    keyspace,
    logins: 'own',
    beginCall: () => undefined,
    selects: () => true,
    receive: (call) => seen.push(call),
  });
  return {
    calls,
    seen,
    detach,
    report: new CommandReport({ calls, clock: systemClock }, SHOP, '::1'),
  };
}

it.each([
  ['MSET a 1 b 2', ['a', 'b']],
  ['EVAL source 2 a b argument', ['a', 'b']],
  ['EVAL source 999999999999 a', ['']],
  ['EVAL source -1 a', ['']],
  ['GET', ['']],
  ['GET \xff', [expect.stringContaining('?#sha256:')]],
  ['ATOMIC.UNLOCK token', ['']],
  ['AUTH password', ['']],
])('shows only the keys of %s', (command, keys) => {
  const { report, seen } = watched();
  report.add(requestOf(command.split(' ')), 3, '-NOPERM no\r\n');
  const call = { database: 3, outcome: 'permission', user: 'app', address: '::1' };
  expect(seen).toMatchObject(keys.map((key) => ({ ...call, key })));
});

it.each([
  ['ReadWrite', 'overload'],
  ['ReadOnly', 'permission'],
] as const)('shows the keys, but no token, of rejected rows of a %s user', (access, outcome) => {
  const { calls, report, seen } = watched();
  const busy = ({ failed }: Pick<Call<never>, 'failed'>) => {
    failed(TOO_MANY_OPERATIONS);
  };
  const service = {
    write: busy,
    read: busy,
    list: busy,
    lock: busy,
    registerSession: busy,
    closeSession: busy,
  };
  const rows = encodeRows([
    { type: 'get', key: -7n },
    { type: 'reserve', key: 'token', parts: 1n, ttlMs: 1 },
    { type: 'hold', key: 'quota', amount: 1n, max: 1n },
    { type: 'extend', key: 'token', ttlMs: 1 },
  ]);
  const permitted = new PermittedService(service, new Identity({ ...SHOP, access }));
  const ignore = () => undefined;
  new ReportedService(permitted, () => report).write({
    batch: { rows },
    deadline: 0,
    succeeded: ignore,
    failed: ignore,
  });
  expect(seen.map(({ operation, key }) => `${operation} ${key}`)).toEqual([
    'get -7',
    'reserve quota',
    'extend ',
  ]);
  expect(calls.endInterval().calls.errors).toEqual([{ kind: outcome, count: 3 }]);
});

it('counts every refused login, and offers each to the watchers', () => {
  const { calls, seen } = watched();
  const login = { named: SHOP, hasCredentials: true, operation: 'auth', address: '::1' };
  for (let at = 0; at < 500; at++) reportRefusedLogin(calls, login);
  expect(calls.endInterval().calls.errors).toEqual([{ kind: 'unauthenticated', count: 500 }]);
  expect(seen).toHaveLength(500);
});

it('is not watched from another keyspace, or after the watcher has left', () => {
  expect(watched('other').report.isWatched).toBe(false);
  const { report, detach } = watched();
  detach();
  expect(report.isWatched).toBe(false);
});

it('weights latencies by calls, and keeps totals across intervals', () => {
  const calls = new Calls();
  calls.of('shop').counts.time(0.9, 98);
  calls.of('shop').counts.time(450, 2);
  expect(calls.endInterval().calls.latency).toEqual({
    count: 100,
    p50Ms: 0.9,
    p99Ms: 450,
  });
  expect(calls.endInterval().calls.latency?.count).toBe(0);
  expect(calls.of('shop').totals().callsWithin(1)).toBe(98);
});

it('reports the latency of a lone call exactly', () => {
  const calls = new Calls();
  calls.of('shop').counts.time(101, 1);
  expect(calls.endInterval().calls.latency).toEqual({ count: 1, p50Ms: 101, p99Ms: 101 });
});

it('keeps watching a keyspace that does not exist yet', () => {
  const { calls } = watched('new');
  for (let at = 0; at < 3 * KEYSPACES_MAX; at++) calls.of(`absent-${at}`);
  expect(calls.of('new').watchers).toHaveLength(1);
});

it('bounds the keyspaces, and keeps those that exist', () => {
  const calls = new Calls((name) => name === 'shop');
  const shop = calls.of('shop');
  for (let at = 0; at < 3 * KEYSPACES_MAX; at++) calls.of(`absent-${at}`);
  expect(calls.list().length).toBeLessThanOrEqual(2 * KEYSPACES_MAX);
  expect(calls.of('shop')).toBe(shop);
});

it('tells full memory from a full disk by the cause, whatever the text is', () => {
  const disk = exhausted('ENOSPC', '');
  const failures = [BATCH_FAILURES.get(REQUEST_TABLE_FULL), REJECTIONS.get(MEMORY_FULL), disk];
  const kinds = failures.map(
    (one) => one && outcomeOfFailure({ ...one, message: 'request_id: a' }),
  );
  expect(kinds).toEqual(['memory_full', 'memory_full', 'unavailable']);
});
