import { once } from 'node:events';
import { connect, createServer, type ServerHttp2Stream } from 'node:http2';
import { leasePort } from '../support/network/port-lease.ts';

/**
 * Starts a proxy for successful gRPC calls. It closes the connection of the first call after the
 * response's headers and message, like a server that dies before it has sent the status.
 */
export async function interruptingProxy(
  target: string,
): Promise<Disposable & { readonly address: string }> {
  const backend = connect(`http://${target}`).on('error', () => undefined);
  let calls = 0;
  const server = createServer().on('stream', (stream: ServerHttp2Stream, headers) => {
    const isFirst = calls++ === 0;
    const forwarded = backend.request(headers);
    stream.on('error', () => undefined).pipe(forwarded);
    forwarded.on('response', (responseHeaders) => {
      stream.respond(responseHeaders, { waitForTrailers: true });
      forwarded.pipe(stream);
    });
    stream.on('wantTrailers', () => {
      if (!isFirst) stream.sendTrailers({ 'grpc-status': '0' });
      // The reply to a ping shows that the client has received the headers.
      else setImmediate(() => stream.session?.ping(() => stream.session?.destroy()));
    });
  });
  const port = leasePort();
  await once(server.listen(port, '127.0.0.1'), 'listening');
  return {
    address: `127.0.0.1:${port}`,
    [Symbol.dispose]: () => {
      backend.destroy();
      server.close();
    },
  };
}
