version: v2
lint:
  use:
    - STANDARD
  # These rules would rename messages of a released service, which would break the programs that use it.
  ignore_only:
    RPC_REQUEST_RESPONSE_UNIQUE:
      - anvil/v1/cluster.proto
    RPC_RESPONSE_STANDARD_NAME:
      - anvil/v1/cluster.proto
breaking:
  use:
    - FILE
