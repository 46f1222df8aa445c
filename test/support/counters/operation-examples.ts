// One ordinary use of each operation, through gRPC and the Redis port. The tests of operations, kinds,
// permissions and mixed versions derive their cases from this table. It is written by hand,
// independently of the definitions.
import type { OperationType } from '../../../common/counters/operations/table.ts';
import type { UnaryMethod } from '../../../common/grpc/unary-call.ts';
import * as api from '../../../proto/gen/atomic/v1/atomic.ts';

/** What the key holds before an example, with a TTL. */
export const INITIAL_VALUE = 424_242n;

export type Example = {
  /** The permission that a caller needs. */
  readonly access: 'read' | 'write';
  /** The key is absent at first, instead of holding `INITIAL_VALUE`. */
  readonly startsAbsent?: true;
  /** The method takes only the key, and adds the rest of the request. The response may be partial. */
  readonly grpc: { readonly method: UnaryMethod<string, object>; readonly response: object };
  /** In the command, `k` stands for the key and `V` for its initial value. */
  readonly redis: readonly [command: string, reply: RegExp];
};

const COUNTERS = api.AtomicServiceService;
const DAY = { seconds: 86_400n, nanos: 0 };

export const EXAMPLES: Readonly<Record<OperationType, Example>> = {
  add: {
    access: 'write',
    grpc: call(COUNTERS.add, api.AddRequest.create({ delta: 2n }), { value: INITIAL_VALUE + 2n }),
    redis: ['INCRBY k 2', /^:424244\r/],
  },
  get: {
    access: 'read',
    grpc: call(COUNTERS.get, api.GetRequest.create(), { value: INITIAL_VALUE }),
    redis: ['GET k', /^\$6\r\n424242\r/],
  },
  exchange: {
    access: 'write',
    grpc: call(COUNTERS.exchange, api.ExchangeRequest.create({ value: 1n }), {
      oldValue: INITIAL_VALUE,
    }),
    redis: ['GETSET k 1', /^\$6\r\n424242\r/],
  },
  compareExchange: {
    access: 'write',
    grpc: call(
      COUNTERS.compareExchange,
      api.CompareExchangeRequest.create({ expectedValue: INITIAL_VALUE, newValue: 1n }),
      { exchanged: true, oldValue: INITIAL_VALUE },
    ),
    redis: ['SET k 1 IFEQ V', /^\+OK/],
  },
  delete: {
    access: 'write',
    grpc: call(COUNTERS.delete, api.DeleteRequest.create(), { oldValue: INITIAL_VALUE }),
    redis: ['DEL k', /^:1\r/],
  },
  expire: {
    access: 'write',
    grpc: call(COUNTERS.expire, api.ExpireRequest.create(), { exists: true, ttl: undefined }),
    redis: ['PERSIST k', /^:1\r/],
  },
  throttle: {
    access: 'write',
    startsAbsent: true,
    grpc: call(COUNTERS.throttle, api.ThrottleRequest.create({ count: 5n, period: DAY }), {
      applied: true,
      remaining: 4n,
    }),
    redis: ['CL.THROTTLE k 4 1 86400', /^\*5\r\n:0\r\n:5\r\n:4\r/],
  },
};

/** Returns the Redis command that gives a key the state in which an example expects it. */
export function setupOf({ startsAbsent }: Example, key: string): string[] {
  return startsAbsent ? ['DEL', key] : ['SET', key, String(INITIAL_VALUE), 'EX', '100000'];
}

/** Returns the words of an example's Redis command for a key. */
export function commandOf({ redis: [command] }: Example, key: string): string[] {
  return command.replaceAll(/\bV\b/g, String(INITIAL_VALUE)).replaceAll(/\bk\b/g, key).split(' ');
}

/** Returns the name of an example's Redis command, as COMMAND LIST gives it. */
export function commandNameOf({ redis: [command] }: Example): string {
  return command.replace(/ .*/, '').toLowerCase();
}

function call<Request extends { readonly name: string }, Response extends object>(
  method: UnaryMethod<Request, Response>,
  request: NoInfer<Request>,
  response: Partial<NoInfer<Response>>,
): Example['grpc'] {
  const requestSerialize = (name: string) => method.requestSerialize({ ...request, name });
  return { method: { ...method, requestSerialize }, response };
}
