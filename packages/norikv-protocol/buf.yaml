version: v2
modules:
  - path: proto
lint:
  use:
    - STANDARD
  except:
    - SERVICE_SUFFIX
    - RPC_REQUEST_STANDARD_NAME
    - RPC_RESPONSE_STANDARD_NAME
    - RPC_REQUEST_RESPONSE_UNIQUE
  ignore:
    - proto/grpc
breaking:
  use:
    - FILE
  # Only nodes call this service, and 0.8.0 never calls its method `EnableWatch`. Remove this after the next release.
  ignore_only:
    RPC_NO_DELETE:
      - proto/peer/v1/relay.proto
    MESSAGE_NO_DELETE:
      - proto/peer/v1/relay.proto
