import { afterAll, expect, it } from '@jest/globals';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Cell } from '../bench/clients/cells.ts';
import type { ClientResults } from '../bench/clients/report.ts';
import type { Change } from '../bench/comparison/verdict.ts';
import type { Measurements } from '../bench/comparison/workloads.ts';
import type { Run } from '../bench/modes/turns.ts';
import { codeBlock, shell } from '../support/documents/readme-commands.ts';
import { runProgram } from '../support/processes/cluster-process.ts';

const folder = mkdtempSync(join(tmpdir(), 'atomicraft-bench-'));

afterAll(() => {
  rmSync(folder, { recursive: true, force: true });
});

const EXACT = { failures: 0, discrepancy: 0 };
const COMMANDS = codeBlock('npm run bench -- --clients').replaceAll(/ +#.*/g, '').split('\n');
/** The flags of the manual's first three commands. */
const [COMPARISON = [], CLIENTS = [], BASELINE = []] = COMMANDS.map((command) =>
  command.replace(' main ', ' HEAD ').split(' ').slice('npm run bench --'.split(' ').length),
);

/** Runs one short round, and returns the exit code, the errors, the report and the JSON output. */
async function bench(...flags: readonly string[]) {
  const json = join(mkdtempSync(join(folder, 'run-')), 'results.json');
  const rounds = flags.includes('--latency') ? [] : ['--rounds=1'];
  const short = [...rounds, '--slot-seconds=1', '--warm-up-seconds=0', `--json=${json}`];
  const { code, stdout, stderr } = await runProgram('test/bench/main.ts', [...short, ...flags]);
  if (!existsSync(json)) throw new Error(`the benchmark wrote no results: ${stderr}`);
  // On a new machine, a mode first installs the programs that it compares with.
  const errors = stderr.replaceAll(/^installing .*\n/gm, '');
  return { code, errors, stdout, data: JSON.parse(readFileSync(json, 'utf8')) as unknown };
}

async function resultsOf(...flags: readonly string[]): Promise<unknown> {
  const { code, errors, stdout, data } = await bench(...flags);
  if (code !== 0 || errors !== '') throw new Error(`exit code ${code}: ${errors}\n${stdout}`);
  return data;
}

it('compares with Valkey and etcd, and verifies every slot and warm-up', async () => {
  expect(
    await resultsOf(...COMPARISON, '--slot-seconds=0.3', '--warm-up-seconds=0.01'),
  ).toMatchObject({
    slots: Array(43).fill(EXACT),
    warmUps: Array(20).fill(EXACT),
    changes: [],
  });
});

it('compares with a baseline over several starts, and fails only for a regression', async () => {
  const { code, data } = await bench('--baseline=HEAD', '--starts=2', '--only=lock,allowance');
  const { slots, changes } = data as Measurements & { readonly changes: readonly Change[] };
  expect(slots).toMatchObject(Array(8).fill(EXACT));
  expect(changes).toMatchObject(Array(4).fill({ limit: expect.any(Number) }));
  // One run in a hundred is a false alarm.
  expect(code).toBe(changes.some(({ verdict }) => verdict === 'REGRESSION') ? 1 : 0);
});

it("compares with a baseline as in the manual, and prints the manual's help texts", async () => {
  const { data } = await bench(...BASELINE, '--starts=2', '--slot-seconds=0.3');
  expect(data).toMatchObject({ slots: Array(8).fill(EXACT) });
  expect(await shell(COMMANDS.slice(3).join('\n'))).toMatch(/--turns[^]*Usage: atomic bench/);
});

it('times every feature through every client, and judges each target', async () => {
  const { data } = await bench(...CLIENTS, '--slot-seconds=0.02');
  const { cells } = data as ClientResults;
  const isMeasured = ({ slots }: Cell) => slots.length > 0 && slots.every(({ calls }) => calls > 0);
  expect(cells.filter(isMeasured)).toHaveLength(344);
  expect(data).toMatchObject({
    targets: Array(48).fill({ ratio: { value: atLeast(1e-3) } }),
    faults: [],
  });
});

it('times every call of a fixed rate, while each member takes a snapshot', async () => {
  expect(await resultsOf('--latency', '--slot-seconds=70')).toMatchObject({
    ...EXACT,
    operations: 140_000,
    snapshots: Array(3).fill(atLeast(1)),
  });
});

it('measures turns', async () => {
  const data = await resultsOf('--turns=extend: (single|multi|script|write ID)|extend rows');
  const { runs } = data as { readonly runs: readonly Run[] };
  expect(runs.filter(({ verdict }) => verdict === 'wrong')).toEqual([]);
  expect(runs.filter(({ name }) => name === 'session extend: single')).toMatchObject([
    { caller: 'read-only at the leader', verdict: 'denied' },
    { caller: 'limited at the leader', verdict: 'done' },
    { caller: 'read-only at the follower', verdict: 'denied' },
    { caller: 'limited at the follower', verdict: 'done' },
  ]);
  expect(runs.at(-1)).toMatchObject({ verdict: 'done', followerMs: atLeast(1) });
});

const atLeast = (min: number) => ({ asymmetricMatch: (value: number) => value >= min });

it.each([
  [['--latency', '--turns'], 'cannot be used with'],
  [['--clients', '--baseline=HEAD'], 'cannot be used with'],
  [['--record', '--only=resp'], 'cannot be used with'],
  [['--baseline=HEAD', '--starts=1'], 'cannot estimate its error from one start'],
  [['--only=resp,disk'], 'expected resp, scripts, grpc'],
  [['--features=add'], '--features requires --clients'],
  [['--shapes=single'], '--shapes requires --clients'],
  [['--clients=go,rust'], 'expected javascript, go, asyncio'],
  [['--slot-seconds=0'], 'expected more than 0 seconds'],
])('rejects %j', async (flags, message) => {
  const { code, stderr } = await runProgram('test/bench/main.ts', flags);
  expect(code).toBe(1);
  expect(stderr).toContain(message);
});
