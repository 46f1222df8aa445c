/** The input is not a valid request. The server reports the error and closes the connection. */
export class ProtocolError extends Error {
  override readonly name = 'ProtocolError';
}
