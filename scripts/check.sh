#!/bin/sh
# Runs the static checks listed in check.mjs. Only those of the archives need a build.
set -eu
cd "$(dirname "$0")/.."
case "$*" in *package*) sh scripts/build.sh ;; esac
. scripts/setup.sh
exec node scripts/check.mjs "$@"
