import type { LockRequest } from '../../../common/counters/locks.ts';
import type { RecentStates, Span } from '../checkers/recent-states.ts';
import { check } from '../checkers/violation.ts';
import { describe } from '../clients/write-identity.ts';
import { placeIn } from '../model/place.ts';

/** What a caller knows about its grant. The times are those of the simulation. */
export type Grant = {
  readonly request: LockRequest;
  readonly fence: bigint;
  /** The start of the token's first call. */
  readonly requestedAtMs: number;
  readonly returnedAtMs: number;
  /** The caller raises this after a renewal, and lowers it before a release. */
  heldUntilMs: number;
};

/** Checks the locks of one keyspace as their callers see them. */
export class LockHolders {
  readonly #states: RecentStates;
  readonly #grants: Grant[] = [];

  constructor(states: RecentStates) {
    this.#states = states;
  }

  /** Checks a response that has granted a lock, or has confirmed a grant. */
  granted(grant: Grant, span: Span): void {
    const { request, fence, returnedAtMs } = grant;
    for (const earlier of this.#grants) checkFences(earlier, grant);
    this.#grants.push(grant);
    this.#checkExclusion(request, returnedAtMs);
    const id = placeIn(request.database, request.token);
    check(
      this.#states.during(span).some(({ reservations }) => reservations.get(id)?.fence === fence),
      'linearizability',
      () => `no state between ${span.calledAfter} and ${span.returnedAt} has ${describe(grant)}`,
    );
  }

  /** Checks a response which says that a token does not hold its lock. */
  denied({ token }: LockRequest, nowMs: number): void {
    const held = this.#heldAt(nowMs).find(({ request }) => request.token === token);
    check(held === undefined, 'lock renewal', () => `${describe(held)} is lost at ${nowMs}`);
  }

  /** Each holder must have had room beside those with lower numbers, and an exclusive one is alone. */
  #checkExclusion({ name, database }: LockRequest, nowMs: number): void {
    const held = this.#heldAt(nowMs)
      .filter(({ request }) => request.name === name && request.database === database)
      .sort((first, second) => Number(first.fence - second.fence));
    const holders = [...new Set(held.map(({ request }) => request))];
    check(
      holders.every(({ permits }, at) => (permits === 1 ? holders.length === 1 : at < permits)),
      'lock exclusion',
      () => `at ${nowMs}, the holders are ${describe(held)}`,
    );
  }

  #heldAt(nowMs: number): Grant[] {
    return this.#grants.filter(({ heldUntilMs }) => heldUntilMs > nowMs);
  }
}

function checkFences(earlier: Grant, later: Grant): void {
  const text = (): string => `${describe(later)} follows ${describe(earlier)}`;
  if (earlier.request.token === later.request.token) {
    const isHeld = earlier.heldUntilMs > later.returnedAtMs;
    check(
      isHeld ? later.fence === earlier.fence : later.fence >= earlier.fence,
      'lock renewal',
      text,
    );
    return;
  }
  const isConcurrent = earlier.returnedAtMs >= later.requestedAtMs;
  check(
    isConcurrent ? later.fence !== earlier.fence : later.fence > earlier.fence,
    'fencing',
    text,
  );
}
