#!/bin/sh
# Kvrocks 2.14.0 drops an empty argument of an inline command, so the later arguments move up.
# `MSET a "" b ""` succeeds, and sets a to "b".
# Expected: two empty strings, as in Valkey 9.1.0: +OK *2 $0 $0
# Output seen: +OK *2 $1 b $-1
set -eu
folder=$(mktemp -d)
trap 'kill -9 "${server:-}" 2>/dev/null || true; rm -rf "$folder"' EXIT
cd "$folder"
micromamba create --yes --quiet "--prefix=$folder/kvrocks" --override-channels --channel=conda-forge kvrocks=2.14.0 >/dev/null
kvrocks/bin/kvrocks --dir data --unixsocket socket >/dev/null &
server=$!
for _ in $(seq 300); do [ -S socket ] || sleep 0.1; done
cat >probe.py <<'PY'
import socket

connection = socket.socket(socket.AF_UNIX)
connection.connect("socket")
connection.sendall(b'MSET a "" b ""\r\nMGET a b\r\nQUIT\r\n')
print(*connection.makefile().read().split()[:-1])
PY
seen=$(python3 probe.py)
echo "$seen"
test "$seen" = "+OK *2 \$1 b \$-1"
