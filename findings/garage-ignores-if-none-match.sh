#!/bin/sh
# Garage 2.2.0: PutObject with `If-None-Match: *` succeeds although the key exists. Expected: 412, as
# S3 documents, or 501 from a store that lacks conditional writes, so that the caller can tell.
# Output seen: first=200 second=200
set -eu
folder=$(mktemp -d)
cd "$folder"
micromamba create --yes --quiet "--prefix=$folder/env" --override-channels --channel=conda-forge garage=2.2.0
key=GK$(printf %024d 1) secret=$(printf %064d 2)
cat >garage.toml <<END
metadata_dir = "$folder/meta"
data_dir = "$folder/data"
replication_factor = 1
rpc_bind_addr = "127.0.0.1:30861"
rpc_public_addr = "127.0.0.1:30861"
rpc_secret = "$secret"
s3_api = { s3_region = "us-east-1", api_bind_addr = "127.0.0.1:30860" }
END
export GARAGE_CONFIG_FILE="$folder/garage.toml" RUST_LOG=error PATH="$folder/env/bin:$PATH"
garage server >log 2>&1 &
trap 'kill -9 $!; rm -rf "$folder"' EXIT
{
  curl -s --retry 30 --retry-delay 1 --retry-all-errors http://127.0.0.1:30860
  garage layout assign --zone a --capacity 1G "$(garage node id --quiet | cut -d@ -f1)"
  garage layout apply --version 1
  garage key import --yes "$key" "$secret"
  garage bucket create bucket
  garage bucket allow --read --write --key "$key" bucket
} >/dev/null
s3() {
  curl -s -o /dev/null -w '%{http_code}\n' --aws-sigv4 aws:amz:us-east-1:s3 --user "$key:$secret" \
    -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' -X PUT "$@"
}
create() {
  s3 -H 'If-None-Match: *' --data-binary "$1" http://127.0.0.1:30860/bucket/key
}
seen="first=$(create a) second=$(create b)"
echo "$seen"
test "$seen" = 'first=200 second=200'
