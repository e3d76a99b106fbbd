#!/bin/sh
# Installs a folder of `norikv prepare` on its machine, and starts the node with systemd. Run it as root, or let
# `norikv deploy` do so. It can be repeated: it removes no encryption key, discards no edit, and does not restart a
# running node. All refusals precede the first change.
#
#   --check          change nothing, and list the files that would change
#   --no-start       install, but start nothing
#   --allow-older    install although the machine has newer secrets or settings than the folder
#
# `norikv deploy` and `norikv restore-cluster` also use these:
#
#   --no-program     skip the checks that run norikv beforehand: it is about to be replaced, or they have just passed
#   --restoring      the data directory is being replaced
set -eu
cd "$(dirname "$0")"
folder=$PWD
units=/etc/systemd/system

refuse() {
  echo "install.sh: $* Nothing was changed." >&2
  exit 1
}

fail() {
  echo "install.sh: node $id is installed, but $*" >&2
  exit 1
}

check=false start=true allow_older=false program=true restoring=false
for option; do
  case $option in
    --check) check=true ;;
    --no-start) start=false ;;
    --allow-older) allow_older=true ;;
    --no-program) program=false ;;
    --restoring) restoring=true ;;
    *) refuse "Unknown argument: $option. The options are --check, --no-start and --allow-older." ;;
  esac
done
[ "$(id -u)" = 0 ] || refuse "Run this script as root."
for file in norikv.yaml node-id history common.sh; do
  [ -s $file ] || refuse "This is not a whole folder of norikv prepare: it lacks $file."
done
# shellcheck source=deploy/node-common.sh
. ./common.sh
id=$(cat node-id)
state=$(service_state)
data=$(sed -n "s/^data-dir:[ \"']*\([^\"' #]*\).*/\1/p" norikv.yaml)
case $data in /*) ;; *) data=/var/lib/norikv/$data ;; esac
scratch=$(mktemp -d "$folder/.scratch.XXXXXX")
trap 'rm -rf "$scratch"' EXIT
trap 'exit 1' HUP INT PIPE TERM

# Runs a function for each file that an operator may edit. Its arguments: source, target, mode.
each_setting() {
  "$1" norikv.yaml /etc/norikv.yaml 644
  [ ! -e norikv-backup.env ] || "$1" norikv-backup.env /etc/norikv-backup.env 600
  for unit in norikv.service norikv-backup.service norikv-backup.timer $continuous norikv*.d/*.conf; do
    [ ! -e "$unit" ] || "$1" "$unit" "$units/$unit" 644
  done
}

# The same for the secrets that replace the installed ones. Encryption keys are merged instead.
each_secret() {
  for secret in certs/* backup.token; do [ ! -e "$secret" ] || "$1" "$secret" "$conf/$secret" 600; done
}

## Checks

check_machine() {
  command -v systemctl > /dev/null || refuse "This machine has no systemd."
  installed=$(cut -d ' ' -f 1 "$last/node-id" 2> /dev/null || true)
  [ "${installed:-$id}" = "$id" ] || refuse "This machine has node $installed, but the folder is that of $id."
  point=$(missing_mount "$data")
  [ -z "$point" ] || refuse "$point is not mounted, and is to hold the data."
  $restoring || [ ! -e "$data/.switching" ] ||
    refuse "norikv restore-cluster was interrupted on this machine. Repeat that command first."
}

is_in_history() { grep -q "^$1 [0-9]* $(digest "$2")\$" history; }

note_unknown() { [ ! -s "$2" ] || is_in_history "$1" "$2" || echo "$1"; }

# Lists the files of which the machine has, or has had, a version that the folder's directory has never had.
newer_files() {
  [ ! -e $last/history ] || grep -v '^#' $last/history | grep -vxFf history | cut -d ' ' -f 1
  # A machine may have no history yet, and secrets can be replaced by hand.
  each_secret note_unknown
  for key in data.key backup.key; do
    if [ ! -e $key ] || [ ! -s $conf/$key ] || is_in_history $key $conf/$key; then continue; fi
    current=$(sed 's/#.*//' $conf/$key | tr -d ' \t\r' | grep -m 1 . || true)
    printf '%s\n' "$current" | grep -qFf - $key || [ "$current" = plaintext ] || echo $key
  done
}

