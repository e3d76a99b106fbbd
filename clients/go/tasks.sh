#!/bin/sh
# The development tasks of the Go SDK. Each works on its own.
#
#   sh tasks.sh build            builds the conformance driver
#   sh tasks.sh test             runs the unit tests
#   sh tasks.sh lint             runs gofmt and go vet, and checks that norikvpb is up to date
#   sh tasks.sh run FILE         runs a program, given by its absolute path, with this SDK
#   sh tasks.sh vet DIR ARGS…    runs go vet in a folder outside the SDK, with the same build cache
set -eu
cd "$(dirname "$0")"
unset NORIKV_CERTS_DIR NORIKV_TOKEN NORIKV_TOKEN_FILE
# No C compiler is needed.
export CGO_ENABLED=0
# With an empty build cache, compiling gRPC dominates the run. These programs need no optimization or debug information.
# The flags are part of the cache key, so all tasks use the same ones.
export GOFLAGS="${GOFLAGS:-} '-gcflags=all=-N -l -dwarf=false' -ldflags=-w"

lint() {
  status=0
  unformatted=$(gofmt -l .)
  if [ -n "$unformatted" ]; then
    echo "gofmt would change: $unformatted" >&2
    status=1
  fi

  scratch=$(mktemp -d)
  trap 'rm -rf "$scratch"' EXIT
  buf=../../packages/norikv-protocol/node_modules/.bin/buf
  $buf generate -o "$scratch"
  if ! diff -r norikvpb "$scratch/norikvpb" >&2; then
    echo "norikvpb does not match the .proto files. In clients/go, run: $buf generate" >&2
    status=1
  fi

  go vet ./... || status=1
  go -C conformance vet ./... || status=1
  return "$status"
}

case "${1:-}" in
  build) go -C conformance build -o ../dist/conformance . ;;
  # go test would analyze all dependencies again for its own subset of the vet checks.
  test) go test -vet=off . ;;
  lint) lint ;;
  run) go run "$2" ;;
  vet) cd "$2" && shift 2 && go vet "$@" ;;
  *) echo 'Usage: sh tasks.sh build|test|lint|run' >&2 && exit 2 ;;
esac
