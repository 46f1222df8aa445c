import { describe, expect, it } from '@jest/globals';
import { createReadStream } from 'node:fs';
import { readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { NEWEST_FORMAT } from '../../common/counters/format.ts';
import { validateSnapshotStreams } from '../../server/atomic/snapshot/files.ts';
import {
  TABLE_BLOCKS,
  SESSION_BLOCK,
  SnapshotFormatError,
  decodeBlock,
  encodeBlock,
} from '../../server/atomic/snapshot/format.ts';
import { AtomicStateMachine } from '../../server/atomic/state-machine.ts';
import { encodeWrites } from '../../server/atomic/state/command.ts';
import { writes } from '../support/counters/atomic-writes.ts';
import { SnapshotFolder } from '../support/counters/snapshot-folder.ts';
import { StateLog, increment } from '../support/counters/state-log.ts';
import { inDefault } from '../support/counters/default-keyspace.ts';

type Block = { readonly type: number; readonly payload: Uint8Array };

function unconfigured(): StateLog {
  const log = new StateLog();
  const sessionId = log.register();
  const batch = writes([
    ['exchange', 1n, 5n],
    ['exchange', 2n, 6n],
  ]);
  log.apply(
    encodeWrites(
      0,
      inDefault([{ ...batch, writeId: { sessionId, sequence: 1, lowestPending: 1 } }]),
    ),
  );
  return log;
}

function configured(): StateLog {
  const log = unconfigured().configure();
  log.write([increment('a', 500), increment('longer name')], { requestId: 'request' });
  return log;
}

async function blocksOf(log: StateLog): Promise<Block[]> {
  const blocks: Block[] = [];
  let rest: Uint8Array = await log.snapshot();
  for (let block = decodeBlock(rest); block !== undefined; block = decodeBlock(rest)) {
    blocks.push(block);
    rest = rest.subarray(block.length);
  }
  return blocks;
}

/** Writes the blocks with correct checksums, so that only their content can be invalid. */
function write(folder: SnapshotFolder, blocks: readonly Block[]): Promise<void> {
  const bytes = Buffer.concat(blocks.map(({ type, payload }) => encodeBlock(type, payload)));
  return writeFile(join(folder.path, 'counters.bin'), bytes);
}

async function validateSnapshotFolder(path: string): Promise<void> {
  await validateSnapshotStreams(await readdir(path), (name) => createReadStream(join(path, name)));
}

async function isAccepted(attempt: Promise<void>): Promise<boolean> {
  try {
    await attempt;
    return true;
  } catch (error) {
    if (error instanceof SnapshotFormatError) return false;
    throw error;
  }
}

describe('snapshot validation', () => {
  it.each([
    ['without settings', unconfigured],
    ['with settings', configured],
  ])('agrees with loading on every changed byte of a state %s', async (_, create) => {
    await using folder = await SnapshotFolder.create();
    const blocks = await blocksOf(create());
    await write(folder, blocks);
    await validateSnapshotFolder(folder.path);
    const reader = await folder.reader();
    // A changed number of counters in the header would only make the loader allocate a lot.
    for (const { payload } of blocks.slice(1)) {
      for (const [at, byte] of payload.entries()) {
        payload[at] = byte ^ 1;
        await write(folder, blocks);
        payload[at] = byte;
        const machine = new AtomicStateMachine();
        const isValid = await isAccepted(machine.validateSnapshot(reader));
        const isLoaded = await isAccepted(machine.onSnapshotLoad(reader));
        expect({ at, isValid }).toEqual({ at, isValid: isLoaded });
      }
    }
  });

  it.each([
    ['keys', TABLE_BLOCKS.counters],
    ['sessions', SESSION_BLOCK],
  ])('rejects duplicated %s', async (_, duplicated) => {
    await using folder = await SnapshotFolder.create();
    const blocks = await blocksOf(configured());
    await write(
      folder,
      blocks.flatMap((block) => (block.type === duplicated ? [block, block] : [block])),
    );
    await expect(validateSnapshotFolder(folder.path)).rejects.toThrow(/duplicated/);
  });

  it.each([
    [4, 'has an older data format'],
    [NEWEST_FORMAT + 1, `version ${NEWEST_FORMAT + 1}: upgrade`],
  ])('rejects format version %i', async (version, message) => {
    await using folder = await SnapshotFolder.create();
    const blocks = await blocksOf(configured());
    blocks[0]?.payload.set([version], 'ATOMICR'.length);
    await write(folder, blocks);
    await expect(validateSnapshotFolder(folder.path)).rejects.toThrow(message);
  });

  it('accepts a state of many blocks', async () => {
    const log = new StateLog().configure();
    log.write(Array.from({ length: 20_000 }, (_, at) => increment(`key ${at}`)));
    await using folder = await SnapshotFolder.create();
    await log.machine.onSnapshotSave(folder);
    await expect(validateSnapshotFolder(folder.path)).resolves.toBeUndefined();
  });

  it("checks the lines of braft's format, and rejects a folder without a state file", async () => {
    await using folder = await SnapshotFolder.create();
    await expect(validateSnapshotFolder(folder.path)).rejects.toThrow(/holds neither/);
    await writeFile(join(folder.path, 'data'), '1 2\n');
    await validateSnapshotFolder(folder.path);
    await writeFile(join(folder.path, 'data'), '1 2\n3 x\n');
    await expect(validateSnapshotFolder(folder.path)).rejects.toThrow(/invalid snapshot line/);
  });
});
