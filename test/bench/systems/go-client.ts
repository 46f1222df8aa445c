import { spawn, type ChildProcessByStdio } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import { FILL_IN_FLIGHT, FIRST_READ_TRY_MS, type LoadOutcome, type LoadPlan } from './target.ts';

/** What a load is called by; see test/bench/peers/main.go. */
type LoadName = 'etcd-load' | 'atomic-load';

/** One line that the program reads; see test/bench/peers/load.go. */
type Order = Partial<LoadPlan> & { readonly fill?: number; readonly firstRead?: boolean };

type Running = {
  readonly address: string;
  readonly child: ChildProcessByStdio<Writable, Readable, null>;
  readonly answers: AsyncIterator<string>;
};

/** A stock Go client in a process of its own. */
export class GoClient implements AsyncDisposable {
  readonly #program: string;
  readonly #name: LoadName;
  #running: Running | undefined;

  constructor(program: string, name: LoadName) {
    this.#program = program;
    this.#name = name;
  }

  /** Loads the server at `address`, or whichever of several answers. */
  load(address: string, plan: LoadPlan): Promise<LoadOutcome> {
    return this.#ask(address, plan);
  }

  /** Writes the keys 0 to `keys` - 1 once each. */
  async fill(address: string, keys: number): Promise<void> {
    await this.#ask(address, { fill: keys, inFlight: FILL_IN_FLIGHT });
  }

  /** Resolves when a client made just for it has got the answer to a linearizable read. */
  async firstRead(address: string): Promise<void> {
    await this.#ask(address, { firstRead: true, tryMs: FIRST_READ_TRY_MS });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const child = this.#running?.child;
    this.#running = undefined;
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    const ended = once(child, 'exit');
    child.kill('SIGKILL');
    await ended;
  }

  async #ask(address: string, order: Order): Promise<LoadOutcome> {
    const { child, answers } = await this.#connected(address);
    child.stdin.write(`${JSON.stringify(order)}\n`);
    const answer = await answers.next();
    if (answer.done === true) throw new Error(`${this.#name} has ended, see above`);
    return JSON.parse(answer.value) as LoadOutcome;
  }

  async #connected(address: string): Promise<Running> {
    if (this.#running?.address === address) return this.#running;
    await this[Symbol.asyncDispose]();
    const child = spawn(this.#program, [address], {
      argv0: this.#name,
      detached: true,
      // Each call that etcd's client gives up would be a line.
      env: { ...process.env, ETCD_CLIENT_DEBUG: 'fatal' },
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    const answers = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    this.#running = { address, child, answers };
    return this.#running;
  }
}
