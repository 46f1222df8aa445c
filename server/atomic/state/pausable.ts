/**
 * Work on the state that the caller can pause at each `yield`. These follow one another closely, and
 * the result does not depend on the pauses.
 */
export type Pausable<Result = void> = Generator<void, Result>;
