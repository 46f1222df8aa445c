# The counters' messages: a 64-bit integer is an id or a value and becomes a bigint, unless the
# field says `jstype = JS_NUMBER`.
version: v2
inputs:
  - directory: .
    paths:
      - atomic
      - example
plugins:
  - local: protoc-gen-ts_proto
    out: gen
    opt:
      - esModuleInterop=true
      - importSuffix=.ts
      - outputServices=grpc-js
      - forceLong=bigint
      - oneof=unions
      - enumsAsLiterals=true
      - outputJsonMethods=false
      # TypeScript 7.1.2 rejects the declaration of `Exact` that ts-proto 2.18.0 writes.
      - useExactTypes=false
      - useJsTypeOverride=true
      - useOptionals=messages
