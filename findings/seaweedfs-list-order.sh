#!/bin/sh
# SeaweedFS 4.18: ListObjectsV2 returns `1/data` before `1.json`, although "." sorts before "/".
# A listing that starts after `1.json` then omits `1/data`. Expected, as S3 documents: byte order.
# Output seen: all=1/data,1.json after=
set -eu
folder=$(mktemp -d)
cd "$folder"
micromamba create --yes --quiet "--prefix=$folder/env" --override-channels --channel=conda-forge seaweedfs=4.18
env -i AWS_ACCESS_KEY_ID=key AWS_SECRET_ACCESS_KEY=secret \
  env/bin/weed server -dir=. -ip=127.0.0.1 -master.peers=none -volume.minFreeSpace=0 -s3 -s3.port.iceberg=0 \
  -s3.port=30840 -master.port=30841 -volume.port=30842 -filer.port=30843 >log 2>&1 &
trap 'kill -9 $!; rm -rf "$folder"' EXIT
s3() {
  curl -sf --aws-sigv4 aws:amz:us-east-1:s3 --user key:secret -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$@"
}
bucket=http://127.0.0.1:30840/bucket
s3 --retry 30 --retry-delay 1 --retry-all-errors -X PUT "$bucket" >/dev/null
for key in 1.json 1/data; do s3 -X PUT --data-binary x "$bucket/$key"; done
keys() {
  s3 "$bucket?list-type=2$1" | grep -o '<Key>[^<]*' | cut -c6- | paste -sd,
}
seen="all=$(keys '') after=$(keys '&start-after=1.json')"
echo "$seen"
test "$seen" = 'all=1/data,1.json after='
