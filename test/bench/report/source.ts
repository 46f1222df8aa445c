import { run } from '../../../scripts/local-kubernetes/command.ts';
import { watchStealTime } from '../systems/process-usage.ts';

/** Recording one part changes the documents, which must not give the next part another commit. */
const CODE = ['--', ':/', ':/!*.md', ':/!*.svg'];

/** Returns the last commit that changed the code, with `-dirty` if the code has changed since. */
async function describeCode(): Promise<string> {
  const commit = await run('git', ['log', '-1', '--format=%h', ...CODE]);
  const changes = await run('git', ['status', '--porcelain', '--untracked-files=no', ...CODE]);
  return `${commit.trim()}${changes.trim() === '' ? '' : '-dirty'}`;
}

/** Call this before a run. The returned function names its commit, its steal time and the `details`. */
export async function watchRun(): Promise<(...details: readonly string[]) => string> {
  const commit = await describeCode().catch(() => 'unknown');
  const stealShare = watchStealTime();
  return (...details) =>
    `Commit ${commit}; steal time: ${Math.round(100 * stealShare())} %; ${details.join('; ')}.`;
}
