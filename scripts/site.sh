#!/bin/sh
# Runs site/src/main.mjs, and first installs the site's own dependencies if its lock file has changed.
set -eu
cd "$(dirname "$0")/.."
# The API reference needs the types of the packages' dependencies.
. scripts/setup.sh
if ! cmp -s site/package-lock.json site/node_modules/.installed-lock; then
  say 'installing the dependencies of the site'
  (cd site && npm ci --include=dev --ignore-scripts --prefer-offline --no-audit --no-fund >&2)
  cp site/package-lock.json site/node_modules/.installed-lock
fi
exec node site/src/main.mjs "$@"
