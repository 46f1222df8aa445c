// Nearly every Kubernetes node has cgroup v2, which this machine may lack.
import { expect } from '@jest/globals';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { memoryPlan } from '../../common/model/memory-plan.ts';
import { temporaryFolder } from '../../scripts/deploy/temporary-folder.ts';
import { createDataFolder, writeImageFiles } from '../../scripts/image-files.ts';
import { requires } from '../support/requires.ts';
import { runInVirtualMachine } from '../support/virtual-machine/boot.ts';

const LIMIT_BYTES = 256 << 20;

type Figures = Record<'usedBytes' | 'sent' | 'written', number>;

requires('qemu')(
  "the image's server sees its limit, fills up, and survives a snapshot and a backup",
  async () => {
    using folder = temporaryFolder();
    const root = join(folder.path, 'root');
    await writeImageFiles(root);
    createDataFolder(root);
    cpSync('test/support/virtual-machine/fill-server.ts', join(root, 'fill-server.mts'));

    const command = `NODE_ENV=production node /fill-server.mts ${LIMIT_BYTES}`;
    const output = await runInVirtualMachine(folder.path, command);

    expect(output).toContain('RESULT ');
    const result = JSON.parse(/RESULT (.*)/.exec(output)?.[1] ?? '') as Figures;
    const budgetBytes = memoryPlan(LIMIT_BYTES).keys;
    expect(result).toMatchObject({
      budgetBytes,
      refusal: expect.stringMatching(/^-OOM/),
      backup: expect.stringContaining('/backup'),
      events: expect.stringContaining('\noom_kill 0\n'),
    });
    expect(result.usedBytes / budgetBytes).toBeGreaterThan(0.99);
    // On an emulated processor, some writes miss their deadline.
    expect(result.written / result.sent).toBeGreaterThan(0.9);
  },
);
