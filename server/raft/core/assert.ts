/** A violated invariant: a bug in the program, not bad input. A node that catches one stops. */
export class InvariantError extends Error {
  override readonly name = 'InvariantError';
}

/**
 * Checks an invariant that must hold regardless of network, disk or peer behaviour (Raft paper,
 * figure 3). Pass a function as `message` to format values only on failure. On hot paths, avoid
 * the closure with `if (...) fail(...)`.
 *
 * @throws InvariantError if `condition` is false.
 */
export function assert(condition: boolean, message: string | (() => string)): asserts condition {
  if (!condition) fail(typeof message === 'string' ? message : message());
}

/**
 * Reports a violated invariant.
 *
 * @throws InvariantError always.
 */
export function fail(message: string): never {
  throw new InvariantError(message);
}

/** Ends an exhaustive `switch`: a new member of the union becomes a compile error here. */
export function unreachable(value: never): never {
  throw new InvariantError(`unexpected value: ${JSON.stringify(value)}`);
}
