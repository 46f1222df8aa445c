import process from 'node:process';
import { onProcessExit } from '../process/process-end.ts';

const NAME = 'AtomicraftWarning';

/** Reports a loss that may have no caller to throw to. Node prints it on stderr by default. */
export function warn(message: string): void {
  process.emitWarning(message, NAME);
  // Node emits it in the next tick, which does not come if the process exits first.
  const emitNow = (): void => {
    process.emit('warning', Object.assign(new Error(message), { name: NAME }));
  };
  process.nextTick(onProcessExit(emitNow));
}
