import { z } from 'zod';
import { DRIVER_COMMANDS } from '../languages/clients/stage.ts';
import { porcupineProgram, type Command } from '../languages/programs.ts';

/** The other programs of a run: the checker, and the driver of each client package. */
export type Programs = {
  readonly porcupine: string;
  readonly drivers: Readonly<Record<string, Command>>;
};

const programsSchema = z.object({
  porcupine: z.string(),
  drivers: z.record(z.string(), z.tuple([z.string()], z.string())),
});

/** Downloads packages, so it cannot run in the private network. @throws Error without Go or Python. */
export async function buildPrograms(): Promise<Programs> {
  try {
    const drivers: Record<string, Command> = {};
    for (const [name, build] of Object.entries(DRIVER_COMMANDS)) drivers[name] = await build();
    return { porcupine: await porcupineProgram(), drivers };
  } catch (cause) {
    const remedy = 'install Go 1.27 and Python 3.15 or newer, with pip';
    throw new Error(`cannot build the clients and Porcupine; ${remedy}: ${String(cause)}`, {
      cause,
    });
  }
}

/** Parses the JSON of `Programs`. */
export function parsePrograms(text: string): Programs {
  return programsSchema.parse(JSON.parse(text));
}
