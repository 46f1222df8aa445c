// Times every feature through every client, in the slot between those of the last release and of
// Valkey. Each client runs in a process of its own, and its processor time is that of the whole
// process. A slot lasts until its last call has ended. Users cannot choose the leader, so each member
// comes first in the URL in a third of the slots.
//
// The drivers check each response, and the counters must grow by exactly the calls' amounts. A
// missed must fails the run, and a missed aim does not. A row that is slower than the release does
// not either, because of 40 equal rows one is named by chance: repeat it with more rounds.
import { randomInt } from 'node:crypto';
import { messageOf } from '../../../common/model/error.ts';
import { orderIn } from '../modes/alternation.ts';
import type { ModeOptions, Outcome } from '../modes/mode.ts';
import { watchRun } from '../report/source.ts';
import { SERVERS } from '../systems/target.ts';
import {
  cellsOf,
  isHeadline,
  SHAPE_TERMS,
  type Cell,
  type Selection,
  type System,
} from './cells.ts';
import { reportOf, type ClientResults } from './report.ts';
import { SlotRunner } from './slots.ts';
import { hasMust, slowerRows, targetsOf } from './targets.ts';

/** A row with a must gets this many slots in each round, for an error below 10 %. */
const SLOTS_OF_A_MUST = 9;
/** Any other row of the README joins every third of those. */
const MUSTS_PER_HEADLINE = 3;
/** A lone caller needs no time to get going, so its slots have this share of the length. */
const SINGLE_SLOT = 2 / 3;
/** A call of the command takes longer than a slot, so it has fewer. */
const ROUNDS_PER_COMMAND = 3;
/** Valkey has no compiler, so only its clients need this share of the warm-up. */
const VALKEY_WARM_UP = 0.2;

/**
 * @param stageMsMax - Rounds that would end later than this after the warm-up has begun have only the
 * rows with a must. A million keys get this time again.
 * @throws Error if the selection has no cell, or a driver or a system cannot be started.
 */
export async function measureClients(
  options: ModeOptions,
  selection: Selection,
  stageMsMax = Infinity,
): Promise<Outcome<ClientResults>> {
  const cells = cellsOf(selection);
  if (cells.length === 0) {
    throw new Error('these clients are not measured with these features and shapes; select others');
  }
  const describeRun = await watchRun();
  await using runner = new SlotRunner();
  await runner.start(cells, options);
  const { faults } = runner;
  const loadedMs = { baseline: 0, own: 0, valkey: 0 };
  // The snapshots of many keys would slow down the other shapes, so those come first.
  const stages = Map.groupBy(cells, ({ shape }) => SHAPE_TERMS[shape].keys);
  try {
    for (const [keys, stage] of [...stages].toSorted(([a], [b]) => a - b)) {
      const systems = new Set(stage.map(({ system }) => system));
      options.print(`${keys} keys: warming up`);
      for (const system of systems) await runner.fill(system, keys);
      const endsAt = performance.now() + stageMsMax;
      await warmUp(stage, runner, loadedMs, options);
      await runRounds(stage, runner, endsAt, options);
      for (const system of systems) await runner.checkTotal(system, `${keys} keys`);
    }
  } catch (error) {
    // What has been measured is reported even so.
    faults.push(messageOf(error));
  }
  const slots = (some: readonly Cell[]) => Math.max(0, ...some.map((cell) => cell.slots.length));
  const others = cells.filter((cell) => !isFrequent(cell) && cell.shape !== 'million');
  const source = describeRun(
    `${slots(others)} rounds of up to ${options.length.durationMs / 1_000} s, and ${slots(cells.filter(hasMust))} in the rows with a must`,
    '± is a 95 % confidence interval',
  );
  const data = { source, cells, faults, targets: targetsOf(cells), slower: slowerRows(cells) };
  const missed = data.targets.filter(({ must }) => must?.verdict === 'MISSED');
  return { table: `${source}\n\n${reportOf(data)}`, data, failures: faults.length + missed.length };
}

const isFrequent = (cell: Cell): boolean => hasMust(cell) || isHeadline(cell);

const lengthOf = ({ shape }: Cell, durationMs: number): number =>
  Math.round(durationMs * (shape === 'single' ? SINGLE_SLOT : 1));

/** Returns the slots of a round. Those of the frequent rows are spread among the other rows. */
function turnsIn(round: number, cells: readonly Cell[]): readonly Cell[] {
  const due = cells.filter(
    (cell) => !isFrequent(cell) && (cell.client !== 'command' || round % ROUNDS_PER_COMMAND === 1),
  );
  const rows = [...Map.groupBy(due, (one) => `${one.shape} ${one.feature} ${one.client}`).values()];
  const share = Math.ceil(rows.length / SLOTS_OF_A_MUST);
  return Array.from({ length: SLOTS_OF_A_MUST }, (_, part) => [
    ...orderIn(round + part, cells.filter(part % MUSTS_PER_HEADLINE === 0 ? isFrequent : hasMust)),
    ...orderIn(round, rows.slice(part * share, (part + 1) * share).flat()),
  ]).flat();
}

/** Runs one round without recording it, and more until each system has had its warm-up. */
async function warmUp(
  cells: readonly Cell[],
  runner: SlotRunner,
  loadedMs: Record<System, number>,
  { length: { warmUpMs, durationMs }, stop }: ModeOptions,
): Promise<void> {
  const isCold = ({ system }: Cell): boolean =>
    loadedMs[system] < warmUpMs * (system === 'valkey' ? VALKEY_WARM_UP : 1);
  let turns = warmUpMs > 0 ? turnsIn(0, cells) : [];
  for (; turns.length > 0; turns = turns.filter(isCold)) {
    for (const cell of turns) {
      stop.throwIfAborted();
      await runner.run(cell, randomInt(SERVERS), lengthOf(cell, durationMs));
      loadedMs[cell.system] += lengthOf(cell, durationMs);
    }
  }
}

async function runRounds(
  cells: readonly Cell[],
  runner: SlotRunner,
  endsAt: number,
  { rounds, length, stop, print }: ModeOptions,
): Promise<void> {
  let due = cells;
  for (let round = 1; round <= rounds; round++) {
    const startedAt = performance.now();
    for (const cell of turnsIn(round, due)) {
      stop.throwIfAborted();
      const slot = await runner.run(cell, cell.slots.length, lengthOf(cell, length.durationMs));
      if (slot !== undefined) cell.slots.push(slot);
    }
    const tookMs = performance.now() - startedAt;
    print(`round ${round} of ${rounds}: ${Math.round(tookMs / 1_000)} s`);
    if (performance.now() + tookMs > endsAt) due = cells.filter(hasMust);
  }
}
