#!/bin/sh
# @grpc/grpc-js 1.14.7 on Node.js 24.21.0: a server writes the headers and the message of a unary
# response to the socket first, and the status in a later write. If the server dies in between, the
# client has received headers, and gRPC retry policies no longer apply to the call.
# Expected: one write, because the handler supplied the whole response at once.
# Output seen: message and status in the same write: false
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
package=node-linux-$(node -p process.arch)
npm install --silent --no-audit --no-fund --ignore-scripts --prefix . \
  "$package@24.21.0" @grpc/grpc-js@1.14.7
cat >probe.mjs <<'JS'
import { once } from 'node:events';
import { createServer } from 'node:net';
import { Duplex } from 'node:stream';
import grpc from '@grpc/grpc-js';

const same = (bytes) => bytes;
const server = new grpc.Server();
const respond = (_call, done) => done(null, Buffer.from('the message'));
server.register('/probe/Call', respond, same, same, 'unary');
const injector = server.createConnectionInjector(grpc.ServerCredentials.createInsecure());

// Records each write of the server. A vectored write counts as one.
const writes = [];
const listener = createServer((socket) => {
  const recorder = new Duplex({
    read() {},
    writev(chunks, done) {
      writes.push(Buffer.concat(chunks.map(({ chunk }) => chunk)));
      socket.write(writes.at(-1), done);
    },
  });
  socket.on('data', (bytes) => recorder.push(bytes));
  injector.injectConnection(recorder);
}).listen(0, '127.0.0.1');
await once(listener, 'listening');

const address = `127.0.0.1:${listener.address().port}`;
const client = new grpc.Client(address, grpc.credentials.createInsecure());
await new Promise((resolve, reject) => {
  const done = (error) => (error ? reject(error) : resolve());
  client.makeUnaryRequest('/probe/Call', same, same, Buffer.alloc(0), done);
});

// The status is a HEADERS frame (type 1) with the END_STREAM flag (1); see RFC 9113, section 4.1.
function hasStatus(bytes) {
  for (let at = 0; at < bytes.length; at += 9 + bytes.readUIntBE(at, 3)) {
    if (bytes[at + 3] === 1 && (bytes[at + 4] & 1) === 1) return true;
  }
  return false;
}
if (!writes.some(hasStatus)) throw new Error('no status was recorded');
const withMessage = writes.find((bytes) => bytes.includes('the message'));
console.log(`message and status in the same write: ${hasStatus(withMessage)}`);
process.exit();
JS
seen=$("node_modules/$package/bin/node" probe.mjs)
echo "$seen"
test "$seen" = 'message and status in the same write: false'
