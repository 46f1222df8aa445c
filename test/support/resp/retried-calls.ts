import { setTimeout as pause } from 'node:timers/promises';
import { elementsOf, encodeRequest, type RawClient } from './raw-client.ts';

const RETRY_MS = 20;

/** Whether a reply reports a timeout or a lost majority, which a busy machine can always cause. */
export function isRetryable(reply: string): boolean {
  return /^-ERR (not applied|outcome unknown): /.test(reply);
}

/** Pipelines idempotent commands, and resends all of them until none has such an error. */
export async function repliesTo(
  client: RawClient,
  requests: () => readonly (readonly string[])[],
): Promise<string[]> {
  for (;;) {
    const encoded = requests().map(encodeRequest);
    client.write(encoded.join(''));
    const replies = await client.replies(encoded.length);
    if (!replies.some(isRetryable)) return replies;
    await pause(RETRY_MS);
  }
}

/** Resends an idempotent command until it has no such error. */
export async function replyTo(client: RawClient, request: readonly string[]): Promise<string> {
  return (await repliesTo(client, () => [request])).join('');
}

/** The leader loads Lua for its first script, which can miss its deadline on a busy machine. */
export async function loadLua(client: RawClient): Promise<void> {
  await replyTo(client, ['EVAL', 'return "Lua is loaded"', '0']);
}

/** Parses a RESP2 integer or bulk string, or an array of them. A null counts as 0. */
export function numbersOf(reply: string): number[] {
  if (reply.startsWith('*')) return elementsOf(reply).flatMap(numbersOf);
  if (reply === '$-1\r\n') return [0];
  const digits = /^(?::|\$\d+\r\n)(-?\d+)\r\n$/.exec(reply)?.[1];
  if (digits === undefined) throw new Error(`expected a number, got ${JSON.stringify(reply)}`);
  return [Number(digits)];
}
