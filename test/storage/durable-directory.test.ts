import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { makeDurableDirectory } from '../../server/raft/storage/fs/durable-directory.ts';
import { nodeFileSystem } from '../../server/raft/storage/fs/node-file-system.ts';

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'atomicraft-directory-'));
});

afterEach(() => {
  rmSync(folder, { recursive: true });
});

describe('makeDurableDirectory', () => {
  it('creates missing parents and accepts an existing directory', async () => {
    const path = join(folder, 'a/b/c');
    await makeDurableDirectory(nodeFileSystem, path);
    await makeDurableDirectory(nodeFileSystem, path);
    expect(statSync(path).isDirectory()).toBe(true);
  });

  it.each(['data', 'data/', './data', 'data/inner'])(
    'creates only the directories of the relative path %s',
    async (path) => {
      const previous = process.cwd();
      process.chdir(folder);
      try {
        await makeDurableDirectory(nodeFileSystem, path);
      } finally {
        process.chdir(previous);
      }
      expect(readdirSync(folder)).toEqual(['data']);
    },
  );

  it('rejects a path that is a named pipe', async () => {
    const path = join(folder, 'pipe');
    execFileSync('mkfifo', [path]);
    await expect(makeDurableDirectory(nodeFileSystem, path)).rejects.toThrow(
      `${path} is not a directory`,
    );
  });
});
