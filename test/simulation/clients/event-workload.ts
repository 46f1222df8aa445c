// Events, draws and saturating adds, as our clients send them.
import { drawOperations, type Source } from '../../../common/counters/draws.ts';
import { onceOperation } from '../../../common/counters/events.ts';
import { INT64_MAX, type RowOperation } from '../../../common/counters/operation.ts';
import { DIALECT } from '../../../client/api/arguments.ts';
import { beforeEvents } from '../model/event-rules.ts';
import type { SimulationRandom } from '../random.ts';
import type { Write } from './write-identity.ts';

/** All clients share these, so that events return, with the same keys and with others. */
const EVENT_IDS = ['evt_1', 'evt_2', 'evt_é'] as const;
const EVENT_KEYS = ['stock/a', 'w'] as const;

export function drawEventWrite(random: SimulationRandom, anyKey: () => string): Write {
  const pick = <T>(from: readonly [T, ...T[]]): T => random.pick(from) ?? from[0];
  const isEvent = random.chance(0.5);
  const keyOf = isEvent ? (): string => pick(EVENT_KEYS) : anyKey;
  const ttlMs = (): number | undefined => (random.chance(0.3) ? pick([40, 2_000]) : undefined);
  const source = (): Source => ({
    key: keyOf(),
    ...pick<Omit<Source, 'key'>>([{ max: 6n }, { max: 2n }, { min: 0n }, { min: -3n }, {}]),
    ttlMs: ttlMs(),
  });
  const draw = (): RowOperation[] => {
    const sources = Array.from({ length: random.integer(1, 3) }, source);
    return drawOperations({ amount: pick([0n, 1n, 2n, 5n, 9n, INT64_MAX]), sources }, DIALECT);
  };
  const add = (): RowOperation[] => {
    const bounds = { min: pick([0n, 2n]), max: pick([2n, 6n]), ttlMs: ttlMs() };
    const delta = pick([-4n, -1n, 0n, 1n, 4n]);
    return [{ type: 'add', key: keyOf(), delta, ...bounds, saturate: true, keepsDirection: true }];
  };
  const operations = Array.from({ length: random.integer(1, 2) }, () => pick([draw, add])()).flat();
  if (!isEvent) return { operations, transaction: random.chance(0.5) };
  const event = { once: pick(EVENT_IDS), onceTtlMs: pick([300, 2_000, 15_000]) };
  const once = onceOperation(event, operations, DIALECT);
  // A client of 0.8.0 stores the former marker in every format.
  const first = random.chance(0.2) ? beforeEvents(once) : once;
  return { operations: [first, ...operations], transaction: true };
}
