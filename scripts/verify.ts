// Runs all static checks without changing any source file. Prints one line per check, and the
// output of each check that fails.
import { spawn } from 'node:child_process';
import { globSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { basename, dirname } from 'node:path';
import { styleText } from 'node:util';

type Check = { readonly name: string; readonly command: readonly [string, ...string[]] };
type Result = { readonly passed: boolean; readonly output: string };

const CODE = ['client', 'common', 'operator', 'proto', 'scripts', 'server', 'test'];

// The slowest checks come first, so that the others run in parallel with them.
const CHECKS: readonly Check[] = [
  { name: 'types and lint', command: ['oxlint'] },
  { name: 'purity of the core', command: ['tsc', '-p', 'server/raft/core'] },
  { name: 'layers', command: ['depcruise', ...CODE] },
  { name: 'unused code', command: ['knip', '--no-progress'] },
  { name: 'format', command: ['oxfmt', '--check'] },
  { name: 'protocol files', command: ['buf', 'lint', 'proto'] },
  ...globSync('test/fixtures/releases/*/proto.binpb').map((baseline): Check => ({
    name: `protocol of version ${basename(dirname(baseline))}`,
    command: ['buf', 'breaking', 'proto', `--against=${baseline}`],
  })),
  { name: 'generated code', command: ['node', 'scripts/generate.ts', '--check'] },
];

const CONCURRENCY = Math.min(2, availableParallelism());

async function verify(): Promise<boolean> {
  const waiting = [...CHECKS];
  const outcomes: boolean[] = [];
  const worker = async (): Promise<void> => {
    for (let check = waiting.shift(); check !== undefined; check = waiting.shift()) {
      outcomes.push(await report(check));
    }
  };
  await Promise.all(Array.from({ length: CONCURRENCY }, worker));
  return outcomes.every(Boolean);
}

async function report({ name, command }: Check): Promise<boolean> {
  const startMs = performance.now();
  const { passed, output } = await run(command);
  const seconds = ((performance.now() - startMs) / 1_000).toFixed(1);
  const mark = passed ? styleText('green', 'ok  ') : styleText('red', 'FAIL');
  console.log(`${mark} ${name} (${seconds} s)`);
  if (!passed) console.log(`     ${command.join(' ')}\n${output.trimEnd()}\n`);
  return passed;
}

function run([program, ...args]: Check['command']): Promise<Result> {
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'] });
  const chunks: Buffer[] = [];
  child.stdout.on('data', (chunk: Buffer) => chunks.push(chunk));
  child.stderr.on('data', (chunk: Buffer) => chunks.push(chunk));
  return new Promise((resolve) => {
    child.once('error', (error) => {
      resolve({ passed: false, output: `cannot run ${program}: ${error.message}` });
    });
    child.once('close', (code) => {
      resolve({ passed: code === 0, output: Buffer.concat(chunks).toString() });
    });
  });
}

process.exitCode = (await verify()) ? 0 : 1;
