import { withoutBrackets } from '../../../common/model/host-port.ts';

/** Returns the caller's IP address, without the port. */
export function callerAddress(call: { getPeer(): string }): string {
  return withoutBrackets(call.getPeer().replace(/:\d+$/, ''));
}
