#!/bin/sh
# During an atomic slot migration, Valkey 9.1.0 can apply a write to database 0 in another database of the
# slot's new owner, if the migrated slots also have keys in that database. No client gets an error.
# A delay in saving keys stands in for a large slot.
# Expected: database 0: new, database 1: old
# Output seen: database 0: , database 1: new old
set -eu
folder=$(mktemp -d)
trap 'kill ${servers:-} 2>/dev/null || true; wait; rm -rf "$folder"' EXIT
cd "$folder"
micromamba create --yes --quiet "--prefix=$folder/valkey" --override-channels --channel=conda-forge valkey-server=9.1.0 >/dev/null
giver=${PORT:-7311}
taker=$((giver + 1))
call() { valkey/bin/valkey-cli -p "$@"; }
await() {
  pattern=$1
  shift
  for _ in $(seq 600); do call "$@" 2>/dev/null | grep -q "$pattern" && return || sleep 0.1; done
  return 1
}
for port in $giver $taker; do
  valkey/bin/valkey-server --bind 127.0.0.1 --port "$port" --save '' \
    --cluster-enabled yes --cluster-databases 2 --cluster-config-file "$port.conf" >/dev/null &
  servers="${servers:-} $!"
  await PONG "$port" PING
done
{
  call $giver CLUSTER ADDSLOTSRANGE 0 16382
  call $taker CLUSTER ADDSLOTS 16383
  call $giver CLUSTER MEET 127.0.0.1 $taker
  for port in $giver $taker; do await state:ok "$port" CLUSTER INFO; done
  call $giver -n 1 SET '{a}old' 1
  call $giver CONFIG SET rdb-key-save-delay 3000000
  slot=$(call $giver CLUSTER KEYSLOT a)
  call $giver CLUSTER MIGRATESLOTS SLOTSRANGE "$slot" "$slot" NODE "$(call $taker CLUSTER MYID)"
  await '^snapshotting' $giver CLUSTER GETSLOTMIGRATIONS
  call $giver -n 0 SET '{a}new' 1
  await '^success' $taker CLUSTER GETSLOTMIGRATIONS
} >/dev/null
keys() { call $taker -n "$1" KEYS '*' | sed 's/{a}//' | sort | xargs; }
seen="database 0: $(keys 0), database 1: $(keys 1)"
echo "$seen"
test "$seen" = 'database 0: , database 1: new old'
