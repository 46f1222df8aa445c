import type { JournaledWrite } from '../encoding/journal-frame.ts';
import type { FileHandle } from './fs/file-system.ts';
import { WRITE_OVERHEAD_BYTES, type Journal, type Journaled } from './journal.ts';

/** A file that is written as ever, and whose syncs are one record of the journal each. */
export class JournaledFile implements FileHandle, Journaled {
  /** Changes when it is renamed. */
  path: string;
  readonly #file: FileHandle;
  readonly #journal: Journal;
  readonly #onClose: () => void;
  /** Since the last sync. */
  #writes: JournaledWrite[] = [];
  #bytes = 0;
  /** The journal cannot tell all that was done since then. */
  #needsOwnSync = false;
  /** The journal may hold what the file lacks. */
  #isOwed = false;
  #ownSync: Promise<void> = Promise.resolve();
  #isClosed = false;

  constructor(
    file: FileHandle,
    path: string,
    { journal, onClose }: { readonly journal: Journal; readonly onClose: () => void },
  ) {
    this.#file = file;
    this.path = path;
    this.#journal = journal;
    this.#onClose = onClose;
  }

  size(): Promise<number> {
    return this.#file.size();
  }

  read(target: Uint8Array, position: number): Promise<number> {
    return this.#file.read(target, position);
  }

  readNow(target: Uint8Array, position: number): number {
    return this.#file.readNow(target, position);
  }

  writeNow(content: Uint8Array, position: number): void {
    this.#file.writeNow(content, position);
    this.#bytes += content.length + WRITE_OVERHEAD_BYTES;
    if (this.#bytes > this.#journal.bytesMax) this.#needsOwnSync = true;
    if (this.#needsOwnSync) this.#writes = [];
    else this.#writes.push({ position, content });
  }

  async truncate(size: number): Promise<void> {
    this.#needsOwnSync = true;
    await this.#file.truncate(size);
  }

  async sync(): Promise<void> {
    const unsynced = { writes: this.#writes, bytes: this.#bytes };
    const needsOwnSync = this.#needsOwnSync;
    this.#writes = [];
    this.#bytes = 0;
    this.#needsOwnSync = false;
    if (needsOwnSync) {
      await this.syncInPlace();
      await this.#forget();
    } else {
      this.#isOwed = true;
      await this.#journal.write(this, unsynced);
    }
  }

  /** Makes the file whole without the journal, as it must be before it gets another name. */
  async settle(): Promise<void> {
    if (!this.#isOwed) return;
    await this.syncInPlace();
    await this.#forget();
  }

  syncInPlace(): Promise<void> {
    // Behind the one before: after a sync that failed, the next would succeed and prove nothing.
    if (!this.#isClosed) this.#ownSync = this.#ownSync.then(() => this.#file.sync());
    return this.#ownSync;
  }

  /** @throws when the file is not whole: then it must keep its name. */
  async close(): Promise<void> {
    try {
      await this.settle();
    } finally {
      this.#isClosed = true;
      await this.#ownSync.catch(() => undefined);
      this.#onClose();
      await this.#file.close();
    }
  }

  async #forget(): Promise<void> {
    if (!this.#isOwed) return;
    await this.#journal.forget(this);
    this.#isOwed = false;
  }
}
