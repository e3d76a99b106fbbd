# Sourced by the other scripts from the repository root: `. scripts/setup.sh`. Checks the Node.js version, installs what
# pnpm-lock.yaml lists, and puts node_modules/.bin on the PATH. Needs the network only to install. Prints to stderr.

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

# pnpm copies the lock file as its last step, so an interrupted installation is retried.
installed() {
  cmp -s pnpm-lock.yaml node_modules/.pnpm/lock.yaml && [ -x node_modules/.bin/pnpm ] && [ -f node_modules/.modules.yaml ]
}

# CI=true: without a terminal pnpm would otherwise ask before it replaces a node_modules of another layout.
install() { CI=true npx --prefer-offline -y "pnpm@$1" install --frozen-lockfile --reporter=append-only >&2; }

if ! installed; then
  version=$(node -p 'require("./package.json").packageManager.split("@")[1]')
  if [ -d node_modules ]; then say "the lock file has changed, installing with pnpm $version"; else say "installing dependencies with pnpm $version (first run only)"; fi
  # pnpm applies a changed layout, such as new hoisting patterns, only to a clean node_modules.
  if ! { install "$version" && { installed || { rm -rf node_modules && install "$version"; }; }; }; then
    say "the installation failed, see above."
    exit 1
  fi
fi
