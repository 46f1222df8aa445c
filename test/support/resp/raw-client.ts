import { once } from 'node:events';
import { createConnection, type Socket } from 'node:net';

const CRLF = '\r\n';

/** A Redis protocol client for exact bytes. All its strings have one character per byte (latin1). */
export class RawClient implements Disposable {
  readonly #socket: Socket;
  #input = '';
  #isClosed = false;
  #changed: (() => void) | undefined;

  /** @param socket - any connected stream, such as a TLS socket. */
  constructor(socket: Socket) {
    this.#socket = socket.setNoDelay().setEncoding('latin1');
    socket.on('data', (bytes: string) => {
      this.#input += bytes;
      this.#changed?.();
    });
    socket.on('error', () => socket.destroy());
    socket.on('close', () => {
      this.#isClosed = true;
      this.#changed?.();
    });
  }

  static async connect(port: number, host = '127.0.0.1'): Promise<RawClient> {
    const socket = createConnection(port, host);
    await once(socket, 'connect');
    return new RawClient(socket);
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Sends one command as an array of bulk strings, and returns its reply. */
  call(...request: readonly string[]): Promise<string> {
    this.write(encodeRequest(request));
    return this.reply();
  }

  write(bytes: string): void {
    this.#socket.write(bytes, 'latin1');
  }

  /** Returns the next reply, including its CRLF. @throws Error if the connection closes first. */
  async reply(): Promise<string> {
    for (;;) {
      const end = replyEnd(this.#input, 0);
      if (end !== undefined) return this.#take(end);
      if (this.#isClosed) throw new Error(`closed after ${JSON.stringify(this.#input)}`);
      await this.#change();
    }
  }

  async replies(count: number): Promise<string[]> {
    const replies: string[] = [];
    while (replies.length < count) replies.push(await this.reply());
    return replies;
  }

  /** Waits until the server closes the connection, and returns the bytes that have not been read. */
  async rest(): Promise<string> {
    while (!this.#isClosed) await this.#change();
    return this.#take(this.#input.length);
  }

  [Symbol.dispose](): void {
    this.#socket.destroy();
  }

  #take(length: number): string {
    const bytes = this.#input.slice(0, length);
    this.#input = this.#input.slice(length);
    return bytes;
  }

  #change(): Promise<void> {
    return new Promise((resolve) => (this.#changed = resolve));
  }
}

/** Encodes a command as an array of bulk strings. */
export function encodeRequest(request: readonly string[]): string {
  const strings = request.map((bytes) => `$${bytes.length}${CRLF}${bytes}${CRLF}`);
  return `*${request.length}${CRLF}${strings.join('')}`;
}

/** Returns the encoded elements of an array or set reply, or the keys and values of a map reply. */
export function elementsOf(reply: string): string[] {
  const elements: string[] = [];
  for (let at = reply.indexOf(CRLF) + CRLF.length; at < reply.length;) {
    const end = replyEnd(reply, at) ?? reply.length;
    elements.push(reply.slice(at, end));
    at = end;
  }
  return elements;
}

/** Returns the offset after the reply that starts at `at`, or undefined if it is incomplete. */
function replyEnd(input: string, at: number): number | undefined {
  const lineEnd = input.indexOf(CRLF, at);
  if (lineEnd === -1) return undefined;
  const type = input.charAt(at);
  const size = Number(input.slice(at + 1, lineEnd));
  const next = lineEnd + CRLF.length;
  if (type === '*' || type === '~') return elementsEnd(input, next, size);
  if (type === '%') return elementsEnd(input, next, 2 * size);
  if ((type !== '$' && type !== '=') || size < 0) return next;
  const end = next + size + CRLF.length;
  return end <= input.length ? end : undefined;
}

function elementsEnd(input: string, at: number, count: number): number | undefined {
  let end: number | undefined = at;
  for (let index = 0; index < count && end !== undefined; index++) end = replyEnd(input, end);
  return end;
}

/** A command's name and arguments, as byte strings. */
export type Request = readonly [string, ...string[]];
