import type { CommandBatch } from './command-batch.ts';

/** A connection that no longer reads texts sends at most this many needless procedures. */
const SKIPS_MAX = 64;
/**
 * Larger batches are always tried as rows. If they have no texts, they must not become subject to a
 * procedure's limits on time, on the size of its writes, and on the replies that a resend can recover.
 */
const OPERATIONS_MAX = 256;
const BYTES_MAX = 8 * 1_024;

type Batch = Pick<CommandBatch, 'readsAndWrites' | 'operations' | 'bytes'>;

/**
 * Decides which batches of a connection start as procedures. A batch that reads a text and also
 * writes is undone if it is sent as rows, which wastes a commit. A procedure's output does not say
 * whether rows would have sufficed, so the connection tries rows again with exponential backoff.
 */
export class RowsBackoff {
  /** The number of batches that skip the attempt after the next batch that is undone. */
  #nextSkips = 1;
  #skipsLeft = 0;

  /** Returns whether a batch should start as a procedure, and counts it if so. */
  skip(batch: Batch): boolean {
    if (this.#skipsLeft === 0 || !isEligible(batch)) return false;
    this.#skipsLeft--;
    return true;
  }

  /** Records that a batch was sent as rows, and must be repeated as a procedure. */
  failed(batch: Batch): void {
    if (!isEligible(batch)) return;
    this.#skipsLeft = this.#nextSkips;
    this.#nextSkips = Math.min(2 * this.#nextSkips, SKIPS_MAX);
  }

  /** Records that rows have sufficed. Other callers on the connection may still read texts. */
  succeeded(batch: Batch): void {
    if (isEligible(batch)) this.#nextSkips = Math.ceil(this.#nextSkips / 2);
  }
}

function isEligible(batch: Batch): boolean {
  return batch.readsAndWrites && fitsProcedure(batch);
}

/** Whether a batch is small enough to become a procedure although rows may suffice. */
export function fitsProcedure(batch: Batch): boolean {
  return batch.operations <= OPERATIONS_MAX && batch.bytes <= BYTES_MAX;
}
