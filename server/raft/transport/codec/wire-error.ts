/** Data from the network is not a valid message. The message is dropped and counted. */
export class WireError extends Error {
  override readonly name = 'WireError';
}
