#!/bin/sh
# Runs one package's tests: `npm test` in its folder, or `pnpm --filter nori-wal test`. Arguments go to vitest.
set -eu
package=$(basename "$PWD")
cd ../..
# Under turbo, the packages are already built.
if [ -z "${TURBO_HASH:-}" ]; then sh scripts/build.sh; fi
. scripts/setup.sh
export NORI_TEST_FOLDER="packages/$package/"
exec vitest run "$@"
