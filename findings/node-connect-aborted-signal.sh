#!/bin/sh
# Node.js 24.21.0: net.connect() with a signal that is already aborted emits an AbortError, but
# still connects, and the socket stays open. Expected: no connection.
# Output seen: error=AbortError accepted=1 destroyed=false
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
package=node-linux-$(node -p process.arch)
npm install --silent --no-audit --no-fund --ignore-scripts --prefix . "$package@24.21.0"
cat >probe.mjs <<'JS'
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { setTimeout } from 'node:timers/promises';

let accepted = 0;
const server = createServer(() => accepted++).listen(0, '127.0.0.1');
await once(server, 'listening');
const { port } = server.address();
const socket = connect({ host: '127.0.0.1', port, signal: AbortSignal.abort() });
const [error] = await once(socket, 'error');
await setTimeout(2000);
console.log(`error=${error.name} accepted=${accepted} destroyed=${socket.destroyed}`);
process.exit();
JS
seen=$("node_modules/$package/bin/node" probe.mjs)
echo "$seen"
test "$seen" = 'error=AbortError accepted=1 destroyed=false'
