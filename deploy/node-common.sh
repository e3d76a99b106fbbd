# shellcheck shell=sh
# What install-node.sh and node-steps.sh share. Both run as root on a node's machine.

conf=/etc/norikv
# The last version of each file that install.sh has installed.
# shellcheck disable=SC2034 # used by the scripts that include this one
last=$conf/.installed
# shellcheck disable=SC2034 # likewise
continuous=norikv-continuous-backup.service
# Root's umask must not hide directories from the service's user. Secrets get their modes explicitly.
umask 022
# Red Hat's sudo leaves /usr/local/bin out of the PATH, although systemd searches it.
PATH=$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin

digest() { sha256sum < "$1" | cut -c 1-64; }

property() { systemctl show --property "$1" --value norikv 2> /dev/null || true; }

# Prints serving, starting or stopped.
service_state() {
  if systemctl is-active --quiet norikv; then
    echo serving
  else
    case $(property MainPID) in '' | 0) echo stopped ;; *) echo starting ;; esac
  fi
}

# Exports the NAME=value lines of stdin as systemd reads them, so no value is run as a command.
export_lines() {
  while read -r line || [ -n "$line" ]; do
    name=${line%%=*} value=${line#*=}
    case $name in "$line" | '' | [0-9]* | *[!A-Za-z0-9_]*) continue ;; esac
    case $value in \"*\" | \'*\') value=${value#?} && value=${value%?} ;; esac
    export "$name=$value"
  done
}

# Gives this shell the variables of the service. Call it in a subshell.
use_service_variables() {
  export_lines << END
$(systemctl show-environment 2> /dev/null | grep '^PATH=' || true)
$(property Environment | xargs -r -n 1)
$(cat /etc/norikv.env 2> /dev/null || true)
END
}

# Arguments: user, command. The command keeps the PATH.
as_user() {
  user=$1 && shift
  if [ "$(id -u "$user")" = "$(id -u)" ]; then "$@"; else /sbin/runuser -u "$user" -- env PATH="$PATH" "$@"; fi
}

# Prints a node's settings, with the secrets of the folder $1 in place of the installed ones. $2 is the data key file.
settings_for_folder() {
  sed -e "/^certs-dir:/s#$conf/certs#$1/certs#" -e "/^encryption-key-file:/s#$conf/data.key#$2#" "$1/norikv.yaml"
}

# Prints the mount point in /etc/fstab that should hold a path, if it is not mounted.
missing_mount() {
  findmnt --fstab --noheadings --list --output TARGET 2> /dev/null | while read -r point; do
    case $1/ in "${point%/}"/*) mountpoint -q "$point" || echo "$point" ;; esac
  done | head -n 1
}
