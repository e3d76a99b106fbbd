#!/bin/sh
# Builds, then runs the soak test. See soak.mjs.
set -eu
cd "$(dirname "$0")/.."
sh scripts/build.sh --no-declarations
. scripts/setup.sh
exec node scripts/soak.mjs "$@"
