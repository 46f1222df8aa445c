import { BackupError } from '../../../server/cli/backup/backup-error.ts';
import type { BackupFolder } from '../../../server/cli/backup/store.ts';

/** Runs one request of a command at a time that the test chooses. It may lose the response. */
export type Gate = <Result>(request: () => Result | Promise<Result>) => Promise<Result>;

/** An object store with conditional writes. */
export class MemoryBucket {
  readonly objects = new Map<string, Uint8Array>();
  honoursConditions = true;

  folder(gate: Gate = (request) => Promise.resolve(request()), path = ''): BackupFolder {
    const { objects } = this;
    const unused = (): never => {
      throw new Error('the ranges do not need this');
    };
    return {
      location: `s3://bucket/${path}`,
      child: (name) => this.folder(gate, `${path}${name}/`),
      async *read(name) {
        const bytes = await gate(() => objects.get(path + name));
        if (bytes === undefined) throw new BackupError('NotFound', `${name} is missing`);
        yield bytes;
      },
      list: () => gate(() => this.#list(path)),
      createFile: (name, bytes) =>
        gate(() => {
          if (this.honoursConditions && objects.has(path + name)) return false;
          objects.set(path + name, bytes);
          return true;
        }),
      deleteFile: (name) => gate(() => void objects.delete(path + name)),
      openWriter: unused,
      deleteIfEmpty: unused,
      abortUploads: unused,
    };
  }

  #list(path: string): { files: string[]; folders: string[] } {
    const names = [...this.objects.keys()]
      .filter((key) => key.startsWith(path))
      .map((key) => key.slice(path.length).split('/'))
      .sort();
    const firstOf = (some: string[][]): string[] => [...new Set(some.map(([name = '']) => name))];
    return {
      files: firstOf(names.filter(({ length }) => length === 1)),
      folders: firstOf(names.filter(({ length }) => length > 1)),
    };
  }
}
