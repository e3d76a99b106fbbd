# shellcheck shell=sh
# The steps of restore.sh that run in a job. restore.sh sets the variables whose names begin with RESTORE_.
set -eu
# shellcheck disable=SC3045 # the image's shell has it
ulimit -c 0
data=${NORIKV_DATA_DIR:-}
# A node ignores folders whose names begin with a dot.
staged=$data/.restore-$RESTORE_CLUSTER
old=$data/$RESTORE_OLD

# Prints an expression of the JSON document on standard input, which is `json` in it.
evaluate() {
  node --print "const json = JSON.parse(fs.readFileSync(0, 'utf8')); $1"
}

is_member() {
  case " $RESTORE_MEMBERS " in *" $RESTORE_POD "*) ;; *) false ;; esac
}

restore_share() {
  printf '%s\n' "$RESTORE_PLAN" > "$TMPDIR/plan.json"
  norikv restore "$DESTINATION" --plan "$TMPDIR/plan.json" --node-id "$RESTORE_POD" "$@"
}

# Runs `norikv restore --members` with further options, and writes its output to plan.json.
write_plan() {
  members=
  case ${NORIKV_WORKERS:-} in auto) workers=:1 ;; *) workers= ;; esac
  for pod in $RESTORE_MEMBERS; do members=$members,$pod$workers; done
  set -- "$@" --replace
  [ -z "$RESTORE_USERS_AT" ] || set -- "$@" --users-at "$RESTORE_USERS_AT"
  if [ -n "$RESTORE_FOUND" ]; then
    norikv backup list "$DESTINATION" --output json > "$TMPDIR/backups.json"
    # The clusters of one lineage share the second half of their IDs.
    case $RESTORE_FOUND in
      *"$(evaluate 'json.clusterId.slice(16)' < "$TMPDIR/backups.json")") set -- "$@" --replace-cluster "$RESTORE_FOUND" ;;
      *) echo 'result unrelated yes' ;;
    esac
  fi
  norikv restore "$DESTINATION" --at "$RESTORE_AT" --members "${members#,}" "$@" > "$TMPDIR/plan.json"
}

# Verifies the backup and the keys. Prints the plan and what it replaces, as lines that begin with "result".
plan() {
  write_plan --dry-run --check-data-key --output json
  # A restore without backups was abandoned if the pods hold another cluster.
  evaluate "
    const found = process.env.RESTORE_FOUND;
    const behind = json.behind.filter((each) => each.backups > 0 || [each.clusterId, ''].includes(found));
    Object.entries({ ...json, behind: behind.map((each) => each.clusterId).join(' '), plan: JSON.stringify(json.plan) })
      .map(([name, value]) => 'result ' + name + ' ' + value).join('\n')" < "$TMPDIR/plan.json"
}

# Plans the verified backup again, with the users of the last backup.
replan() {
  (write_plan 2> "$TMPDIR/notes") || { cat "$TMPDIR/notes" && exit 1; }
  sed -n 's/^Planned cluster \([0-9a-f]*\) .*/result clusterId \1/p' "$TMPDIR/notes"
  evaluate "'result plan ' + JSON.stringify(json)" < "$TMPDIR/plan.json"
}

has_room() {
  if is_member; then
    restore_share --dry-run --data-dir "$data" --output json > "$TMPDIR/check.json" || exit
    grep -q '"fitsBeside":true' "$TMPDIR/check.json"
  else
    # This pod will copy about as much as it has now.
    used=$(du -sk --exclude lost+found --exclude '.?*' "$data" | cut -f 1)
    [ "$(df -Pk "$data" | awk 'NR == 2 { print $4 }')" -ge "$used" ]
  fi
}

# Restores beside the old data, and leaves that unchanged.
prepare() {
  clean
  if [ -n "$RESTORE_DELETES" ] || ! is_member; then
    if ! has_room; then
      [ -n "$RESTORE_DELETES" ] || { echo "The volume of $RESTORE_POD has no room beside its data." && exit 1; }
      : > "$staged.no-room"
      return
    fi
  fi
  if is_member; then restore_share --data-dir "$staged"; fi
}

# Deletes what `prepare` has written. No node has used it.
clean() {
  rm -rf "$data"/.restore-*
}

# Moves all files but the identity file. A node refuses a directory that has files without it.
move_files() {
  find "$1" -mindepth 1 -maxdepth 1 ! -name '.*' ! -name lost+found ! -name NORIKV -exec mv -t "$2" {} +
  sync
}

# Puts the restored data in the place of the old. It can be repeated after an interruption at any point.
switch() {
  if [ ! -e "$old/.complete" ]; then
    if [ -e "$staged.no-room" ]; then
      echo "The volume of $RESTORE_POD has no room for both, so its old data is deleted."
      rm -f "$data/NORIKV"
      find "$data" -mindepth 1 -maxdepth 1 ! -name '.*' ! -name lost+found -exec rm -r {} +
    fi
    mkdir -p "$old"
    [ ! -e "$data/NORIKV" ] || mv "$data/NORIKV" "$old"
    move_files "$data" "$old"
    : > "$old/.complete"
    sync
  fi
  if [ -e "$staged.no-room" ]; then
    if is_member && [ ! -e "$data/NORIKV" ]; then restore_share --data-dir "$data"; fi
  elif [ -e "$staged/NORIKV" ]; then
    move_files "$staged" "$data"
    mv "$staged/NORIKV" "$data"
  fi
  sync
  clean
}

case $RESTORE_STEP in
  plan | replan | prepare | clean | switch) "$RESTORE_STEP" ;;
  # Without --keep-days, so that the backup to restore is not pruned.
  backup) exec norikv backup "$DESTINATION" ;;
esac
