#!/bin/sh
# Installs the dependencies, then runs a suite of tests. See test.mjs.
set -eu
cd "$(dirname "$0")/.."
# shellcheck source=scripts/setup.sh
. scripts/setup.sh
exec node scripts/test.mjs "$@"
