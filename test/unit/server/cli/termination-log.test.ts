import { expect, it } from '@jest/globals';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { BackupError } from '../../../../server/backup/backup-error.ts';
import { withTerminationLog } from '../../../../server/cli/commands/backup/termination-log.ts';
import { jobResultSchema } from '../../../../common/backup/job-result.ts';
import { isMissingFrom, keptOf, unpackKept } from '../../../../common/backup/retention.ts';
import { sampleSource } from '../../../support/backup/backup-samples.ts';
import { SnapshotFolder } from '../../../support/counters/snapshot-folder.ts';

it('shortens a long failure to valid JSON that keeps the cause and the remedy', async () => {
  await using folder = await SnapshotFolder.create();
  const path = join(folder.path, 'result');
  const error = new BackupError('NotFound', `cause ${'é"'.repeat(9_000)} remedy`);
  await expect(withTerminationLog(path, () => Promise.reject(error))).rejects.toBe(error);
  const bytes = await readFile(path);
  expect(bytes.length).toBeLessThan(1_500);
  expect(jobResultSchema.parse(JSON.parse(bytes.toString()))).toEqual({
    ok: false,
    reason: 'NotFound',
    message: expect.stringMatching(/^cause .* remedy$/),
  });
});

it.each([
  [260, []],
  [68, Array.from({ length: 5 }, () => `cause ${'é'.repeat(900)} remedy`)],
])('reports %i kept backups in the space that sidecars leave', async (count, warnings) => {
  await using folder = await SnapshotFolder.create();
  const path = join(folder.path, 'result');
  const all = Array.from({ length: count + 1 }, (_, at) => `20260101T000000Z-${1_000 + at}abcd`);
  const names = all.toSpliced(50, 1);
  const manifest = { ...sampleSource().description, format: 1 as const, counters: 1, files: [] };
  const location = `s3://backups/counters/${'c'.repeat(36)}/${all.at(-1)}`;
  const outcome = { location, manifest, warnings, oldestKept: all[0] ?? '', kept: keptOf(names) };
  await withTerminationLog(path, () => Promise.resolve(outcome));
  const bytes = await readFile(path);
  expect(bytes.length).toBeLessThan(1_500);
  const result = jobResultSchema.options[0].parse(JSON.parse(bytes.toString()));
  const kept = unpackKept(result.packedKept ?? { ids: '', until: '' });
  expect(kept.until).toBe(all.at(-1));
  expect(all.filter((name) => isMissingFrom(kept, name))).toEqual([all[50]]);
  expect(result.warnings.join('\n')).toMatch(/^(cause .* remedy\n?)*$/);
  expect(result.warnings.length > 0).toBe(warnings.length > 0);
});

it('does not run a command whose result cannot be written', async () => {
  const run = () => Promise.reject(new Error('it ran'));
  await expect(withTerminationLog('package.json/result', run)).rejects.toThrow('ENOTDIR');
});
