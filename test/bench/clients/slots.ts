import { randomInt } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { messageOf } from '../../../common/model/error.ts';
import { whileFrozen } from '../modes/alternation.ts';
import type { ModeOptions } from '../modes/mode.ts';
import { createCredentials } from '../systems/credentials.ts';
import { DriverProcess } from '../systems/driver-process.ts';
import { cpuTimeUs } from '../systems/process-usage.ts';
import { HANG_GUARD_MS, SERVERS } from '../systems/target.ts';
import {
  SHAPE_TERMS,
  SYSTEM_TITLES,
  titleOf,
  type Cell,
  type Plan,
  type Slot,
  type System,
} from './cells.ts';
import { FEATURE_TERMS } from './features.ts';
import { FEW_KEYS, startGroup, type Group } from './group.ts';
import { prepareDriver, type Launch } from './programs.ts';
import { stepsOf } from './valkey-steps.ts';

/** A group, and what the sum of its counters must be. */
type Counted = { readonly group: Group; keys: number; expected: number };

const driverOf = ({ client, system }: Cell): string => `${client} ${system}`;

/** Runs slots on one system while the others are stopped, and checks the counters. */
export class SlotRunner implements AsyncDisposable {
  /** Describes the failed cells and the wrong totals. */
  readonly faults: string[] = [];
  readonly #running = new AsyncDisposableStack();
  readonly #groups = new Map<System, Counted>();
  readonly #launches = new Map<string, Launch>();
  readonly #drivers = new Map<string, DriverProcess>();
  /** The drivers and shapes whose connections are open, for each of the two users. */
  readonly #connected = new Set<string>();
  readonly #failed = new Set<Cell>();

  /** Builds the drivers of the cells, and starts their systems. @throws Error if that fails. */
  async start(cells: readonly Cell[], options: ModeOptions): Promise<void> {
    const running = this.#running;
    const credentials = await createCredentials(running);
    for (const [name, cell] of new Map(cells.map((one) => [driverOf(one), one]))) {
      const launch = await prepareDriver(cell, options.print);
      this.#launches.set(name, { ...launch, env: { ...launch.env, ...credentials.env } });
    }
    for (const system of new Set(cells.map((cell) => cell.system))) {
      const group = await startGroup(system, { ...options, running, credentials });
      this.#groups.set(system, { group, keys: 0, expected: 0 });
    }
  }

  /** Gives a system this many counters, unless it has them. */
  async fill(system: System, keys: number): Promise<void> {
    const counted = this.#countedOf(system);
    if (counted.keys >= keys) return;
    await counted.group.fill(keys);
    counted.keys = keys;
    counted.expected += keys;
  }

  /** Records a fault unless a system's counters have grown by exactly what the calls have added. */
  async checkTotal(system: System, where: string): Promise<void> {
    const counted = this.#countedOf(system);
    const excess = (await counted.group.total(counted.keys)) - counted.expected;
    if (excess !== 0)
      this.faults.push(`${where}, ${SYSTEM_TITLES[system]}: the total is wrong by ${excess}`);
    counted.expected += excess;
  }

  /**
   * Runs a slot that starts at the member with this distance from the leader. Returns undefined if the
   * cell has failed, now or earlier.
   *
   * @throws Error if the servers have failed.
   */
  async run(cell: Cell, member: number, durationMs: number) {
    if (this.#failed.has(cell)) return undefined;
    const name = driverOf(cell);
    const connections = `${name} ${cell.shape} ${cell.feature === 'list'} ${cell.feature === 'get'}`;
    try {
      // No handshake or login is part of a slot. The command has no connection to keep.
      if (!this.#connected.has(connections) && cell.client !== 'command') {
        for (let first = 0; first < SERVERS; first++) await this.#load(cell, first, 0);
        this.#connected.add(connections);
      }
      const others = [...this.#groups].filter(([system]) => system !== cell.system);
      const idle = others.flatMap(([, { group }]) => group.pids);
      return await this.#load(cell, member, durationMs, idle);
    } catch (error) {
      this.faults.push(`${titleOf(cell)}, ${SYSTEM_TITLES[cell.system]}: ${messageOf(error)}`);
      this.#failed.add(cell);
      // The other cells go on with a new driver, and without the calls that this one left open.
      await this.#drivers.get(name)?.[Symbol.asyncDispose]();
      this.#drivers.delete(name);
      this.#connected.clear();
      const counted = this.#countedOf(cell.system);
      counted.expected = await counted.group.total(counted.keys);
      return undefined;
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#running.disposeAsync();
  }

  async #load(cell: Cell, member: number, durationMs: number, idle: readonly number[] = []) {
    const { feature, system } = cell;
    const { callers, keys } = SHAPE_TERMS[cell.shape];
    const counted = this.#countedOf(system);
    const { url, pids } = await counted.group.locate(cell, member);
    const steps = system === 'valkey' ? stepsOf(feature, callers) : [];
    const plan = { url, feature, steps, callers, keys, firstKey: randomInt(keys), durationMs };
    const timed = async (): Promise<Cell['slots'][number]> => {
      const before = pids.map(cpuTimeUs);
      const slot = await this.#send(driverOf(cell), plan);
      return { ...slot, serverCpuUs: pids.map((pid, at) => cpuTimeUs(pid) - (before[at] ?? NaN)) };
    };
    const slot = await counted.group.serve(cell, () => whileFrozen(idle, timed));
    counted.expected += slot.calls * FEATURE_TERMS[feature].amount;
    // With more keys, reading their sum takes longer than a slot.
    if (keys <= FEW_KEYS) await this.checkTotal(system, titleOf(cell));
    return slot;
  }

  async #send(name: string, plan: Plan): Promise<Slot> {
    const { program, args, env = {} } = this.#launches.get(name) ?? missing(name);
    const driver =
      this.#drivers.get(name) ?? this.#running.use(new DriverProcess(program, args, { env }));
    this.#drivers.set(name, driver);
    const hang = async (): Promise<never> => {
      await pause(plan.durationMs + HANG_GUARD_MS, undefined, { ref: false });
      throw new Error(`a call has not ended ${HANG_GUARD_MS / 1_000} s after its slot`);
    };
    return await Promise.race([driver.send<Slot>(plan), hang()]);
  }

  #countedOf(system: System): Counted {
    return this.#groups.get(system) ?? missing(system);
  }
}

function missing(name: string): never {
  throw new Error(`${name} was not among the cells of the start`);
}
