import {
  CompareExchangeRequest,
  ExchangeRequest,
  GetRequest,
} from '../../../proto/gen/example/atomic.ts';

const GET = 1;
const EXCHANGE = 2;
const COMPARE_EXCHANGE = 3;

/** An entry in the log of braft's example. */
export type BraftCommand =
  | { readonly type: 'get'; readonly id: bigint }
  | { readonly type: 'exchange'; readonly id: bigint; readonly value: bigint }
  | {
      readonly type: 'compareExchange';
      readonly id: bigint;
      readonly expectedValue: bigint;
      readonly newValue: bigint;
    };

/**
 * Encodes one operation as braft's example does, writing every required field even if it is zero.
 */
export function encodeBraftCommand(command: BraftCommand): Uint8Array {
  switch (command.type) {
    case 'get':
      return prefixed(GET, GetRequest.encode(command).finish());
    case 'exchange':
      return prefixed(EXCHANGE, ExchangeRequest.encode(command).finish());
    case 'compareExchange':
      return prefixed(COMPARE_EXCHANGE, CompareExchangeRequest.encode(command).finish());
  }
}

function prefixed(operation: number, message: Uint8Array): Uint8Array {
  const data = new Uint8Array(1 + message.length);
  data[0] = operation;
  data.set(message, 1);
  return data;
}
