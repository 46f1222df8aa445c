import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { run } from '../../../scripts/local-kubernetes/command.ts';

/** A program of a Go module in this repository. */
export type GoProgram = {
  readonly name: string;
  /** The folder of the module. */
  readonly source: string;
  /** The folders of the modules in this repository that it imports. */
  readonly imports: readonly string[];
  /** Output directory, which also serves as the cache. */
  readonly folder: string;
};

/** Builds a program unless a build of the same sources is cached. Resolves with its path. */
export async function buildGoProgram(
  { name, source, imports, folder }: GoProgram,
  print: (line: string) => void,
): Promise<string> {
  const program = join(folder, `${name}-${[source, ...imports].map(hashOf).join('-')}`);
  if (existsSync(program)) return program;
  print(`building ${name}, once ...`);
  mkdirSync(dirname(program), { recursive: true });
  const unfinished = `${program}.unfinished`;
  await run('go', ['build', '-trimpath', '-ldflags', '-s -w', '-o', unfinished, '.'], {
    cwd: source,
    env: { CGO_ENABLED: '0' },
  });
  renameSync(unfinished, program);
  return program;
}

/** A hash of all files below a folder, by name and content. */
function hashOf(folder: string): string {
  const hash = createHash('sha256');
  const files = readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .sort();
  for (const file of files) hash.update(file.slice(folder.length)).update(readFileSync(file));
  return hash.digest('hex').slice(0, 16);
}
