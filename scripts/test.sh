#!/bin/sh
# Builds, then runs tiers of tests in order. All run even if one fails, so that one run reports everything.
# The output ends with the slowest files, the skipped tests and a count. test/runner/suites.ts defines the tiers.
#
#   sh scripts/test.sh TIER[,TIER…] [arguments of vitest]
#
# `check` is the static checks, and `lint` those of them that are not the tier `static`. `packaging` checks the
# archives, `declarations` emits the type declarations, and `oldest-node` runs scripts/oldest-node.sh. `all` is every
# tier, with the long forms of the tests.
#
# `+TIER[+TIER…]` runs in the background, on the processor time that the following tiers leave idle. It first waits for
# the previous such group. It suits only tiers without real deadlines.
set -eu
cd "$(dirname "$0")/.."
tiers=$(echo "$1" | tr , ' ')
shift
if [ "$tiers" = all ]; then
  tiers='check packaging unit smoke integration simulation long oldest-node +mutants e2e sdks release'
  export NORI_LONG=1
fi

# shellcheck source=scripts/setup.sh
. scripts/setup.sh
case "$tiers" in
  *packaging* | *long* | *release*) sh scripts/build.sh && node scripts/bundle.mjs ;;
  *) sh scripts/build.sh --no-declarations ;;
esac || {
  echo '0 passed, 1 failed'
  exit 1
}

status=0
background=

await_background() {
  [ -n "$background" ] || return 0
  wait "$background" || status=1
  background=
  cat .reports/background.log
}

# start_background 'TIER…' [arguments of vitest]
# Linux may schedule by session first, and each node of a test has its own. So these tiers need one of low priority.
start_background() {
  await_background
  # shellcheck disable=SC2016 # for the inner shell
  $(command -v setsid) sh -c '[ "$0" = shared ] || echo 19 2>/dev/null >/proc/self/autogroup; exec nice -n 19 "$@"' \
    "$(command -v setsid || echo shared)" sh scripts/tiers.sh "$@" >.reports/background.log 2>&1 &
  background=$!
}

trap '[ -z "$background" ] || kill -s TERM -- "-$background" "$background" 2>/dev/null || :' EXIT
trap 'exit 130' HUP INT TERM

for tier in $tiers; do
  case "$tier" in
    +*) start_background "$(echo "$tier" | tr + ' ')" "$@" ;;
    *) sh scripts/tiers.sh "$tier" "$@" || status=1 ;;
  esac
done
await_background
if [ "$status" -ne 0 ]; then say 'FAILED, see above.'; fi
# shellcheck disable=SC2046 # several tiers
node scripts/count-tests.mjs "$status" $(echo "$tiers" | tr + ' ') || status=1
exit "$status"
