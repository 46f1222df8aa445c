#!/bin/sh
# SeaweedFS 4.09: PutObject with `If-None-Match: *` is rejected if the key exists, but two that run
# at once can both succeed. Expected, as S3 documents and 4.18 does: only one of them succeeds.
# Output seen: sequential=200,412 concurrent=200,200
set -eu
folder=$(mktemp -d)
cd "$folder"
micromamba create --yes --quiet "--prefix=$folder/env" --override-channels --channel=conda-forge seaweedfs=4.09
key=key secret=secret
env -i AWS_ACCESS_KEY_ID=$key AWS_SECRET_ACCESS_KEY=$secret \
  env/bin/weed server -dir=. -ip=127.0.0.1 -master.peers=none -volume.minFreeSpace=0 -s3 -s3.port.iceberg=0 \
  -s3.port=30850 -master.port=30851 -volume.port=30852 -filer.port=30853 >log 2>&1 &
trap 'kill -9 $!; rm -rf "$folder"' EXIT
s3() {
  curl -s -o /dev/null -w '%{http_code}\n' --aws-sigv4 aws:amz:us-east-1:s3 --user "$key:$secret" \
    -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' -X PUT "$@"
}
bucket=http://127.0.0.1:30850/bucket
s3 -f --retry 60 --retry-delay 1 --retry-all-errors "$bucket" >/dev/null
twice() {
  url=$bucket/$1
  shift
  s3 "$@" --no-progress-meter -H 'If-None-Match: *' --data-binary x -o /dev/null "$url" "$url" | paste -sd,
}
sequential=$(twice first)
for name in $(seq 200); do
  concurrent=$(twice "$name" --parallel --parallel-immediate)
  if [ "$concurrent" = 200,200 ]; then break; fi
done
seen="sequential=$sequential concurrent=$concurrent"
echo "$seen"
test "$seen" = 'sequential=200,412 concurrent=200,200'
