// The application of the backup tests. It runs in a pod; see workload.ts.
//
//   SERVERS fill COUNT       writes the counters 0 to COUNT - 1
//   SERVERS load FIRST CALLERS   writes until standard input ends, then prints its timeline
//   SERVERS check COUNT      prints the counters below COUNT that differ from what was written
import { once } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import { connect } from '../../../client/index.ts';

/** What had been acknowledged at the end of the millisecond `atMs`. */
export type Progress = {
  readonly atMs: number;
  /** The counters 0 to `created - 1` exist. */
  readonly created: number;
  /** The highest value of the counter that all callers increment. */
  readonly total: number;
};

export type CheckReport = {
  readonly total: number;
  readonly wrong: number;
  /** Descriptions of the first wrong counters. */
  readonly examples: readonly string[];
};

const TOTAL = 'total';
const TTL_MS = 24 * 3_600_000;
/** No test runs this long, so a TTL that has fallen by more is wrong. */
const AGE_MS_MAX = 3_600_000;
const CREATE_PACE_MS = 20;
const BULK_CALLS = 2_000;
const EXAMPLES_MAX = 5;

const [servers = '', command = '', ...numbers] = process.argv.slice(2);
const [count = 0, callers = 0] = numbers.map(Number);
const client = connect({ servers, timeoutMs: 120_000 });

/** A third of the counters have an ID, a third a name, and a third a name and a TTL. */
function counter(number: number): { key: bigint | string; value: bigint; ttlMs?: number } {
  const value = BigInt(number + 1);
  if (number % 3 === 0) return { key: BigInt(number), value };
  if (number % 3 === 1) return { key: `orders:${String(number)}`, value };
  return { key: `logins:${String(number)}`, value, ttlMs: TTL_MS };
}

async function create(number: number): Promise<void> {
  const { key, value, ...options } = counter(number);
  await client.exchange(key, value, options);
}

async function forEachCounter(act: (number: number) => Promise<void>): Promise<void> {
  let next = 0;
  const work = async (): Promise<void> => {
    while (next < count) await act(next++);
  };
  await Promise.all(Array.from({ length: BULK_CALLS }, work));
}

/** Callers increment `total`, without a pause if there are several, and one writer adds counters. */
async function load(): Promise<readonly Progress[]> {
  const timeline: Progress[] = [];
  let [created, total] = [count, 0];
  const record = (): void => {
    const atMs = Date.now();
    if (timeline.at(-1)?.atMs === atMs) timeline.pop();
    timeline.push({ atMs, created, total });
  };
  const increment = async (): Promise<void> => {
    const { value } = await client.add(TOTAL);
    total = Math.max(total, Number(value));
    record();
  };
  const call = async (): Promise<void> => {
    while (!process.stdin.readableEnded) {
      await increment();
      if (callers === 1) await pause(CREATE_PACE_MS);
    }
  };
  const write = async (): Promise<void> => {
    while (!process.stdin.readableEnded) {
      await create(created);
      created++;
      record();
      await pause(CREATE_PACE_MS);
    }
  };
  const ended = once(process.stdin.resume(), 'end');
  await increment();
  await Promise.all([ended, write(), ...Array.from({ length: callers }, call)]);
  return timeline;
}

async function check(): Promise<CheckReport> {
  const examples: string[] = [];
  let wrong = 0;
  await forEachCounter(async (number) => {
    const expected = counter(number);
    const { value, ttlMs } = await client.lookup(expected.key);
    const hasRightTtl =
      expected.ttlMs === undefined
        ? ttlMs === undefined
        : ttlMs !== undefined && ttlMs <= TTL_MS && ttlMs > TTL_MS - AGE_MS_MAX;
    if (value === expected.value && hasRightTtl) return;
    if (++wrong > EXAMPLES_MAX) return;
    examples.push(`${String(expected.key)} is ${String(value)} with the TTL ${String(ttlMs)}`);
  });
  return { total: Number(await client.get(TOTAL)), wrong, examples };
}

try {
  if (command === 'fill') await forEachCounter(create);
  else process.stdout.write(JSON.stringify(await (command === 'load' ? load() : check())));
} finally {
  await client.close();
}
