import { afterAll, expect, it } from '@jest/globals';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Run } from '../bench/modes/turns.ts';
import type { Result } from '../bench/report/results.ts';
import { holds, type Goal } from '../bench/report/verdict.ts';
import { runProgram } from '../support/processes/cluster-process.ts';

const folder = mkdtempSync(join(tmpdir(), 'atomicraft-bench-'));

afterAll(() => {
  rmSync(folder, { recursive: true, force: true });
});

it('measures real servers and writes a flat list of results', async () => {
  const json = join(folder, 'results.json');
  const { code, stdout, stderr } = await runProgram('test/bench/main.ts', [
    '--servers=3',
    '--port=25200',
    '--rounds=2',
    '--slot-seconds=1',
    '--warm-up-seconds=0',
    '--in-flight=8',
    '--operations=cas,get',
    `--json=${json}`,
  ]);
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
  expect(stdout).toContain('| cas       | 8');
  const written = JSON.parse(readFileSync(json, 'utf8')) as { readonly results: Result[] };
  expect(written.results).toMatchObject([
    { system: 'atomicraft', operation: 'cas', inFlight: 8, slots: 2, failures: 0 },
    { system: 'atomicraft', operation: 'get', inFlight: 8, slots: 2, failures: 0 },
  ]);
  for (const { opsPerSecond, p50Us, p99Us, cpuUsPerOp } of written.results) {
    expect(opsPerSecond).toBeGreaterThan(0);
    expect(p99Us).toBeGreaterThanOrEqual(p50Us);
    expect(cpuUsPerOp.client).toBeGreaterThan(0);
    expect(cpuUsPerOp.all).toBeGreaterThan(cpuUsPerOp.client);
  }
});

it('compares with Valkey, etcd and a baseline, and fails only if a goal is missed', async () => {
  const json = join(folder, 'comparison.json');
  const svg = join(folder, 'comparison.svg');
  const { code, stderr } = await runProgram('test/bench/main.ts', [
    // A shallow clone lacks the default baseline.
    '--baseline=HEAD',
    '--port=25200',
    '--rounds=1',
    '--slot-seconds=0.5',
    '--warm-up-seconds=0',
    `--json=${json}`,
    `--svg=${svg}`,
  ]);
  expect(stderr).toBe('');
  const { slots, goals } = JSON.parse(readFileSync(json, 'utf8')) as {
    readonly slots: unknown;
    readonly goals: readonly Goal[];
  };
  expect(slots).toMatchObject(Array(56).fill({ failures: 0, discrepancy: 0 }));
  expect(goals).toHaveLength(18);
  expect(code).toBe(goals.every(holds) ? 0 : 1);
  expect(readFileSync(svg, 'utf8')).toContain('Asynchronous Valkey');
});

it('measures users, and fails only if a goal is missed', async () => {
  const json = join(folder, 'users.json');
  const { code, stderr } = await runProgram('test/bench/main.ts', [
    '--users',
    '--port=25200',
    '--rounds=1',
    '--slot-seconds=1',
    '--warm-up-seconds=0',
    `--json=${json}`,
  ]);
  expect(stderr).toBe('');
  const { slots, goals } = JSON.parse(readFileSync(json, 'utf8')) as {
    readonly slots: object;
    readonly goals: readonly Goal[];
  };
  expect(Object.values(slots)).toMatchObject(Array(9).fill([{ failures: 0, discrepancy: 0 }]));
  expect(code).toBe(goals.every(holds) ? 0 : 1);
});

it('measures turns, and fails only if a goal is missed', async () => {
  const json = join(folder, 'turns.json');
  const { code, stderr } = await runProgram('test/bench/main.ts', [
    '--turns=extend: (single|multi|script|write ID)|extend rows',
    '--port=25200',
    `--json=${json}`,
  ]);
  expect(stderr).toBe('');
  const { runs, goals } = JSON.parse(readFileSync(json, 'utf8')) as {
    readonly runs: readonly Run[];
    readonly goals: readonly Goal[];
  };
  expect(runs.filter(({ verdict }) => verdict === 'wrong')).toEqual([]);
  expect(runs.filter(({ name }) => name === 'session extend: single')).toMatchObject([
    { caller: 'read-only at the leader', verdict: 'denied' },
    { caller: 'limited at the leader', verdict: 'done' },
    { caller: 'read-only at the follower', verdict: 'denied' },
    { caller: 'limited at the follower', verdict: 'done' },
  ]);
  expect(runs.at(-1)).toMatchObject({ verdict: 'done', followerMs: atLeast(1) });
  expect(code).toBe(goals.every(holds) ? 0 : 1);
});

const atLeast = (min: number) => ({ asymmetricMatch: (value: number) => value >= min });

/** Runs each mode at a small size and checks its JSON output. */
it.each([
  [
    '--restart=1 --counters=1000',
    { downtimesSeconds: [{ system: 'atomicraft', values: [expect.any(Number)] }] },
  ],
  ['--memory=1000', { memory: [{ when: 'empty' }, { when: 'written' }, { when: 'restarted' }] }],
  ['--names=1000', { samples: [{ keys: 0 }, { keys: 1_000 }, { keys: 1_000 }] }],
  [
    '--churn=12000',
    { goals: [{ measured: expect.any(Number) }, { measured: expect.any(Number) }] },
  ],
  ['--request-ids=1', { samples: Array(12).fill({ keys: 1, requestIds: expect.any(Number) }) }],
  ['--snapshot=1000', { loopDelays: [{}, {}, {}, { during: 'snapshot' }, { during: 'install' }] }],
  [
    '--scale=100,1000',
    {
      steps: [
        { size: 100, ratio: 1 },
        { size: 1_000, failures: 0 },
      ],
    },
  ],
  // Each write has an entry of its own, and another one if the client resends it on a busy machine.
  ['--scale=5000 --of=entries', { steps: [{ logEntries: atLeast(5_000) }] }],
  ['--overload=2 --servers=1', { overloads: [{ failures: 0 }], elections: 0 }],
])('%s measures real servers as well', async (mode, data) => {
  const json = join(folder, 'mode.json');
  const { code, stderr } = await runProgram('test/bench/main.ts', [
    ...mode.split(' '),
    '--rounds=1',
    '--port=25200',
    '--slot-seconds=1',
    '--warm-up-seconds=0',
    `--json=${json}`,
  ]);
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
  expect(JSON.parse(readFileSync(json, 'utf8'))).toMatchObject(data);
});
