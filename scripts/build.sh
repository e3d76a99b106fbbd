#!/bin/sh
# Installs dependencies if needed, then builds all packages. See build.mjs.
#
#   sh scripts/build.sh [--no-declarations]     without declarations the code runs, but cannot be published
set -eu
cd "$(dirname "$0")/.."
. scripts/setup.sh
exec node scripts/build.mjs "$@"
