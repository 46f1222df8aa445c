// Packs the packages and checks the tarballs with publint (manifest) and attw (type resolution).
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const PACKAGES = [
  { folder: '.', attwProfile: 'esm-only' },
  { folder: 'client', attwProfile: 'strict' },
  // Module resolution older than Node 16 cannot find the subpath `./core`.
  { folder: 'server/library', attwProfile: 'node16' },
];

function passes(program: string, args: readonly string[]): boolean {
  return spawnSync(program, args, { stdio: 'inherit' }).status === 0;
}

const destination = mkdtempSync(join(tmpdir(), 'atomicraft-tarballs-'));
try {
  const results = PACKAGES.flatMap(({ folder, attwProfile }) => {
    const name = execFileSync('npm', ['pack', '--silent', '--pack-destination', destination], {
      cwd: folder,
      encoding: 'utf8',
    });
    const tarball = join(destination, name.trim());
    return [
      passes('publint', ['run', '--strict', tarball]),
      passes('attw', ['--profile', attwProfile, '--no-definitely-typed', tarball]),
    ];
  });
  process.exitCode = results.every(Boolean) ? 0 : 1;
} finally {
  rmSync(destination, { recursive: true, force: true });
}
