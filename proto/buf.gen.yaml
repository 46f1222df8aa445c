# Everything but the counters' own messages: a 64-bit integer is a term, an index or a size, far
# below 2^53, and becomes a number.
version: v2
inputs:
  - directory: .
    paths:
      - braft
      - raft
plugins:
  - local: protoc-gen-ts_proto
    out: gen
    opt:
      - esModuleInterop=true
      - importSuffix=.ts
      - outputServices=grpc-js
      - forceLong=number
      - oneof=unions
      - enumsAsLiterals=true
      - outputJsonMethods=false
      # TypeScript 7.1.2 rejects the declaration of `Exact` that ts-proto 2.18.0 writes.
      - useExactTypes=false
