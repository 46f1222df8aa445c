import { execFileSync } from 'node:child_process';
import { cpSync, existsSync } from 'node:fs';
import { join } from 'node:path';
import { packageVersion } from '../../../common/process/version.ts';
import { run } from '../../../scripts/local-kubernetes/command.ts';
import { bashArgumentsOf } from './workflows.ts';

/** What GitHub sets when a fork pushes the tag of this version. */
export const FORK = {
  GITHUB_SERVER_URL: 'https://github.com',
  GITHUB_REPOSITORY: 'Some-Team/counters',
  GITHUB_REPOSITORY_OWNER: 'Some-Team',
  GITHUB_REF_NAME: `v${packageVersion()}`,
  GITHUB_SHA: '0'.repeat(40),
};

/** Copies the files that Git does not ignore to `folder`. */
export function copySources(folder: string): void {
  const listing = ['ls-files', '-z', '--cached', '--others', '--exclude-standard'];
  const files = execFileSync('git', listing, { encoding: 'utf8' }).split('\0');
  for (const file of files.filter((name) => existsSync(name))) {
    cpSync(file, join(folder, file), { recursive: true });
  }
}

/** Copies the repository's files to `folder`, and edits them as the fork's release workflow does. */
export async function writePublishedCheckout(
  folder: string,
  variables: Readonly<Record<string, string>> = {},
): Promise<void> {
  copySources(folder);
  const env = { ...FORK, ...variables };
  await run('bash', bashArgumentsOf('build', 'Name the publisher'), { cwd: folder, env });
}
