import { writeWord } from '../../../proto/counters/words.ts';
import type { AtomicState } from '../state/atomic-state.ts';
import type { FrozenTable } from '../state/key-table.ts';
import { WORD_BYTES, recordEnd } from '../state/record.ts';
import type { SessionImage } from '../state/session.ts';
import {
  StateVerifier,
  expectedState,
  type ExpectedState,
  type TableVerifier,
} from '../state/verifier.ts';
import type { TurnBudget } from '../turn-budget.ts';
import {
  END_BLOCK,
  KEYS_BLOCK,
  RECORDS_BLOCK_BYTES,
  REQUESTS_BLOCK,
  RESERVATIONS_BLOCK,
  SESSION_BLOCK,
  encodeBlock,
  encodeHeader,
  encodeSession,
} from './format.ts';

/** A point-in-time view of the state. Release it after writing the snapshot. */
export type FrozenState = {
  /** The encoded header block. */
  readonly header: Uint8Array;
  readonly expected: ExpectedState;
  readonly sessions: readonly SessionImage[];
  readonly counters: FrozenTable;
  readonly reservations: FrozenTable;
  readonly requests: FrozenTable;
  release(): void;
};

/** Captures the state for a snapshot. Later writes do not affect the result. */
export function freezeState(state: AtomicState): FrozenState {
  const header = encodeHeader({
    ...state.scalars(),
    counters: state.counters.size,
    counterBytes: state.counters.table.recordBytes,
    hash: state.hash(),
  });
  const counters = state.counters.table.freeze();
  const reservations = state.counters.reservationTable.freeze();
  const requests = state.requests.table.freeze();
  return {
    header,
    expected: expectedState(state),
    sessions: state.sessions.freeze(),
    counters,
    reservations,
    requests,
    release: () => {
      counters.release();
      reservations.release();
      requests.release();
    },
  };
}

/** Returns the approximate size of the snapshot file. Sessions are not counted. */
export function snapshotBytes({ counters, requests }: AtomicState): number {
  return (
    counters.table.recordBytes + counters.reservationTable.recordBytes + requests.table.recordBytes
  );
}

/**
 * Recomputes the hash of a frozen state from its data, without writing a snapshot. Returns early
 * once `isCancelled` returns true.
 *
 * @throws CorruptStateError
 */
export async function verifyState(
  frozen: FrozenState,
  budget: TurnBudget,
  isCancelled: () => boolean,
): Promise<void> {
  const steps = verificationSteps(frozen);
  while (!isCancelled() && steps.next().done !== true) if (budget.spent) await budget.pause();
}

function* verificationSteps(frozen: FrozenState): Generator<void, void> {
  const verifier = new StateVerifier(frozen.expected);
  for (const session of frozen.sessions) {
    verifier.sessions.count(session, 1);
    yield;
  }
  for (const table of ['counters', 'reservations', 'requests'] as const) {
    for (const chunk of frozen[table].chunks) {
      verifier[table].addChunk(chunk);
      yield;
    }
  }
  verifier.finish();
}

/**
 * Generates the blocks of a snapshot file, yielding to the event loop whenever the budget is spent.
 * Each part is verified in the turn in which it is encoded, so it cannot change in between.
 *
 * @throws CorruptStateError before the end block.
 */
export async function* snapshotBlocks(
  frozen: FrozenState,
  budget: TurnBudget,
): AsyncGenerator<Uint8Array> {
  const verifier = new StateVerifier(frozen.expected);
  yield frozen.header;
  for (const session of frozen.sessions) {
    verifier.sessions.count(session, 1);
    yield encodeBlock(SESSION_BLOCK, encodeSession(session));
    if (budget.spent) await budget.pause();
  }
  yield* recordBlocks(frozen.counters, verifier.counters, KEYS_BLOCK, budget);
  yield* recordBlocks(frozen.reservations, verifier.reservations, RESERVATIONS_BLOCK, budget);
  yield* recordBlocks(frozen.requests, verifier.requests, REQUESTS_BLOCK, budget);
  verifier.finish();
  yield encodeBlock(END_BLOCK, new Uint8Array(0));
}

async function* recordBlocks(
  table: FrozenTable,
  verifier: TableVerifier,
  type: number,
  budget: TurnBudget,
): AsyncGenerator<Uint8Array> {
  const blocks = new RecordBlocks(type);
  for (const chunk of table.chunks) {
    verifier.addChunk(chunk);
    for (const slot of chunk.sortedSlots()) blocks.add(chunk.words, chunk.recordAt(slot));
    yield* blocks.complete.splice(0);
    if (budget.spent) await budget.pause();
  }
  blocks.endBlock();
  yield* blocks.complete;
}

/** Packs records into blocks. The boundaries depend only on the sequence of records. */
class RecordBlocks {
  readonly complete: Uint8Array[] = [];
  readonly #type: number;
  #payload = new Uint8Array(0);
  #length = 0;

  constructor(type: number) {
    this.#type = type;
  }

  add(words: Int32Array, at: number): void {
    const end = recordEnd(words, at);
    const bytes = this.#length + (end - at) * WORD_BYTES;
    if (bytes > this.#payload.length) {
      const larger = new Uint8Array(2 * bytes);
      larger.set(this.#payload);
      this.#payload = larger;
    }
    for (let from = at; from < end; from++) {
      writeWord(this.#payload, this.#length, words[from] ?? 0);
      this.#length += WORD_BYTES;
    }
    if (this.#length >= RECORDS_BLOCK_BYTES) this.endBlock();
  }

  endBlock(): void {
    if (this.#length === 0) return;
    this.complete.push(encodeBlock(this.#type, this.#payload.subarray(0, this.#length)));
    this.#length = 0;
  }
}
