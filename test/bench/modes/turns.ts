import { once } from 'node:events';
import { messageOf } from '../../../common/model/error.ts';
import { table } from '../report/table.ts';
import { BACKLOG_CASES, type BacklogCase } from '../turns/backlog-cases.ts';
import { verdictOf, type Case, type Verdict } from '../turns/case.ts';
import { CASES } from '../turns/cases.ts';
import { ProbedGroup, readerOf, type Measurement } from '../turns/group.ts';
import type { ModeOptions, Outcome } from './mode.ts';

/** The bound of docs/design/service.md#bounded-turns. It depends on the processor, so a longer turn is only marked. */
const TURN_MS_MAX = 250;
const CASE_MS_MAX = 120_000;
/** The final table has this many of the runs with the longest turns, besides all that are marked. */
const LONGEST_SHOWN = 20;
const RESPONSE_LENGTH_MAX = 160;
const NO_SNAPSHOTS = ['--snapshot_interval=0', '--snapshot_log_bytes=0'];

export type TurnsOptions = ModeOptions & { readonly filter: RegExp };

/** One case, as one user at one member. */
export type Run = Measurement & {
  readonly name: string;
  /** Who has sent it where, or what has happened to the follower of a backlog. */
  readonly caller: string;
  readonly verdict: Verdict;
};

const UNMEASURED = { leaderMs: 0, followerMs: 0, elections: 0, overloaded: 0, failed: 0 };

const turnOf = ({ leaderMs, followerMs }: Run): number => Math.max(leaderMs, followerMs);
const isWrong = ({ verdict }: Run): boolean => verdict === 'wrong';
const isMarked = (run: Run): boolean =>
  turnOf(run) > TURN_MS_MAX || run.elections > 0 || isWrong(run);
const total = (runs: readonly Run[], field: 'elections' | 'overloaded' | 'failed'): number =>
  runs.reduce((sum, run) => sum + run[field], 0);

/**
 * Sends the most expensive requests that users can make, and measures the longest turn of any member:
 * the processor time for which it responds to nothing. The cases are in ../turns.
 */
export async function measureTurns(options: TurnsOptions): Promise<Outcome> {
  const { filter, stop, print } = options;
  const selected = [...CASES, ...BACKLOG_CASES].filter(({ name }) => filter.test(name));
  if (selected.length === 0) throw new Error(`no case matches ${String(filter)}; try 'extend'`);
  const runs: Run[] = [];
  let running = new AsyncDisposableStack();
  let group: ProbedGroup | undefined;
  try {
    for (const each of selected) {
      if (stop.aborted) break;
      const isBacklog = 'run' in each;
      if (group === undefined || isBacklog) {
        await running.disposeAsync();
        running = new AsyncDisposableStack();
        group = await ProbedGroup.start(running, isBacklog ? NO_SNAPSHOTS : []);
      }
      const startedAt = performance.now();
      const own = await runCase(each, group, stop);
      // The group may have lost a member.
      if (own.some(({ caller }) => caller === '')) group = undefined;
      if (own.length === 0) break;
      runs.push(...own);
      print(
        `${lineOf(each.name, own)} (${((performance.now() - startedAt) / 1_000).toFixed(1)} s)`,
      );
    }
  } finally {
    await running.disposeAsync();
  }
  const wrong = runs.filter(isWrong).length;
  const failed = total(runs, 'failed');
  const summary = table([
    ['longest turn in ms', 'elections', 'runs with a wrong response', 'failed calls'],
    [Math.max(...runs.map(turnOf)), total(runs, 'elections'), wrong, failed],
  ]);
  return { table: `${tableOf(runs)}\n\n${summary}`, data: { runs }, failures: wrong + failed };
}

/** Ends within `CASE_MS_MAX`. An error becomes a wrong run without a caller. */
async function runCase(
  each: Case | BacklogCase,
  group: ProbedGroup,
  stop: AbortSignal,
): Promise<Run[]> {
  const { name } = each;
  const signal = AbortSignal.any([stop, AbortSignal.timeout(CASE_MS_MAX)]);
  const runs: Run[] = [];
  const work = async (): Promise<void> => {
    if ('build' in each) {
      for await (const run of runsOf(each, group, signal)) runs.push(run);
      return;
    }
    for await (const [caller, measured] of each.run(group, signal)) {
      const verdict = measured.response === 'OK' ? 'done' : 'wrong';
      runs.push({ ...measured, name, caller, verdict });
    }
  };
  try {
    await Promise.race([work(), once(signal, 'abort')]);
    signal.throwIfAborted();
    return runs;
  } catch (error) {
    if (stop.aborted) return runs;
    const response = messageOf(error);
    return [...runs, { ...UNMEASURED, name, caller: '', verdict: 'wrong', response }];
  }
}

async function* runsOf(each: Case, group: ProbedGroup, signal: AbortSignal): AsyncGenerator<Run> {
  const send = each.build();
  for (const role of ['leader', 'follower'] as const) {
    const writer = await group.prepare(each);
    // The reader is first, because it leaves the data as it is.
    for (const user of [readerOf(writer), writer]) {
      const measured = await group.measure(
        (roles) => send({ server: roles[role], user, writer }, signal),
        each,
      );
      yield {
        ...measured,
        name: each.name,
        caller: `${user === writer ? 'limited' : 'read-only'} at the ${role}`,
        verdict: verdictOf(each, { user, writer }, measured.response),
        response: measured.response.slice(0, RESPONSE_LENGTH_MAX),
      };
    }
  }
}

function lineOf(name: string, runs: readonly Run[]): string {
  const counts = {
    elections: total(runs, 'elections'),
    'failed calls of the bystander': total(runs, 'failed'),
    'overload errors of the bystander': total(runs, 'overloaded'),
  };
  const notes = [
    `${Math.max(...runs.map(turnOf))} ms`,
    ...new Set(runs.map(outcomeOf)),
    ...Object.entries(counts).flatMap(([what, count]) => (count > 0 ? [`${what}: ${count}`] : [])),
  ];
  return `${runs.some(isMarked) ? 'CHECK ' : ''}${name}: ${notes.join(', ')}`;
}

function outcomeOf(run: Run): string {
  return isWrong(run) ? `wrong: ${JSON.stringify(run.response)}` : run.verdict;
}

function tableOf(runs: readonly Run[]): string {
  const shown = runs
    .toSorted((one, other) => turnOf(other) - turnOf(one))
    .filter((run, at) => at < LONGEST_SHOWN || isMarked(run) || run.failed > 0);
  const head = ['case', 'run', 'outcome', 'turn in ms: leader', 'followers', 'elections'];
  return table([
    [...head, 'bystander: failed', 'overloaded'],
    ...shown.map((run) => [
      ...[run.name, run.caller, run.verdict],
      ...[run.leaderMs, run.followerMs, run.elections, run.failed, run.overloaded],
    ]),
  ]);
}
