import { createHash } from 'node:crypto';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isNotInstalled, run } from './command.ts';

export type CondaOptions = {
  /** The cache folder in which the environment is created. */
  readonly folder: string;
  /** What the user can do instead of installing micromamba, for the error message. */
  readonly alternative: string;
  readonly print: (line: string) => void;
};

/**
 * Installs conda-forge packages, given as `name=version`, unless they are already in the cache.
 * Resolves with the folder of their programs.
 *
 * @throws Error if micromamba is missing or fails.
 */
export async function installCondaPackages(
  packages: readonly string[],
  { folder, alternative, print }: CondaOptions,
): Promise<string> {
  // The name depends on the versions, so that a change of versions causes a new installation.
  const hash = createHash('sha256').update(packages.join()).digest('hex');
  const prefix = join(folder, `conda-${hash.slice(0, 12)}`);
  const marker = join(prefix, 'installed');
  if (existsSync(marker)) return join(prefix, 'bin');
  print(`installing ${packages.join(' ')} with micromamba`);
  rmSync(prefix, { recursive: true, force: true });
  const flags = ['--yes', '--quiet', `--prefix=${prefix}`, '--override-channels'];
  try {
    await run('micromamba', ['create', ...flags, '--channel=conda-forge', ...packages]);
  } catch (error) {
    const reason = isNotInstalled(error) ? 'micromamba is not on the PATH' : String(error);
    throw new Error(
      `cannot install ${packages.join(' ')} from conda-forge: ${reason}\n` +
        `Install micromamba, or ${alternative}`,
      { cause: error },
    );
  }
  writeFileSync(marker, '');
  return join(prefix, 'bin');
}
