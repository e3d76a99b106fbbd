#!/bin/sh
# Repeats tests on the oldest supported Node.js, whose `node` is in the folder NORI_OLDEST_NODE: those that are
# sensitive to the version, or in a soak the unit tier. Arguments select other files. scripts/test/test.mjs runs this.
set -eu

if [ -z "${NORI_OLDEST_NODE:-}" ]; then
  echo 'skipped the tests on Node.js 20.19: to enable, set NORI_OLDEST_NODE to the folder that holds its node'
  case "${CI:-}" in '' | 0 | false) exit 0 ;; *) exit 1 ;; esac
fi
PATH="$NORI_OLDEST_NODE:$PATH"
version=$(node --version)
case "$version" in
  v20.19.*) echo "testing on Node.js $version" ;;
  *) echo "NORI_OLDEST_NODE must be the folder that holds the node of Node.js 20.19; found $version" >&2 && exit 1 ;;
esac

if [ "$#" -gt 0 ]; then exec vitest run "$@"; fi
if [ "${NORI_SOAK:-}" = 1 ]; then NORI_LONG='' NORI_SOAK='' NORI_TIERS=unit exec vitest run; fi

# Timers, memory, compression, HTTP and module loading.
sensitive='nori-io/test fake-timers other-realm detached-buffers lent-memory idle-collector upgrade-offer testing-kill'
sensitive="$sensitive client-leaks"
if [ "${NORI_LONG:-}" = 1 ]; then sensitive="$sensitive packaging/surroundings packaging/traced /examples. /readme."; fi
# shellcheck disable=SC2086 # several filters
exec vitest run $sensitive smoke
