// No server reads the data of 0.1.0. Each program names the migration, and leaves the data unchanged.
import { describe, expect, it } from '@jest/globals';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { ClusterProcess, runProgram } from '../../support/processes/cluster-process.ts';
import { digestsOf, MIGRATED_FIXTURES } from '../../support/releases/fixtures.ts';

const CLI = 'server/cli/main.ts';

describe.each(MIGRATED_FIXTURES)('format $format', ({ members, backup }) => {
  it('is refused with the remedy', async () => {
    const cluster = new ClusterProcess({ size: 1 });
    await using resources = new AsyncDisposableStack();
    resources.defer(() => cluster.stop());
    const [data, target] = [join(cluster.folder, 'data'), join(cluster.folder, 'target')];
    cpSync(members[1], data, { recursive: true });
    const before = digestsOf(data);
    const server = [`--port=${cluster.ports.first}`, `--data_path=${data}`];
    // With this flag, a server that took the data for corrupt would keep running.
    const rest = ['--inspect_on_corruption', `--stop_with_parent=${process.pid}`];
    for (const [program, ...args] of [
      ['server/main.ts', ...server, `--conf=${cluster.conf}`, ...rest],
      [CLI, 'admin', 'inspect', data],
      [CLI, 'admin', 'backup', `--data-path=${data}`, `--to=${target}`, '--allow-stale'],
      [CLI, 'admin', 'restore', `--from=${backup}`, `--data-path=${target}`, '--restore-id=a'],
    ] as const) {
      const end = await runProgram(program, args);
      expect({ args, ...end }).toMatchObject({
        stderr: expect.stringContaining('npm run migrate'),
      });
      expect(end.code).not.toBe(0);
      if (program !== CLI) expect(end.code).toBe(78);
      expect(end.stdout + end.stderr).not.toMatch(/corrupt|damaged/i);
    }
    expect(digestsOf(data)).toEqual(before);
  });
});
