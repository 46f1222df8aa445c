import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { expect } from '@jest/globals';
import { leasePort } from '../../support/network/port-lease.ts';
import { programFile } from '../../support/processes/programs.ts';
import { requires } from '../../support/requires.ts';

const PORT = leasePort();
const RESP_PORT = leasePort();
const GUIDE = readFileSync('docs/guides/users.md', 'utf8')
  .replaceAll(/\b8300\b/g, String(PORT))
  .replaceAll(/\b6379\b/g, String(RESP_PORT));

function blocksOf(language: string): string[] {
  const blocks = GUIDE.matchAll(new RegExp(`^\`\`\`${language}\\n([^]*?)^\`\`\`$`, 'gm'));
  return [...blocks].map(([, body = '']) => body);
}

const commandOf = (entryPoint: string): string =>
  `'${process.execPath}' '${resolve(programFile(entryPoint))}'`;

requires('valkey')('the guide to users shows what its commands print', async () => {
  const cwd = mkdtempSync(join(tmpdir(), 'atomicraft-guide-'));
  using cleanup = new DisposableStack();
  cleanup.defer(() => {
    rmSync(cwd, { recursive: true, force: true });
  });
  const blockWith = (text: string) =>
    blocksOf('sh').find((block) => block.includes(text)) ?? 'false';
  const lines = blocksOf('console').join('').split('\n');
  const script = [
    `atomic() { ${commandOf('server/cli/main.ts')} "$@"; }`,
    `atomic-server() { exec ${commandOf('server/main.ts')} "$@" >server.log; }`,
    blockWith('cat >users.json'),
    `${blockWith('--users-file').trimEnd()} &`,
    "trap 'kill $!; wait' EXIT",
    `until atomic admin get_leader --conf=127.0.0.1:${PORT} &>/dev/null; do kill -0 $!; done`,
    ...lines.filter((line) => line.startsWith('$ ')).map((line) => line.slice(2)),
  ].join('\n');
  const { stdout } = await promisify(execFile)('bash', ['-ec', script], { cwd, env: process.env });
  expect(stdout).toBe(lines.filter((line) => !line.startsWith('$ ')).join('\n'));
});
