#!/bin/sh
# Installs a folder of `norikv prepare` on its machine, and starts the node with systemd. Run it as root. It can be
# repeated: it removes no encryption key, discards no edit, and does not restart a running node.
# With --no-start it starts nothing, so that a restore can fill the data directory first.
set -eu
cd "$(dirname "$0")"
conf=/etc/norikv
# The last version of each file that this script has installed.
last=$conf/.installed

refuse() {
  echo "install.sh: $* Nothing was changed." >&2
  exit 1
}

# Replaces a file atomically. Arguments: source, target, owner, mode.
put() {
  install -D -o "$3" -m "$4" "$1" "$2.new"
  sync "$2.new"
  mv -f "$2.new" "$2"
}

# Runs a function for each file that an operator may edit. Its arguments: source, target, mode.
each_setting() {
  "$1" norikv.yaml /etc/norikv.yaml 644
  "$1" norikv.service /etc/systemd/system/norikv.service 644
  [ -e norikv-backup.env ] || return 0
  "$1" norikv-backup.env /etc/norikv-backup.env 600
  "$1" norikv-backup.service /etc/systemd/system/norikv-backup.service 644
  "$1" norikv-backup.timer /etc/systemd/system/norikv-backup.timer 644
}

check_setting() {
  [ ! -s "$2" ] || cmp -s "$1" "$2" || cmp -s "$last/$1" "$2" ||
    refuse "$2 was edited on this machine. Make the folder's $1 the same, or move $2 away."
}

put_setting() {
  put "$1" "$2" root "$3"
  put "$1" "$last/$1" root 600
}

case "$*" in '' | --no-start) ;; *) refuse "Unknown arguments: $*. The only option is --no-start." ;; esac
[ "$(id -u)" = 0 ] || refuse "Run this script as root."
[ -e norikv.yaml ] || refuse "This is not a folder of norikv prepare."
command -v norikv > /dev/null || refuse "norikv is not on the PATH. Install its archive first."
id=$(cat node-id)
installed=$(cat "$last/node-id" 2> /dev/null || true)
[ "${installed:-$id}" = "$id" ] || refuse "This machine has node $installed, but the folder is that of $id."
# A rotation changes only one of the two files at a time.
if [ -s $conf/certs/ca.crt ] && [ -s $conf/certs/gossip.key ] && ! cmp -s certs/ca.crt $conf/certs/ca.crt &&
  ! grep -qxFf certs/gossip.key $conf/certs/gossip.key; then
  refuse "$conf/certs is of another cluster. Run norikv prepare in the directory that has this cluster's secrets."
fi
each_setting check_setting
for key in data.key backup.key; do
  [ ! -e $key ] || norikv key list $key > /dev/null || refuse "The folder's $key is unusable."
  [ ! -e $key ] || [ ! -s $conf/$key ] || norikv key list $conf/$key > /dev/null ||
    refuse "$conf/$key is unusable. Move it away, and keep it."
done

id norikv > /dev/null 2>&1 || useradd --system --user-group --no-create-home --shell /usr/sbin/nologin norikv
for key in data.key backup.key; do
  if [ -e $key ] && [ -s $conf/$key ]; then
    norikv key add $conf/$key --from $key
  elif [ -e $key ]; then
    put $key $conf/$key norikv 600
  fi
done
for file in certs/*; do put "$file" "$conf/$file" norikv 600; done
[ ! -e backup.token ] || put backup.token $conf/backup.token norikv 600
put node-id $last/node-id root 600
each_setting put_setting
sync $conf $conf/certs

systemctl daemon-reload
if [ "$*" = --no-start ]; then
  echo "OK node $id is installed. To start it, also after each boot, run install.sh again without --no-start."
  exit
fi
# The nodes of a new cluster wait for each other.
systemctl enable --now --no-block norikv
if [ -e norikv-backup.env ]; then
  dest=$(sed -n 's/^DEST=//p' norikv-backup.env)
  case $dest in /*) [ -e "$dest" ] || install -d -o norikv -m 700 "$dest" ;; esac
  systemctl enable --now norikv-backup.timer
fi
echo "OK node $id is installed. If it was running, new settings and encryption keys apply at its next restart."
