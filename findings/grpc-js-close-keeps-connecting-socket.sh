#!/bin/sh
# @grpc/grpc-js 1.14.7 on Node.js 24.21.0: closing a channel does not close a socket that waits for
# the server's HTTP/2 settings. The socket stays open until a slow server has responded.
# Expected: close() ends the connection attempt, because no call can use the connection.
# Output seen: open a second after close: true; closed after the server responded: true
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
import { setTimeout } from 'node:timers/promises';
import grpc from '@grpc/grpc-js';

const listener = createServer().listen(0, '127.0.0.1');
await once(listener, 'listening');
const address = `127.0.0.1:${listener.address().port}`;
const channel = new grpc.Channel(address, grpc.credentials.createInsecure(), {});
channel.getConnectivityState(true);
const [socket] = await once(listener, 'connection');
await once(socket, 'data');

channel.close();
await setTimeout(1_000);
const wasOpen = !socket.destroyed;

// An empty SETTINGS frame is a valid server preface; see RFC 9113, section 3.4.
socket.on('error', () => undefined);
socket.write(Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0]));
await setTimeout(1_000);
console.log(
  `open a second after close: ${wasOpen}; closed after the server responded: ${socket.destroyed}`,
);
process.exit();
JS
seen=$("node_modules/$package/bin/node" probe.mjs)
echo "$seen"
test "$seen" = 'open a second after close: true; closed after the server responded: true'
