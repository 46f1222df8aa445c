import { pause } from '../../../common/scheduling/pause.ts';
import { timestamp } from '../../controller/kubernetes-time.ts';
import type { CommandContext, PluginDependencies } from '../io/dependencies.ts';
import { describeFailure } from '../io/failure.ts';
import type { Terminal } from '../io/terminal.ts';

const REFRESH_INTERVAL_MS = 1_000;
const REFRESH_FAILED = '\n\nshowing the last known state; cannot refresh: ';

export type ViewFlags = { readonly watch?: boolean; readonly output: 'text' | 'json' };

/** The output of a command at one moment, in each output format. */
export type View = {
  readonly json: unknown;
  readonly text: string;
  /** Lines to compare between refreshes when the output is not a terminal. */
  readonly lines: readonly string[];
  /** Why the refresh failed. In that case `text` also contains the last successful view. */
  readonly failure?: string;
};

/** Prints the view from `fetchView` once or, with `watch`, repeatedly until interrupted. */
export async function showView(
  fetchView: () => Promise<View>,
  flags: ViewFlags,
  context: CommandContext,
): Promise<void> {
  if (flags.watch === true) {
    await watch(fetchView, flags, context);
    return;
  }
  const { json, text } = await fetchView();
  context.terminal.print(flags.output === 'json' ? JSON.stringify(json, undefined, 2) : text);
}

async function watch(
  fetchView: () => Promise<View>,
  { output }: ViewFlags,
  { deps, terminal }: CommandContext,
): Promise<void> {
  // Fetch before opening the screen, so that a first failure is reported like any other error.
  let lastGood = await fetchView();
  let view = lastGood;
  const stop = terminal.stopSignal();
  const screen = output === 'json' ? undefined : terminal.openScreen?.();
  const print = output === 'json' ? jsonPrinter(terminal) : linePrinter(terminal, deps);
  const show =
    screen === undefined
      ? print
      : ({ text }: View) => {
          screen.draw(text);
        };
  try {
    while (!stop.aborted) {
      show(view);
      await pause(deps.clock, REFRESH_INTERVAL_MS, stop);
      view = await refresh(fetchView, lastGood);
      if (view.failure === undefined) lastGood = view;
    }
  } finally {
    screen?.close();
  }
  if (screen !== undefined) terminal.print(view.text);
}

/** Fetches the view again. After an expected error, keeps the last view so the watch continues. */
async function refresh(fetchView: () => Promise<View>, lastGood: View): Promise<View> {
  try {
    return await fetchView();
  } catch (error) {
    const end = describeFailure(error);
    if (end === undefined) throw error;
    const { message: failure } = end;
    const lines = [`cannot refresh: ${failure}`];
    return {
      json: { error: failure },
      text: `${lastGood.text}${REFRESH_FAILED}${failure}`,
      lines,
      failure,
    };
  }
}

/** Returns a function that prints one JSON document per line whenever the view changes. */
function jsonPrinter({ print }: Terminal): (view: View) => void {
  let last = '';
  return ({ json }) => {
    const text = JSON.stringify(json);
    if (text !== last) print(text);
    last = text;
  };
}

/** Returns a function that prints, with a timestamp, the lines that the previous view lacked. */
function linePrinter({ print }: Terminal, { clock }: PluginDependencies): (view: View) => void {
  let last: readonly string[] = [];
  return ({ lines }) => {
    const time = timestamp(clock.wallTime());
    for (const line of lines) if (!last.includes(line)) print(`${time} ${line}`);
    last = lines;
  };
}
