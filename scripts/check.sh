#!/bin/sh
# Builds, then runs the static checks listed in check.mjs.
set -eu
cd "$(dirname "$0")/.."
sh scripts/build.sh
. scripts/setup.sh
exec node scripts/check.mjs "$@"
