import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { mkdir, mkdtemp, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { restoreCommand } from '../../../../server/cli/commands/backup/restore.ts';
import type { Terminal } from '../../../../server/cli/terminal.ts';
import { moveAside } from '../../../../server/data-dir/move-aside.ts';
import { lockDirectory } from '../../../../server/raft/storage/fs/directory-lock.ts';

const FROM = '--from-data-path=test/fixtures/braft-data/snapshot-and-log';

let folder: string;
let dataPath: string;

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'atomicraft-restore-command-'));
  dataPath = join(folder, 'data');
});

afterEach(() => rm(folder, { recursive: true }));

/** Runs the command and returns what it wrote to the termination log. */
async function restore(...flags: string[]): Promise<unknown> {
  const ignore = (): void => undefined;
  const terminal = { print: ignore, warn: ignore, stopSignal: () => new AbortController().signal };
  const log = join(folder, 'result');
  const args = [`--data-path=${dataPath}`, `--termination-log=${log}`, '--restore-id=a', ...flags];
  await restoreCommand(terminal as unknown as Terminal)
    .parseAsync(args, { from: 'user' })
    .catch(ignore);
  return JSON.parse(await readFile(log, 'utf8'));
}

describe('atomic admin restore', () => {
  it('repeats its result without reading the source again', async () => {
    const first = await restore(FROM, '--conf=a:1,b:1');
    expect(first).toMatchObject({ ok: true, counters: expect.any(Number) });
    expect(await restore('--from=gone', '--conf=b:1,a:1')).toEqual(first);
  });

  it.each(['--restore-id=b', '--conf=a:1', '--cluster-id=c'])(
    'keeps a staged restore if it is repeated with %s',
    async (flag) => {
      await restore(FROM);
      const request = await readFile(join(dataPath, 'restore.json'));
      expect(await restore(FROM, flag)).toMatchObject({ reason: 'TargetNotEmpty' });
      expect(await readFile(join(dataPath, 'restore.json'))).toEqual(request);
    },
  );

  it('rejects raises that were added after the staging, until a server has started', async () => {
    const flags = [FROM, '--cluster-id=c'];
    const rules = '--raise=[{"keyspace":"default","prefix":"","amount":5}]';
    const raised = [...flags, rules, `--into=${join(folder, 'backups')}`];
    await restore(...flags);
    expect(await restore(...raised)).toMatchObject({
      reason: 'TargetNotEmpty',
      message: expect.stringContaining('prepared with no raises'),
    });
    expect(await restore(...flags)).toMatchObject({ ok: true });
    await writeFile(join(dataPath, 'identity.json'), '');
    await rename(join(dataPath, 'restore.json'), join(dataPath, 'restored.json'));
    expect(await restore(...raised)).toMatchObject({
      warnings: expect.arrayContaining([expect.stringContaining('has no effect')]),
    });
  });

  it("refuses a raise in a keyspace that the source lacks, except in the operator's Job", async () => {
    const rules = '--raise=[{"keyspace":"alice","prefix":"","amount":5}]';
    const flags = [FROM, '--cluster-id=c', rules, `--into=${join(folder, 'backups')}`];
    const terminal = { stopSignal: () => new AbortController().signal } as Terminal;
    const args = [`--data-path=${dataPath}`, '--restore-id=a', ...flags];
    await expect(restoreCommand(terminal).parseAsync(args, { from: 'user' })).rejects.toThrow(
      /no keys in the keyspace alice.*keyspaces: default$/,
    );
    expect(await restore(...flags)).toMatchObject({ ok: true, raised: { counters: 0 } });
  });

  it('replaces the files of an attempt that was killed', async () => {
    await restore(FROM);
    const complete = await readFile(join(dataPath, 'restore/counters.bin'));
    await rm(join(dataPath, 'restore.json'));
    for (const name of ['restore/counters.bin', 'restore.json.tmp', 'lock.pid']) {
      await writeFile(join(dataPath, name), 'part');
    }
    expect(await restore(FROM)).toMatchObject({ ok: true });
    expect(await readFile(join(dataPath, 'restore/counters.bin'))).toHaveLength(complete.length);
  });

  it('keeps the files in a folder "restore" that no attempt has written', async () => {
    await mkdir(join(dataPath, 'restore'), { recursive: true });
    await writeFile(join(dataPath, 'restore/mine'), '');
    for (const attempt of [1, 2]) {
      expect([attempt, await restore(FROM)]).toMatchObject([attempt, { reason: 'TargetNotEmpty' }]);
    }
    expect(await readdir(join(dataPath, 'restore'))).toEqual(['mine']);
  });

  it('does not write while another process holds the directory', async () => {
    await mkdir(dataPath);
    const unlock = await lockDirectory(dataPath);
    const result = await restore(FROM).finally(unlock);
    expect(result).toMatchObject({ ok: false, message: expect.stringContaining('is in use') });
  });

  it.each([
    [[], '--from or --from-data-path'],
    [[FROM, '--conf=nonsense'], '--conf: '],
    [[FROM, '--conf='], 'at least one voter'],
    [[FROM, '--cluster-id='], '--cluster-id must'],
    [[FROM, '--group=a/b'], 'group "a/b" must be'],
    [[FROM, '--group='], 'group "" must be'],
  ])('rejects %j without creating the directory', async (flags, message) => {
    expect(await restore(...flags)).toMatchObject({ message: expect.stringContaining(message) });
    expect(await readdir(folder)).toEqual(['result']);
  });
});

describe('moveAside', () => {
  it('never moves the data of a server that started on a volume that was empty', async () => {
    expect(await moveAside(dataPath, `${dataPath}.old`)).toBe('missing');
    await mkdir(dataPath);
    expect(await moveAside(dataPath, `${dataPath}.old`)).toBe('repeated');
    expect(await readdir(folder)).toEqual(['data', 'data.old']);
  });

  it('rejects a directory that is in use', async () => {
    await mkdir(dataPath);
    const unlock = await lockDirectory(dataPath);
    await expect(moveAside(dataPath, `${dataPath}.old`).finally(unlock)).rejects.toThrow(/running/);
  });
});
