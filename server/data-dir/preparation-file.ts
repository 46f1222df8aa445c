import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { RaftError } from '../../proto/model/error.ts';
import { sealedJson, unsealedJson } from '../../proto/model/sealed-json.ts';
import { preparationSchema, type Preparation } from '../atomic/state/sequence-encoding.ts';
import { nodeFileSystem } from '../raft/storage/fs/node-file-system.ts';
import { replaceFile } from '../raft/storage/meta/meta-file.ts';

const FILE = 'opening.json';

/** Keeps what the leader must apply when it opens a lineage, which it may do only after a restart. */
export class PreparationFile {
  /** It has no effect in another lineage, or once its own is open. */
  current: Preparation | undefined;
  readonly #path: string;
  #writing: Promise<unknown> = Promise.resolve();

  constructor(dataPath: string) {
    this.#path = join(dataPath, FILE);
  }

  /** @throws RaftError EIO if the file exists and is not valid. */
  async load(): Promise<void> {
    try {
      if ((await nodeFileSystem.stat(this.#path)) === undefined) return;
      this.current = preparationSchema.parse(unsealedJson(await readFile(this.#path, 'utf8')));
    } catch (cause) {
      const advice =
        'remove it if the group has accepted writes since its last restore or recovery';
      throw new RaftError('EIO', `${this.#path}: cannot be read; ${advice}`, { cause });
    }
  }

  /** Replaces the content durably. */
  write(preparation: Preparation): Promise<void> {
    const written = this.#writing.then(async () => {
      await replaceFile(nodeFileSystem, this.#path, sealedJson(preparation));
      this.current = preparation;
    });
    this.#writing = written.catch(() => undefined);
    return written;
  }
}
