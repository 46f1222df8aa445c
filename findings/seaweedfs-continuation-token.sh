#!/bin/sh
# SeaweedFS 4.09: below a nested prefix, the continuation token of ListObjectsV2 repeats the last
# folder, and the next page is empty, without an error. Expected: the remaining key, a/b/c/3.
# Output seen: token=a/b/c/c/2 next= truncated=false
set -eu
folder=$(mktemp -d)
cd "$folder"
micromamba create --yes --quiet "--prefix=$folder/env" --override-channels --channel=conda-forge seaweedfs=4.09
env -i AWS_ACCESS_KEY_ID=key AWS_SECRET_ACCESS_KEY=secret \
  env/bin/weed server -dir=. -ip=127.0.0.1 -master.peers=none -volume.minFreeSpace=0 -s3 -s3.port.iceberg=0 \
  -s3.port=30870 -master.port=30871 -volume.port=30872 -filer.port=30873 >log 2>&1 &
trap 'kill -9 $!; rm -rf "$folder"' EXIT
s3() {
  curl -sf --aws-sigv4 aws:amz:us-east-1:s3 --user key:secret -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$@"
}
bucket=http://127.0.0.1:30870/bucket
s3 --retry 30 --retry-delay 1 --retry-all-errors -X PUT "$bucket" >/dev/null
for key in 1 2 3; do s3 -X PUT --data-binary x "$bucket/a/b/c/$key"; done
field() {
  s3 "$bucket?$2list-type=2&max-keys=2&prefix=a%2Fb%2Fc%2F" | grep -o "<$1>[^<]*" | cut -d'>' -f2
}
token=$(field NextContinuationToken '')
next="continuation-token=$(echo "$token" | sed 's,/,%2F,g')&"
seen="token=$token next=$(field Key "$next") truncated=$(field IsTruncated "$next")"
echo "$seen"
test "$seen" = 'token=a/b/c/c/2 next= truncated=false'
