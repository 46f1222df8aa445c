version: v2
inputs:
  - directory: ../../proto
    paths:
      - ../../proto/atomic/v1/atomic.proto
# Unlike `go tool`, `go run` follows GOFLAGS, and so shares its compiled packages with the build.
plugins:
  - local: ['go', 'run', 'google.golang.org/protobuf/cmd/protoc-gen-go']
    out: gen
    opt: paths=source_relative
  - local: ['go', 'run', 'google.golang.org/grpc/cmd/protoc-gen-go-grpc']
    out: gen
    opt: paths=source_relative
