import { InvariantError } from '../../../server/raft/core/assert.ts';

/** A violated invariant. It ends the run, which can be reproduced from its seed. */
export class Violation extends Error {
  override readonly name = 'Violation';
  /** The name of the checker that detected the violation. */
  readonly checker: string;

  constructor(checker: string, message: string) {
    super(`${checker}: ${message}`);
    this.checker = checker;
  }
}

/** Throws a Violation unless `holds` is true. Calls `describe` only on failure. */
export function check(holds: boolean, checker: string, describe: () => string): asserts holds {
  if (!holds) throw new Violation(checker, describe());
}

/**
 * Returns the name of the checker that threw `error`. The core has its own checks
 * (core/invariants.ts).
 */
export function checkerOf(error: Error): string {
  if (error instanceof Violation) return error.checker;
  return error instanceof InvariantError ? 'core invariants' : `the simulation: ${error.name}`;
}
