#!/bin/sh
# Fetches etcd's recorded Raft tests into a folder for NORI_ETCD_TESTDATA. See packages/nori-raft/TRANSCRIPTS.md.
#
#   sh scripts/test/etcd-testdata.sh DIR [GIT_URL]
set -eu
commit=d8f50e0dd69384f7754ec9a1116f071e2b8b07c4
target=${1:?usage: sh scripts/test/etcd-testdata.sh DIR [GIT_URL]}
clone=$(mktemp -d)
trap 'rm -rf "$clone"' EXIT

git init --quiet "$clone"
git -C "$clone" fetch --quiet --depth 1 "${2:-https://github.com/etcd-io/raft}" "$commit"
git -C "$clone" checkout --quiet "$commit"
mkdir -p "$target/interaction" "$target/quorum" "$target/confchange"
cp "$clone"/testdata/* "$target/interaction"
cp "$clone"/quorum/testdata/* "$target/quorum"
cp "$clone"/confchange/testdata/* "$target/confchange"
