// Fills a group of each commit with 24-byte names that have a TTL. A save counts the largest growth
// of a member's resident memory while 64 callers write. The keys of a pod are the budget of a
// server in a cgroup of 1 GiB, divided by its charge for a key. Both groups run each load at once,
// which steadies the ratios but raises the processor times. Those come from one start, so their
// errors omit the difference between processes. No ratio fails the run.
import { buildCommit } from '../../support/releases/commit-build.ts';
import { SYSTEM_NAMES } from '../comparison/workloads.ts';
import { orderIn } from '../modes/alternation.ts';
import { NO_SNAPSHOTS, type ModeOptions, type Outcome } from '../modes/mode.ts';
import { estimateOf, withError, type Estimate } from '../report/estimate.ts';
import { median } from '../report/median.ts';
import { table } from '../report/table.ts';
import { addKeys, LONG_TTL_MS } from '../systems/named-keys.ts';
import { atomicraft, buildPeers } from '../systems/targets.ts';
import { keysOfPod } from './pod-capacity.ts';
import { LOADS, type Group } from './processor-time.ts';
import { memoryOfSaveMib, saveAll } from './save-memory.ts';

const SYSTEMS = ['own', 'baseline'] as const;
/** Each save needs a restart, so there are fewer of them. */
const ROUNDS_PER_SAVE = 5;
/** The check of the state hash can double a slot's processor time, so a sample is a median of rounds. */
const ROUNDS_PER_SAMPLE = 3;
/** The warm-ups after a restart, of a save and of each load, as multiples of a slot's warm-up. */
const COLD_WARM_UPS = { save: 40, load: 80 };

type System = (typeof SYSTEMS)[number];
type Pair<Value> = Readonly<Record<System, Value>>;

type Row = Pair<Estimate> & {
  readonly what: string;
  readonly ratio: Estimate;
  readonly rounds: readonly Pair<number>[];
};

/** Compares the memory and the processor time of a group that has many keys with those of a commit. */
export async function measureFootprint(
  options: ModeOptions & { readonly keys: number; readonly baseline: string },
): Promise<Outcome> {
  const { keys, stop, print } = options;
  const { commit, server } = await buildCommit(options.baseline, print);
  const builds = { own: {}, baseline: { program: server } };
  const capacity = await inTurn(1, (system) => keysOfPod({ ...builds[system], stop }));
  const peersProgram = await buildPeers(print);
  await using running = new AsyncDisposableStack();
  const groups = await inTurn(1, async (system): Promise<Group> => {
    print(`${SYSTEM_NAMES[system]}: writing ${keys} keys`);
    const settings = { ...options, ...builds[system], resp: true, flags: NO_SNAPSHOTS };
    const target = await atomicraft(running, settings);
    await addKeys(target.client, { from: 0, to: keys, ttlMs: LONG_TTL_MS }, stop);
    stop.throwIfAborted();
    await target.servers.requireKeys(keys);
    await saveAll(target);
    return { ...target, keys, peersProgram };
  });
  const rows = [
    await compareSaves(groups, options),
    rowOf('Keys that a pod of 1 GiB accepts by default', [capacity]),
    ...(await compareLoads(groups, options)),
  ];
  const heading = `${keys.toLocaleString('en-US')} keys; processor time of all members; ± is a 95 % confidence interval.`;
  const results = table([
    ['Figure', 'This tree', `Commit ${commit}`, 'Ratio'],
    ...rows.map((row) => [
      row.what,
      withError(row.own),
      withError(row.baseline),
      withError(row.ratio, '×'),
    ]),
  ]);
  return { table: `${heading}\n\n${results}`, data: { rows }, failures: 0 };
}

async function compareSaves(groups: Pair<Group>, options: ModeOptions): Promise<Row> {
  const { rounds, length, stop, print } = options;
  const count = Math.ceil(rounds / ROUNDS_PER_SAVE);
  const warmUpMs = COLD_WARM_UPS.save * length.warmUpMs;
  const saves: Pair<number>[] = [];
  for (let save = 1; save <= count; save++) {
    stop.throwIfAborted();
    print(`save ${save} of ${count}`);
    saves.push(await inTurn(save, (system) => memoryOfSaveMib(groups[system], warmUpMs)));
  }
  return rowOf('Memory that a save adds under random writes, MiB', saves);
}

async function compareLoads(groups: Pair<Group>, options: ModeOptions): Promise<readonly Row[]> {
  const { rounds, length, stop, print } = options;
  const loads = LOADS.map((load) => ({ ...load, pairs: [] as Pair<number>[] }));
  const cold = { warmUpMs: COLD_WARM_UPS.load * length.warmUpMs, durationMs: 0 };
  print('warming up');
  for (const { run } of loads) {
    stop.throwIfAborted();
    await together((system) => run(groups[system], cold));
  }
  for (let round = 1; round <= rounds; round++) {
    print(`round ${round} of ${rounds}`);
    for (const { run, pairs } of loads) {
      stop.throwIfAborted();
      pairs.push(await together((system) => run(groups[system], length)));
    }
  }
  return loads.map(({ what, pairs }) => rowOf(what, pairs, ROUNDS_PER_SAMPLE));
}

/** Runs `action` for one system after the other. Each is first in every second round. */
async function inTurn<Value>(
  round: number,
  action: (system: System) => Promise<Value>,
): Promise<Pair<Value>> {
  const [first] = orderIn(round, SYSTEMS);
  if (first === 'own') return { own: await action('own'), baseline: await action('baseline') };
  return { baseline: await action('baseline'), own: await action('own') };
}

/** Runs `action` for both systems at once, so that a change of the machine's speed affects both alike. */
async function together(action: (system: System) => Promise<number>): Promise<Pair<number>> {
  const [own, baseline] = await Promise.all([action('own'), action('baseline')]);
  return { own, baseline };
}

function rowOf(what: string, rounds: readonly Pair<number>[], roundsPerSample = 1): Row {
  const samples = [...Map.groupBy(rounds, (_, at) => Math.floor(at / roundsPerSample)).values()];
  const estimate = (figure: (pair: Pair<number>) => number): Estimate =>
    estimateOf(samples.map((pairs) => median(pairs.map(figure))));
  return {
    what,
    own: estimate(({ own }) => own),
    baseline: estimate(({ baseline }) => baseline),
    ratio: estimate(({ own, baseline }) => own / baseline),
    rounds,
  };
}
