import { delay } from '../../controller/clock.ts';
import { endOf } from '../io/failure.ts';
import type { PluginPorts } from '../dependencies.ts';
import type { Terminal } from '../io/terminal.ts';

const LOOK_AGAIN_MS = 1_000;
const CANNOT_LOOK = '\n\nas it was last; cannot look: ';

type ViewFlags = { readonly watch?: boolean; readonly output: 'text' | 'json' };

/** What is shown at one moment: one group, or a list of many. */
export type View = {
  readonly json: unknown;
  readonly text: string;
  /** What changes on events, for an output that cannot be drawn anew. */
  readonly lines: readonly string[];
  /** Why it could not be looked at; `text` then has what was seen last, too. */
  readonly failure?: string;
};

/** Shows what `look` finds: once, or with `watch` as long as it is wanted. */
export async function showView(
  look: () => Promise<View>,
  flags: ViewFlags,
  tools: { readonly ports: PluginPorts; readonly terminal: Terminal },
): Promise<void> {
  if (flags.watch === true) {
    await watch(look, flags, tools);
    return;
  }
  const { json, text } = await look();
  tools.terminal.print(flags.output === 'json' ? JSON.stringify(json, undefined, 2) : text);
}

async function watch(
  look: () => Promise<View>,
  { output }: ViewFlags,
  { ports, terminal }: { readonly ports: PluginPorts; readonly terminal: Terminal },
): Promise<void> {
  // The first look fails like any other command: before the screen is taken.
  let seen = await look();
  let view = seen;
  const stop = terminal.stopSignal();
  const screen = output === 'json' ? undefined : terminal.openScreen?.();
  const print = output === 'json' ? jsonPrinter(terminal) : linePrinter(terminal, ports);
  const show =
    screen === undefined
      ? print
      : ({ text }: View) => {
          screen.draw(text);
        };
  try {
    while (!stop.aborted) {
      show(view);
      await delay(ports.clock, LOOK_AGAIN_MS, stop);
      view = await lookAgain(look, seen);
      if (view.failure === undefined) seen = view;
    }
  } finally {
    screen?.close();
  }
  if (screen !== undefined) terminal.print(view.text);
}

/** Whoever watches wants to see it come back; till then what was `seen` last stays. */
async function lookAgain(look: () => Promise<View>, seen: View): Promise<View> {
  try {
    return await look();
  } catch (error) {
    const end = endOf(error);
    if (end === undefined) throw error;
    const { message: failure } = end;
    const lines = [`cannot look: ${failure}`];
    return {
      json: { error: failure },
      text: `${seen.text}${CANNOT_LOOK}${failure}`,
      lines,
      failure,
    };
  }
}

/** A document a line, whenever something has changed. */
function jsonPrinter({ print }: Terminal): (view: View) => void {
  let last = '';
  return ({ json }) => {
    const text = JSON.stringify(json);
    if (text !== last) print(text);
    last = text;
  };
}

/** Lines with the time, those alone that are new. */
function linePrinter({ print }: Terminal, { clock }: PluginPorts): (view: View) => void {
  let last: readonly string[] = [];
  return ({ lines }) => {
    const time = `${clock.wallTime().toISOString().slice(0, 19)}Z`;
    for (const line of lines) if (!last.includes(line)) print(`${time} ${line}`);
    last = lines;
  };
}
