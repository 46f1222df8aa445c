version: v2
modules:
  - path: .
lint:
  use:
    - STANDARD
  # braft fixed these two files' names and shapes long ago; everything else follows the standard.
  ignore_only:
    PACKAGE_VERSION_SUFFIX:
      - braft/storage.proto
      - example/atomic.proto
    ENUM_ZERO_VALUE_SUFFIX:
      - braft/storage.proto
    ENUM_VALUE_PREFIX:
      - braft/storage.proto
    RPC_PASCAL_CASE:
      - example/atomic.proto
    RPC_REQUEST_RESPONSE_UNIQUE:
      - example/atomic.proto
      # StreamFrames sends the same message in both directions.
      - raft/v1/raft.proto
    RPC_REQUEST_STANDARD_NAME:
      - raft/v1/raft.proto
    RPC_RESPONSE_STANDARD_NAME:
      - example/atomic.proto
      - raft/v1/raft.proto
breaking:
  use:
    - FILE
    - FIELD_NO_DELETE_UNLESS_NAME_RESERVED
    - FIELD_NO_DELETE_UNLESS_NUMBER_RESERVED
  # 0.8.0 has the method SessionBatch and its messages. released-methods.test.ts allows no other loss.
  ignore_only:
    MESSAGE_NO_DELETE:
      - atomic/v1/atomic.proto
    RPC_NO_DELETE:
      - atomic/v1/atomic.proto
