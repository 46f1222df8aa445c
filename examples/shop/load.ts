// Five shoppers buy under new names, and mallory keeps buying under one.
import { randomInt, randomUUID } from 'node:crypto';
import { setTimeout } from 'node:timers/promises';

const ITEMS = ['teapot', 'mug', 'postcard', 'postcard', 'postcard'];
const OUTCOMES = { bought: 200, 'sold out': 409, limited: 429, closed: 423, failed: 503 };

/** Prints the totals every five seconds. */
export async function generateLoad(url: string, seconds: number): Promise<void> {
  const totals = new Map<number, number>();
  async function keepBuying(end: number, item: string, name?: string): Promise<void> {
    while (performance.now() < end) {
      const customer = name ?? `guest${randomInt(1e9)}`;
      const body = new URLSearchParams({ id: randomUUID(), customer, item });
      const status = await submit(url, body).catch(() => OUTCOMES.failed);
      totals.set(status, (totals.get(status) ?? 0) + 1);
      await setTimeout(200);
    }
  }
  for (let elapsed = 0; elapsed < seconds; elapsed += 5) {
    const end = performance.now() + 5000;
    const guests = ITEMS.map((item) => keepBuying(end, item));
    await Promise.all([...guests, keepBuying(end, 'mug', 'mallory')]);
    const counts = Object.entries(OUTCOMES).map(
      ([name, code]) => `${name} ${totals.get(code) ?? 0}`,
    );
    console.log(counts.join(', '));
  }
}

async function submit(url: string, body: URLSearchParams): Promise<number> {
  const response = await fetch(url, { method: 'POST', body, signal: AbortSignal.timeout(30_000) });
  await response.text();
  return Object.values(OUTCOMES).includes(response.status) ? response.status : OUTCOMES.failed;
}
