import process from 'node:process';

/** Standard output and standard error of this process. */
export type ProcessOutput = {
  /** Writes a line to stdout. */
  readonly print: (text: string) => void;
  /** Writes a line to stderr. */
  readonly warn: (text: string) => void;
  /** Aborts when the reader closes stdout or stderr (EPIPE). */
  readonly unread: AbortSignal;
};

/** Call this only once: the error listeners stay on the streams for the life of the process. */
export function processOutput(): ProcessOutput {
  const unread = new AbortController();
  for (const stream of [process.stdout, process.stderr]) {
    stream.on('error', (error: NodeJS.ErrnoException) => {
      // EPIPE occurs with `| head`, or when the parent `npm start` was killed.
      if (error.code !== 'EPIPE') throw error;
      unread.abort();
    });
  }
  return {
    print: (text) => {
      process.stdout.write(`${text}\n`);
    },
    warn: (text) => {
      process.stderr.write(`${text}\n`);
    },
    unread: unread.signal,
  };
}

/** Exits once all output is written, even if open connections would keep the process alive. */
export async function flushAndExit(): Promise<never> {
  for (const stream of [process.stdout, process.stderr]) {
    await new Promise((resolve) => stream.write('', resolve));
  }
  return process.exit();
}
