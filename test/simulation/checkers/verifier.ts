/** Runs checks and records the first violation, which ends the simulation. */
export class Verifier {
  #failure: Error | undefined;
  readonly #onFailure: () => void;

  /** @param onFailure - called at every violation. */
  constructor(onFailure: () => void) {
    this.#onFailure = onFailure;
  }

  /** Returns the first violation, if any. */
  failure(): Error | undefined {
    return this.#failure;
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
  verify<T>(body: () => T): T {
    try {
      return body();
    } catch (error) {
      this.fail(error);
      throw error;
    }
  }

  /** Like `verify`, but does not rethrow. For callers that cannot handle an exception. */
  tryVerify(body: () => void): void {
    try {
      body();
    } catch (error) {
      this.fail(error);
    }
  }
}
