import type { AtomicState } from '../state/atomic-state.ts';
import type { CounterChunk } from '../state/counter-chunk.ts';
import type { FrozenCounters } from '../state/counter-map.ts';
import {
  BLOCK_HEADER_BYTES,
  COUNTERS_BLOCK,
  COUNTERS_PER_BLOCK,
  COUNTER_BYTES,
  END_BLOCK,
  encodeBlock,
  encodeHeader,
  encodeSession,
  sealBlock,
} from './format.ts';
import type { Session } from '../state/sessions.ts';
import type { TurnBudget } from '../turn-budget.ts';

/** A point-in-time view of the state. Release `counters` after writing the snapshot. */
export type FrozenState = {
  readonly counters: FrozenCounters;
  /** The encoded header block. */
  readonly header: Uint8Array;
  readonly sessions: readonly Session[];
};

/** Captures the state for a snapshot. Later writes do not affect the result. */
export function freezeState(state: AtomicState): FrozenState {
  const { counters, sessions } = state;
  const header = encodeHeader({
    counters: counters.size,
    sessions: sessions.size,
    limits: sessions.limits,
    hash: state.hash(),
  });
  return { counters: counters.freeze(), header, sessions: sessions.freeze() };
}

/**
 * Generates the blocks of a snapshot file, yielding to the event loop whenever the budget is spent.
 */
export async function* snapshotBlocks(
  frozen: FrozenState,
  budget: TurnBudget,
): AsyncGenerator<Uint8Array> {
  yield frozen.header;
  for (const session of frozen.sessions) {
    yield encodeSession(session);
    if (budget.spent) await budget.pause();
  }
  let left = frozen.counters.size;
  let block = newCountersBlock(left);
  let filled = BLOCK_HEADER_BYTES;
  for (const chunk of frozen.counters.chunks) {
    for (let slots = chunk.sortedSlots(); slots.length > 0;) {
      const fitting = slots.subarray(0, (block.length - filled) / COUNTER_BYTES);
      writeCounters(new DataView(block.buffer, filled), chunk, fitting);
      slots = slots.subarray(fitting.length);
      filled += fitting.length * COUNTER_BYTES;
      left -= fitting.length;
      if (filled < block.length) continue;
      sealBlock(block, COUNTERS_BLOCK);
      yield block;
      block = newCountersBlock(left);
      filled = BLOCK_HEADER_BYTES;
    }
    if (budget.spent) await budget.pause();
  }
  yield encodeBlock(END_BLOCK, new Uint8Array(0));
}

function newCountersBlock(left: number): Uint8Array {
  return new Uint8Array(BLOCK_HEADER_BYTES + Math.min(left, COUNTERS_PER_BLOCK) * COUNTER_BYTES);
}

function writeCounters(target: DataView, { words }: CounterChunk, slots: Int32Array): void {
  for (let at = 0; at < slots.length; at++) {
    const first = (slots[at] ?? 0) * 4;
    for (let word = 0; word < 4; word++) {
      target.setInt32(at * COUNTER_BYTES + word * 4, words[first + word] ?? 0, true);
    }
  }
}