check_cluster() {
  # A rotation changes only one of the two files at a time.
  if [ -s $conf/certs/ca.crt ] && [ -s $conf/certs/gossip.key ] && ! is_in_history certs/ca.crt $conf/certs/ca.crt &&
    ! is_in_history certs/gossip.key $conf/certs/gossip.key && ! grep -qxFf certs/gossip.key $conf/certs/gossip.key &&
    ! { [ -e $last/history ] && grep '^certs/ca.crt ' $last/history | grep -qxFf history; }; then
    refuse "$conf/certs is of another cluster. Run norikv prepare in the directory that has this cluster's secrets."
  fi
}

check_age() {
  newer=$(newer_files | sort -u | xargs)
  $allow_older || [ -z "$newer" ] ||
    refuse "This folder is from an older copy of the directory: the machine has a newer version of $newer." \
      "Use the current directory. If that is lost, --allow-older installs this copy, which revives its tokens," \
      "certificates and keys."
}

# A unit that a release has shipped is no edit, even if it was copied into place by hand.
is_shipped() {
  case $1 in *.service | *.timer) ;; *) return 1 ;; esac
  grep -q "^$(digest "$2") " released-units.sha256 || is_in_history "shipped/$1" "$2" ||
    cmp -s "$2" "$(npm root --global 2> /dev/null)/norikv/deploy/$1"
}

check_setting() {
  [ ! -s "$2" ] || cmp -s "$1" "$2" || cmp -s "$last/$1" "$2" || is_in_history "$1" "$2" || is_shipped "$1" "$2" ||
    refuse "$2 was edited on this machine. Make the folder's $1 the same, or move $2 away."
}

destination_in() (DEST='' && { [ ! -e "$1" ] || export_lines < "$1"; } && echo "$DEST")

