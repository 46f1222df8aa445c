#!/bin/sh
# Valkey 9.1.0 rejects a valid HSETEX if its key is named "fields". Any other name works.
# Expected: 1 for both keys, as in Redis 8.8.0.
# Output seen: other: 1, fields: ERR value is not an integer or out of range
set -eu
folder=$(mktemp -d)
trap 'kill "${server:-}" 2>/dev/null || true; rm -rf "$folder"' EXIT
cd "$folder"
micromamba create --yes --quiet "--prefix=$folder/valkey" --override-channels --channel=conda-forge valkey-server=9.1.0 >/dev/null
valkey/bin/valkey-server --port 0 --unixsocket socket --save '' >/dev/null &
server=$!
for _ in $(seq 300); do [ -S socket ] || sleep 0.1; done
set_field() { valkey/bin/valkey-cli -s socket HSETEX "$1" EX 9000 FIELDS 1 f 1; }
seen="other: $(set_field other), fields: $(set_field fields)"
echo "$seen"
test "$seen" = 'other: 1, fields: ERR value is not an integer or out of range'
