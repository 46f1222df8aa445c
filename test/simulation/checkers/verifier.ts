/** Runs checks and records the first violation, which ends the simulation. */
export class Verifier {
  #failure: Error | undefined;
  #isSuspended = false;
  readonly #onFailure: () => void;

  /** @param onFailure - called at every violation. */
  constructor(onFailure: () => void) {
    this.#onFailure = onFailure;
  }

  /** Returns the first violation, if any. */
  failure(): Error | undefined {
    return this.#failure;
  }

  /** Skips all further calls of `verify` and `tryVerify`, after a fault that Raft cannot tolerate. */
  suspend(): void {
    this.#isSuspended = true;
  }

  /** Ends the simulation. Only the first error is kept. */
  fail(error: unknown): void {
    this.#failure ??= error instanceof Error ? error : new Error(String(error));
    this.#onFailure();
  }

  /**
   * Runs a check. Records a violation before rethrowing it, because the code under test may catch
   * it.
   */
  verify(body: () => void): void {
    if (this.#isSuspended) return;
    try {
      body();
    } catch (error) {
      this.fail(error);
      throw error;
    }
  }

  /** Like `verify`, but does not rethrow. For callers that cannot handle an exception. */
  tryVerify(body: () => void): void {
    if (this.#isSuspended) return;
    try {
      body();
    } catch (error) {
      this.fail(error);
    }
  }
}
