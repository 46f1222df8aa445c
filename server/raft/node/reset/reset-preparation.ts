/**
 * Tracks the running preparation of a planned reset. Verifying and copying a large log can outlast
 * the caller's timeout, so a retry joins the preparation that is already running.
 */
export class ResetPreparation {
  #running: { readonly planHash: string; readonly done: Promise<void> } | undefined;

  /** Prepares, or joins the preparation of the same plan. */
  async run(planHash: string, prepare: () => Promise<void>): Promise<void> {
    while (this.#running !== undefined && this.#running.planHash !== planHash) await this.ended();
    if (this.#running === undefined) {
      const running = { planHash, done: prepare() };
      this.#running = running;
      const end = (): void => {
        this.#running = undefined;
      };
      running.done.then(end, end);
    }
    return this.#running.done;
  }

  /**
   * Waits for the running preparation, so that the caller does not modify the disk during a copy.
   */
  async ended(): Promise<void> {
    await this.#running?.done.catch(() => undefined);
  }
}
