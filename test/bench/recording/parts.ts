import { mkdir, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { messageOf } from '../../../common/model/error.ts';
import { CLIENTS, SHAPES } from '../clients/cells.ts';
import { FEATURES } from '../clients/features.ts';
import { measureClients } from '../clients/clients.ts';
import { measureComparison } from '../comparison/starts.ts';
import { workloadsOf, type Row } from '../comparison/workloads.ts';
import { measureLatency } from '../modes/latency.ts';
import type { ModeOptions, Outcome } from '../modes/mode.ts';
import { recordClients, recordLatency, recordPauses, recordThroughput } from './record.ts';
import { PAUSE_ROWS, THROUGHPUT_ROWS } from './summary.ts';

/** The parts of the published results. Each has its own commit, and no figure spans two. */
export const RECORDED_PARTS = ['clients', 'throughput', 'pauses', 'latency'] as const;
export type RecordedPart = (typeof RECORDED_PARTS)[number];

/** Keeps the clients' part within 17 minutes, also on a slow machine. */
const CLIENTS_STAGE_MS_MAX = 13.5 * 60_000;
const RAW_FOLDER = resolve(import.meta.dirname, '../../../.cache/bench');

/**
 * Measures one part or all, and writes each into the documents when it ends. A part with a failed
 * call or a wrong total is not written, but the following ones still run.
 */
export async function measureAndRecord(
  optionsOf: (part: RecordedPart) => ModeOptions,
  selected: true | RecordedPart,
): Promise<Outcome> {
  const tables: string[] = [];
  const data: Record<string, unknown> = {};
  let failures = 0;
  for (const part of selected === true ? RECORDED_PARTS : [selected]) {
    const options = optionsOf(part);
    if (options.stop.aborted) break;
    const outcome = await recordPart(part, options).catch((error: unknown) => {
      return { table: `${part} has failed: ${messageOf(error)}`, data: {}, failures: 1 };
    });
    tables.push(outcome.table);
    data[part] = outcome.data;
    failures += outcome.failures;
  }
  return { table: tables.join('\n\n'), data, failures };
}

async function recordPart(part: RecordedPart, options: ModeOptions): Promise<Outcome> {
  const compare = (rows: readonly Row[]) => {
    const workloads = workloadsOf(rows.map(({ workload }) => workload));
    return measureComparison({ ...options, starts: 1, workloads, rows, baselineCommit: undefined });
  };
  const keep = async <Data>(
    outcome: Outcome<Data>,
    record: (data: Data) => Promise<void>,
    faults = outcome.failures,
  ): Promise<Outcome<Data>> => {
    // A long run must survive a failure to write the documents.
    const file = join(RAW_FOLDER, `${part}.json`);
    await mkdir(RAW_FOLDER, { recursive: true });
    await writeFile(file, JSON.stringify(outcome.data));
    options.print(`saved: ${file}`);
    if (faults === 0) await record(outcome.data);
    options.print(`${faults === 0 ? 'recorded' : 'not recorded, because of failures'}: ${part}`);
    return outcome;
  };
  switch (part) {
    case 'clients': {
      const all = { clients: CLIENTS, features: FEATURES, shapes: SHAPES };
      const outcome = await measureClients(options, all, CLIENTS_STAGE_MS_MAX);
      // A missed target is a result like any other.
      return keep(outcome, recordClients, outcome.data.faults.length);
    }
    case 'throughput':
      return keep(await compare(THROUGHPUT_ROWS), recordThroughput);
    case 'pauses':
      return keep(await compare(PAUSE_ROWS), recordPauses);
    case 'latency':
      return keep(await measureLatency(options), recordLatency);
  }
}
