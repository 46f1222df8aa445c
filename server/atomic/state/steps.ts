/**
 * Work on the state that the caller can interrupt at each `yield`. No step takes long, and the result
 * does not depend on the interruptions.
 */
export type Steps<Result = void> = Generator<void, Result>;
