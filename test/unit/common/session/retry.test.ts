import { describe, expect, it } from '@jest/globals';
import { exhausted, invalid, type Failure } from '../../../../common/counters/failure.ts';
import {
  RESEND_BACKOFF,
  decide,
  type Decision,
  type FailedAttempt,
} from '../../../../common/session/retry.ts';
import { backoffMs } from '../../../../common/scheduling/backoff.ts';

const NUMBERED: FailedAttempt = {
  isRepeatable: true,
  isNumbered: true,
  mayBeApplied: false,
  hasRequestId: false,
  isPatient: true,
};
const PLAIN = { ...NUMBERED, isRepeatable: false, isNumbered: false };
const AT_MEMBER = { ...NUMBERED, isPatient: false };

function precondition(reason: Failure['reason']): Failure {
  return { outcome: 'notProposed', code: 'precondition', reason, message: '' };
}
const UNKNOWN: Failure = { outcome: 'unknown', code: 'unknown', reason: 'EPERM', message: '' };
const EXPIRED = precondition('SESSION_EXPIRED');
const FULL = exhausted('ENOSPC', '');

describe('decide', () => {
  it.each<[string, FailedAttempt, Failure, Decision]>([
    ['a redirect of any write', PLAIN, precondition('EPERM'), 'retry'],
    ['a busy server', PLAIN, exhausted('EBUSY', ''), 'retry'],
    ['an unknown outcome of a numbered write', NUMBERED, UNKNOWN, 'retry'],
    ['an unknown outcome of a plain write', PLAIN, UNKNOWN, 'fail'],
    ['an invalid request', NUMBERED, invalid(''), 'fail'],
    ['a denied call', NUMBERED, { ...invalid(''), code: 'denied' }, 'fail'],
    ['lost history', NUMBERED, { ...precondition('HISTORY_LOST'), code: 'dataLoss' }, 'fail'],
    ['a pending upgrade', NUMBERED, precondition('UPGRADE_PENDING'), 'fail'],
    ['a full window', NUMBERED, precondition('WINDOW_EXCEEDED'), 'fail'],
    ['an expired session', NUMBERED, EXPIRED, 'renumber'],
    ['an expired session after a doubt', { ...NUMBERED, mayBeApplied: true }, EXPIRED, 'fail'],
    ["the caller's expired session", { ...NUMBERED, isNumbered: false }, EXPIRED, 'fail'],
    [
      "a member's expired session",
      { ...NUMBERED, isNumbered: false },
      { ...UNKNOWN, reason: 'SESSION_EXPIRED' },
      'retry',
    ],
    ['a full disk at a client', NUMBERED, FULL, 'retry'],
    ['a full disk at a member', AT_MEMBER, FULL, 'fail'],
    ['a full request table', { ...NUMBERED, hasRequestId: true }, FULL, 'fail'],
    ['a read-only group at a client', NUMBERED, precondition('EREADONLY'), 'retry'],
    ['a read-only group at a member', AT_MEMBER, precondition('EREADONLY'), 'fail'],
    ['a server of another lineage', NUMBERED, precondition('ESTALE'), 'retry'],
  ])('handles %s', (_name, attempt, failure, decision) => {
    expect(decide(attempt, failure)).toBe(decision);
  });
});

describe('RESEND_BACKOFF', () => {
  it('doubles up to 100 ms, and half of it is jitter', () => {
    expect([1, 2, 3, 10, 10_000].map((failures) => backoffMs(RESEND_BACKOFF, failures, 1))).toEqual(
      [4, 8, 16, 100, 100],
    );
    expect(backoffMs(RESEND_BACKOFF, 10, 0)).toBe(50);
  });
});
