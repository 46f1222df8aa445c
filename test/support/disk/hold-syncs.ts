import { expect } from '@jest/globals';
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import type { ServerProcess } from '../processes/cluster-process.ts';

/** Holds every fdatasync of the server until the returned process is killed. */
export async function holdSyncs({ child }: ServerProcess): Promise<ChildProcess> {
  const hold = ['-e', 'trace=fdatasync', '-e', 'inject=fdatasync:delay_enter=600s'];
  const strace = spawn('strace', ['-f', '-o', '/dev/null', '-p', String(child.pid), ...hold]);
  // strace prints a message once it has attached to all threads.
  const [output] = (await once(strace.stderr, 'data')) as [Buffer];
  expect(output.toString()).toContain('attached');
  return strace;
}
