# Generates norikvpb. Run in this folder: ../../packages/norikv-protocol/node_modules/.bin/buf generate
version: v2
inputs:
  - directory: ../../packages/norikv-protocol/proto
    paths:
      - ../../packages/norikv-protocol/proto/norikv
plugins:
  - local: [go, run, google.golang.org/protobuf/cmd/protoc-gen-go]
    out: .
    opt: module=github.com/norikv/norikv/clients/go
