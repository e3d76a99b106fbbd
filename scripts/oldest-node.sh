#!/bin/sh
# Repeats tests on the oldest supported Node.js, whose `node` is in the folder NORI_OLDEST_NODE: those that are
# sensitive to the version, and with NORI_LONG=1 also those of `npm test`. scripts/test.sh runs this as the tier
# `oldest-node`.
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

# Timers, memory, compression, HTTP and module loading.
sensitive='nori-io/test fake-timers other-realm detached-buffers lent-memory idle-collector upgrade-offer testing-kill'
# shellcheck disable=SC2086 # several filters
if [ "${NORI_LONG:-}" != 1 ]; then exec vitest run $sensitive smoke; fi

status=0
NORI_LONG='' NORI_TIERS=unit,smoke vitest run || status=1
# shellcheck disable=SC2086 # several filters
NORI_TIERS=integration,e2e,long vitest run $sensitive test/surroundings test/traced /examples. /readme. || status=1
exit "$status"
