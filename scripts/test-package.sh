#!/bin/sh
# Runs one package's tests, except those of `npm run test:release` alone: `npm test` in its folder, or `pnpm --filter
# nori-wal test`. Arguments go to vitest.
set -eu
package=$(basename "$PWD")
cd ../..
# Under turbo, the packages are already built.
if [ -z "${TURBO_HASH:-}" ]; then sh scripts/build.sh --no-declarations; fi
. scripts/setup.sh
export NORI_TEST_FOLDER="packages/$package/" NORI_TIERS=static,unit,integration,e2e
exec vitest run "$@"
