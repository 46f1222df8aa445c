import type { ReservationInfo } from '../../../common/counters/reservations.ts';
import { describe } from '../clients/write-identity.ts';
import { heldAmounts, type Reservation } from '../model/keys-model.ts';
import type { Place } from '../model/place.ts';
import { check } from './violation.ts';

type Live = ReadonlyMap<string, Reservation>;

export type ListedReservation = ReservationInfo & { readonly id: Place };

/** The reservations that a state machine lists, with its group time and format version. */
export type Listed = {
  readonly timeMs: number;
  readonly format: number;
  readonly reservations: readonly ListedReservation[];
};

/**
 * Checks that a state machine has exactly the model's reservations, with their deadlines and amounts.
 * So none ends early, and none outlives its end, which would let it end again.
 */
export class LiveReservations {
  readonly #versions: { readonly from: number; readonly live: Live }[] = [];

  /** Records the model's reservations after the entry at `index`. */
  committed(index: number, live: Live): void {
    if (live !== this.#versions.at(-1)?.live) this.#versions.push({ from: index, live });
  }

  stateReached(index: number, { timeMs, reservations }: Listed): void {
    const live = this.#versions.findLast(({ from }) => from <= index)?.live ?? [];
    const expected = textOf(
      [...live].map(([id, { expiresAt, call, fence, usage }]) => ({
        id,
        ...(fence !== undefined && { fence }),
        ttlMs: expiresAt - timeMs,
        keepOnExpiry: call.keepOnExpiry,
        holds: heldAmounts({ expiresAt, call, usage }).map((amount, at) => ({
          name: `${call.holds[at]?.key}`,
          amount,
          ...(usage?.[at] !== undefined && usage[at] > 0n && { recorded: usage[at] }),
        })),
      })),
    );
    const found = textOf(reservations);
    check(
      found === expected,
      'reservations',
      () => `after ${index}, the reservations are [${found}]; the model has [${expected}]`,
    );
  }
}

function textOf(reservations: readonly ReservationInfo[]): string {
  return reservations
    .map(({ id, ttlMs, keepOnExpiry, holds, fence }) =>
      describe({ id, ttlMs, keepOnExpiry, holds, fence }),
    )
    .sort()
    .join();
}
