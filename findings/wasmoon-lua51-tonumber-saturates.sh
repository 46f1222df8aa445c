#!/bin/sh
# wasmoon-lua5.1 1.18.10: tonumber with a base other than 10 returns 2^32 - 1 for every larger
# number, without an error, although the same digits after "0x" are read exactly. A script that
# takes a bucket from the first ten digits of a hash therefore gets one bucket for nearly all keys.
# Expected: 1099511627775 both times, as in a 64-bit Lua 5.1 such as Valkey's.
# Output seen: 4294967295 1099511627775
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-audit --no-fund --ignore-scripts --prefix . wasmoon-lua5.1@1.18.10
cat >probe.cjs <<'JS'
const { Lua } = require('wasmoon-lua5.1');

Lua.create().then(async (lua) => {
  console.log(await lua.doString('return tonumber("ffffffffff", 16) .. " " .. tonumber("0xffffffffff")'));
});
JS
seen=$(node --no-warnings probe.cjs)
echo "$seen"
test "$seen" = '4294967295 1099511627775'
