// A recorded load with one writer, and a caller at every member for each way to read a key.
import { Client, credentials, Metadata } from '@grpc/grpc-js';
import { setTimeout as pause } from 'node:timers/promises';
import { failureOfCall } from '../../../common/grpc/failure.ts';
import { isServiceError, unaryCall } from '../../../common/grpc/unary-call.ts';
import * as api from '../../../proto/gen/atomic/v1/atomic.ts';
import {
  HistoryRecorder,
  type History,
  type HistoryCall,
  type HistoryResult,
} from '../../../server/cli/load/history.ts';
import { RawClient } from '../resp/raw-client.ts';

const SERVICE = api.AtomicServiceService;
const KEYS = [
  { name: 'permanent', ttlMs: undefined },
  { name: 'lasting', ttlMs: 3_600_000 },
  { name: 'expiring', ttlMs: 60 },
] as const;
const PACE_MS = 30;
/** Short, so that a member that is cut off keeps getting new calls. */
const TIMEOUT_MS = 1_000;
const CHANNEL_OPTIONS = { 'grpc.enable_http_proxy': 0 };

type LoadKey = (typeof KEYS)[number];

/** Prepares one call. The calls carry no commit position, which would hide a stale read. */
type Caller = (key: LoadKey) => {
  readonly call: HistoryCall;
  readonly send: () => Promise<HistoryResult>;
};

/** Resolves with the reply, or with undefined if the connection closes first. */
type RedisCall = (...request: string[]) => Promise<string | undefined>;

type Member = { readonly number: number; readonly port: number; readonly respPort: number };

export class ReadLoad implements AsyncDisposable {
  readonly #recorder = new HistoryRecorder();
  readonly #connections = new DisposableStack();
  readonly #tallies: { readonly member: number; successes: number }[] = [];
  readonly #loops: Promise<void>[] = [];
  #mayDisconnect: readonly number[] = [];
  #failure: Error | undefined;

  async startReaders({ number, port, respPort }: Member): Promise<void> {
    const client = this.#connect(port);
    this.#start(number, get(client, api.Consistency.CONSISTENCY_UNSPECIFIED));
    this.#start(number, get(client, api.Consistency.CONSISTENCY_MEMBER));
    this.#start(number, deniedAdd(client));
    this.#start(number, redisGet(await this.#connectRedis(number, respPort)));
  }

  startWriter({ number, port }: Member): void {
    this.#start(number, exchange(this.#connect(port)));
  }

  /**
   * Returns a condition that holds once every caller at these members has had `count` more successes.
   * It throws if a caller has stopped.
   */
  progressAt(members: readonly number[], count: number): () => boolean {
    const goals = this.#tallies
      .filter(({ member }) => members.includes(member))
      .map((tally) => ({ tally, goal: tally.successes + count }));
    return () => {
      if (this.#failure !== undefined) throw this.#failure;
      return goals.every(({ tally, goal }) => tally.successes >= goal);
    };
  }

  /** From now on, only these members may close a Redis connection. At another, the caller fails. */
  allowDisconnectsAt(members: readonly number[]): void {
    this.#mayDisconnect = members;
  }

  history(): History {
    return this.#recorder.history();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#connections.dispose();
    await Promise.all(this.#loops);
  }

  #connect(port: number): Client {
    const client = new Client(`127.0.0.1:${port}`, credentials.createInsecure(), CHANNEL_OPTIONS);
    return this.#connections.adopt(client, () => client.close());
  }

  /** Reconnects as clients do, because a member that cannot serve closes its Redis connections. */
  async #connectRedis(member: number, port: number): Promise<RedisCall> {
    let client = await RawClient.connect(port);
    const close = (): void => client[Symbol.dispose]();
    this.#connections.defer(close);
    return async (...request) => {
      if (client.isClosed) {
        if (!this.#mayDisconnect.includes(member)) throw new Error('the Redis connection closed');
        client = await RawClient.connect(port);
      }
      if (this.#connections.disposed) close();
      return client.call(...request).catch(() => undefined);
    };
  }

  #start(member: number, caller: Caller): void {
    const loop = this.#run(member, caller).catch((cause: unknown) => {
      this.#failure ??= new Error(`a caller at member ${member} failed`, { cause });
    });
    this.#loops.push(loop);
  }

  async #run(member: number, caller: Caller): Promise<void> {
    const tally = { member, successes: 0 };
    const process = this.#tallies.push(tally);
    while (!this.#connections.disposed) {
      for (const key of KEYS) {
        const { call, send } = caller(key);
        const open = this.#recorder.invoke(process, key.name, call);
        const result = await send().catch((error: unknown) => resultOfError(call, error));
        this.#recorder.return(open, result);
        if (result.outcome === 'ok') tally.successes++;
        await pause(Math.random() * 2 * PACE_MS);
      }
    }
  }
}

function resultOfError({ kind }: HistoryCall, error: unknown): HistoryResult {
  if (!isServiceError(error)) throw error;
  const mayHaveWritten = kind === 'exchange' && failureOfCall(error, true).outcome === 'unknown';
  return { outcome: mayHaveWritten ? 'ambiguous' : 'failed' };
}

function callOptions() {
  return { metadata: new Metadata(), timeoutMs: TIMEOUT_MS };
}

/** Writes increasing positive values. */
function exchange(client: Client): Caller {
  let last = 0n;
  return ({ name, ttlMs }) => {
    const value = ++last;
    const ttl =
      ttlMs === undefined
        ? undefined
        : { seconds: BigInt(ttlMs) / 1000n, nanos: (ttlMs % 1000) * 1e6 };
    const request = api.ExchangeRequest.create({ name, value, ttl });
    return {
      call: { kind: 'exchange', newValue: value, ttlMs },
      send: async () => {
        const { oldValue = 0n } = await unaryCall(client, SERVICE.exchange, request, callOptions());
        return { outcome: 'ok', oldValue, exchanged: true };
      },
    };
  };
}

function get(client: Client, consistency: api.Consistency): Caller {
  return ({ name }) => ({
    call: { kind: 'get' },
    send: async () => {
      const request = api.GetRequest.create({ name, consistency });
      const { value = 0n } = await unaryCall(client, SERVICE.get, request, callOptions());
      return { outcome: 'ok', oldValue: value, exchanged: true };
    },
  });
}

/** No value is negative, so this add always exceeds its bound, and returns the current value. */
function deniedAdd(client: Client): Caller {
  const bounded = { delta: 1n, max: 0n };
  return ({ name }) => ({
    call: { kind: 'add', ...bounded },
    send: async () => {
      const request = api.AddRequest.create({ name, ...bounded });
      const { value = 0n, applied } = await unaryCall(client, SERVICE.add, request, callOptions());
      return { outcome: 'ok', oldValue: value, exchanged: applied === true };
    },
  });
}

function redisGet(redis: RedisCall): Caller {
  return ({ name }) => ({
    call: { kind: 'get' },
    send: async () => {
      const reply = await redis('GET', name);
      if (reply === undefined || reply.startsWith('-')) return { outcome: 'failed' };
      // A null reply has no digits, which counts as 0.
      const [, digits = ''] = reply.split('\r\n');
      return { outcome: 'ok', oldValue: BigInt(digits), exchanged: true };
    },
  });
}
