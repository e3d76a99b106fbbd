#!/bin/sh
# The development tasks of the Python SDK. Each works on its own, and needs the network on the first run.
#
#   sh tasks.sh build     creates the virtual environment, which is all that the conformance driver needs
#   sh tasks.sh test      runs the unit tests
#   sh tasks.sh lint      runs Ruff, and mypy on the package's source, and fails if the blocking client is stale
#   sh tasks.sh generate  generates the blocking client from the asyncio one
#   sh tasks.sh run FILE  runs a program, given by its absolute path, with this SDK
set -eu
cd "$(dirname "$0")"
unset NORIKV_CERTS_DIR NORIKV_TOKEN NORIKV_TOKEN_FILE

build() {
  if cmp -s requirements.txt .venv/requirements.txt; then return; fi
  python3 -m venv --clear --without-pip .venv
  python3 -m pip --python .venv/bin/python install --quiet --disable-pip-version-check --no-compile \
    --only-binary :all: -r requirements.txt
  cp requirements.txt .venv/
}

unit_tests() {
  build
  PYTHONPATH=src .venv/bin/python -m unittest discover -q -s tests
}

lint() {
  build
  status=0
  .venv/bin/ruff check --quiet . || status=1
  .venv/bin/ruff format --quiet --check . || status=1
  .venv/bin/python blocking/generate.py --check || status=1
  .venv/bin/mypy --no-error-summary || status=1
  return "$status"
}

case "${1:-}" in
  build) build ;;
  test) unit_tests ;;
  lint) lint ;;
  generate) build && .venv/bin/python blocking/generate.py ;;
  run) build && PYTHONPATH=src .venv/bin/python "$2" ;;
  *) echo 'Usage: sh tasks.sh build|test|lint|generate|run' >&2 && exit 2 ;;
esac
