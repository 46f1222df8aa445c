// A driver is a program with one client, which has the default settings and the URL in the last
// argument. It reads one request per line as JSON, runs them concurrently, and prints each reply with
// the `id` of its request. It prints `{"lost": ID}` when the lock of that request is lost.
import assert from 'node:assert/strict';
import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import type { Command } from '../programs.ts';

/** Only a guard against hangs; it must hold on a busy machine. */
export const PATIENT_MS = 60_000;

type AddOptions = {
  readonly delta?: number;
  readonly min?: number;
  readonly max?: number;
  readonly timeoutMs?: number;
  readonly requestId?: string;
  readonly saturate?: boolean;
  readonly once?: string;
  readonly onceTtlMs?: number;
};

export type Terms = {
  key: string;
  amount: number;
  max: number;
  ttlMs: number;
  renew?: boolean;
  chosenId?: string;
};

/** Work in a reservation's block, which spends each chunk and then pauses. */
export type Stream = Terms & { chunks: number[]; pauseMs: number; hangsUp?: boolean };

export type Request =
  | ({ op: 'add'; key: string; delta: number; timeoutMs: number } & AddOptions)
  | { op: 'get'; key: string; timeoutMs: number }
  /** Adds 1 to the key, whose value it reports, and to `KEY/twin`. */
  | { op: 'transaction'; key: string; timeoutMs: number }
  | ({ op: 'reserve' } & Terms)
  | { op: 'settle'; reservation: number; amount: number }
  | { op: 'spend'; reservation: number; amount: number }
  | { op: 'release'; reservation: number }
  /** A caller that hangs up leaves the block as its language cancels work. */
  | ({ op: 'stream' } & Stream)
  /** Sums the spent amounts of the keys with this prefix. */
  | { op: 'report'; key: string }
  | { op: 'lock'; name: string; ttlMs: number; waitMs: number }
  | { op: 'unlock'; lock: number };

/** `code` is that of the JavaScript client. */
export type Failure = { code: string; mayBeApplied: boolean; message: string };

export type Reply = {
  value?: number;
  /** An add was outside its bounds, a reservation was denied, or a settlement came too late. */
  rejected?: true;
  duplicate?: true;
  fence?: number;
  acquired?: false;
  /** A lock was not held until its unlock. */
  wasLost?: true;
  error?: Failure;
};

export type HeldLock = {
  readonly fence: number;
  /** Whether the client has told the holder that the lock is lost. */
  readonly isLost: () => boolean;
  readonly unlock: () => Promise<Reply>;
};

export type Reserved = {
  readonly reply: Reply;
  readonly spend: (amount: number) => Promise<Reply>;
  readonly settle: (amount: number) => Promise<Reply>;
  readonly release: () => Promise<Reply>;
};

/** A running driver. */
export class Driver implements AsyncDisposable {
  /** The name of the client, which the scenarios also use as its key. */
  readonly name: string;
  stderr = '';
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #ended: Promise<unknown>;
  readonly #pending = new Map<number, (reply: Reply) => void>();
  readonly #lost = new Set<number>();
  #lastId = 0;
  #exit: Reply | undefined;

  constructor(name: string, [program, ...args]: Command, url: string, env: NodeJS.ProcessEnv = {}) {
    this.name = name;
    this.#child = spawn(program, [...args, url], { env: { ...process.env, ...env } });
    this.#child.stdin.on('error', () => undefined);
    this.#child.stderr.on('data', (chunk: Buffer) => (this.stderr += chunk.toString()));
    createInterface({ input: this.#child.stdout }).on('line', (line) => {
      this.#receive(line);
    });
    this.#ended = once(this.#child, 'close').then(() => {
      this.#exit = { error: { code: 'driverExited', mayBeApplied: true, message: this.stderr } };
      for (const resolve of this.#pending.values()) resolve(this.#exit);
    });
  }

  /** Adds 1 by default. */
  add(key: string, options: AddOptions = {}): Promise<Reply> {
    return this.#send({ op: 'add', key, delta: 1, timeoutMs: PATIENT_MS, ...options });
  }

  get(key: string, timeoutMs = PATIENT_MS): Promise<Reply> {
    return this.#send({ op: 'get', key, timeoutMs });
  }

  transaction(key: string, timeoutMs = PATIENT_MS): Promise<Reply> {
    return this.#send({ op: 'transaction', key, timeoutMs });
  }

  /** Unless the reply has an error, the driver keeps the reservation until `release`. */
  async reserve(terms: Terms): Promise<Reserved> {
    const replied = this.#send({ op: 'reserve', ...terms });
    const reservation = this.#lastId;
    return {
      reply: await replied,
      spend: (amount) => this.#send({ op: 'spend', reservation, amount }),
      settle: (amount) => this.#send({ op: 'settle', reservation, amount }),
      release: () => this.#send({ op: 'release', reservation }),
    };
  }

  stream(stream: Stream): Promise<Reply> {
    return this.#send({ op: 'stream', ...stream });
  }

  report(prefix: string): Promise<Reply> {
    return this.#send({ op: 'report', key: prefix });
  }

  /** Returns undefined if the lock is not granted within `waitMs`. @throws Error if the call fails. */
  async lock(name: string, ttlMs: number, waitMs = PATIENT_MS): Promise<HeldLock | undefined> {
    const { reply, lock } = await this.askForLock(name, ttlMs, waitMs);
    if (reply.acquired === false) return undefined;
    assert.ok(lock !== undefined, `${this.name} cannot lock: ${JSON.stringify(reply.error)}`);
    return lock;
  }

  /** Like `lock`, but returns a failure in `reply`. */
  async askForLock(
    name: string,
    ttlMs: number,
    waitMs: number,
  ): Promise<{ reply: Reply; lock?: HeldLock }> {
    const replied = this.#send({ op: 'lock', name, ttlMs, waitMs });
    const id = this.#lastId;
    const reply = await replied;
    if (reply.fence === undefined) return { reply };
    const lock = {
      fence: reply.fence,
      isLost: () => this.#lost.has(id),
      unlock: () => this.#send({ op: 'unlock', lock: id }),
    };
    return { reply, lock };
  }

  /** Lets the driver close its client. @throws Error unless it then exits with 0. */
  async close(): Promise<void> {
    this.#child.stdin.end();
    const guard = setTimeout(() => this.#child.kill('SIGKILL'), PATIENT_MS);
    await this.#ended;
    clearTimeout(guard);
    assert.equal(this.#child.exitCode, 0, `${this.name} did not exit with 0: ${this.stderr}`);
  }

  /** Ends the driver as a deployment does. It has no signal handler. */
  async terminate(): Promise<void> {
    this.#child.kill('SIGTERM');
    await this.#ended;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#ended;
  }

  #send(request: Request): Promise<Reply> {
    if (this.#exit !== undefined) return Promise.resolve(this.#exit);
    const id = ++this.#lastId;
    this.#child.stdin.write(`${JSON.stringify({ id, ...request })}\n`);
    return new Promise((resolve) => this.#pending.set(id, resolve));
  }

  #receive(line: string): void {
    const { id = 0, lost, ...reply } = JSON.parse(line) as Reply & { id?: number; lost?: number };
    if (lost !== undefined) this.#lost.add(lost);
    this.#pending.get(id)?.(reply);
    this.#pending.delete(id);
  }
}
