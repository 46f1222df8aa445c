// A process that takes from allowances until its parent kills it. It records what it has admitted in
// files, which survive that. Its argument is a `TakerPlan` in JSON.
import crypto from 'node:crypto';
import { appendFileSync, openSync, writeSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { AtomicError, connect } from '../../../client/index.ts';

export type Limit = { readonly key: string; readonly max: number; readonly ttlMs?: number };

export type TakerPlan = {
  readonly servers: string;
  /** The start of the IDs of its reservations, and of the names of its files. */
  readonly name: string;
  readonly folder: string;
  /** What each call takes from a `lasting` limit. */
  readonly amount: number;
  /**
   * The file `NAME.KEY` has the admitted sum as a double. The process takes slowly until it gets a
   * message. It then takes until it is rejected, closes the allowances and sends a message.
   */
  readonly lasting: readonly Limit[];
  /** The file `NAME.KEY` has a line with the machine's monotonic time in ms for the start, and after each admitted call. */
  readonly brief: Limit;
};

const AMOUNT_PER_PAUSE = 100;
const PAUSE_MS = 10;

const plan = JSON.parse(process.argv[2] ?? '') as TakerPlan;
const fileOf = (key: string): string => join(plan.folder, `${plan.name}.${key}`);

const { randomUUID } = crypto;
Object.assign(crypto, { randomUUID: () => `${plan.name}:${randomUUID()}` });
syncBuiltinESMExports();

const client = connect({ servers: plan.servers, timeoutMs: 120_000 });
const state = { isEnding: false };
process.once('message', () => (state.isEnding = true));

async function takeLasting({ key, ...options }: Limit): Promise<void> {
  await using quota = client.allowance(key, options);
  const file = openSync(fileOf(key), 'w');
  let admitted = 0;
  const record = () => writeSync(file, Float64Array.of(admitted), 0, undefined, 0);
  while (await quota.take(plan.amount)) {
    admitted += plan.amount;
    if (state.isEnding) continue;
    record();
    if (admitted % AMOUNT_PER_PAUSE < plan.amount) await sleep(PAUSE_MS);
  }
  record();
}

async function takeBrief({ key, ...options }: Limit): Promise<void> {
  await using window = client.allowance(key, options);
  const record = (): void => {
    appendFileSync(fileOf(key), `${Number(process.hrtime.bigint()) / 1e6}\n`);
  };
  record();
  while (!state.isEnding) {
    const isAdmitted = await window.take().catch((error: unknown) => {
      // On a busy machine, a round trip can outlast the window.
      if (error instanceof AtomicError && error.code === 'timeout') return false;
      throw error;
    });
    if (isAdmitted) record();
    await sleep(PAUSE_MS);
  }
}

process.once('disconnect', () => process.exit());
await Promise.all([...plan.lasting.map(takeLasting), takeBrief(plan.brief)]);
process.send?.('done');
