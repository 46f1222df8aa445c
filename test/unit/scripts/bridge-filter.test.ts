import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { loadBridgeFilter } from '../../../scripts/local-kubernetes/requirements.ts';

let folder: string;

/** The only `modprobe` on the PATH records its arguments. */
function installModprobe(exitCode: number): void {
  const script = `#!/bin/sh\necho "$@" > ${folder}/loaded\nexit ${exitCode}\n`;
  writeFileSync(join(folder, 'modprobe'), script, { mode: 0o755 });
}

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'bridge-filter-'));
  jest.replaceProperty(process, 'env', { PATH: folder });
});

afterEach(() => {
  jest.restoreAllMocks();
  rmSync(folder, { recursive: true });
});

it('loads br_netfilter only if the kernel lacks it', async () => {
  installModprobe(0);
  await loadBridgeFilter(folder);
  expect(existsSync(join(folder, 'loaded'))).toBe(false);
  await loadBridgeFilter(join(folder, 'missing'));
  expect(readFileSync(join(folder, 'loaded'), 'utf8')).toBe('br_netfilter\n');
});

it('gives the remedy if it cannot', async () => {
  installModprobe(1);
  await expect(loadBridgeFilter(join(folder, 'missing'))).rejects.toThrow(
    'run modprobe br_netfilter on the host',
  );
});
