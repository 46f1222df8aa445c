import { setTimeout as sleep } from 'node:timers/promises';
import { Stock, type Group, type Terms } from './stock.ts';

/** A further key closes the stock that was opened first. Its next call opens another. */
const STOCKS_MAX = 10_000;
/** A stock is closed after one to two such intervals without a call. */
const CHECK_MS = 2_000;
/** Limits how long closing waits for a group that does not respond. */
const CLOSE_TIMEOUT_MS = 1_000;

/** The stocks of one client's allowances, with the one timer that they share. */
export class Allowances {
  readonly #group: Group;
  /** Oldest first. */
  readonly #stocks = new Map<string, Stock>();
  /** One promise for each closed stock that has not returned everything yet. */
  readonly #returning = new Set<Promise<void>>();
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(group: Group) {
    this.#group = group;
  }

  /** Returns the open stock with these terms, or undefined once the client is closed. */
  stockOf(terms: Terms): Stock | undefined {
    const name = nameOf(terms);
    const found = this.#stocks.get(name);
    if (found !== undefined || this.#isClosed) return found;
    if (this.#stocks.size >= STOCKS_MAX) this.#close(this.#stocks.keys().next().value ?? '');
    const stock = new Stock(this.#group, terms);
    this.#stocks.set(name, stock);
    this.#timer ??= setInterval(this.#check, CHECK_MS).unref();
    return stock;
  }

  /** Closes the stock with these terms, and waits briefly until its rest is returned. */
  async giveBack(terms: Terms): Promise<void> {
    this.#close(nameOf(terms));
    await this.#returned();
  }

  /** As `giveBack` for all stocks. Returns undefined if there is nothing to wait for. */
  close(): Promise<void> | undefined {
    this.#isClosed = true;
    for (const name of this.#stocks.keys()) this.#close(name);
    return this.#returning.size === 0 ? undefined : this.#returned();
  }

  async #returned(): Promise<void> {
    const done = new AbortController();
    const timeout = sleep(CLOSE_TIMEOUT_MS, undefined, { signal: done.signal });
    await Promise.race([Promise.all(this.#returning), timeout]);
    done.abort();
  }

  #close(name: string): void {
    const returned = this.#stocks.get(name)?.close();
    if (returned === undefined) return;
    this.#stocks.delete(name);
    this.#returning.add(returned);
    void returned.then(() => this.#returning.delete(returned));
    if (this.#stocks.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  readonly #check = (): void => {
    for (const [name, stock] of this.#stocks) if (!stock.check()) this.#close(name);
  };
}

function nameOf({ key, max, ttlMs = 0 }: Terms): string {
  return `${max} ${ttlMs} ${key}`;
}
