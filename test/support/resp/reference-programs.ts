import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';

/** The servers that we compare with. scripts/stages.sh installs the same versions. */
export const REFERENCES = {
  valkey: { program: 'valkey-server', version: '9.1.0' },
  redis: { program: 'redis-server', version: '8.8.0' },
} as const;

export type Reference = keyof typeof REFERENCES;

/**
 * Returns the folder on the PATH that has the pinned version of a server, and therefore its tools,
 * such as `valkey-cli`. The name alone does not identify it: Valkey also installs a `redis-server`.
 */
export function referenceFolder(reference: Reference): string | undefined {
  const { program, version } = REFERENCES[reference];
  return (process.env['PATH'] ?? '').split(delimiter).find((folder) => {
    const path = join(folder, program);
    return (
      existsSync(path) && String(spawnSync(path, ['--version']).stdout).includes(` v=${version} `)
    );
  });
}
