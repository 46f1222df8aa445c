/** Returns the caller's IP address, without the port. */
export function callerAddress(call: { getPeer(): string }): string {
  return call
    .getPeer()
    .replace(/:\d+$/, '')
    .replace(/^\[(.*)\]$/, '$1');
}
