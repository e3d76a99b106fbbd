#!/bin/sh
# Repeats the tests of the listeners on the newest supported Node.js, whose `node` is in the folder NORI_NEWEST_NODE.
# Each version changes what its HTTP servers pass to their handlers. scripts/test/test.mjs runs this.
set -eu

if [ -z "${NORI_NEWEST_NODE:-}" ]; then
  echo 'skipped the tests on Node.js 26: to enable, set NORI_NEWEST_NODE to the folder that holds its node'
  case "${CI:-}" in '' | 0 | false) exit 0 ;; *) exit 1 ;; esac
fi
PATH="$NORI_NEWEST_NODE:$PATH"
version=$(node --version)
case "$version" in
  v26.*) echo "testing on Node.js $version" ;;
  *) echo "NORI_NEWEST_NODE must be the folder that holds the node of Node.js 26; found $version" >&2 && exit 1 ;;
esac

if [ "$#" -eq 0 ]; then set -- adapters/net/ adapters/rpc/ adapters/http/ adapters/requests/; fi
NORI_TIERS=unit,integration exec vitest run "$@"
