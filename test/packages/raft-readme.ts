// Follows the steps of the Raft library's README.
import { expect } from '@jest/globals';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { OTHER_PROCESSES, until } from '../../scripts/until.ts';
import { codeBlock } from '../support/documents/readme-commands.ts';
import { leasePorts } from '../support/network/port-lease.ts';
import type { Project } from './project.ts';

export const RAFT_README = 'server/library/README.md';

/** curl's exit code if it cannot connect, as after a redirect to a leader that has just stopped. */
const NO_CONNECTION = 7;

/** Type-checks the README's program, and runs it with `node` in a project that has the package. */
export async function followRaftReadme(
  project: Project,
  node: string,
  page = RAFT_README,
): Promise<void> {
  using ports = leasePorts();
  await using members = new AsyncDisposableStack();
  const block = (text: string): string =>
    codeBlock(text, page).replaceAll(/\b71(\d\d)\b/g, (_, offset) =>
      String(ports.at(Number(offset))),
    );

  /** Starts a member, and returns a function that presses Ctrl-C. */
  async function start(command: string) {
    const child = spawn(node, command.split(' ').slice(1), {
      cwd: project.folder,
      env: {},
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    const closed = once(child, 'close');
    members.defer(async () => {
      child.kill('SIGKILL');
      await closed;
    });
    expect(String(await Promise.race([once(child.stdout, 'data'), closed]))).toBe('listening\n');
    return async () => {
      child.kill('SIGINT');
      expect(await closed).toEqual([0, null]);
    };
  }

  async function runRequests(text: string): Promise<void> {
    for (const step of block(text).split('$ ').slice(1)) {
      const [command = '', expected] = step.split('\n');
      const script = `${command} --noproxy '*' || { [ $? = ${NO_CONNECTION} ] && echo try again; }`;
      let output = '';
      const isServed = async (): Promise<boolean> => {
        output = (await project.run('sh', '-c', script)).stdout.trimEnd();
        return !output.startsWith('try again');
      };
      await until(isServed, command, OTHER_PROCESSES);
      expect([command, output]).toEqual([command, expected]);
    }
  }

  rmSync(join(project.folder, 'data'), { recursive: true, force: true });
  const program = block('onApply');
  project.write('member.mts', program);
  project.write('with-tls.mts', `${program}{${block('peerNames')}}`);
  await project.compile('--skipLibCheck', '--noEmit', 'with-tls.mts');

  const [first = '', second = '', third = ''] = block('node member.mts').split('\n');
  const stopFirst = await start(first);
  const stopOthers = [await start(second), await start(third)];
  await runRequests('visits/5');
  await stopFirst();
  await runRequests('visits/2');
  for (const stop of stopOthers) await stop();
  for (const member of [1, 2, 3, 4]) await start(`node member.mts ${ports.at(member)}`);
  await runRequests('7111/counters/visits\n');
  await runRequests('-X PUT');
}
