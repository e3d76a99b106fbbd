#!/bin/sh
# Creates the virtual environment, then lints, type-checks and tests the client. Needs the network on the first run.
set -e
cd "$(dirname "$0")"
unset NORIKV_CERTS_DIR NORIKV_TOKEN NORIKV_TOKEN_FILE
if ! cmp -s requirements.txt .venv/requirements.txt; then
  python3 -m venv --clear --without-pip .venv
  python3 -m pip --python .venv/bin/python install --quiet --disable-pip-version-check --no-compile \
    --only-binary :all: -r requirements.txt
  cp requirements.txt .venv/
fi
.venv/bin/ruff check --quiet .
.venv/bin/ruff format --quiet --check .
.venv/bin/mypy --no-error-summary
PYTHONPATH=src .venv/bin/python -m unittest discover -q -s tests
