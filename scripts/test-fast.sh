#!/bin/sh
# Runs the tests that vitest.fast.config.ts selects, without the static checks. Arguments go to vitest.
set -eu
cd "$(dirname "$0")/.."
sh scripts/build.sh
. scripts/setup.sh
exec vitest run --config vitest.fast.config.ts "$@"
