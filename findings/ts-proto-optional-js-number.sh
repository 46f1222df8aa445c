#!/bin/sh
# ts-proto 2.18.0 with forceLong=bigint and useJsTypeOverride=true: a 64-bit field with
# `[jstype = JS_NUMBER]` has the type `number`. If the field is also `optional`, its encoder still
# checks the range with BigInt.asUintN, and so throws for every value that the type allows.
# Expected: both fields are encoded.
# Output seen: plain: 0804; present: Cannot convert 4 to a BigInt
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-audit --no-fund --ignore-scripts --prefix . ts-proto@2.18.0 \
  @bufbuild/buf@1.75.0 @bufbuild/protobuf@2.17.0 esbuild@0.28.2
PATH="$folder/node_modules/.bin:$PATH"
mkdir source
cat >source/log.proto <<'END'
syntax = "proto3";
message Position {
  uint64 plain = 1 [jstype = JS_NUMBER];
  optional uint64 present = 2 [jstype = JS_NUMBER];
}
END
buf generate source --template '{"version":"v2","plugins":[{"local":"protoc-gen-ts_proto",
  "out":"gen","opt":["forceLong=bigint","useJsTypeOverride=true"]}]}'
esbuild gen/log.ts --format=cjs --outfile=log.cjs --log-level=error

seen=$(node -e '
  const { Position } = require("./log.cjs");
  const encoded = (field) => {
    try {
      return Buffer.from(Position.encode(Position.create({ [field]: 4 })).finish()).toString("hex");
    } catch (error) {
      return error.message;
    }
  };
  console.log(["plain", "present"].map((field) => `${field}: ${encoded(field)}`).join("; "));
')
echo "$seen"
test "$seen" = 'plain: 0804; present: Cannot convert 4 to a BigInt'
