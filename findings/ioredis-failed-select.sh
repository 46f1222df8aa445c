#!/bin/sh
# ioredis 6.2.0 continues on database 0 if the server rejects the database number in its URL.
# Expected: the commands fail, because the client cannot use the database that it was given.
# Output seen, for one INCR with each of /1 and /2 on a server with one database: replies 1 2, database 0 has 2
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
micromamba create --yes --quiet "--prefix=$folder/valkey" --override-channels --channel=conda-forge valkey-server=9.1.0 >/dev/null
npm install --silent --no-audit --no-fund --prefix . ioredis@6.2.0
cat >probe.mjs <<'JS'
import { Redis } from 'ioredis';
import { spawn } from 'node:child_process';

const flags = ['--port', '16391', '--databases', '1', '--save', ''];
const server = spawn('valkey/bin/valkey-server', flags);
const connect = (database) => new Redis(`redis://127.0.0.1:16391/${database}`).on('error', () => {});
try {
  const replies = [await connect(1).incr('k'), await connect(2).incr('k')];
  console.log(`replies ${replies.join(' ')}, database 0 has ${await connect(0).get('k')}`);
} finally {
  server.kill('SIGKILL');
}
process.exit();
JS
seen=$(node probe.mjs)
echo "$seen"
test "$seen" = 'replies 1 2, database 0 has 2'
