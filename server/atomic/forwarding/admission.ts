import { fitsShare, type Use } from '../../../common/scheduling/fair-share.ts';
import type { Caller } from '../../../common/session/batch.ts';
import type { Sender } from '../../../common/session/sender.ts';

/** The keyspaces share `operationsMax` and `bytesMax` as `fitsShare` defines. */
export type AdmissionLimits = {
  /** Operations that the senders have sent or hold. */
  readonly operationsMax: number;
  /** Limits the sum of `Sender.bytes`, and separately the operations that wait to be merged. */
  readonly bytesMax: number;
};

/** The memory of an operation that waits to be merged. */
const FORMING_OPERATION_BYTES = 256;
/** A Redis connection has one call at a time, so the limit on connections bounds the small ones. */
const SMALL_CALL_OPERATIONS = 32;

/** Divides a member's capacity for calls among the senders of its keyspaces. */
export class Admission {
  readonly #limits: AdmissionLimits;
  readonly #active: Iterable<{ readonly sender: Sender }>;

  /** @param active - a live view of the keyspaces that may have calls. */
  constructor(limits: AdmissionLimits, active: Iterable<{ readonly sender: Sender }>) {
    this.#limits = limits;
    this.#active = active;
  }

  /** Returns whether a new call with this many operations and bytes fits the share of `sender`. */
  fits(sender: Sender, { path }: Caller, operations: number, bytes: number): boolean {
    const { operationsMax, bytesMax } = this.#limits;
    if (path !== undefined) {
      if (operations <= SMALL_CALL_OPERATIONS) return true;
      return fitsShare(this.#useOf(sender, formingBytes), 0, bytesMax);
    }
    const started = this.#useOf(sender, startedOperations);
    // A batch that can never fit goes to the service, whose error states the limit.
    if (started.total === 0) return true;
    return (
      fitsShare(started, operations, operationsMax) &&
      fitsShare(this.#useOf(sender, callBytes), bytes, bytesMax)
    );
  }

  #useOf(own: Sender, measure: (sender: Sender) => number): Use {
    let total = 0;
    let others = 0;
    for (const { sender } of this.#active) {
      const used = measure(sender);
      total += used;
      if (sender !== own && used > 0) others++;
    }
    return { own: measure(own), total, others };
  }
}

/** Returns the operations that a sender has sent or holds. */
export function startedOperations({ operations }: Sender): number {
  return operations.held + operations.sent;
}

function callBytes({ bytes }: Sender): number {
  return bytes;
}

function formingBytes({ operations }: Sender): number {
  return operations.forming * FORMING_OPERATION_BYTES;
}
