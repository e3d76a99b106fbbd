#!/bin/sh
# Builds, then runs a benchmark: `npm run bench -- --help` lists them. See bench/README.md.
set -eu
cd "$(dirname "$0")/.."
sh scripts/build.sh --no-declarations

exec node bench/src/main.mjs "$@"
