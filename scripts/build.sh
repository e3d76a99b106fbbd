#!/bin/sh
# Builds all packages. Unchanged packages come from turbo's cache.
#
#   sh scripts/build.sh [--no-declarations]     without declarations the code runs, but cannot be published
set -eu
cd "$(dirname "$0")/.."
. scripts/setup.sh

if [ "${1-}" = --no-declarations ]; then export NORI_DECLARATIONS=0; fi
mkdir -p .reports
log=.reports/build.log
say 'building the packages'
if ! turbo run build --output-logs=errors-only --ui=stream >"$log" 2>&1; then
  cat "$log" >&2
  say 'the build failed, see above.'
  exit 1
fi
# bin/norikv.js runs the latest build, which may have come from the cache.
touch packages/norikv-server/dist/launch.js
