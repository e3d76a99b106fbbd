# shellcheck shell=sh
# The steps that `norikv deploy`, `rehearse` and `restore-cluster` run as root on a machine, each with `set -e`. The
# current directory is a temporary one, with the node's folder in node/. Every step can be repeated.
#
# A restore uses these folders of the data directory, which a node ignores:
#
#   .restore/restore.json                  the backup and the plan
#   .restore/data/                         this node's share, until it replaces the node's data
#   .restore/last-backup                   exists once the last backup of the replaced cluster has begun
#   .switching/target                      the new cluster's ID, from stopping the node until all have started again
#   .switching/move, .switching/emptied    the progress of an exchange of the data
#   .replaced-TIME-cluster-ID/             the data that was replaced
# shellcheck source=deploy/node-common.sh
. node/common.sh

cluster_of() { tr -d ' \n' 2> /dev/null < "$1/NORIKV" | sed -n 's/.*"clusterId":"\([0-9a-f]\{32\}\)".*/\1/p'; }

# Runs find on the files of a node in the directory $1.
node_files() {
  dir=$1 && shift
  [ ! -d "$dir" ] || find "$dir/" -mindepth 1 -maxdepth 1 ! -name '.*' ! -name lost+found "$@"
}

# Replaces the file $1 durably with stdin.
write_file() {
  mkdir -p "$(dirname "$1")"
  cat > "$1.new"
  sync "$1.new"
  mv "$1.new" "$1"
  sync "$(dirname "$1")" "$(dirname "$1")/.."
}

installed_version() (
  use_service_variables
  program=$(command -v norikv) || exit
  sed -n 's/^  "version": "\(.*\)",$/\1/p' "$(dirname "$(readlink -f "$program")")/../package.json" | grep . ||
    norikv --version
)

# Prints the state of the machine, as NAME=value lines. $1 is the data directory.
survey() {
  echo "version=$(installed_version 2> /dev/null || true)"
  echo "archive=$(cat $last/archive 2> /dev/null || true)"
  echo "installed=$(cat $last/node-id 2> /dev/null || true)"
  echo "service=$(service_state)"
  echo "cluster=$(cluster_of "$1" || true)"
  echo "files=$(node_files "$1" ! -name 'LOCK*' -print -quit)"
  echo "restore=$(cat "$1/.restore/restore.json" 2> /dev/null || true)"
  echo "staged=$(cluster_of "$1/.restore/data" || true)"
  echo "lastBackup=$(ls "$1/.restore/last-backup" 2> /dev/null || true)"
  echo "target=$(cat "$1/.switching/target" 2> /dev/null || true)"
  echo "replaced=$(find "$1/" -maxdepth 1 -name '.replaced-*' -printf '%f\n' 2> /dev/null | sort | xargs)"
}

check_runtime() (
  use_service_variables
  for name in node npm; do
    command -v $name > /dev/null || { echo "$name is not on the PATH of services, $PATH." >&2 && exit 1; }
  done
  node -e 'process.exit(parseInt(process.versions.node) >= 26 ? 0 : 1)' ||
    { echo "NoriKV needs Node.js 26 or later, and this is $(node --version)." >&2 && exit 1; }
)

install_archive() {
  rm -f $last/archive
  (use_service_variables && npm install --global --no-audit --no-fund ./norikv.tgz)
  digest norikv.tgz | write_file $last/archive
  sync
}

install_folder() { sh node/install.sh "$@"; }

restart_node() {
  systemctl stop norikv
  systemctl start --no-block norikv
}

# Fails with the end of the log if the node has exited.
assert_running() {
  case $(property SubState) in failed | auto-restart) ;; *) return 0 ;; esac
  echo "The node has exited: $(journalctl --unit norikv --lines 6 --output cat --no-pager)" >&2
  exit 1
}

# Not `start`, which would wait for the retry of a backup that has failed. Beside a continuous backup, the job waits
# for that one.
run_backup_job() {
  systemctl restart norikv-backup && return
  journalctl --unit norikv-backup --lines 6 --output cat --no-pager >&2
  exit 1
}

# Runs norikv with the variables of the backup job. ./norikv.yaml has the node's settings, and the folder's secrets.
with_backups() {
  settings_for_folder "$PWD/node" "$PWD/node/data.key" > norikv.yaml
  use_service_variables
  # The copies that systemd makes for LoadCredential= may be gone.
  case ${NORIKV_ENCRYPTION_KEY_FILE-} in /run/credentials/*) NORIKV_ENCRYPTION_KEY_FILE=$conf/data.key ;; esac
  export_lines < backup.env
  norikv "$@"
}

# Arguments: data directory, the text of restore.json.
begin_restore() {
  [ "$(cat "$1/.restore/restore.json" 2> /dev/null)" != "$2" ] || return 0
  rm -rf "$1/.restore"
  [ -d "$1" ] || install -d -m 700 "$1"
  printf '%s\n' "$2" | write_file "$1/.restore/restore.json"
}

note_last_backup() { write_file "$1/.restore/last-backup" < /dev/null; }

# Disables the service too, so that a reboot starts neither cluster. Arguments: data directory, the new cluster's ID.
stop_for_switch() {
  echo "$2" | write_file "$1/.switching/target"
  [ ! -e /etc/systemd/system/norikv-backup.timer ] || systemctl stop norikv-backup.timer norikv-backup.service
  [ ! -e $last/backup-inputs ] || systemctl disable --now --quiet $continuous
  [ ! -e /etc/systemd/system/norikv.service ] || systemctl disable --now --quiet norikv
}

# Completes the exchange that .switching/move describes, also after a power failure in its middle.
finish_move() {
  [ -e "$1/.switching/move" ] || return 0
  read -r kept source < "$1/.switching/move"
  if [ ! -e "$1/.switching/emptied" ]; then
    if [ -n "$(node_files "$1" ! -name 'LOCK*' -print -quit)" ]; then
      install -d -m 700 -o "$(stat -c %u "$1")" "$1/$kept"
      node_files "$1" -exec mv -t "$1/$kept" {} +
      sync "$1/$kept" "$1"
    fi
    write_file "$1/.switching/emptied" < /dev/null
  fi
  if [ -n "$source" ] && [ -d "$1/$source" ]; then
    node_files "$1/$source" -exec chown -R -h --reference="$1" {} +
    node_files "$1/$source" -exec mv -t "$1" {} +
    sync "$1"
    rm -r "${1:?}/$source"
  fi
  rm "$1/.switching/move"
  sync "$1/.switching"
}

# Moves the node's files into the folder $2 of the data directory $1, and those of the folder $3, if given, up.
exchange_data() {
  rm -f "$1/.switching/emptied"
  sync "$1/.switching"
  echo "$2 ${3-}" | write_file "$1/.switching/move"
  finish_move "$1"
}

# Deletes folders of the data directory $1.
remove() {
  dir=$1 && shift
  for name; do rm -rf "${dir:?}/${name:?}"; done
}
