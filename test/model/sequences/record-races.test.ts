// Writers race for the records of ranges and owners on each kind of store. A seed chooses the order of
// their requests, long pauses and crashes.
import { describe, expect, it } from '@jest/globals';
import { setImmediate } from 'node:timers/promises';
import { BackupError } from '../../../server/backup/backup-error.ts';
import { checkOwner, claimDestination } from '../../../server/backup/owner.ts';
import { RecordSeries, type SeriesFormat } from '../../../server/backup/record-series.ts';
import type { BackupFolder } from '../../../server/backup/store.ts';
import { SimulationRandom } from '../../simulation/random.ts';
import { budget } from '../../support/budget.ts';
import {
  MemoryBucket,
  STORE_KINDS,
  ignoreFailure,
  type Gate,
  type StoreKind,
} from './memory-bucket.ts';

const SEEDS = budget({ short: 100, long: 5_000 });
const MUTANT_SEEDS = 2_000;
const WRITERS = ['a', 'b', 'c'];
const APPENDS = 5;

/** A record lists all changes so far. Few are kept, and their names do not sort by number. */
const FORMAT: SeriesFormat<string> = {
  digits: 1,
  recordsKept: 2,
  parse: (text) => text,
  corruptionText: (location) => location,
};

type Scenario = {
  readonly kind: StoreKind;
  /** Changes what one command sees of the store. */
  readonly mutate?: (folder: BackupFolder) => BackupFolder;
};

const isIntent = (name: string): boolean => name.endsWith('.intent');
const numberOf = (name: string): number => Number.parseInt(name, 10);

/** Makes a change, and returns its record. */
async function append(folder: BackupFolder, change: string): Promise<string> {
  const series = new RecordSeries(folder, FORMAT);
  const record = await series.append((last = '') => ({
    bytes: Buffer.from(last + change),
    result: last + change,
  }));
  await series.prune();
  return record;
}

/** Runs all writers, one request at a time. A request whose writer has crashed still arrives. */
async function race(
  seed: number,
  write: (gate: Gate, writer: string) => Promise<void>,
): Promise<void> {
  const random = new SimulationRandom(seed);
  const waiting = new Map<string | symbol, () => unknown>();
  const gateOf =
    (writer: string): Gate =>
    (request) =>
      new Promise((resolve, reject) => {
        if (random.chance(0.01)) {
          waiting.set(Symbol('late'), request);
          reject(new BackupError('StorageUnavailable', 'timeout'));
        } else {
          waiting.set(writer, () => {
            resolve(request());
          });
        }
      });
  const finished = Promise.all(WRITERS.map((writer) => write(gateOf(writer), writer)));
  while (waiting.size > 0) {
    const writer = random.pick([...waiting.keys()]) ?? '';
    const requests = random.integer(1, random.chance(0.15) ? 50 : 5);
    for (let count = 0; count < requests && waiting.has(writer); count++) {
      const run = waiting.get(writer);
      waiting.delete(writer);
      run?.();
      await setImmediate();
    }
  }
  await finished;
}

/** Returns the records that have counted, and those of them that a later reader has missed. */
async function search(seed: number, { kind, mutate = (folder) => folder }: Scenario) {
  const bucket = new MemoryBucket(kind, seed);
  const counted: string[] = [];
  const lost: string[] = [];
  const check = async (): Promise<void> => {
    const last = (await new RecordSeries(mutate(bucket.folder()), FORMAT).last()) ?? '';
    lost.push(...counted.filter((record) => !last.startsWith(record)));
  };
  await race(seed, async (gate, writer) => {
    for (let count = 0; count < APPENDS; count++) {
      const [folder, change] = [bucket.folder(gate), `${writer}${count} `];
      const record = await append(mutate(folder), change).catch(ignoreFailure);
      if (record !== undefined) counted.push(record);
      await check();
    }
  });
  // Nothing that the others have left may block this writer.
  await append(bucket.folder(), 'last');
  await check();
  return { counted, lost };
}

const { strict, delayed, racy, unconditional } = STORE_KINDS;

it.each<StoreKind>(Object.values(STORE_KINDS))('loses no record with %j', async (kind) => {
  let total = 0;
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { counted, lost } = await search(seed, { kind });
    expect({ seed, lost }).toEqual({ seed, lost: [] });
    total += counted.length;
  }
  expect(total).toBeGreaterThan(SEEDS * APPENDS);
});

