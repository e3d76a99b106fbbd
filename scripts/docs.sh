#!/bin/sh
# Rewrites the generated tables of the manual. The tests that compare them with the source also write them.
set -eu
cd "$(dirname "$0")/.."
. scripts/setup.sh
NORI_TIERS=static exec node_modules/.bin/vitest run manual.static --update
