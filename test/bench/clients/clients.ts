// Times every feature through every client. Each client runs in a process of its own, and the
// released Go and Python packages run the same drivers in the slot next to this tree's.
//
// The shapes `million` and `tls` get half the rounds, and there the command and the released
// packages only add. A list reads all 64 keys, or the first 1,000 of the million. A slot lasts
// until its last call has ended. The processor time is that of the client's whole process.
//
// The drivers check each response, and the counters must grow by exactly the calls' amounts. A
// missed must fails the run, and a missed aim does not. A cell that is slower than the release does
// not either, because of 40 equal cells one is named by chance: repeat it with more rounds.
import { randomInt } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { messageOf } from '../../../common/model/error.ts';
import { orderIn } from '../modes/alternation.ts';
import type { ModeOptions, Outcome } from '../modes/mode.ts';
import { watchRun } from '../report/source.ts';
import type { DriverProcess } from '../systems/driver-process.ts';
import { HANG_GUARD_MS } from '../systems/target.ts';
import {
  cellsOf,
  FEATURE_TERMS,
  SHAPE_TERMS,
  titleOf,
  type Caller,
  type Cell,
  type Plan,
  type Selection,
  type Shape,
  type Slot,
} from './cells.ts';
import { startGroup, type CallersAt } from './group.ts';
import { prepareDrivers, type Launcher } from './programs.ts';
import { reportOf } from './report.ts';
import { slowerCells, targetsOf } from './targets.ts';

/** With more keys, reading their sum takes longer than a slot. */
const KEYS_SUMMED_AFTER_EACH_SLOT_MAX = 1_000;

type Run = ModeOptions & {
  readonly callersAt: CallersAt;
  readonly launchers: ReadonlyMap<Caller, Launcher>;
  /** Collects the failed cells and the wrong totals. */
  readonly faults: string[];
};

/** @throws Error if the selection has no cell, or a driver cannot be built. */
export async function measureClients(
  options: ModeOptions,
  selection: Selection,
  callersAt: CallersAt,
): Promise<Outcome> {
  const cells = cellsOf(selection);
  if (cells.length === 0) {
    throw new Error('these clients are not measured with these features and shapes; select others');
  }
  const describeRun = await watchRun();
  await using running = new AsyncDisposableStack();
  const callers = new Set(cells.map(({ caller }) => caller));
  const launchers = await prepareDrivers(callers, running, options.print);
  const faults: string[] = [];
  for (const [shape, ofShape] of Map.groupBy(cells, (cell) => cell.shape)) {
    try {
      await measureShape(shape, ofShape, { ...options, callersAt, launchers, faults });
    } catch (error) {
      // What has been measured is reported even so.
      faults.push(`${SHAPE_TERMS[shape].title}: ${messageOf(error)}`);
      if (options.stop.aborted) break;
    }
  }
  const [targets, slower] = [targetsOf(cells), slowerCells(cells)];
  const missed = targets.filter(({ must }) => must?.verdict === 'MISSED');
  const source = describeRun(
    `${options.rounds} rounds of ${options.length.durationMs / 1_000} s`,
    `Go and Python call ${callersAt === 'leader' ? 'the leader' : 'a follower'}`,
    '± is a 95 % confidence interval',
  );
  return {
    table: `${source}\n\n${reportOf({ cells, targets, slower, faults })}`,
    data: { cells, targets, slower, faults },
    failures: faults.length + missed.length,
  };
}

/** Adds slots to the cells, with new servers and drivers. @throws Error if the group fails. */
async function measureShape(
  shape: Shape,
  cells: readonly Cell[],
  { rounds: allRounds, length, stop, print, callersAt, launchers, faults }: Run,
): Promise<void> {
  const { title, callers, keys, isBrief } = SHAPE_TERMS[shape];
  await using running = new AsyncDisposableStack();
  print(`${title}: starting`);
  const group = await startGroup(running, { keys, usesTls: shape === 'tls', callersAt }, stop);
  const drivers = new Map<Caller, DriverProcess>();
  const failed = new Set<Cell>();
  let expected = BigInt(keys);

  const checkTotal = async (where: string): Promise<void> => {
    const total = await group.total();
    if (total !== expected) faults.push(`${where}: the total is wrong by ${total - expected}`);
    expected = total;
  };
  const runSlot = async (cell: Cell, round: number): Promise<void> => {
    const { caller, feature } = cell;
    const driver = drivers.get(caller) ?? running.use(launchers.get(caller)?.(group));
    if (driver === undefined) throw new Error(`no driver was built for ${caller}`);
    drivers.set(caller, driver);
    const plan: Plan = {
      feature,
      callers: caller === 'command' ? 1 : callers,
      keys,
      firstKey: randomInt(keys),
      durationMs: round === 0 ? length.warmUpMs : length.durationMs,
    };
    const slot = await Promise.race([driver.send<Slot>(plan), hangOf(plan)]);
    // The driver of redis-py checks Valkey's total itself.
    if (caller !== 'redis-py') expected += BigInt(slot.calls * FEATURE_TERMS[feature].amount);
    if (keys <= KEYS_SUMMED_AFTER_EACH_SLOT_MAX) await checkTotal(titleOf(cell));
    if (round > 0) cell.slots.push(slot);
  };

  const rounds = isBrief ? Math.ceil(allRounds / 2) : allRounds;
  for (let round = length.warmUpMs > 0 ? 0 : 1; round <= rounds; round++) {
    print(`${title}: ${round === 0 ? 'warming up' : `round ${round} of ${rounds}`}`);
    for (const cell of orderIn(round, cells).filter((one) => !failed.has(one))) {
      stop.throwIfAborted();
      try {
        await runSlot(cell, round);
      } catch (error) {
        faults.push(`${titleOf(cell)}: ${messageOf(error)}`);
        failed.add(cell);
        // The other cells go on with a new driver, and without the calls that this one left open.
        await drivers.get(cell.caller)?.[Symbol.asyncDispose]();
        drivers.delete(cell.caller);
        expected = await group.total();
      }
    }
  }
  await checkTotal(title);
  print(`${title}: peak memory in MiB, the leader's first: ${(await group.peaksMib()).join(', ')}`);
}

async function hangOf({ durationMs }: Plan): Promise<never> {
  await pause(durationMs + HANG_GUARD_MS, undefined, { ref: false });
  throw new Error(`a call has not ended ${HANG_GUARD_MS / 1_000} s after its slot`);
}
