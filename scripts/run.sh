#!/bin/sh
# Installs and builds what a task needs, and then runs it with node_modules/.bin on the PATH. Only the installation needs
# the network. The npm scripts call this.
#
#   sh scripts/run.sh TASK [ARGUMENT…]
set -eu
folder=$(basename "$PWD")
cd "$(dirname "$0")/.."
task=${1:?usage: sh scripts/run.sh TASK [ARGUMENT…]}
shift

export TURBO_TELEMETRY_DISABLED=1 DO_NOT_TRACK=1
# Newer npm versions warn about unknown user settings, which do not concern this repository.
export npm_config_loglevel=error npm_config_update_notifier=false
# A node needs no development tools.
if [ "$task" = runtime ]; then node scripts/build/install.mjs norikv; else node scripts/build/install.mjs; fi
export PATH="$PWD/node_modules/.bin:$PATH"

build() { node scripts/build/build.mjs "$@"; }

case "$task" in
  install) ;;
  build) build "$@" ;;
  runtime) build --runtime-only --if-changed ;;
  check)
    # Only the checks of the archives need a build.
    case "$*" in *package*) build ;; esac
    exec node scripts/check/check.mjs "$@"
    ;;
  # The tests that compare the manual's generated tables with the source also write them.
  docs) NORI_TIERS=static exec vitest run manual.static --update ;;
  test) exec node scripts/test/test.mjs "$@" ;;
  # `npm test` in a package's folder: its tests, except those of `npm run test:release` alone. Arguments go to vitest.
  test-package)
    # Under turbo, the packages are already built.
    if [ -z "${TURBO_HASH:-}" ]; then build --no-declarations; fi
    NORI_TEST_FOLDER="packages/$folder/" NORI_TIERS=static,unit,integration,e2e exec vitest run "$@"
    ;;
  hunt) exec node scripts/test/hunt.mjs "$@" ;;
  soak)
    build --no-declarations
    exec node scripts/test/soak.mjs "$@"
    ;;
  bench)
    build --no-declarations
    exec node bench/src/main.mjs "$@"
    ;;
  site)
    if ! cmp -s site/package-lock.json site/node_modules/.installed-lock; then
      echo 'norikv: installing the dependencies of the site' >&2
      (cd site && npm ci --include=dev --ignore-scripts --prefer-offline --no-audit --no-fund >&2)
      cp site/package-lock.json site/node_modules/.installed-lock
    fi
    exec node site/src/main.mjs "$@"
    ;;
  *) echo "norikv: there is no task $task; scripts/run.sh lists them" >&2 && exit 2 ;;
esac
