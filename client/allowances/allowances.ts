import { onProcessEnd } from '../process/process-end.ts';
import { briefly } from '../waiting/briefly.ts';
import { Stock, type Group, type Terms } from './stock.ts';

/** A further key closes the stock that was opened first. Its next call opens another. */
const STOCKS_MAX = 10_000;
/** A stock is closed after one to two such intervals without a call. */
const CHECK_MS = 2_000;

/** The stocks of one client's allowances, with the one timer that they share. */
export class Allowances {
  readonly #group: Group;
  /** Oldest first. */
  readonly #stocks = new Map<string, Stock>();
  /** The closed stocks that have not returned everything yet, by name. */
  readonly #returning = new Map<string, Promise<void>>();
  #timer: NodeJS.Timeout | undefined;
  #unwatchProcess: (() => void) | undefined;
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
    this.#unwatchProcess ??= onProcessEnd(this.#closeStocks);
    return stock;
  }

  /** Closes the stock with these terms, and waits briefly until its rest is returned. */
  async giveBack(terms: Terms): Promise<void> {
    const name = nameOf(terms);
    this.#close(name);
    await briefly(this.#returning.get(name));
  }

  /** As `giveBack` for all stocks. Returns undefined if there is nothing to wait for. */
  close(): Promise<void> | undefined {
    this.#isClosed = true;
    this.#closeStocks();
    return this.#returning.size === 0 ? undefined : briefly(Promise.all(this.#returning.values()));
  }

  #close(name: string): void {
    const stock = this.#stocks.get(name);
    if (stock === undefined) return;
    this.#stocks.delete(name);
    const returned = Promise.all([this.#returning.get(name), stock.close()]).then(() => {
      if (this.#returning.get(name) === returned) this.#returning.delete(name);
    });
    this.#returning.set(name, returned);
    if (this.#stocks.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
    this.#unwatchProcess?.();
    this.#unwatchProcess = undefined;
  }

  /** Their settlements keep the process alive until they are answered or time out. */
  readonly #closeStocks = (): void => {
    for (const name of this.#stocks.keys()) this.#close(name);
  };

  readonly #check = (): void => {
    for (const [name, stock] of this.#stocks) if (!stock.check()) this.#close(name);
  };
}

function nameOf({ key, max, ttlMs = 0 }: Terms): string {
  return `${max} ${ttlMs} ${key}`;
}
