#!/bin/sh
# Valkey 9.1.0 (x86-64) silently removes the byte 0xFF from the arguments of an inline command.
# Expected: ECHO returns the three bytes that were sent, as Redis 8.8.0 does.
# Output seen: valkey-server 6162, redis-server 61ff62
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
for package in valkey-server=9.1.0 redis-server=8.8.0; do
  micromamba create --yes --quiet "--prefix=$folder/${package%=*}" --override-channels --channel=conda-forge "$package" >/dev/null
done
cat >probe.mjs <<'JS'
import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { connect } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';

const seen = [];
for (const name of ['valkey-server', 'redis-server']) {
  const path = `${name}.sock`;
  const server = spawn(`${name}/bin/${name}`, ['--port', '0', '--unixsocket', path, '--save', '']);
  for (let tries = 0; tries < 300 && !existsSync(path); tries++) await pause(100);
  await pause(100);
  const socket = connect(path).setEncoding('latin1');
  socket.write('ECHO a\xffb\r\nQUIT\r\n', 'latin1');
  const [, echoed] = (await socket.toArray()).join('').split('\r\n');
  seen.push(`${name} ${Buffer.from(echoed, 'latin1').toString('hex')}`);
  server.kill('SIGKILL');
}
console.log(seen.join(', '));
JS
seen=$(node probe.mjs)
echo "$seen"
test "$seen" = 'valkey-server 6162, redis-server 61ff62'
