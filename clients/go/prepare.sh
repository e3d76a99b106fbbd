#!/bin/sh
# Lints and tests the client, then builds the conformance driver that test/clients runs.
set -e
cd "$(dirname "$0")"
unset NORIKV_CERTS_DIR NORIKV_TOKEN NORIKV_TOKEN_FILE
# No C compiler is needed.
export CGO_ENABLED=0
# With an empty build cache, compiling gRPC dominates the run. These programs need no optimization or debug information.
export GOFLAGS="${GOFLAGS:-} '-gcflags=all=-N -l -dwarf=false' -ldflags=-w"

unformatted=$(gofmt -l .)
if [ -n "$unformatted" ]; then
  echo "gofmt would change: $unformatted" >&2
  exit 1
fi

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
buf=../../packages/norikv-protocol/node_modules/.bin/buf
$buf generate -o "$scratch"
if ! diff -r norikvpb "$scratch/norikvpb" >&2; then
  echo "norikvpb does not match the .proto files. In clients/go, run: $buf generate" >&2
  exit 1
fi

go vet ./...
# go test would analyze all dependencies again for its own subset of the vet checks.
go test -vet=off .
cd conformance
go vet .
go build -o ../dist/conformance .
