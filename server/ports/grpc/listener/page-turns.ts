import { LinkedList, type Link } from '../../../../common/scheduling/linked-list.ts';

/** More than one, so that a slow reader behind a proxy does not delay the user's other callers. */
const PAGES_AT_FIRST = 4;
/** Each page that is read allows one more, up to this. Concurrent pages share a round trip to the leader. */
const PAGES_MAX = 64;

/** Starts a call for a page. It must call `responded` once the page or an error has been written. */
export type PageStart = (responded: () => void) => void;

type PageFate = 'read' | 'cancelled';

/** The part of a `ServedCall` that its pages use. */
type PageCall = { readonly isOpen: boolean; whenSent(callback: () => void): void };

/** The pages of one call. Only `PageTurns` changes them. */
export class CallPages {
  readonly call: PageCall;
  readonly waiting: PageStart[] = [];
  running = 0;
  /** The call's place in the queue, while it has waiting pages. */
  turn: Link<CallPages> | undefined;

  constructor(call: PageCall) {
    this.call = call;
  }
}

/**
 * Limits the pages that one caller has asked for and not yet read. A request of a few bytes yields
 * 100 KiB, so the others wait as requests, which are small. The calls that wait take turns.
 */
export class PageTurns {
  readonly #queue = new LinkedList<CallPages>();
  #running = 0;
  #limit = PAGES_AT_FIRST;
  #isStarting = false;

  add(pages: CallPages, start: PageStart): void {
    if (!pages.call.isOpen) return;
    pages.waiting.push(start);
    pages.turn ??= this.#queue.add(pages);
    this.#startNext();
  }

  /** Drops the pages of a call whose stream has closed. That is how the page of a unary call ends. */
  remove(pages: CallPages, fate: PageFate): void {
    if (pages.turn !== undefined) this.#queue.remove(pages.turn);
    this.#end(pages, pages.running, fate);
  }

  #startNext(): void {
    // A page that fails at once ends within its start.
    if (this.#isStarting) return;
    this.#isStarting = true;
    while (this.#running < this.#limit) {
      const pages = this.#queue.shift();
      if (pages === undefined) break;
      this.#startFirst(pages);
    }
    this.#isStarting = false;
  }

  #startFirst(pages: CallPages): void {
    const start = pages.waiting.shift();
    pages.turn = pages.waiting.length > 0 ? this.#queue.add(pages) : undefined;
    pages.running++;
    this.#running++;
    start?.(() => {
      // The call may have been removed meanwhile.
      pages.call.whenSent(() => this.#end(pages, Math.min(1, pages.running), 'read'));
    });
  }

  #end(pages: CallPages, count: number, fate: PageFate): void {
    pages.running -= count;
    this.#running -= count;
    if (fate === 'read') this.#limit = Math.min(this.#limit + count, PAGES_MAX);
    this.#startNext();
  }
}
