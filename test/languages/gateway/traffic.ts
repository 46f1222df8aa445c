// The callers of examples/gateway.
import { once } from 'node:events';
import { request, type IncomingMessage } from 'node:http';
import { setTimeout as pause } from 'node:timers/promises';

/** The pace of the example's model. */
const TOKEN_MS = 50;
const PAUSE_AFTER_REFUSAL_MS = 200;
/** Some of these times end before the response begins. */
const PATIENCES_MS = [0, 3, 10, 30, 120, 450, 900];

export type Caller = {
  readonly user: string;
  /** The lengths of its streams, which it uses in turn. */
  readonly streamsMs: readonly number[];
  readonly hangsUp?: true;
};

type Ending = 'complete' | 'truncated' | 'hung up' | `status ${number}`;

/** Callers that each send one request after the other. */
export class Traffic implements AsyncDisposable {
  /** The tokens that have reached each user. */
  readonly received: Record<string, number> = {};
  readonly endings: Partial<Record<Ending, number>> = {};
  readonly #url: string;
  readonly #ended: Promise<PromiseSettledResult<void>[]>;
  #isStopping = false;

  constructor(url: string, callers: readonly Caller[]) {
    this.#url = url;
    this.#ended = Promise.allSettled(callers.map((caller, at) => this.#repeat(caller, at)));
  }

  /** Waits for the open requests. @throws Error if a connection has failed. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopping = true;
    const failure = (await this.#ended).find((one) => one.status === 'rejected');
    if (failure !== undefined) throw new Error('a caller has failed', { cause: failure.reason });
  }

  async #repeat({ user, streamsMs, hangsUp }: Caller, firstTurn: number): Promise<void> {
    for (let turn = firstTurn; !this.#isStopping; turn++) {
      const inTurn = (times: readonly number[]): number => times[turn % times.length] ?? 0;
      const signal = hangsUp && AbortSignal.timeout(inTurn(PATIENCES_MS));
      const tokens = Math.ceil(inTurn(streamsMs) / TOKEN_MS);
      const ending = await this.#complete(user, tokens, signal).catch((error: unknown): Ending => {
        if (signal?.aborted === true) return 'hung up';
        throw error;
      });
      this.endings[ending] = (this.endings[ending] ?? 0) + 1;
      if (ending !== 'complete') await pause(PAUSE_AFTER_REFUSAL_MS);
    }
  }

  async #complete(user: string, tokens: number, signal: AbortSignal | undefined): Promise<Ending> {
    const headers = { 'content-type': 'application/json', 'x-user': user };
    // A new connection for each request, so that all workers get some.
    const call = request(`${this.#url}/complete`, {
      method: 'POST',
      headers,
      agent: false,
      signal,
    });
    call.end(JSON.stringify({ prompt: 'word '.repeat(tokens), max_tokens: tokens + 100 }));
    const [response] = (await once(call, 'response')) as [IncomingMessage];
    // The response reports the same error.
    call.on('error', () => undefined);
    let missing = tokens;
    for await (const text of response.setEncoding('utf8') as AsyncIterable<string>) {
      const arrived = text.split('\n').length - 1;
      this.received[user] = (this.received[user] ?? 0) + arrived;
      missing -= arrived;
    }
    if (response.statusCode !== 200) return `status ${response.statusCode ?? 0}`;
    return missing === 0 ? 'complete' : 'truncated';
  }
}
