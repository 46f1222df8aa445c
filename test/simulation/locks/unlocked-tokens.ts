import type { LockRequest } from '../../../common/counters/locks.ts';
import type { RecentStates, Span } from '../checkers/recent-states.ts';
import { check } from '../checkers/violation.ts';
import { describe } from '../clients/write-identity.ts';
import type { Reservation } from '../model/keys-model.ts';
import { placeIn, type Place } from '../model/place.ts';

/**
 * Checks what follows the unlocks of one keyspace. It compares what the callers know with the model of
 * the committed log, and reads neither the arrivals of requests nor the members' records.
 */
export class UnlockedTokens {
  readonly #states: RecentStates;
  /** For each token, the lock that it must never hold again. */
  readonly #givenUp = new Map<Place, Place>();
  /** How many copies of each token's unlock have reached the servers. */
  readonly #copies = new Map<string, number>();
  #reservations: ReadonlyMap<Place, Reservation> = new Map();

  constructor(states: RecentStates) {
    this.#states = states;
  }

  committed(reservations: ReadonlyMap<Place, Reservation>): void {
    this.#reservations = reservations;
    for (const id of reservations.keys()) this.#checkNotHeld(id);
  }

  received(token: string): void {
    this.#copies.set(token, (this.#copies.get(token) ?? 0) + 1);
  }

  /** Call it only if a member had begun to serve the request before its unlock was sent. */
  acknowledged({ database, token, name }: LockRequest): void {
    const id = placeIn(database, token);
    this.#givenUp.set(id, placeIn(database, name));
    this.#checkNotHeld(id);
  }

  /** Checks the denial of a lock without waiters, to a token whose unlock was acknowledged before. */
  reuseDenied(request: LockRequest, span: Span): void {
    // The leader cannot tell a late copy of an unlock from a new one.
    if (this.#copies.get(request.token) !== 1) return;
    const lock = placeIn(request.database, request.name);
    const grants = this.#states
      .during(span)
      .flatMap(({ reservations }) => [...reservations.values()]);
    check(
      grants.some((grant) => holds(grant, lock)),
      'token reuse',
      () => `${describe(request)} is denied, although it follows the unlock and its lock is free`,
    );
  }

  #checkNotHeld(id: Place): void {
    const lock = this.#givenUp.get(id);
    check(
      lock === undefined || !holds(this.#reservations.get(id), lock),
      'outdated requests',
      () => `${id} holds ${describe(lock)} after its unlock was acknowledged`,
    );
  }
}

function holds(grant: Reservation | undefined, lock: Place): boolean {
  return grant?.call.holds[0]?.place === lock;
}
