#!/bin/sh
# Builds, runs the static checks and runs the tests. Arguments go to vitest (`npm test -- packages/nori-wal`). Tests run
# even if a check failed, so that one run reports everything. The output ends with the skipped tests and a count.
# NORI_NEXT_NODE=24 repeats the version-sensitive tests on that Node.js release.
set -eu
cd "$(dirname "$0")/.."
rm -rf .reports
. scripts/setup.sh
# The README examples import the root package. It is built from the sources, so it need not wait for the packages.
node scripts/bundle.mjs &
bundling=$!
sh scripts/build.sh || { wait; exit 1; }
wait "$bundling"

status=0
node scripts/check.mjs || status=1
vitest run --reporter=default --reporter=json --outputFile.json=.reports/vitest.json "$@" || status=1
if [ -n "${NORI_NEXT_NODE:-}" ]; then sh scripts/next-node.sh "$NORI_NEXT_NODE" || status=1; fi
if [ "$status" -ne 0 ]; then say 'FAILED, see above.'; fi
node scripts/count-tests.mjs "$status" || status=1
exit "$status"
