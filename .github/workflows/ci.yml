# The job `test` provides the machine that .ci/run expects: Debian with micromamba and the SDKs' toolchains, as root.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "23 2 * * *"
  workflow_dispatch:
    inputs:
      release:
        description: Run the release tests, the soak and the hunt
        type: boolean
        default: false

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  # The arguments of .ci/run. The release run has one job for each subsystem.
  suites:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      all: ${{ steps.list.outputs.all }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          sparse-checkout: scripts/test
      - id: list
        run: |
          node --input-type=module >>"$GITHUB_OUTPUT" <<'END'
          import { SUBSYSTEMS } from './scripts/test/subsystems.mjs';
          console.log('all=' + JSON.stringify(['', 'soak', ...Object.keys(SUBSYSTEMS).map((name) => 'release ' + name)]));
          END

  test:
    needs: suites
    strategy:
      fail-fast: false
      matrix:
        suite: ${{ fromJSON((github.event_name == 'schedule' || inputs.release) && needs.suites.outputs.all || '[""]') }}
    # Pull requests keep the name that branch protection knows.
    name: ${{ matrix.suite || 'test' }}
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container:
      # This image has git, without which the checkout would have no history.
      image: python:3.15-bookworm
      # Tests mount small file systems, create namespaces, listen on ::1, and wait until orphans have been reaped.
      options: --privileged --init --sysctl net.ipv6.conf.all.disable_ipv6=0
    steps:
      - uses: actions/checkout@v7
        with:
          # The protocol check and the upgrade tests read the released commits.
          fetch-depth: 0
          persist-credentials: false
      - name: Let root use the clone, which belongs to the runner's user
        run: git config --system --add safe.directory '*'
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          cache: false
      - uses: actions/setup-java@v6
        with:
          distribution: temurin
          java-version: "25"
      - uses: stCarolas/setup-maven@v5
        with:
          maven-version: 3.10.3
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
          generate-run-shell: false
          post-cleanup: none
      - name: Fetch etcd's recorded Raft tests
        run: |
          sh scripts/test/etcd-testdata.sh "$RUNNER_TEMP/etcd-raft-testdata"
          echo "NORI_ETCD_TESTDATA=$RUNNER_TEMP/etcd-raft-testdata" >>"$GITHUB_ENV"
      - run: .ci/run ${{ matrix.suite }}

  # The part of the release run that belongs to no subsystem.
  archives:
    if: github.event_name == 'schedule' || inputs.release
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version-file: .node-version
          package-manager-cache: false
      - run: npm run build
      - run: npm run check -- package

  # Fresh seeds of the simulations. Each night replays the failures of the nights before.
  hunt:
    if: github.event_name == 'schedule' || inputs.release
    runs-on: ubuntu-24.04
    timeout-minutes: 100
    steps:
      - uses: actions/checkout@v7
        with:
          # Upgrades build the released commit.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version-file: .node-version
          package-manager-cache: false
      - uses: actions/cache/restore@v6
        with:
          path: hunt-failures
          key: hunt-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: hunt-
      - run: npm run hunt -- --minutes 60 --failures hunt-failures
      # A cache cannot change, so each run saves a new one.
      - uses: actions/cache/save@v6
        if: always()
        with:
          path: hunt-failures
          key: hunt-${{ github.run_id }}-${{ github.run_attempt }}
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: hunt-failures
          path: hunt-failures

  # The checks that the release run repeats under Wine.
  platforms:
    strategy:
      fail-fast: false
      matrix:
        os: [windows-latest, macos-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version-file: .node-version
          # The cache would need pnpm, which the build installs later.
          package-manager-cache: false
      - run: node test/platforms/run.mjs
