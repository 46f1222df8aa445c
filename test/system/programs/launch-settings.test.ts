// Whatever starts a program, the process that does the work has its settings from the start.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { writeImageFiles } from '../../../scripts/image-files.ts';
import { engineFlags } from '../../../server/startup/engine-flags.ts';
import { leasePort } from '../../support/network/port-lease.ts';
import { programFile } from '../../support/processes/programs.ts';

const root = mkdtempSync(join(tmpdir(), 'atomicraft-launch-'));
const IMAGE = join(root, 'app/deploy/entrypoint.mjs');

beforeAll(() => writeImageFiles(root));
afterAll(() => {
  rmSync(root, { recursive: true, force: true });
});

function start(args: readonly string[]) {
  const child = spawn(process.execPath, args, { env: { PATH: process.env['PATH'] } });
  const read = (file: string) => readFileSync(`/proc/${child.pid}/${file}`, 'utf8').split('\0');
  return {
    child,
    expectSettings(flags: readonly string[]) {
      expect(read('cmdline')).toEqual(expect.arrayContaining([...flags]));
      expect(read('environ')).toContain('MALLOC_ARENA_MAX=1');
    },
    [Symbol.dispose]: () => child.kill('SIGKILL'),
  };
}

it.each([
  ['the sources', ['server/main.ts']],
  ['the npm package', [programFile('server/main.ts')]],
  ['the image', [IMAGE, 'server', `--data-path=${join(root, 'data')}`]],
])('a server from %s has its settings, and stops at SIGTERM', async (_route, program) => {
  using server = start([...program, '--port=0', '--dev', '--resp-port=auto', '--http-port=auto']);
  const exit = once(server.child, 'exit');
  // The server prints this warning once it handles signals.
  for await (const chunk of server.child.stdout.iterator({ destroyOnReturn: false })) {
    if (String(chunk).includes('development')) break;
  }
  server.expectSettings(engineFlags(process.constrainedMemory()));
  server.child.kill('SIGTERM');
  expect(await exit).toEqual([0, null]);
});

it.each([
  ['atomic copy', [programFile('server/cli/main.ts')], 'copy'],
  ['atomic copy in the image', [IMAGE, 'client'], 'copy'],
  ["a Job's command in the image", [IMAGE, 'client'], 'admin'],
])('%s has its settings when it connects', async (_route, program, command) => {
  const address = `127.0.0.1:${leasePort()}`;
  await using peer = createServer((socket) => socket.on('error', () => undefined).resume());
  peer.listen(Number(address.split(':')[1]), '127.0.0.1');
  const isCopy = command === 'copy';
  const flags = isCopy
    ? [`--from=redis://${address}/0`, `--to=redis://${address}/1`]
    : ['get_leader', `--conf=${address}`];
  using client = start([...program, command, ...flags]);
  await once(peer, 'connection');
  client.expectSettings(isCopy ? ['--max-semi-space-size=16'] : []);
});
