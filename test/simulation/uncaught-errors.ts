import { setImmediate } from 'node:timers/promises';
import { simulate, type SimulationOptions, type SimulationResult } from './simulation.ts';

/** An uncaught error would end a real server. Here it fails its seed, and the others still run. */
export async function simulateCatching(options: SimulationOptions): Promise<SimulationResult> {
  let uncaught: string | undefined;
  const onError = (error: Error): void => {
    uncaught ??= `uncaught error: ${error.stack ?? error.message}`;
  };
  process.on('uncaughtException', onError);
  try {
    const result = await simulate(options);
    // Node reports unhandled rejections only at the end of a turn.
    await setImmediate();
    return { ...result, violation: result.violation ?? uncaught };
  } finally {
    process.off('uncaughtException', onError);
  }
}
