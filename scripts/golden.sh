#!/bin/sh
# Generates golden data in an earlier version's formats: builds that commit in a temporary worktree, and runs today's
# golden test there.
#
#   sh scripts/golden.sh COMMIT packages/nori-lsm/test v1-in-use
#   sh scripts/golden.sh COMMIT packages/norikv-server/test/end-to-end level-1
#   sh scripts/golden.sh d8ed619 packages/norikv-server/test/end-to-end level-3-d8ed619
#
# Existing golden data is never overwritten: remove it first.
set -eu
cd "$(dirname "$0")/.."
commit=$1 tests=$2 name=$3
here=$PWD
folder=$(mktemp -d)
trap 'cd "$here" && git worktree remove --force "$folder/norikv"; rm -rf "$folder"' EXIT
git worktree add --quiet --detach "$folder/norikv" "$commit"
cd "$folder/norikv"
rm -rf "$tests/golden"
cp -R "$here/$tests"/*golden* "$tests/"
sh scripts/build.sh
# The support code that today's tests import.
cp -R "$here/packages/nori-testkit/src" packages/nori-testkit/
case "$tests" in */end-to-end) cp "$here/$tests"/launch*.ts "$tests/" && cp "$here/$tests/../node-process.ts" "$tests/.." ;; esac
. scripts/setup.sh
NORI_UPDATE_GOLDEN=$name vitest run "$tests/golden.test.ts" -t "^$name[ /]"
cp -R "$tests/golden/$name" "$here/$tests/golden/"
