#!/bin/sh
# Generates golden data in an earlier version's formats: builds that commit in a temporary worktree, and runs today's
# golden test there. The second argument is the folder of a `golden` test, or another test file beside such data.
#
#   sh scripts/golden.sh COMMIT packages/nori-lsm/test v1-in-use
#   sh scripts/golden.sh COMMIT packages/norikv-server/test/cluster level-1
#   sh scripts/golden.sh d8ed619 packages/norikv-server/test/cluster level-3-d8ed619
#   sh scripts/golden.sh 5b7106a6 packages/norikv-server/test/cluster level-9 level-10
#   sh scripts/golden.sh 5b7106a6 packages/norikv-server/test/backup/repository backups-1-level-10
#   sh scripts/golden.sh bb1a62d2 packages/norikv-server/test/cluster level-11-bb1a62d2 level-11-bb1a62d2-plain
#   sh scripts/golden.sh bb1a62d2 packages/norikv-server/test/backup/repository backups-1-level-11 backups-2-level-11
#   sh scripts/golden.sh 8e544579 packages/norikv-server/test/cluster level-11-8e544579
#   sh scripts/golden.sh 8e544579 packages/norikv-server/test/backup/repository backups-2-level-11-8e544579
#   sh scripts/golden.sh 8e544579 packages/norikv-server/test/cli prepared-8e544579
#   sh scripts/golden.sh 305757dd packages/norikv-server/test/cluster level-12
#   sh scripts/golden.sh 305757dd packages/norikv-server/test/wiring level-12-305757dd
#   sh scripts/golden.sh 305757dd packages/norikv-server/test/backup/repository backups-1-level-12-305757dd-split
#   sh scripts/golden.sh 305757dd packages/norikv-server/test/backup/repository \
#     backups-2-level-12-305757dd-split-successor
#   sh scripts/golden.sh 305757dd packages/norikv-server/test/cli prepared-305757dd
#   sh scripts/golden.sh 305757dd packages/nori-raft/test/wal-storage map-305757dd
#   sh scripts/golden.sh 5df5dea6 packages/nori-raft/test/node value-5df5dea6 stream-5df5dea6
#   sh scripts/golden.sh 5df5dea6 packages/nori-raft/test/wal-storage map-5df5dea6
#   sh scripts/golden.sh 5df5dea6 packages/norikv-server/test/cluster level-13
#   sh scripts/golden.sh 5df5dea6 packages/norikv-server/test/wiring boundary-5df5dea6
#   sh scripts/golden.sh 5df5dea6 packages/norikv-server/test/wiring/emptying.integration.test.ts level-13-5df5dea6
#   sh scripts/golden.sh 5df5dea6 packages/norikv-server/test/wiring/encryption.integration.test.ts encrypted-5df5dea6
#   sh scripts/golden.sh 5df5dea6 packages/norikv-server/test/backup/repository backups-1-level-13-5df5dea6-split \
#     backups-2-level-13-5df5dea6-split-successor
#   sh scripts/golden.sh 5df5dea6 packages/norikv-server/test/cli prepared-5df5dea6
#   sh scripts/golden.sh 41c0147a packages/nori-raft/test/node value-41c0147a stream-41c0147a rewound-41c0147a
#   sh scripts/golden.sh 41c0147a packages/norikv-server/test/cluster level-14
#   sh scripts/golden.sh 41c0147a packages/norikv-server/test/wiring level-14-41c0147a
#   sh scripts/golden.sh 41c0147a packages/norikv-server/test/backup/repository backups-2-level-14-41c0147a-five
#   sh scripts/golden.sh 41c0147a packages/norikv-server/test/cli prepared-41c0147a held-41c0147a five-41c0147a \
#     undo-41c0147a damaged-41c0147a
#   sh scripts/golden.sh e538186c packages/nori-raft/test/node value-e538186c stream-e538186c
#   sh scripts/golden.sh e538186c packages/norikv-server/test/cluster level-15
#   sh scripts/golden.sh e538186c packages/norikv-server/test/embedded embedded-e538186c
#   sh scripts/golden.sh e538186c packages/norikv-server/test/backup/repository backups-2-level-15-e538186c
#   sh scripts/golden.sh e538186c packages/norikv-server/test/cli prepared-e538186c plan-e538186c
#
# Existing golden data is never overwritten: remove it first.
set -eu
cd "$(dirname "$0")/.."
commit=$1 tests=$2
shift 2
files="$tests/*golden.*test.ts"
if [ -f "$tests" ]; then files=$tests tests=$(dirname "$tests"); fi
here=$PWD
folder=$(mktemp -d)
trap 'cd "$here" && git worktree remove --force "$folder/norikv"; rm -rf "$folder"' EXIT
git worktree add --quiet --detach "$folder/norikv" "$commit"
cd "$folder/norikv"
rm -rf "$tests/golden"
mkdir -p "$tests"
cp -R "$here/$tests"/*golden* "$tests/"
[ ! -f "$here/$files" ] || cp "$here/$files" "$tests/"
if grep -q -e --no-declarations scripts/build.sh; then sh scripts/build.sh --no-declarations; else sh scripts/build.sh; fi
# The support code that today's tests import.
cp -R "$here/packages/nori-testkit/src" packages/nori-testkit/
cp "$here/scripts/releases.mjs" scripts/
server=packages/norikv-server/test
# Releases before 0.8.0 get its cluster harness. Today's runs commands that they lack.
if git merge-base --is-ancestor "$commit" e538186c; then
  git archive "e538186c:$server" node-process.ts cluster/launch.ts cluster/requests.ts cluster/server-cluster.ts \
    cluster/handshake.ts cluster/https-fetch.ts cluster/child/routes.cjs | tar -x -C "$server"
fi
PATH="$PWD/node_modules/.bin:$PATH"
for name in "$@"; do
  # shellcheck disable=SC2086 # It may be a pattern.
  NORI_UPDATE_GOLDEN=$name vitest run $files -t "^${name}[ /.]"
  [ -e "$tests/golden/$name" ] || name=$name.br
  cp -R "$tests/golden/$name" "$here/$tests/golden/"
done
