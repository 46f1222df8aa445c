import type { Interpreter, RequestPlan } from './interpreter.ts';
import type { StepPlan } from './procedures/step.ts';
import { ProtocolError } from './protocol/protocol-error.ts';
import { error } from './protocol/reply.ts';
import { ARGUMENT_OVERHEAD_BYTES, RequestParser, type Request } from './protocol/request-parser.ts';

/** The memory that a chunk takes in addition to its content. */
export const CHUNK_OVERHEAD_BYTES = 256;

type Chunk = { readonly bytes: string; readonly arrivedAt: number };

/**
 * The queue of one connection's commands. It holds them as the bytes that arrived, which is their
 * smallest form, and parses and plans each one only when it is its turn.
 */
export class PlanReader {
  readonly #interpreter: Interpreter;
  readonly #parser = new RequestParser();
  readonly #chunks: Chunk[] = [];
  #queuedBytes = 0;
  /** The chunks of the current request or transaction. An argument keeps its whole chunk in memory. */
  #retainedBytes = 0;
  #lastChunkBytes = 0;
  #arrivedAt = 0;
  #next: RequestPlan | undefined;
  #nextRequest: Request | undefined;
  #hasFailed = false;

  constructor(interpreter: Interpreter) {
    this.#interpreter = interpreter;
  }

  /** The memory of the input that the parser has not received yet. */
  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** An estimate of all the memory that the connection's commands hold before they are executed. */
  get heldBytes(): number {
    const retained = this.expectsMore ? this.#retainedBytes : 0;
    const overhead = this.#parser.pendingArguments * ARGUMENT_OVERHEAD_BYTES;
    return this.#queuedBytes + retained + overhead + this.#interpreter.heldBytes;
  }

  /** When the last byte of the command that `peek` has returned arrived. */
  get arrivedAt(): number {
    return this.#arrivedAt;
  }

  /** Whether QUIT or malformed input has ended the commands. */
  get hasEnded(): boolean {
    return this.#hasFailed || this.#interpreter.hasQuit;
  }

  /** Whether the client is in the middle of a request or of a transaction. */
  get expectsMore(): boolean {
    return !this.#parser.isEmpty || this.#interpreter.isInTransaction;
  }

  push(bytes: string, arrivedAt: number): void {
    this.#chunks.push({ bytes, arrivedAt });
    this.#queuedBytes += bytes.length + CHUNK_OVERHEAD_BYTES;
  }

  /** Returns the plan of the first command, if it is complete, and leaves it in the queue. */
  peek(): RequestPlan | undefined {
    if (this.#next !== undefined || this.hasEnded) return this.#next;
    try {
      this.#next = this.#read();
    } catch (thrown) {
      if (!(thrown instanceof ProtocolError)) throw thrown;
      this.#hasFailed = true;
      this.#next = error(`ERR Protocol error: ${thrown.message}`);
    }
    return this.#next;
  }

  /** Returns another plan for the command for which `peek` has returned operations, if it has one. */
  peekAsStep(): StepPlan | undefined {
    return this.#nextRequest && this.#interpreter.asStep(this.#nextRequest);
  }

  /** Removes the command that `peek` has returned. */
  advance(): void {
    this.#next = this.#nextRequest = undefined;
  }

  #read(): RequestPlan | undefined {
    for (;;) {
      const request = this.#parser.next(this.#interpreter.limits);
      if (request !== undefined) {
        if (!this.#interpreter.isInTransaction) this.#retainedBytes = this.#lastChunkBytes;
        if (request === 'empty') return '';
        this.#nextRequest = request;
        return this.#interpreter.plan(request);
      }
      const chunk = this.#chunks.shift();
      if (chunk === undefined) return undefined;
      this.#queuedBytes -= chunk.bytes.length + CHUNK_OVERHEAD_BYTES;
      this.#arrivedAt = chunk.arrivedAt;
      this.#lastChunkBytes = chunk.bytes.length;
      this.#retainedBytes = (this.expectsMore ? this.#retainedBytes : 0) + chunk.bytes.length;
      this.#parser.push(chunk.bytes);
    }
  }
}
