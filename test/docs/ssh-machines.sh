#!/bin/sh
# A workstation and four machines for the production checklist, with real sshd, sudo and users. Run it as root in new
# mount, network and PID namespaces; test/docs/ssh-machines.ts does. It prints `ready`, and ends with its standard input.
#
# The machines have the traits that have broken installations: Debian's hosts file, Red Hat's secure_path, and a umask
# of 027. systemd needs a whole operating system, so systemctl is a stand-in that runs the installed units' commands as
# their user. So is npm, which links the checkout.
#
#   ssh-machines.sh TEMPORARY_DIR CHECKOUT NODE_PREFIX
set -eu
machines='1 2 3 4'

# A minimal /etc in the directory $1.
make_etc() {
  mkdir -p "$1/systemd/system" "$1/pam.d" "$1/ssh"
  cp -a /etc/alternatives /etc/ld.so.cache "$1"
  printf 'root:x:0:0::/:/bin/sh\nsshd:x:100:100::/:/bin/false\nnobody:x:101:101::/:/bin/false\n' > "$1/passwd"
  echo 'ops:x:1000:1000::/srv/ops:/bin/sh' >> "$1/passwd"
  printf 'root:x:0:\nops:x:1000:\n' > "$1/group"
  printf 'ops:*:20000::::::\n' > "$1/shadow"
  printf '%s required pam_permit.so\n' auth account session > "$1/pam.d/other"
  printf 'passwd: files\ngroup: files\nhosts: files\n' > "$1/nsswitch.conf"
  touch "$1/login.defs" "$1/fstab"
  echo '127.0.0.1 localhost' > "$1/hosts"
  for each in $machines; do echo "10.77.0.$each db$each.internal db$each"; done >> "$1/hosts"
}

# Runs in the namespaces of machine $1.
boot() {
  root=/srv/db$1
  make_etc "$root/etc"
  sed -i "s/^10.77.0.$1 /127.0.1.1 /" "$root/etc/hosts"
  echo '/srv/nas /mnt/backups none bind' > "$root/etc/fstab"
  printf 'NORIKV_BALLAST_MB=0\nNODE_COMPILE_CACHE=/srv/cache\n' > "$root/etc/norikv.env"
  printf 'Defaults umask=027, secure_path=/sbin:/bin:/usr/sbin:/usr/bin\nops ALL=(ALL) NOPASSWD: ALL\n' > "$root/etc/sudoers"
  mkdir -p "$root/lib" "$root/log" "$root/mnt/backups" "$root/run/sshd" "$root/local/bin"
  ln -s /srv/node/bin/node /srv/bin/npm "$root/local/bin"
  for pair in etc:/etc lib:/var/lib log:/var/log mnt:/mnt run:/run local:/usr/local; do
    mount --bind "$root/${pair%:*}" "${pair#*:}"
  done
  for name in systemctl journalctl; do mount --bind /srv/bin/$name /usr/bin/$name; done
  [ ! -e /usr/bin/npm ] || mount --bind /srv/bin/npm /usr/bin/npm
  mount /mnt/backups
  hostname "db$1"
  ip link add eth0 type veth peer name "db$1" netns 1
  ip address add "10.77.0.$1/24" dev eth0
  for link in lo eth0; do ip link set $link up; done
  /usr/sbin/sshd -f /dev/null -h /srv/host-key -o KexAlgorithms=curve25519-sha256
}

if [ "$1" = boot ]; then
  boot "$2"
  exit
fi

mount -t tmpfs -o mode=755 tmpfs "$1"
mkdir "$1/checkout" "$1/node" "$1/bin"
mount --bind "$2" "$1/checkout"
mount --bind "$3" "$1/node"
mount --rbind "$1" /srv
cd /srv
mkdir -m 1777 cache
mkdir -p nas ops/.ssh
ssh-keygen -q -t ed25519 -N '' -f host-key
ssh-keygen -q -t ed25519 -N '' -f ops/.ssh/id_ed25519
cp ops/.ssh/id_ed25519.pub ops/.ssh/authorized_keys
echo "* $(cat host-key.pub)" > ops/.ssh/known_hosts
chown -R 1000:1000 ops
make_etc /srv/etc
ln -s /srv/checkout/packages/norikv-server/bin/norikv.js bin/norikv

cat > bin/npm << 'END'
#!/bin/sh
if [ "$1" = root ]; then echo /usr/local/lib/node_modules; else ln -sf /srv/bin/norikv /usr/local/bin; fi
END
printf '#!/bin/sh\ntail -n 6 /var/log/norikv\n' > bin/journalctl
cat > bin/systemctl << 'END'
#!/bin/sh
export PATH=/usr/local/bin:/usr/sbin:/usr/bin
units=/etc/systemd/system
# Arguments: unit, key, file with variables.
execute() {
  set -a
  eval "$(cat $units/$1 $units/$1.d/*.conf 2> /dev/null | sed -n 's/^Environment=//p')"
  . $3
  exec setpriv --reuid norikv --regid norikv --clear-groups sh -c "exec $(sed -n "s/^$2=//p" $units/$1 | sed 's/\$\$/$/g')"
}
pid() { if kill -0 "$(cat /run/pid)"; then cat /run/pid; else echo 0; fi 2> /dev/null; }
state() {
  if [ ! -e /run/pid ]; then echo dead; elif [ "$(pid)" = 0 ]; then echo failed
  elif grep -q '^norikv ready' /var/log/norikv; then echo running; else echo start; fi
}
case "$*" in
  *.timer*) ;;
  *continuous-backup*)
    follower=$(cat /run/follower 2> /dev/null)
    if [ "$1" != enable ] && [ -n "$follower" ]; then
      kill -TERM -"$follower"
      while kill -0 -"$follower" 2> /dev/null; do sleep 0.1; done
      rm /run/follower
    fi
    if [ "$1" != disable ] && [ ! -e /run/follower ]; then
      setsid "$0" follow < /dev/null >> /var/log/follower 2>&1 &
      echo $! > /run/follower
    fi ;;
  follow) while :; do (execute norikv-continuous-backup.service ExecStart /etc/norikv-backup.env); sleep 2; done ;;
  show-environment) echo "PATH=$PATH" ;;
  'show --property MainPID'*) pid ;;
  'show --property SubState'*) state ;;
  is-active*) [ "$(state)" = running ] ;;
  'restart norikv-backup')
    for key in ExecStartPre ExecStart; do
      (execute norikv-backup.service $key /etc/norikv-backup.env) >> /var/log/norikv 2>&1 || exit
    done ;;
  stop* | disable*)
    [ "$(pid)" = 0 ] || kill "$(pid)"
    until [ "$(pid)" = 0 ]; do sleep 0.1; done
    rm -f /run/pid ;;
  start* | enable*)
    [ "$(pid)" = 0 ] || exit 0
    (cd /var/lib/norikv; execute norikv.service ExecStart /etc/norikv.env) < /dev/null > /var/log/norikv 2>&1 &
    echo $! > /run/pid ;;
esac
END
chmod 755 bin/npm bin/journalctl bin/systemctl

ip link add lan type bridge
ip address add 10.77.0.100/24 dev lan
for link in lo lan; do ip link set $link up; done
for number in $machines; do
  unshare --mount --net --uts sh /srv/checkout/test/docs/ssh-machines.sh boot "$number"
  ip link set "db$number" master lan up
done
mount --bind /srv/etc /etc
echo ready
# As the first process of its PID namespace, this shell also reaps the nodes.
cat > /dev/null
exit
