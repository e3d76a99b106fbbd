#!/bin/sh
# Builds all packages. Tests and benchmarks build other commits too, so this command is the same in every release.
#
#   sh scripts/build.sh [--no-declarations]     without declarations the code runs, but cannot be published
exec sh "$(dirname "$0")/run.sh" build "$@"
