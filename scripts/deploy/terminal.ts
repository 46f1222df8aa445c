import { isNotInstalled } from '../local-kubernetes/command.ts';

const REMINDER_INTERVAL_MS = 15_000;

export function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

/** Announces a step, and prints the elapsed time periodically until it ends. */
export async function step<T>(title: string, work: () => Promise<T>): Promise<T> {
  print(`${title} ...`);
  const start = performance.now();
  const reminder = setInterval(() => {
    print(`  still working (${((performance.now() - start) / 1_000).toFixed(0)} s)`);
  }, REMINDER_INTERVAL_MS);
  try {
    return await work();
  } finally {
    clearInterval(reminder);
  }
}

export function messageOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return isNotInstalled(error)
    ? error.message.replace(/^spawn (.+) ENOENT$/, '$1 is not installed')
    : error.message;
}

/** Returns a `catch` handler that adds the failed action and a remedy to a program's output. */
export function explain(action: string, remedy: string): (error: unknown) => never {
  return (error) => {
    throw new Error(`cannot ${action}:\n${indent(messageOf(error))}\n${remedy}`, { cause: error });
  };
}

export function indent(text: string): string {
  return text.replaceAll(/^/gm, '  ');
}

/** Quotes an argument of a printed command for a POSIX shell, if necessary. */
export function shellWord(text: string): string {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;
}
