# Sourced by the other scripts from the repository root: `. scripts/setup.sh`. Checks the Node.js version, installs what
# pnpm-lock.yaml lists, and puts node_modules/.bin on the PATH. Needs the network only to install. Prints to stderr.
# A script that needs no development tools first sets `only_package` to the package whose dependencies it needs.

export TURBO_TELEMETRY_DISABLED=1 DO_NOT_TRACK=1
# Newer npm versions warn about unknown user settings, which do not concern this repository.
export npm_config_loglevel=error npm_config_update_notifier=false

say() { printf 'norikv: %s\n' "$*" >&2; }

node scripts/install.mjs "${only_package-}" || exit 1

PATH="$PWD/node_modules/.bin:$PATH"
export PATH
