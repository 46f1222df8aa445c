import { initialRecord } from '../../../server/raft/core/configuration.ts';
import type { Effect } from '../../../server/raft/core/effect.ts';
import type { HardState } from '../../../server/raft/core/event.ts';
import { LogIndex, Term } from '../../../common/model/ids.ts';
import type { SnapshotMeta } from '../../../server/raft/core/message.ts';
import { checksumText, crc32c } from '../../../common/files/crc32c.ts';
import { recover } from '../../../server/raft/node/node-start.ts';
import { PersistQueue } from '../../../server/raft/node/persist-queue.ts';
import { openStorage, type OpenStorage } from '../../../server/raft/storage/open-storage.ts';
import { entryAt, peer } from '../raft/core-cluster.ts';
import { ManualClock } from '../manual-clock.ts';
import type { SimulatedDisk } from './simulated-disk.ts';

/** The state that a disk must keep across restarts. */
export type DurableState = {
  /** The term of every entry from index 1, including those that the snapshot covers. */
  readonly terms: readonly number[];
  /** The term of the hard state. */
  readonly term: number;
  readonly bound: boolean;
  readonly snapshot: number;
};

/** Options for opening a disk. */
export type DiskUserOptions = {
  readonly incarnation?: string;
};

type Write = Extract<Effect, { type: 'persist' | 'install' }>;

const voteIn = (term: number): HardState => ({
  term: Term(term),
  votedFor: peer('b'),
  votedIncarnation: undefined,
});

/** Returns snapshot content that is larger than a sector and differs for each index. */
const contentAt = (index: number): Uint8Array =>
  Uint8Array.from({ length: 1_500 }, (_, at) => (at * index) % 251);

function metaAt(index: number, term: number): SnapshotMeta {
  return {
    lastIncluded: { index: LogIndex(index), term: Term(term) },
    configuration: initialRecord(new Set([peer('a')])),
    configurationIndex: LogIndex(0),
  };
}

/** Uses a disk as a node does, with the same recovery code and persist queue. */
export class DiskUser {
  readonly #disk: SimulatedDisk;
  readonly #storage: OpenStorage;
  readonly #queue: PersistQueue;
  #terms: number[];
  #term: number;
  #snapshot: number;
  #waiting: { readonly resolve: () => void; readonly reject: (error: unknown) => void }[] = [];

