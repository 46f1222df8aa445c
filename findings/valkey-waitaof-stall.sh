#!/bin/sh
# Valkey 9.1.0 with `appendfsync always` delays a WAITAOF that is pipelined after a write until the
# replica's periodic acknowledgement, about once a second, if no other write follows.
# Expected: the reply comes as soon as both servers have synced, within milliseconds.
# Output seen: 10 of INCR and WAITAOF 1 1 in one packet took more than 3 s
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
micromamba create --yes --quiet "--prefix=$folder/valkey" --override-channels --channel=conda-forge valkey-server=9.1.0 >/dev/null
mkdir primary replica
cat >probe.mjs <<'JS'
import { spawn } from 'node:child_process';
import { connect } from 'node:net';
import { createInterface } from 'node:readline';
import { setTimeout as pause } from 'node:timers/promises';

const common = ['--save', '', '--appendonly', 'yes', '--appendfsync', 'always', '--repl-diskless-sync-delay', '0'];
const start = (...flags) => spawn('valkey/bin/valkey-server', [...flags, ...common], { stdio: 'ignore' });
const servers = [
  start('--port', '16392', '--dir', 'primary'),
  start('--port', '16393', '--dir', 'replica', '--replicaof', '127.0.0.1', '16392'),
];
try {
  await pause(3000);
  const socket = connect({ port: 16392, host: '127.0.0.1', noDelay: true });
  const lines = createInterface({ input: socket })[Symbol.asyncIterator]();
  const write = async () => {
    socket.write('INCR k\r\nWAITAOF 1 1 0\r\n');
    for (let line = 0; line < 4; line++) await lines.next();
  };
  await write();
  const startedAt = performance.now();
  for (let count = 0; count < 10; count++) await write();
  const ms = Math.round(performance.now() - startedAt);
  console.log(`10 of INCR and WAITAOF 1 1 in one packet took ${ms > 3000 ? 'more than 3 s' : `${ms} ms`}`);
} finally {
  for (const server of servers) server.kill('SIGKILL');
}
process.exit();
JS
seen=$(node probe.mjs)
echo "$seen"
test "$seen" = '10 of INCR and WAITAOF 1 1 in one packet took more than 3 s'
