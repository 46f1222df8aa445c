import { afterEach, beforeEach, jest } from '@jest/globals';
import process from 'node:process';

/** Returns the warnings of the running test, which are then not printed. */
export function recordWarnings(): readonly string[] {
  const warnings: string[] = [];
  let spy: Disposable | undefined;
  beforeEach(() => {
    warnings.length = 0;
    spy = jest.spyOn(process, 'emitWarning').mockImplementation((warning) => {
      warnings.push(String(warning));
    });
  });
  afterEach(() => {
    spy?.[Symbol.dispose]();
  });
  return warnings;
}