  private constructor(disk: SimulatedDisk, storage: OpenStorage, found: DurableState) {
    this.#disk = disk;
    this.#storage = storage;
    this.#terms = [...found.terms];
    this.#term = found.term;
    this.#snapshot = found.snapshot;
    this.#queue = new PersistQueue({
      ...storage,
      lineage: () => storage.identity.current().lineage,
      onDurable: () => this.#waiting.shift()?.resolve(),
      onFailure: ({ error }) => {
        for (const { reject } of this.#waiting.splice(0)) reject(error);
      },
    });
  }

  /**
   * Recovers as a node does and reads all data; throws if anything differs from what was written.
   */
  static async start(disk: SimulatedDisk, use: DiskUserOptions = {}): Promise<DiskUser> {
    const { incarnation = 'disk' } = use;
    const storage = await openStorage(disk, {
      dataPath: '/data',
      group: 'Test',
      peer: peer('a'),
      segmentBytesMax: 300,
      generateIncarnation: () => incarnation,
    });
    const { hardState, log } = await recover({
      group: 'Test',
      peer: peer('a'),
      options: {
        storage,
        clock: new ManualClock(),
        initialVoters: new Set([peer('a')]),
        initialState: 'new',
      },
    });
    const covered = await readSnapshot(storage);
    const terms = [...covered.slice(0, log.firstIndex - 1)];
    for (let index = log.firstIndex; index <= log.lastIndex; index = LogIndex(index + 1)) {
      terms.push(await readTerm(storage, index));
    }
    const { bound } = storage.identity.current();
    const snapshot = covered.length;
    return new DiskUser(disk, storage, { terms, term: hardState.term, bound, snapshot });
  }

  state(): DurableState {
    const { bound } = this.#storage.identity.current();
    return { terms: [...this.#terms], term: this.#term, bound, snapshot: this.#snapshot };
  }

  incarnation(): string {
    return this.#storage.identity.current().incarnation;
  }

  append(term: number, count: number): Promise<void> {
    return this.overwrite(this.#terms.length + 1, term, count);
  }

  /** Starts several appends concurrently, so that they may share one sync. */
  async appendAtOnce(term: number, counts: readonly number[]): Promise<void> {
    let next = this.#terms.length + 1;
    const writes = counts.map((count) => {
      const entries = Array.from({ length: count }, (_, at) => entryAt(next + at, term));
      next += count;
      return this.#persist({ type: 'persist', write: { entries }, thenSend: [] });
    });
    await Promise.all(writes);
    while (this.#terms.length < next - 1) this.#terms.push(term);
  }

  /**
   * Replaces the log from `index` on with `count` entries. Like a follower, it saves a later term
   * in the same write.
   */
  async overwrite(index: number, term: number, count: number): Promise<void> {
    const entries = Array.from({ length: count }, (_, at) => entryAt(index + at, term));
    const cut = index <= this.#terms.length ? { truncateFrom: LogIndex(index) } : {};
    const later = term > this.#term ? { hardState: voteIn(term) } : {};
    await this.#persist({ type: 'persist', ...later, write: { entries, ...cut }, thenSend: [] });
    this.#terms = [...this.#terms.slice(0, index - 1), ...entries.map(({ id }) => id.term)];
    this.#term = Math.max(this.#term, term);
  }

  async vote(term: number): Promise<void> {
    const hardState = voteIn(term);
    await this.#persist({ type: 'persist', hardState, write: { entries: [] }, thenSend: [] });
    this.#term = term;
  }

  async bind(): Promise<void> {
    await this.#storage.identity.update({ bound: true });
  }

  async compact(firstKept: number): Promise<void> {
    this.#queue.compact(LogIndex(firstKept));
    await this.#queue.drain();
  }

  async saveSnapshot(index: number): Promise<void> {
    const meta = metaAt(index, this.#terms[index - 1] ?? 0);
    await this.#storage.snapshots.save(meta, async (writer) => {
      const file = await this.#disk.open(`${writer.path}/data`, 'create');
      file.writeNow(contentAt(index), 0);
      await file.close();
      writer.addFile('data');
    });
    this.#snapshot = index;
  }

  /** Receives and installs a snapshot whose entries all have the same term. */
  async install(snapshot: {
    readonly index: number;
    readonly term: number;
    readonly resetLog: boolean;
  }): Promise<void> {
    const { index, term, resetLog } = snapshot;
    const bytes = contentAt(index);
    const file = { name: 'data', size: bytes.length, checksum: checksumText(crc32c(bytes)) };
    const meta = metaAt(index, term);
    const receiver = await this.#storage.snapshots.receive(meta, [file]);
    await receiver.write(file, 0, bytes);
    await receiver.finish();
    await this.#persist({ type: 'install', meta, resetLog, thenSend: [] });
    this.#terms = [
      ...Array<number>(index).fill(term),
      ...(resetLog ? [] : this.#terms.slice(index)),
    ];
    this.#snapshot = index;
  }

  async close(): Promise<void> {
    await this.#storage.close();
  }

  async #persist(write: Write): Promise<void> {
    const durable = {
      lastLog: { index: LogIndex(0), term: Term(0) },
      hardState: this.#storage.meta.recovered,
    };
    await new Promise<void>((resolve, reject) => {
      this.#waiting.push({ resolve, reject });
      this.#queue.push(write, durable);
    });
  }
}

/** Reads an entry, verifies its content and returns its term. */
async function readTerm({ log }: OpenStorage, index: LogIndex): Promise<number> {
  const [entry] = (await log.read({ from: index, to: index, bytesMax: 1 })) ?? [];
  if (entry?.kind !== 'data') throw new Error(`entry ${String(index)} is missing`);
  const expected = entryAt(index, entry.id.term);
  const isRight = expected.kind === 'data' && Buffer.compare(expected.data, entry.data) === 0;
  if (!isRight) throw new Error(`entry ${String(index)} has unexpected content`);
  return entry.id.term;
}

/** Verifies the newest snapshot and returns the terms of the entries that it covers. */
async function readSnapshot({ snapshots }: OpenStorage): Promise<readonly number[]> {
  const reader = await snapshots.open();
  if (reader === undefined) return [];
  const { index, term } = reader.meta.lastIncluded;
  const bytes = await reader.read('data', 0, 10_000);
  await reader.close();
  if (Buffer.compare(bytes, contentAt(index)) !== 0)
    throw new Error('the snapshot has unexpected content');
  return Array<number>(index).fill(term);
}
