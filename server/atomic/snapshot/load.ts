import { AtomicState } from '../state/atomic-state.ts';
import { KeyedHashing } from '../state/hashing.ts';
import { KeyTable } from '../state/key-table.ts';
import { WORD_BYTES } from '../state/record.ts';
import type { TurnBudget } from '../turn-budget.ts';
import type { SnapshotHeader } from './format.ts';
import { parseBraftText, parseSnapshot, type FileChunks } from './parse.ts';

// These cap the preallocation, so that a corrupt header cannot exhaust memory.
const CAPACITY_HINT_MAX = 1 << 24;
const WORDS_HINT_MAX = 1 << 27;

/**
 * Reads a snapshot file in this server's format.
 *
 * @throws SnapshotFormatError if the file is corrupt or incomplete.
 */
export async function loadSnapshot(chunks: FileChunks, budget: TurnBudget): Promise<AtomicState> {
  const loaded = await parseSnapshot(chunks, budget, (header) => {
    const state = emptyState(header);
    return {
      state,
      counters: state.counters.table,
      reservations: state.counters.reservationTable,
      requests: state.requests.table,
      sessions: state.sessions,
      hash: () => state.hash(),
    };
  });
  return loaded.state;
}

/**
 * Reads the text format of braft's example: one line `<id> <value>` per counter.
 *
 * @throws SnapshotFormatError on an invalid line.
 */
export async function loadBraftText(chunks: FileChunks, budget: TurnBudget): Promise<AtomicState> {
  const state = new AtomicState();
  await parseBraftText(chunks, budget, (id, value) => {
    state.counters.set(id, value);
  });
  return state;
}

function emptyState(header: SnapshotHeader): AtomicState {
  const capacity = Math.min(header.counters, CAPACITY_HINT_MAX);
  const { seed, settings, timeMs, counterBytes } = header;
  const state = new AtomicState();
  // Chunks of the final size need no rebuilding, which would leave garbage of that size behind.
  const words = Math.min(counterBytes / WORD_BYTES, WORDS_HINT_MAX);
  const recordWords = capacity === 0 ? 0 : words / capacity;
  state.setSeed(seed, new KeyTable(new KeyedHashing(seed), capacity, recordWords));
  if (settings !== undefined) state.setSettings(settings);
  state.advanceTime(timeMs);
  return state;
}
