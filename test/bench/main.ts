import { writeFile } from 'node:fs/promises';
import { messageOf } from '../../common/model/error.ts';
import { measureClients } from './clients/clients.ts';
import { measureComparison } from './comparison/starts.ts';
import { PARTS, workloadsOf } from './comparison/workloads.ts';
import { readFlags, type Flags } from './flags.ts';
import { measureFootprint } from './footprint/footprint.ts';
import { measureCpu } from './modes/cpu.ts';
import { measureLatency } from './modes/latency.ts';
import { measureLocks } from './modes/locks.ts';
import type { ModeOptions, Outcome } from './modes/mode.ts';
import { measureOpenLoad } from './modes/open-load.ts';
import { measureTurns } from './modes/turns.ts';
import { measureAndRecord } from './recording/parts.ts';
import { machineLine, requireRealDisk } from './report/machine.ts';
import { measureZones } from './zones/zones.ts';

const MILLISECONDS = 1_000;

const print = (line: string): void => {
  process.stdout.write(`${line}\n`);
};

async function measureServers(flags: Flags, options: ModeOptions): Promise<Outcome> {
  const { starts, footprint, baseline: baselineCommit } = flags;
  if (flags.record !== undefined) return measureAndRecord(options, flags.record);
  if (flags.latency === true) return measureLatency(options);
  if (flags.locks !== undefined) return measureLocks(options, flags.locks);
  if (flags.turns !== undefined) return measureTurns({ ...options, filter: flags.turns });
  if (flags.postgres === true) {
    // No other mode needs the client of PostgreSQL.
    const { measurePostgres } = await import('./modes/postgres.ts');
    return measurePostgres(options);
  }
  if (flags.openLoad !== undefined)
    return measureOpenLoad({ ...flags, ...options, times: flags.openLoad });
  if (flags.cpu === true) return measureCpu(options);
  if (flags.zones !== undefined) return measureZones(options, flags.zones);
  if (footprint !== undefined && baselineCommit !== undefined)
    return measureFootprint({ ...options, keys: footprint, baseline: baselineCommit });
  const workloads = workloadsOf(flags.only ?? PARTS);
  return measureComparison({ ...options, workloads, starts, baselineCommit });
}

async function measure(flags: Flags, stop: AbortSignal): Promise<Outcome> {
  const { operator, idleSeconds, servers, rounds, peer, clients, features, shapes } = flags;
  if (operator !== undefined) {
    // The operator takes seconds to load.
    const { measureOperator } = await import('./operator/many-clusters.ts');
    return measureOperator({ clusters: operator, idleSeconds, stop });
  }
  print(`${servers} servers, with their data under ${requireRealDisk()}`);
  const length = {
    warmUpMs: Math.round(flags.warmUpSeconds * MILLISECONDS),
    durationMs: Math.round(flags.slotSeconds * MILLISECONDS),
  };
  const options = { servers, length, rounds, stop, print, ...(peer && { peer }) };
  if (clients !== undefined)
    return measureClients(options, { clients, features, shapes }, flags.callersAt);
  return measureServers(flags, options);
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
  if (failures > 0) throw new Error(`failed calls, wrong results or regressions: ${failures}`);
}

await main().catch((error: unknown) => {
  process.stderr.write(`bench: ${messageOf(error)}\n`);
  process.exitCode = 1;
});
