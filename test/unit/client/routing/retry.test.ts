import { describe, expect, it } from '@jest/globals';
import { status } from '@grpc/grpc-js';
import {
  backoffMs,
  decide,
  FAILURES_MAX,
  SESSION_EXPIRED,
  type Attempt,
  type Decision,
  type Failure,
} from '../../../../client/routing/retry.ts';

const read: Attempt = { operation: 'read', failures: 1, maybeDone: false };
const write: Attempt = { ...read, operation: 'write' };
const numbered: Attempt = { ...read, operation: 'numberedWrite' };

const redirect: Failure = {
  outcome: 'notProposed',
  status: status.FAILED_PRECONDITION,
  message: 'not the leader',
  reason: 'EPERM',
  leader: '127.0.0.1:8301:0:0',
};
const noLeader: Failure = { ...redirect, leader: undefined, status: status.UNAVAILABLE };
const busy: Failure = { ...noLeader, status: status.RESOURCE_EXHAUSTED, reason: 'EBUSY' };
const lost: Failure = { ...noLeader, outcome: 'unknown', status: status.UNKNOWN };
const broken: Failure = { ...lost, status: status.UNAVAILABLE, connectionLost: true };
const deadline: Failure = { ...lost, status: status.DEADLINE_EXCEEDED };
const cancelled: Failure = { ...lost, status: status.CANCELLED };
const denied: Failure = { ...noLeader, status: status.PERMISSION_DENIED };
const expired: Failure = { ...noLeader, reason: SESSION_EXPIRED };

const retryAt = (at: string, more: object = {}) => ({ type: 'retry', at, ...more });
const giveUp = (code: string, outcome: string) => ({ type: 'giveUp', code, outcome });

const TABLE: [string, Attempt, Failure, object][] = [
  ['follows a redirect immediately', write, redirect, retryAt('namedLeader', { afterMs: 0 })],
  [
    'backs off after many redirects in a row',
    { ...write, failures: 5 },
    redirect,
    retryAt('namedLeader', { afterMs: 48 }),
  ],
  ['starts leader discovery when no leader is named', write, noLeader, retryAt('anyLeader')],
  ['retries on the same server when it is busy', write, busy, retryAt('sameServer')],
  [
    'does not retry a write with an unknown outcome',
    write,
    lost,
    giveUp('lostLeadership', 'unknown'),
  ],
  ['does not retry a write on a broken stream', write, broken, giveUp('connectionLost', 'unknown')],
  [
    'does not retry a write past its deadline',
    write,
    deadline,
    giveUp('lostLeadership', 'unknown'),
  ],
  ['does not retry a cancelled write', write, cancelled, giveUp('lostLeadership', 'unknown')],
  [
    'does not retry a write with an unknown outcome even if a leader is named',
    write,
    { ...lost, leader: 'x:1' },
    giveUp('lostLeadership', 'unknown'),
  ],
  ['retries a read with an unknown outcome', read, lost, retryAt('anyLeader')],
  [
    'retries a read on a broken stream immediately',
    read,
    broken,
    retryAt('anyLeader', { afterMs: 0 }),
  ],
  [
    'retries a numbered write with an unknown outcome',
    numbered,
    lost,
    retryAt('anyLeader', { newSession: false }),
  ],
  [
    'retries a numbered write on a broken stream',
    numbered,
    broken,
    retryAt('anyLeader', { newSession: false }),
  ],
  ['does not retry a denied write', write, denied, giveUp('rejected', 'notProposed')],
  [
    'reports a denied read as notProposed',
    read,
    { ...denied, outcome: 'unknown' },
    giveUp('rejected', 'notProposed'),
  ],
  [
    'keeps the outcome unknown when the retry of an ambiguous write is denied',
    { ...numbered, maybeDone: true },
    denied,
    giveUp('rejected', 'unknown'),
  ],
  [
    'renews an expired session',
    numbered,
    expired,
    retryAt('sameServer', { newSession: true, afterMs: 0 }),
  ],
  [
    'fails when the session expires after an ambiguous attempt',
    { ...numbered, maybeDone: true },
    expired,
    giveUp('sessionExpired', 'unknown'),
  ],
  [
    'limits the number of retries',
    { ...read, failures: FAILURES_MAX },
    noLeader,
    giveUp('timeout', 'notProposed'),
  ],
];

describe('decide', () => {
  it.each(TABLE)('%s', (_, attempt, failure, expected) => {
    expect(decide(attempt, failure, 0.5)).toMatchObject(expected);
  });

  it('never retries an unnumbered write with an unknown outcome, for any status', () => {
    const statuses = Object.values(status).filter((value) => typeof value === 'number');
    const decisions: Decision[] = statuses.flatMap((code) =>
      [false, true].map((connectionLost) =>
        decide(write, { ...lost, status: code, connectionLost }, 0.5),
      ),
    );
    expect(decisions.map(({ type }) => type)).not.toContain('retry');
    expect(decisions).toHaveLength(2 * statuses.length);
  });
});

describe('backoffMs', () => {
  it('grows exponentially up to a limit, with jitter over half of its range', () => {
    expect([1, 2, 3].map((failures) => backoffMs(failures, 0))).toEqual([2, 4, 8]);
    expect([1, 2, 3].map((failures) => backoffMs(failures, 1))).toEqual([4, 8, 16]);
    expect(backoffMs(1_000_000, 1)).toBe(100);
  });
});
