import { writeFile } from 'node:fs/promises';
import { messageOf } from '../../common/model/error.ts';
import { measureClients } from './clients/clients.ts';
import { measureComparison } from './comparison/starts.ts';
import { PARTS, workloadsOf } from './comparison/workloads.ts';
import { readFlags, type Flags } from './flags.ts';
import { measureLatency } from './modes/latency.ts';
import type { ModeOptions, Outcome } from './modes/mode.ts';
import { timingOf, type TimedMode } from './modes/timing.ts';
import { measureTurns } from './modes/turns.ts';
import { measureAndRecord } from './recording/parts.ts';
import { machineLine, requireRealDisk } from './report/machine.ts';
import { SERVERS } from './systems/target.ts';

const print = (line: string): void => {
  process.stdout.write(`${line}\n`);
};

async function measure(flags: Flags, stop: AbortSignal): Promise<Outcome> {
  const { clients, features, shapes, starts, baseline: baselineCommit } = flags;
  print(`${SERVERS} servers, with their data under ${requireRealDisk()}`);
  const optionsOf = (mode: TimedMode): ModeOptions => ({ ...timingOf(mode, flags), stop, print });
  if (flags.record !== undefined) return measureAndRecord(optionsOf, flags.record);
  if (clients !== undefined)
    return measureClients(optionsOf('clients'), { clients, features, shapes });
  if (flags.latency === true) return measureLatency(optionsOf('latency'));
  const options = optionsOf('comparison');
  if (flags.turns !== undefined) return measureTurns({ ...options, filter: flags.turns });
  const workloads = workloadsOf(flags.only ?? PARTS);
  return measureComparison({ ...options, workloads, starts, baselineCommit });
}

async function main(): Promise<void> {
  const flags = readFlags();
  const machine = machineLine();
  const stop = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.once(signal, () => {
      stop.abort();
    });
  }
  print(machine);
  const { table, data, failures } = await measure(flags, stop.signal).catch((error: unknown) => {
    // Stop any running load, which would keep this process alive.
    stop.abort();
    throw error;
  });
  print(`\n${table}`);
  const { json, markdown } = flags;
  if (json !== undefined) {
    await writeFile(json, `${JSON.stringify({ machine, flags, ...data }, undefined, 2)}\n`);
  }
  if (markdown !== undefined) await writeFile(markdown, `${machine}\n\n${table}\n`);
  stop.signal.throwIfAborted();
  if (failures > 0)
    throw new Error(`failed calls, wrong results, missed targets or regressions: ${failures}`);
}

await main().catch((error: unknown) => {
  process.stderr.write(`bench: ${messageOf(error)}\n`);
  process.exitCode = 1;
});
