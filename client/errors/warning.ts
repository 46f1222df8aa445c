import process from 'node:process';

/** Reports a loss that may have no caller to throw to. Node prints it on stderr by default. */
export function warn(message: string): void {
  process.emitWarning(message, 'AtomicraftWarning');
}
