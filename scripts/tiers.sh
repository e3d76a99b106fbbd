#!/bin/sh
# Runs tiers in order for scripts/test.sh, which has built the packages. Each leaves its reports in .reports/TIER.
#
#   sh scripts/tiers.sh 'TIER…' [arguments of vitest]
set -eu
tiers=$1 status=0
shift
for tier in $tiers; do
  started=$(date +%s)
  export NORI_REPORTS="$PWD/.reports/$tier"
  rm -rf "$NORI_REPORTS"
  mkdir "$NORI_REPORTS"
  case "$tier" in
    check) node scripts/check.mjs ;;
    lint) node scripts/check.mjs --except documents ;;
    packaging) node scripts/check.mjs package ;;
    declarations) NORI_DECLARATIONS=only pnpm --recursive --filter './packages/*' --workspace-concurrency=2 exec tsup --silent ;;
    oldest-node) sh scripts/oldest-node.sh ;;
    *) NORI_TIERS=$tier vitest run ${1:+--passWithNoTests} "$@" ;;
  esac || status=1
  echo "norikv: $tier took $(($(date +%s) - started)) s" >&2
done
exit "$status"