it.each<StoreKind>(Object.values(STORE_KINDS))('keeps the first owner with %j', async (kind) => {
  let total = 0;
  for (let seed = 1; seed <= SEEDS; seed++) {
    const bucket = new MemoryBucket(kind, seed);
    const owners: string[] = [];
    await race(seed, async (gate, owner) => {
      // One command of a cluster can read the unfinished record of another.
      const name = WRITERS.indexOf(owner) < 2 ? 'twin' : owner;
      await claimDestination(bucket.folder(gate), { owner: name }).then(
        () => owners.push(name),
        ignoreFailure,
      );
    });
    expect({ seed, others: [...new Set(owners)].slice(1) }).toEqual({ seed, others: [] });
    for (const owner of owners) expect(await checkOwner(bucket.folder(), { owner })).toBe(false);
    total += owners.length;
  }
  expect(total).toBeGreaterThan(SEEDS / 2);
});

it('confirms the owner without a write', async () => {
  const folder = new MemoryBucket().folder();
  await claimDestination(folder, { owner: 'first' });
  const before = await folder.child('owner').list();
  await claimDestination(folder, { owner: 'first' });
  expect(await folder.child('owner').list()).toEqual(before);
});

/** Hides files from the listing that follows the creation of a file. */
function hiding(isHidden: (name: string, created: string) => boolean) {
  return (folder: BackupFolder): BackupFolder => {
    let last: string | undefined;
    return {
      ...folder,
      createFile: async (name, bytes) => {
        const isCreated = await folder.createFile(name, bytes);
        last = isCreated ? name : undefined;
        return isCreated;
      },
      list: async () => {
        const created = last;
        last = undefined;
        const { files, folders } = await folder.list();
        return {
          files: files.filter((name) => created === undefined || !isHidden(name, created)),
          folders,
        };
      },
    };
  };
}

function skippingNumbers(folder: BackupFolder): BackupFolder {
  let reserved = 0;
  return {
    ...folder,
    createFile: async (name, bytes) => {
      if (isIntent(name)) reserved = numberOf(name);
      return numberOf(name) < reserved || (await folder.createFile(name, bytes));
    },
  };
}

/** Each skips one rule of docs/design/service.md#sequences, or is outside its limits. */
const MUTANTS: Record<string, Scenario> = {
  'writes no intent': {
    kind: racy,
    mutate: (folder) => ({
      ...folder,
      createFile: async (name, bytes) => isIntent(name) || (await folder.createFile(name, bytes)),
    }),
  },
  'shares its number with another intent': {
    kind: unconditional,
    mutate: hiding((name, created) => isIntent(created) && isIntent(name)),
  },
  'ignores a record that has appeared before its intent': {
    kind: unconditional,
    mutate: hiding((name, created) => isIntent(created) && !isIntent(name)),
  },
  'does not look for later intents': {
    kind: unconditional,
    mutate: hiding((name, created) => !isIntent(created) && isIntent(name)),
  },
  'does not notice that it has created a deleted record again': {
    kind: strict,
    mutate: hiding((name, created) => !isIntent(created) && numberOf(name) > numberOf(created)),
  },
  'takes a record that another writer has created for its own': {
    kind: delayed,
    mutate: (folder) => ({
      ...folder,
      createFile: (name, bytes) => folder.createFile(name, bytes).then(() => true),
    }),
  },
  'skips a number': { kind: delayed, mutate: skippingNumbers },
  'reads only listed records': {
    kind: delayed,
    mutate: (folder) => ({
      ...folder,
      async *read(name) {
        yield* folder.read((await folder.list()).files.includes(name) ? name : 'missing');
      },
    }),
  },
  'prunes the intents of running writers': {
    kind: unconditional,
    mutate: (folder) => ({
      ...folder,
      deleteFile: async (name) => {
        const intents = (await folder.list()).files.filter(isIntent);
        for (const one of [name, ...intents]) await folder.deleteFile(one);
      },
    }),
  },
  'has neither an atomic create nor consistent listings': {
    kind: { create: 'ignored', listing: 'delayed' },
  },
};

describe('finds a lost record if a writer', () => {
  it.each(Object.entries(MUTANTS))('%s', async (_, scenario) => {
    let lost: string[] = [];
    for (let seed = 1; seed <= MUTANT_SEEDS && lost.length === 0; seed++) {
      ({ lost } = await search(seed, scenario));
    }
    expect(lost).not.toEqual([]);
  });
});
