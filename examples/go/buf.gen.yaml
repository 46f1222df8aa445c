version: v2
inputs:
  - directory: ../../proto
    paths:
      - ../../proto/atomic/v1/atomic.proto
plugins:
  - local: ['go', 'tool', 'protoc-gen-go']
    out: gen
    opt: paths=source_relative
  - local: ['go', 'tool', 'protoc-gen-go-grpc']
    out: gen
    opt: paths=source_relative
