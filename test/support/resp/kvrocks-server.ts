import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { OTHER_PROCESSES, until } from '../../../scripts/until.ts';
import { leasePorts } from '../network/port-lease.ts';
import { sideAt, type Side } from './copy-sides.ts';

/** Starts a real, empty Kvrocks with these lines in its configuration. Use it with `requires`. */
export async function startKvrocks(
  resources: AsyncDisposableStack,
  ...settings: readonly string[]
): Promise<Side> {
  const port = resources.use(leasePorts()).at(0);
  const folder = mkdtempSync(join(tmpdir(), 'atomicraft-kvrocks-'));
  const file = join(folder, 'kvrocks.conf');
  const lines = ['bind 127.0.0.1', `port ${port}`, `dir ${folder}`, 'log-dir stdout', ...settings];
  writeFileSync(file, `${lines.join('\n')}\n`);
  const child = spawn('kvrocks', ['-c', file], { stdio: ['ignore', 'pipe', 'inherit'] });
  resources.defer(async () => {
    if (child.kill('SIGKILL')) await once(child, 'exit');
    rmSync(folder, { recursive: true, force: true });
  });
  let log = '';
  child.stdout.setEncoding('utf8').on('data', (text: string) => (log += text));
  const isReady = (): boolean => {
    if (child.exitCode !== null) throw new Error(`Kvrocks has exited:\n${log}`);
    return log.includes('Ready to accept connections');
  };
  await until(isReady, 'Kvrocks is ready', OTHER_PROCESSES);
  return sideAt(port);
}
