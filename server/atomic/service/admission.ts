import { sectionBytes, type WriteColumns } from '../state/command.ts';
import { FIELD_BYTES } from '../../../proto/counters/rows.ts';
import type { Counters } from '../state/counters.ts';
import { exhausted, invalid, type Failure } from '../grpc/failure.ts';

/** Limits of one group's service. */
export type ServiceLimits = {
  /** Bytes of operations in one client message. */
  readonly messageBytesMax: number;
  /** Operations in one client batch. */
  readonly batchOperationsMax: number;
  /** Operations in one log entry. A larger batch is not split; it gets an entry of its own. */
  readonly entryOperationsMax: number;
  /** Operations admitted and not yet completed. */
  readonly inFlightOperationsMax: number;
  /** Bytes of writes admitted and not yet completed. */
  readonly inFlightBytesMax: number;
  /** Counters in the map. */
  readonly mapEntriesMax: number;
};

export const DEFAULT_SERVICE_LIMITS: ServiceLimits = {
  messageBytesMax: 4 * (1 << 20),
  batchOperationsMax: 65_536,
  entryOperationsMax: 8_192,
  // A higher limit would only add queueing delay and memory use.
  inFlightOperationsMax: 100_000,
  inFlightBytesMax: 64 * (1 << 20),
  mapEntriesMax: 16_777_216,
};

/** Admission control: counts in-flight operations and rejects requests that exceed a limit. */
export class Admission {
  readonly #limits: ServiceLimits;
  readonly #counters: () => Counters;
  readonly #released: (operations: number) => void;
  #operations = 0;
  #bytes = 0;
  #writes = 0;

  /**
   * @param counters - returns the current map, which loading a snapshot replaces.
   * @param released - called with the number of operations that are no longer in flight.
   */
  constructor(
    limits: ServiceLimits,
    counters: () => Counters,
    released: (operations: number) => void,
  ) {
    this.#limits = limits;
    this.#counters = counters;
    this.#released = released;
  }

  get operationsInFlight(): number {
    return this.#operations;
  }

  /** Returns a failure if a message of this size is too large. */
  checkMessage(bytes: number): Failure | undefined {
    const { messageBytesMax } = this.#limits;
    if (bytes <= messageBytesMax) return undefined;
    const text = `the message has ${bytes} bytes of operations, but the limit is ${messageBytesMax}`;
    return invalid(`${text}: send smaller batches or raise message_bytes_max at the servers`);
  }

  /** Admits a batch of writes, or returns why it must not be proposed. */
  admitWrite(columns: WriteColumns): Failure | undefined {
    const operations = columns.kinds.length;
    const rejection =
      checkWrite(columns) ??
      this.#checkCapacity(operations, writeBytes(columns)) ??
      this.#checkSize(columns);
    if (rejection !== undefined) return rejection;
    this.#operations += operations;
    this.#writes += operations;
    this.#bytes += writeBytes(columns);
    return undefined;
  }

  /** Releases the capacity of a write that has completed or failed. */
  releaseWrite(columns: WriteColumns): void {
    this.#writes -= columns.kinds.length;
    this.#bytes -= writeBytes(columns);
    this.#release(columns.kinds.length);
  }

  /** Admits a session registration, or returns why it is rejected. */
  admitRegistration(): Failure | undefined {
    const rejection = this.#checkCapacity(1, 0);
    if (rejection === undefined) this.#operations += 1;
    return rejection;
  }

  /** Releases the capacity of a registration that has completed or failed. */
  releaseRegistration(): void {
    this.#release(1);
  }

  /** Admits a batch of reads, or returns why it is rejected. */
  admitRead(operations: number): Failure | undefined {
    const rejection = this.#checkCapacity(operations, 0);
    if (rejection !== undefined) return rejection;
    this.#operations += operations;
    return undefined;
  }

  releaseRead(operations: number): void {
    this.#release(operations);
  }

  #release(operations: number): void {
    this.#operations -= operations;
    this.#released(operations);
  }

  #checkCapacity(operations: number, bytes: number): Failure | undefined {
    const { batchOperationsMax, inFlightOperationsMax, inFlightBytesMax } = this.#limits;
    if (operations === 0) return invalid('operations: the batch is empty');
    if (operations > batchOperationsMax) {
      return invalid(
        `the batch has ${operations} operations, but the limit is ${batchOperationsMax}`,
      );
    }
    if (this.#operations + operations > inFlightOperationsMax) {
      return exhausted('EBUSY', 'too many operations are in flight; try again later');
    }
    if (this.#bytes + bytes > inFlightBytesMax) {
      return exhausted('EBUSY', 'too many bytes are in flight; try again later');
    }
    return undefined;
  }

  /**
   * Rejects a batch that could grow the map beyond its limit, assuming that every in-flight write
   * creates a counter. IDs are looked up only near the limit; writes to existing IDs always pass.
   */
  #checkSize({ ids, kinds }: WriteColumns): Failure | undefined {
    const { mapEntriesMax } = this.#limits;
    const counters = this.#counters();
    const freeEntries = mapEntriesMax - counters.size - this.#writes;
    if (kinds.length <= freeEntries) return undefined;
    const view = new DataView(ids.buffer, ids.byteOffset, ids.byteLength);
    let absent = 0;
    for (let at = 0; at < ids.length; at += FIELD_BYTES) {
      if (counters.get(view.getBigInt64(at, true)) === undefined) absent++;
    }
    if (absent === 0 || absent <= freeEntries) return undefined;
    return exhausted('ENOSPC', `the map is full: the limit is ${mapEntriesMax} counters`);
  }
}

function writeBytes({ kinds, writeId }: WriteColumns): number {
  return sectionBytes(kinds.length, writeId);
}

function checkWrite(columns: WriteColumns): Failure | undefined {
  const { kinds, writeId } = columns;
  if (writeId === undefined) return undefined;
  const { sessionId, sequence, lowestPending } = writeId;
  const lastSequence = sequence + kinds.length;
  if (![sessionId, lastSequence, lowestPending].every(Number.isSafeInteger) || sequence < 1) {
    return invalid('write_id: sequence numbers must be at least 1 and below 2^53');
  }
  if (lowestPending > sequence) return invalid('write_id: lowest_pending is greater than sequence');
  return undefined;
}
