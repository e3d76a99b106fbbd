#!/bin/sh
# Builds, then runs a benchmark: `npm run bench -- --help` lists them. See bench/README.md.
set -eu
cd "$(dirname "$0")/.."
sh scripts/build.sh --no-declarations

case "${1-}" in
  publish | ycsb | security | backup | repair | sdks | transactions | coordination | writes | workers | duel | \
    impaired | long-link | alternate | raft-duel)
    command=$1
    shift
    exec node "bench/src/$command.mjs" "$@"
    ;;
esac
exec node bench/src/main.mjs "$@"
