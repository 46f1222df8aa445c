import { SingleBar } from 'cli-progress';
import { ReachedBranches, type CoreStep } from './report/branches.ts';
import { coreTraceLine } from './report/core-trace.ts';
import { flagsText, readFlags, type Replay } from './flags.ts';
import { cpuSeconds } from './cpu-time.ts';
import type { ProcedureEvent } from './procedures/events.ts';
import { commitIfKnown, record } from './report/record.ts';
import { reportText, Tally, type Report } from './report/report.ts';
import { drawRecoverySettings, type Settings } from './settings.ts';
import { shrink, type Size } from './shrink.ts';
import type { SimulationOptions, SimulationResult } from './simulation.ts';
import { simulateCatching } from './uncaught-errors.ts';
import { LOCK_EVENTS, type LockEvent } from './locks/events.ts';

/** Number of counted runs after which every rare branch must have been reached. */
const THOROUGH = 500;
/** The same for the frequent events, without which the checks of procedures and locks would pass trivially. */
const SEVERAL = 20;
const FREQUENT_EVENTS: readonly (ProcedureEvent | LockEvent)[] = [
  ...LOCK_EVENTS,
  'a procedure returns from the log',
  'a procedure returns without the log',
  'a procedure releases a lock',
  'a watched key is unchanged',
  'a watched key has changed',
];

const commit = commitIfKnown();
const flags = readFlags(commit);
const reached = new ReachedBranches();

function onStep(step: CoreStep): void {
  reached.stepped(step);
  if (flags.coreTrace) console.log(coreTraceLine(step));
}

function optionsOf(seed: number): SimulationOptions {
  const settings: Partial<Settings> = {
    ...(flags.recovery && drawRecoverySettings(seed)),
    ...(flags.clients !== undefined && { clients: flags.clients }),
  };
  const { faults } = flags;
  return { seed, forMs: flags.for * 1_000, settings, ...(faults !== undefined && { faults }) };
}

async function run(seed: number): Promise<SimulationResult> {
  const options = optionsOf(seed);
  const result = await simulateCatching({ ...options, readable: flags.trace, onStep });
  if (flags.trace) for (const line of result.lines) console.log(line);
  if (result.violation !== undefined) await explain(options, result);
  return result;
}

/** Prints the violation, a command that reproduces it, and a command for a shrunk run. */
async function explain(options: SimulationOptions, result: SimulationResult): Promise<void> {
  const { seed, violation = '' } = result;
  const { recovery, clients, faults } = flags;
  const replay: Replay = { seed, forMs: flags.for * 1_000, recovery, clients, faults };
  console.error(`\nseed ${String(seed)} on ${commitText()}: ${violation}`);
  console.error(`replay with: ${commandOf(replay)}`);
  const { trace, coreTrace, shrinkSeconds: cpuSecondsMax } = flags;
  if (trace || coreTrace || cpuSecondsMax === 0 || result.foundBy === undefined) return;
  console.error(
    `searching for a smaller run for about ${cpuSecondsMax} s of CPU time (--shrink-seconds)`,
  );
  const size = await shrink(options, { foundBy: result.foundBy, cpuSecondsMax, onRun: printTrial });
  console.error(`smallest run found: ${commandOf({ ...replay, ...size })}`);
}

function printTrial({ forMs, clients, faults }: Size, fails: boolean): void {
  const size = `${forMs / 1_000} s, ${clients} clients, up to ${faults.length} faults`;
  console.error(`  ${size}: ${fails ? 'reproduced' : 'not reproduced'}`);
}

function commitText(): string {
  if (commit === undefined) return 'an unknown commit';
  return commit.isChanged ? `${commit.name} with changes` : commit.name;
}

const commandOf = (replay: Replay): string => `npm run simulate -- ${flagsText(replay)} --trace`;

async function runAll(tally: Tally): Promise<void> {
  const { seeds, cpuMinutes = 0 } = flags;
  const { from, to } = seeds;
  console.error(`seeds ${from}..${to} on ${commitText()}`);
  const isDue = (seed: number): boolean => seed <= to || cpuSeconds() < cpuMinutes * 60;
  const bar = new SingleBar({
    format: '[{bar}] {value} of {total} seeds, {violations} violations',
    noTTYOutput: true,
    notTTYSchedule: 10_000,
    hideCursor: true,
  });
  bar.start(to - from + 1, 0, { violations: 0 });
  try {
    for (let seed = from; isDue(seed); seed++) {
      tally.add(await run(seed));
      const done = seed - from + 1;
      bar.setTotal(Math.max(done, to - from + 1));
      bar.update(done, { violations: tally.violations });
    }
  } finally {
    bar.stop();
  }
}

function missingOf({ counted, branches }: Report): readonly string[] {
  if (flags.recovery || counted < SEVERAL) return [];
  const expected = counted >= THOROUGH ? Object.keys(branches) : FREQUENT_EVENTS;
  return expected.filter((branch) => branches[branch] === 0);
}

async function main(): Promise<void> {
  const tally = new Tally();
  await runAll(tally);
  const report = tally.report(reached.counts());
  console.log(flags.json ? JSON.stringify(report) : reportText(report, cpuSeconds()));
  if (flags.record) record(report, commitText(), flags.recovery ? 'recoveries' : 'simulations');
  const missing = missingOf(report);
  for (const branch of missing)
    console.error(`branch not reached in ${String(report.counted)} runs: ${branch}`);
  if (report.violations.length > 0 || missing.length > 0) process.exitCode = 1;
}

await main();
