import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { spawn, type ChildProcessByStdio } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Readable, Writable } from 'node:stream';
import { lockDirectory, lockHolder } from '../../server/raft/storage/fs/directory-lock.ts';

type Contender = {
  readonly child: ChildProcessByStdio<Writable, Readable, null>;
  /** The first output of the process: `holds`, or why it could not take the lock. */
  readonly output: string;
};

let directory: string;
const contenders: Contender[] = [];

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'atomicraft-lock-'));
});

afterEach(() => {
  for (const { child } of contenders.splice(0)) child.kill('SIGKILL');
  rmSync(directory, { recursive: true, force: true });
});

async function start(): Promise<Contender> {
  const args = ['test/support/disk/lock-holder.ts', directory];
  const child = spawn(process.execPath, args, { stdio: ['pipe', 'pipe', 'inherit'] });
  const [chunk] = (await once(child.stdout, 'data')) as [Buffer];
  const contender = { child, output: chunk.toString().trim() };
  contenders.push(contender);
  return contender;
}

const holders = (all: readonly Contender[]): readonly Contender[] =>
  all.filter(({ output }) => output === 'holds');

async function startAtOnce(count: number): Promise<readonly Contender[]> {
  return Promise.all(Array.from({ length: count }, () => start()));
}

it('gives the lock to exactly one of several processes that start at once', async () => {
  const all = await startAtOnce(6);
  const [holder, second] = holders(all);
  expect(second).toBeUndefined();
  const rejected = all.filter((one) => one !== holder);
  expect(rejected).toHaveLength(5);
  for (const { output } of rejected) {
    expect(output).toContain(`the data directory ${directory} is in use by`);
    expect(output).toContain('stop that server or use another directory');
  }
});

it('passes the lock of a killed holder to exactly one new process', async () => {
  const first = await start();
  const ended = once(first.child, 'exit');
  first.child.kill('SIGKILL');
  await ended;
  expect(holders(await startAtOnce(6))).toHaveLength(1);
});

it('frees the lock when its holder releases it', async () => {
  const first = await start();
  const ended = once(first.child, 'exit');
  first.child.stdin.end();
  await ended;
  expect((await start()).output).toBe('holds');
});

it('reports the holder without taking or changing the lock', async () => {
  expect(await lockHolder(directory)).toBeUndefined();
  expect(readdirSync(directory)).toEqual([]);
  const { child } = await start();
  expect(await lockHolder(directory)).toBe(`process ${String(child.pid)}`);
  const ended = once(child, 'exit');
  child.kill('SIGKILL');
  await ended;
  expect(await lockHolder(directory)).toBeUndefined();
  expect((await start()).output).toBe('holds');
});

it('rejects a second lock in the same process, also if the pid file is missing', async () => {
  const release = await lockDirectory(directory);
  const inUse = `the data directory ${directory} is in use by`;
  await expect(lockDirectory(directory)).rejects.toThrow(
    `${inUse} process ${String(process.pid)};`,
  );
  rmSync(join(directory, 'lock.pid'));
  await expect(lockDirectory(directory)).rejects.toThrow(`${inUse} another process;`);
  await release();
  await (
    await lockDirectory(directory)
  )();
});

it('fails if the directory does not exist', async () => {
  rmSync(directory, { recursive: true });
  await expect(lockDirectory(directory)).rejects.toThrow(
    `cannot lock the data directory ${directory}`,
  );
});

it('ignores the content of a corrupt lock file', async () => {
  const leaveBehind = (): void => {
    writeFileSync(join(directory, 'lock'), '4711 1234567\n');
  };
  leaveBehind();
  expect(await lockHolder(directory)).toBeUndefined();
  await (
    await lockDirectory(directory)
  )();
  leaveBehind();
  expect(holders(await startAtOnce(6))).toHaveLength(1);
});
