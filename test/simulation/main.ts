import { SingleBar } from 'cli-progress';
import { BRANCHES, ReachedBranches, type CoreStep } from './report/branches.ts';
import { coreTraceLine } from './report/core-trace.ts';
import { flagsText, readFlags, type Replay } from './flags.ts';
import { commit, record } from './report/record.ts';
import { reportText, Tally, type Report } from './report/report.ts';
import { drawRecoverySettings, type Settings } from './settings.ts';
import { shrink } from './shrink.ts';
import { simulate, type SimulationOptions, type SimulationResult } from './simulation.ts';

/** Number of counted runs after which every rare branch must have been reached. */
const THOROUGH = 500;

const flags = readFlags();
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
  const result = await simulate({ ...options, readable: flags.trace, onStep });
  if (flags.trace) for (const line of result.lines) console.log(line);
  if (result.violation !== undefined) await explain(options, result);
  return result;
}

/** Prints the violation, a command that reproduces it, and a command for a shrunk run. */
async function explain(options: SimulationOptions, result: SimulationResult): Promise<void> {
  const { seed, violation = '' } = result;
  const { recovery, clients, faults } = flags;
  const replay: Replay = { seed, forMs: flags.for * 1_000, recovery, clients, faults };
  const { name, isChanged } = commit();
  const where = `${name}${isChanged ? ' with changes' : ''}`;
  console.error(`\nseed ${String(seed)} on ${where}: ${violation}`);
  console.error(`replay with: ${commandOf(replay)}`);
  if (flags.trace || flags.coreTrace) return;
  const { runs, ...size } = await shrink(options, result);
  console.error(`shrunk in ${String(runs)} runs to: ${commandOf({ ...replay, ...size })}`);
}

const commandOf = (replay: Replay): string => `npm run simulate -- ${flagsText(replay)} --trace`;

/** Returns the user and system CPU time of this process. */
function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6;
}

async function runAll(tally: Tally): Promise<void> {
  const { seed: only, seeds, cpuMinutes = 0 } = flags;
  const { from, to } = only === undefined ? seeds : { from: only, to: only };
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
  const isThorough = counted >= THOROUGH && !flags.recovery;
  return isThorough ? BRANCHES.filter((branch) => branches[branch] === 0) : [];
}

async function main(): Promise<void> {
  if (flags.record && commit().isChanged) {
    throw new Error('cannot use --record with uncommitted changes; commit them first');
  }
  const tally = new Tally();
  await runAll(tally);
  const report = tally.report(reached.counts());
  console.log(flags.json ? JSON.stringify(report) : reportText(report, cpuSeconds()));
  if (flags.record) record(report, flags.recovery ? 'recoveries' : 'simulations');
  const missing = missingOf(report);
  for (const branch of missing)
    console.error(`branch not reached in ${String(report.counted)} runs: ${branch}`);
  if (report.violations.length > 0 || missing.length > 0) process.exitCode = 1;
}

await main();
