# Sourced by the other scripts from the repository root: `. scripts/setup.sh`. Checks the Node.js version, installs what
# pnpm-lock.yaml lists, and puts node_modules/.bin on the PATH. Needs the network only to install. Prints to stderr.
# A script that needs no development tools first sets `only_package` to the package whose dependencies it needs.

export TURBO_TELEMETRY_DISABLED=1 DO_NOT_TRACK=1
# Newer npm versions warn about unknown user settings, which do not concern this repository.
export npm_config_loglevel=error npm_config_update_notifier=false

say() { printf 'norikv: %s\n' "$*" >&2; }

if ! node -e 'const [major, minor] = process.versions.node.split("."); process.exit(+major > 20 || (+major === 20 && +minor >= 19) ? 0 : 1)'; then
  say "Node 20.19 or newer is required; found $(node --version 2>/dev/null || echo 'none')."
  exit 1
fi

PATH="$PWD/node_modules/.bin:$PATH"
export PATH

# A clone that has the development tools keeps them up to date.
if [ -e node_modules/.bin/pnpm ]; then only_package=; fi

# The lock file is copied last, by pnpm or by `install`, so an interrupted installation is retried.
installed() {
  if [ -n "${only_package-}" ]; then
    cmp -s pnpm-lock.yaml "node_modules/.lock-of-$only_package"
  else
    cmp -s pnpm-lock.yaml node_modules/.pnpm/lock.yaml && [ -x node_modules/.bin/pnpm ] && [ -f node_modules/.modules.yaml ]
  fi
}

# pnpm is unpacked into a new folder each time, because npx would reuse what an interrupted download left in its cache.
# CI=true: without a terminal pnpm would otherwise ask before it replaces a node_modules of another layout.
# --prod=false: the bundler is a development dependency, also under NODE_ENV=production.
install() {
  rm -f node_modules/.lock-of-*
  mkdir -p node_modules && installer=$(mktemp -d node_modules/.installer-XXXXXX) &&
    npm install --prefix "$installer" --prefer-offline --no-audit --no-fund --no-save "pnpm@$1" >/dev/null &&
    CI=true "$installer/node_modules/.bin/pnpm" install --frozen-lockfile --prod=false --reporter=append-only \
      ${only_package:+--filter "$only_package"} >&2 &&
    rm -rf "$installer" &&
    if [ -n "${only_package-}" ]; then cp pnpm-lock.yaml "node_modules/.lock-of-$only_package"; fi
}

if ! installed; then
  version=$(node -p 'require("./package.json").packageManager.split("@")[1]')
  say "installing the dependencies of ${only_package:-the workspace} with pnpm $version"
  # pnpm applies a changed layout, such as new hoisting patterns, only to a clean node_modules.
  if ! { install "$version" && { installed || { rm -rf node_modules && install "$version"; }; }; }; then
    say "the installation failed, see above."
    exit 1
  fi
fi
