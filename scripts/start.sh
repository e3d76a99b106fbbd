#!/bin/sh
# Installs and builds if needed, then execs the node, so that it receives signals and sets the exit code. Takes the
# arguments of `norikv start`. The data directory defaults to ./data.
set -eu
cd "$(dirname "$0")/.."
sh scripts/run.sh runtime

data_dir_given=${NORIKV_DATA_DIR+yes}${NORIKV_CONFIG+yes}
for argument in "$@"; do
  case "$argument" in --data-dir | --data-dir=* | --config | --config=*) data_dir_given=yes ;; esac
done
if [ -z "$data_dir_given" ]; then set -- --data-dir ./data "$@"; fi

# Memory settings: see packages/norikv-server/src/adapters/process/memory-options.ts.
export GLIBC_TUNABLES="${GLIBC_TUNABLES-glibc.malloc.hugetlb=1}"
exec node --min-semi-space-size=8 --max-semi-space-size=32 bin/norikv.js start "$@"
