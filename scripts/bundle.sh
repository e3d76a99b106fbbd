#!/bin/sh
# Installs dependencies if needed, then builds dist/ of the package `norikv`. See bundle.mjs.
set -eu
cd "$(dirname "$0")/.."
only_package=norikv
. scripts/setup.sh
exec node scripts/bundle.mjs "$@"
