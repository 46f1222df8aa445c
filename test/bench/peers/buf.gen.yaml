# Generates the stock Go client for the methods that the benchmark calls. Run `buf generate` here.
version: v2
inputs:
  - directory: ../../../proto
    types:
      - atomic.v1.AtomicService.Add
      - atomic.v1.AtomicService.Batch
      - atomic.v1.AtomicService.CompareExchange
      - atomic.v1.AtomicService.Get
managed:
  enabled: true
  override:
    - file_option: go_package
      path: atomic/v1
      value: atomicraft.dev/test/bench/peers/atomicv1
plugins:
  - local: ['go', 'run', 'google.golang.org/protobuf/cmd/protoc-gen-go']
    out: .
    opt: module=atomicraft.dev/test/bench/peers
  - local: ['go', 'run', 'google.golang.org/grpc/cmd/protoc-gen-go-grpc']
    out: .
    opt: module=atomicraft.dev/test/bench/peers