# The script runs `norikv backup init` once for each destination, and only then needs to know that its storage is there.
# Sets the mount point that holds a new directory.
check_destination() {
  dest=$(destination_in norikv-backup.env) mount=''
  # Releases up to 0.8.0 kept no record, and left the creation to the first backup.
  initialized=$(cat $last/destination 2> /dev/null || destination_in $last/norikv-backup.env)
  case $dest in "$initialized") return ;; /*) ;; *) return ;; esac
  mount=$(MOUNT='' && export_lines < norikv-backup.env && echo "$MOUNT")
  point=${mount:-$(missing_mount "$dest")}
  [ -z "$point" ] || mountpoint -q "$point" || refuse "$point is not mounted, and is to hold the backups in $dest."
  [ -z "$mount" ] || return 0
  existing=$dest
  while [ ! -e "$existing" ]; do existing=$(dirname "$existing"); done
  mount=$(findmnt --noheadings --list --output TARGET --target "$existing" | tail -n 1)
  [ "$mount" = / ] || return 0
  advice="Mount the storage for backups, or add MOUNT=/ to the folder's norikv-backup.env if that is intended."
  [ -n "$(ls -A "$dest" 2> /dev/null)" ] || refuse "The backups in $dest would be on the root file system. $advice"
  echo "WARNING: The backups in $dest are on the root file system. $advice" >&2
}

# Prints why a user could not run the program of the service.
program_problem() (
  use_service_variables
  for name in node norikv; do
    file=$(command -v $name) || { echo "$name is not on the PATH of the service, $PATH. Install it there." && exit; }
    for part in "$file" "$(readlink -f "$file")"; do
      # The outermost part of the path that the user cannot reach is the cause.
      until [ "$part" = / ] || as_user "$1" test -r "$part" -a -x "$part"; do hidden=$part part=$(dirname "$part"); done
      [ -z "${hidden-}" ] || { echo "The service's user cannot run $name. Run: chmod -R go+rX $hidden" && exit; }
    done
  done
)

# Prints why the node could not start. Arguments: user, settings file.
start_problem() (
  user=$1 settings=$2
  set -- --config "$settings"
  [ "$state" = stopped ] || set -- "$@" --running
  # An empty directory stands in for the restored one.
  if $restoring && $check; then set -- "$@" --data-dir "$scratch/data"; fi
  use_service_variables
  cd /var/lib/norikv 2> /dev/null || cd /
  error=$(as_user "$user" norikv config check "$@" 2>&1) && exit
  echo "${error:-norikv config check failed.}"
)

# Adds the keys of the file $2 to the file $1. With sudo's PATH, an older Node.js in /usr/bin would run the command.
add_keys() (
  use_service_variables
  norikv key add "$1" --from "$2"
)

check_program() {
  problem=$(program_problem "$(id -nu norikv 2> /dev/null || echo nobody)")
  [ -z "$problem" ] || refuse "$problem"
  for key in data.key backup.key; do
    [ -e $key ] || continue
    if [ -s $conf/$key ] && ! cmp -s $key $conf/$key; then
      install -m 600 $conf/$key "$scratch/$key"
      add_keys "$scratch/$key" $key > /dev/null ||
        refuse "$conf/$key is unusable, or the folder's $key is. Move the former away, and keep it."
    else
      install -m 600 $key "$scratch/$key"
    fi
  done
  settings_for_folder "$folder" "$scratch/data.key" > "$scratch/norikv.yaml"
  problem=$(start_problem root "$scratch/norikv.yaml")
  [ -z "$problem" ] || refuse "Node $id could not start: $(echo "$problem" | sed "s#$scratch/##g; s#$folder/##g")"
}

list_change() { cmp -s "$1" "$2" || echo "Would change $2"; }

mount_unit=$units/norikv-backup.service.d/mount.conf
check_machine
check_cluster
! $program || check_program
check_age
each_setting check_setting
check_destination
if $check; then
  each_setting list_change
  each_secret list_change
  for key in data.key backup.key; do [ ! -e "$scratch/$key" ] || list_change "$scratch/$key" $conf/$key; done
  echo "OK node $id can be installed."
  exit
fi

## Installation

# Replaces a file atomically. Arguments: source, target, mode, and the owner unless that is root.
put() {
  install -D -o "${4:-root}" -m "$3" "$1" "$2.new"
  sync "$2.new"
  mv -f "$2.new" "$2"
}

put_secret() { put "$@" norikv; }

put_setting() {
  put "$@"
  put "$1" "$last/$1" 600
}

note_destination() {
  echo "$1" > "$scratch/destination"
  put "$scratch/destination" $last/destination 600
}

id norikv > /dev/null 2>&1 || useradd --system --user-group --no-create-home --shell /usr/sbin/nologin norikv
put node-id $last/node-id 600
# First, so that an older copy cannot follow an interrupted run either.
put history $last/history 600
note_destination "$initialized"
for key in data.key backup.key; do
  if [ ! -e $key ] || cmp -s $key $conf/$key; then continue; fi
  if [ -s $conf/$key ]; then add_keys $conf/$key $key; else put_secret $key $conf/$key 600; fi
done
each_secret put_secret
each_setting put_setting
for file in "$last"/norikv*.d/*.conf; do
  unit=${file#"$last"/}
  if [ -e "$file" ] && [ ! -e "$unit" ] && cmp -s "$file" "$units/$unit"; then rm "$units/$unit" "$file"; fi
done
if [ -n "$mount" ]; then
  # Not RequiresMountsFor=, because systemd does not retry a service whose dependency has failed.
  unit=$(systemd-escape --path --suffix=mount "$mount")
  printf '# Written by install.sh.\n[Unit]\nWants=%s\nAfter=%s\n' "$unit" "$unit" > "$scratch/mount.conf"
  put "$scratch/mount.conf" $mount_unit 644
elif [ "$dest" != "$initialized" ]; then
  rm -f $mount_unit $units/$continuous.d/mount.conf
fi
[ ! -e $continuous ] || [ ! -e $mount_unit ] || put $mount_unit $units/$continuous.d/mount.conf 644
chmod go+x $conf $conf/certs
sync $conf $conf/certs
# As the unit's StateDirectory= would at the start.
install -d /var/lib/norikv -m 700
[ "$(stat -c %u /var/lib/norikv)" = "$(id -u norikv)" ] || chown -R norikv: /var/lib/norikv
systemctl daemon-reload

problem=$(program_problem norikv)
problem=${problem:-$(start_problem norikv /etc/norikv.yaml)}
[ -z "$problem" ] || fail "could not start as user norikv: $problem"
if ! $start; then
  echo "OK node $id is installed. To start it, also after each boot, run install.sh again without --no-start."
  exit
fi

## Start

[ "$(property SubState)" != auto-restart ] || systemctl stop norikv
# The nodes of a new cluster wait for each other, and for `norikv init`.
systemctl enable --now --no-block norikv
if [ "$state" = stopped ]; then
  for _ in 1 2 3 4 5 6; do
    sleep 0.5
    case $(property SubState) in
      running) break ;;
      failed | auto-restart) fail "has exited: $(journalctl --unit norikv --lines 6 --output cat --no-pager)" ;;
    esac
  done
fi

# The service reads its files only at its start. A needless restart would discard a full copy that is in progress.
start_continuous_backup() {
  systemctl disable --now --quiet norikv-backup.timer
  systemctl enable --now --no-block $continuous
  for file in norikv-backup.env $continuous "$continuous".d/*.conf backup.key backup.token certs/ca.crt $last/archive; do
    [ ! -e "$file" ] || digest "$file"
  done > "$scratch/inputs"
  [ ! -e $last/backup-inputs ] || cmp -s "$scratch/inputs" $last/backup-inputs || systemctl restart --no-block $continuous
  put "$scratch/inputs" $last/backup-inputs 600
}

# Exit code 8 means that the destination exists, as on a machine that replaces a lost one.
init_destination() (
  use_service_variables
  export_lines < norikv-backup.env
  cd /
  # An older archive has no such command, and needs none.
  norikv backup --help | grep -q 'init <DEST>' || exit 0
  as_user norikv norikv backup init "$dest" || [ $? = 8 ]
)

is_continuous() (CONTINUOUS='' && [ -e norikv-backup.env ] && export_lines < norikv-backup.env && [ "$CONTINUOUS" = true ])

# A service that was enabled by hand has no such record, and stays.
if [ -e $last/backup-inputs ] && ! is_continuous; then
  systemctl disable --now --quiet $continuous
  rm $last/backup-inputs
fi
if [ -e norikv-backup.env ]; then
  if [ "$dest" != "$initialized" ]; then
    if [ -n "$mount" ]; then
      [ -e "$dest" ] || install -d -o norikv -m 700 "$dest"
      as_user norikv test -w "$dest" || fail "user norikv cannot write backups. Run: chown -R norikv: $dest"
    fi
    problem=$(init_destination 2>&1) || fail "its backups have no destination: $problem"
    note_destination "$dest"
  fi
  if is_continuous; then start_continuous_backup; else systemctl enable --now norikv-backup.timer; fi
fi
[ -e "$data/NORIKV" ] || echo "Node $id has no data yet. A new cluster needs \`norikv init\` once, which norikv deploy runs."
echo "OK node $id is installed. If it was running, new settings and encryption keys apply at its next restart."
