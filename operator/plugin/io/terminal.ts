import process from 'node:process';
import { terminalPrompt, type Prompt } from '../../../common/process/prompt.ts';
import { processOutput } from '../../../common/process/process-output.ts';
import { printable } from '../../../common/text/printable.ts';

/** The commands' access to standard input and output, signals and the exit code. */
export type Terminal = {
  readonly print: (text: string) => void;
  /** Writes to standard error. */
  readonly warn: (text: string) => void;
  /** Returns a signal that aborts on Ctrl-C, on SIGTERM, or when the output pipe is closed. */
  readonly stopSignal: () => AbortSignal;
  /** Switches to the alternate screen. Undefined when the output is not a terminal. */
  readonly openScreen: (() => Screen) | undefined;
  /** Undefined when the session is not interactive. */
  readonly ask: Prompt | undefined;
  readonly setExitCode: (code: number) => void;
};

/** A full-screen display. Closing it restores the previous terminal contents. */
export type Screen = { readonly draw: (text: string) => void; readonly close: () => void };

const ENTER = '\u001b[?1049h\u001b[?25l';
const LEAVE = '\u001b[?25h\u001b[?1049l';
const HOME = '\u001b[H';
const CLEAR_LINE = '\u001b[K';
const CLEAR_BELOW = '\u001b[J';

/** The output quotes pods, so control characters are replaced before they reach the terminal. */
export function processTerminal(): Terminal {
  const { print, warn, unread } = processOutput();
  return {
    print: (text) => {
      print(printable(text));
    },
    warn: (text) => {
      warn(printable(text));
    },
    stopSignal: () => {
      const stopping = new AbortController();
      for (const name of ['SIGINT', 'SIGTERM'] as const) {
        process.once(name, () => {
          stopping.abort();
        });
      }
      return AbortSignal.any([stopping.signal, unread]);
    },
    openScreen: process.stdout.isTTY ? openScreen : undefined,
    ask: terminalPrompt(),
    setExitCode: (code) => {
      process.exitCode = code;
    },
  };
}

function openScreen(): Screen {
  const { stdout } = process;
  stdout.write(ENTER);
  return {
    draw: (text) => {
      const lines = printable(text).split('\n').slice(0, stdout.rows);
      const drawn = lines.map((line) => `${line.slice(0, stdout.columns)}${CLEAR_LINE}`);
      stdout.write(`${HOME}${drawn.join('\r\n')}${CLEAR_BELOW}`);
    },
    close: () => {
      stdout.write(LEAVE);
    },
  };
}
