#!/bin/sh
# Builds, then runs tiers of tests in order. All run even if one fails, so that one run reports everything.
# The output ends with the slowest files, the skipped tests and a count. test/runner/suites.ts defines the tiers.
#
#   sh scripts/test.sh TIER[,TIER…] [arguments of vitest]
#
# `check` is the static checks, `packaging` checks the archives, and `oldest-node` runs scripts/oldest-node.sh. `all` is
# every tier, with the long forms of the tests.
set -eu
cd "$(dirname "$0")/.."
tiers=$(echo "$1" | tr , ' ')
shift
if [ "$tiers" = all ]; then
  tiers='check packaging unit smoke integration long oldest-node mutants e2e sdks release'
  export NORI_LONG=1
fi

# shellcheck source=scripts/setup.sh
. scripts/setup.sh
case "$tiers" in
  *packaging* | *long* | *release*) sh scripts/build.sh && node scripts/bundle.mjs ;;
  *) sh scripts/build.sh --no-declarations ;;
esac || exit 1

# run_tier TIER [arguments of vitest]
run_tier() {
  name=$1 code=0 started=$(date +%s)
  shift
  export NORI_REPORTS="$PWD/.reports/$name"
  rm -rf "$NORI_REPORTS"
  mkdir "$NORI_REPORTS"
  case "$name" in
    check) node scripts/check.mjs ;;
    packaging) node scripts/check.mjs package ;;
    oldest-node) sh scripts/oldest-node.sh ;;
    mutants) NORI_TIERS=$name nice -n 19 vitest run ${1:+--passWithNoTests} "$@" ;;
    *) NORI_TIERS=$name vitest run ${1:+--passWithNoTests} "$@" ;;
  esac || code=1
  say "$name took $(($(date +%s) - started)) s"
  return "$code"
}

status=0
mutants=
for tier in $tiers; do
  if [ "$tier" = mutants ]; then
    # The simulations have no real deadlines, so they get the processor time that the following tiers leave idle.
    run_tier mutants "$@" >.reports/mutants.log 2>&1 &
    mutants=$!
  else
    run_tier "$tier" "$@" || status=1
  fi
done
if [ -n "$mutants" ]; then
  wait "$mutants" || status=1
  cat .reports/mutants.log
fi
if [ "$status" -ne 0 ]; then say 'FAILED, see above.'; fi
# shellcheck disable=SC2086 # several tiers
node scripts/count-tests.mjs "$status" $tiers || status=1
exit "$status"
