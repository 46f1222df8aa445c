import process from 'node:process';
import { createInterface } from 'node:readline/promises';
import { printable } from '../text/printable.ts';

/** Asks for one line. Resolves to undefined if the user cancels. */
export type Prompt = (question: string) => Promise<string | undefined>;

/** Returns the prompt of this process's terminal, or undefined if nobody could see and answer it. */
export function terminalPrompt(): Prompt | undefined {
  return process.stdin.isTTY && process.stderr.isTTY ? ask : undefined;
}

async function ask(question: string): Promise<string | undefined> {
  using lines = createInterface({ input: process.stdin, output: process.stderr });
  const closed = new AbortController();
  // Ctrl-C and Ctrl-D close the interface.
  lines.once('close', () => {
    closed.abort();
  });
  try {
    return await lines.question(printable(question), { signal: closed.signal });
  } catch (error) {
    if (!closed.signal.aborted) throw error;
    return undefined;
  }
}
