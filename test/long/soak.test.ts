import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect } from '@jest/globals';
import { soak } from '../soak/soak.ts';
import { requires } from '../support/requires.ts';

const folder = mkdtempSync(join(tmpdir(), 'soak-'));

afterAll(() => {
  rmSync(folder, { recursive: true, force: true });
});

requires('linux')(
  'a short soak finds planted leaks of memory, descriptors and metric series',
  async () => {
    const problems = await soak({
      program: 'server/main.ts',
      nodeFlags: ['--import', './test/support/preloads/planted-leaks.ts'],
      rounds: 2,
      roundMs: 20_000,
      folder,
      print: () => undefined,
    });

    const report = problems.join('\n');
    expect(report).toMatch(/data grew by \S+ MiB: \(string\)/);
    expect(report).toMatch(/buffers grew by/);
    expect(report).toMatch(/descriptors grew from/);
    expect(report).toMatch(/series grew by \d+, such as planted/);
  },
  600_000,
);
