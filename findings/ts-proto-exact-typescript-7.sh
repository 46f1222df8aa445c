#!/bin/sh
# ts-proto 2.18.0 with TypeScript 7.1.2: the helper type `Exact`, which ts-proto writes into every
# generated file by default, does not compile. TypeScript 5.9.3 accepts it. A package that publishes
# the declarations of such files therefore fails for users of TypeScript 7 without `skipLibCheck`.
# The option useExactTypes=false avoids it.
# Expected: no error from either compiler.
# Output seen: 5.9.3: none; 7.1.2: TS2344 TS2536
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-audit --no-fund --ignore-scripts --prefix . ts-proto@2.18.0 \
  @bufbuild/buf@1.75.0 @bufbuild/protobuf@2.17.0 ts5@npm:typescript@5.9.3 ts7@npm:typescript@7.1.2
mkdir source
echo 'syntax = "proto3"; message Counter { string name = 1; }' >source/counter.proto
PATH="$folder/node_modules/.bin:$PATH" buf generate source \
  --template '{"version":"v2","plugins":[{"local":"protoc-gen-ts_proto","out":"gen"}]}'

errors_of() {
  codes=$(node "node_modules/$1/bin/tsc" --strict --noEmit --module nodenext gen/counter.ts |
    grep -o 'TS[0-9]*' | sort -u | xargs)
  echo "${codes:-none}"
}
seen="5.9.3: $(errors_of ts5); 7.1.2: $(errors_of ts7)"
echo "$seen"
test "$seen" = '5.9.3: none; 7.1.2: TS2344 TS2536'
