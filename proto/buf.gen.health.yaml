# The standard health service. The package's own code would load a .proto parser into every server.
version: v2
inputs:
  - directory: ../node_modules/grpc-health-check/proto
plugins:
  - local: protoc-gen-ts_proto
    out: gen
    opt:
      - esModuleInterop=true
      - importSuffix=.ts
      - outputServices=grpc-js
      - enumsAsLiterals=true
      - outputJsonMethods=false
      - outputPartialMethods=false
      - comments=false
