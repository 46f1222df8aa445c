import type { ServedCall } from './served-call.ts';

type PageCall = Pick<ServedCall, 'isOpen' | 'whenSent'>;
type Page = { readonly call: PageCall };

/** More than one, so that a slow reader behind a proxy does not delay the user's other callers. */
const PAGES_AT_FIRST = 4;
/** Each page that is read allows one more, up to this. Concurrent pages share a round trip to the leader. */
const PAGES_MAX = 64;

/** Starts a call for a page. It must call `responded` once the page or an error has been written. */
export type PageStart = (responded: () => void) => void;

/**
 * Limits the pages that one caller has asked for and not yet read. A request of a few bytes yields
 * 100 KiB, so the others wait as requests, which are small. The calls that wait take turns.
 */
export class PageTurns {
  readonly #waiting = new Map<PageCall, PageStart[]>();
  readonly #running = new Set<Page>();
  #limit = PAGES_AT_FIRST;
  #isStarting = false;

  add(call: PageCall, start: PageStart): void {
    if (!call.isOpen) return;
    this.#waiting.getOrInsert(call, []).push(start);
    this.#startNext();
  }

  /** Drops the pages of a call whose stream has closed. That is how the page of a unary call ends. */
  remove(call: PageCall): void {
    this.#waiting.delete(call);
    for (const page of this.#running) if (page.call === call) this.#end(page);
    this.#startNext();
  }

  #startNext(): void {
    // A page that fails at once ends within its start.
    if (this.#isStarting) return;
    this.#isStarting = true;
    for (const [call, starts] of this.#waiting) {
      if (this.#running.size >= this.#limit) break;
      const start = starts.shift();
      this.#waiting.delete(call);
      if (starts.length > 0) this.#waiting.set(call, starts);
      if (start !== undefined) this.#run(call, start);
    }
    this.#isStarting = false;
  }

  #run(call: PageCall, start: PageStart): void {
    const page = { call };
    this.#running.add(page);
    start(() => {
      call.whenSent(() => {
        this.#end(page);
        this.#startNext();
      });
    });
  }

  #end(page: Page): void {
    if (this.#running.delete(page)) this.#limit = Math.min(this.#limit + 1, PAGES_MAX);
  }
}
