import { encodeRows } from '../../common/counters/row-writer.ts';
import { OlderFormatError } from '../../common/files/older-format.ts';
import { AtomicState } from '../../server/atomic/state/atomic-state.ts';
import {
  BLOCK_HEADER_BYTES,
  HEADER_BLOCK,
  encodeBlock,
  SnapshotFormatError,
} from '../../server/atomic/snapshot/format.ts';
import { loadBraftText, loadSnapshot } from '../../server/atomic/snapshot/load.ts';
import { freezeState, snapshotBlocks } from '../../server/atomic/snapshot/save.ts';
import { TurnBudget } from '../../server/atomic/turn-budget.ts';
import { systemClock } from '../../server/raft/clock/clock.ts';
import type { Decoder } from './decoder.ts';
import { sampleState } from './sample-operations.ts';
import { mutated } from './random-bytes.ts';
import { openDefault, inDefault } from '../support/counters/default-keyspace.ts';
import { withoutPauses } from '../support/counters/without-pauses.ts';

const TEXT = '1 12\n2 21\n-9223372036854775808 9223372036854775807\n';

/** Returns decoders for the counters file of a snapshot, in our format and in braft's. */
export async function snapshotDecoders(): Promise<readonly Decoder[]> {
  return [
    ...(await decodersOf('snapshots without settings', usedState())),
    ...(await decodersOf('counter snapshots', sampleState())),
    {
      name: "snapshots of braft's example",
      inputs: mutated([Buffer.from(TEXT)]),
      decode: (bytes) => loadBraftText(only(bytes), budget()),
      rejection: SnapshotFormatError,
    },
  ];
}

async function decodersOf(name: string, state: AtomicState): Promise<readonly Decoder[]> {
  const blocks: Uint8Array[] = [];
  for await (const block of snapshotBlocks(freezeState(state), budget()))
    blocks.push(block.slice());
  const [header = new Uint8Array(0), ...rest] = blocks;
  return [
    {
      name,
      inputs: mutated([Buffer.concat(blocks)]),
      decode: (bytes) => load(bytes),
      rejection: SnapshotFormatError,
    },
    {
      name: `${name} with valid checksums`,
      inputs: mutated(blocks.map(unsealed)),
      decode: (bytes) => {
        const block = encodeBlock(bytes[0] ?? 0, bytes.subarray(1));
        const start = bytes[0] === HEADER_BLOCK ? [block] : [header, block];
        return load(Buffer.concat([...start, ...rest]));
      },
      rejection: SnapshotFormatError,
    },
  ];
}

/** A mutated header can also name an older format, whose refusal counts as a rejection. */
async function load(bytes: Uint8Array): Promise<void> {
  await loadSnapshot(only(bytes), budget()).catch((error: unknown) => {
    throw error instanceof OlderFormatError ? new SnapshotFormatError(error.message) : error;
  });
}

function usedState(): AtomicState {
  const state = new AtomicState();
  for (let id = 1n; id <= 9n; id++) openDefault(state).counters.set(id, -id);
  openDefault(state).sessions.register({ sessionId: 5, isMember: false, sessionsMax: 4 }, 5);
  const rows = encodeRows([
    { type: 'get', key: 1n },
    { type: 'get', key: 10n },
  ]);
  withoutPauses(
    state.applyWrites(
      inDefault([{ rows, writeId: { sessionId: 5, sequence: 1, lowestPending: 1 } }]),
      6,
      undefined,
    ),
  );
  return state;
}

/** Returns the block's type and payload, which are the bytes that the checksum covers. */
function unsealed(block: Uint8Array): Uint8Array {
  return Buffer.concat([block.subarray(0, 1), block.subarray(BLOCK_HEADER_BYTES)]);
}

const budget = (): TurnBudget => new TurnBudget(systemClock);

// oxlint-disable-next-line typescript/require-await -- a file arrives in chunks
async function* only(chunk: Uint8Array): AsyncGenerator<Uint8Array> {
  yield chunk;
}
