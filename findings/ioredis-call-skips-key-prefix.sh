#!/bin/sh
# ioredis 6.2.0 adds keyPrefix to a key in call() only if the command is in its built-in table.
# Expected: both commands name the same key, or the one that cannot be prefixed is rejected.
# Output seen, for the keys that INCR and redis-cell's CL.THROTTLE send: shop:rate rate
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-audit --no-fund --prefix . ioredis@6.2.0
cat >probe.mjs <<'JS'
import { Redis } from 'ioredis';

// The queue holds the commands as they will be sent, so no server is needed.
const redis = new Redis({ keyPrefix: 'shop:' });
redis.call('INCR', 'rate');
redis.call('CL.THROTTLE', 'rate', 9, 100, 3600);
console.log(...redis.offlineQueue.toArray().map(({ command }) => command.args[0]));
process.exit();
JS
seen=$(node probe.mjs)
echo "$seen"
test "$seen" = 'shop:rate rate'
