#!/bin/sh
# Replaces all data with a backup. See docs/operations/kubernetes.md.
#
# 1. Choose the backup, verify it with the nodes' keys, and ask for the confirmation.
# 2. Take a last backup if the cluster serves, stop the pods, and plan again with the users of that backup.
# 3. Restore on each volume, beside the old data. Up to here, a failure starts the old cluster again.
# 4. Switch each volume to the restored data, start the pods, and take the first backup.
#
# The ConfigMap norikv-restore holds the jobs' variables, and what a later run needs to resume. The script applies no
# manifest and deletes no volume.
set -eu
dir=$(dirname "$0")
# shellcheck source=deploy/kubernetes/common.sh
. "$dir/common.sh"
# shellcheck source=deploy/kubernetes/jobs.sh
. "$dir/jobs.sh"

USAGE="Usage: $0 [--confirm CLUSTER] [--delete-old] [--no-last-backup] [--users-at ID|TIME] latest|ID|TIME, or $0 --abandon"
UNCHANGED='No data was changed.'
DAY_S=86400

wanted='' confirmed='' deletes='' skips_backup='' abandons='' users_at=''
while [ $# -gt 0 ]; do
  case $1 in
    --confirm) [ $# -gt 1 ] || fail "$USAGE"; confirmed=$2; shift ;;
    --confirm=*) confirmed=${1#*=} ;;
    --users-at) [ $# -gt 1 ] || fail "$USAGE"; users_at=$2; shift ;;
    --users-at=*) users_at=${1#*=} ;;
    --delete-old) deletes=yes ;;
    --no-last-backup) skips_backup=yes ;;
    --abandon) abandons=yes ;;
    --at) ;;
    -*) fail "$USAGE" ;;
    *) [ -z "$wanted" ] || fail "$USAGE"; wanted=$1 ;;
  esac
  shift
done
case $abandons:$wanted in yes: | :?*) ;; *) fail "$USAGE" ;; esac
case $wanted in [Ll][Aa][Tt][Ee][Ss][Tt]) wanted=latest ;; esac

if ! node_parts=$(pod_parts statefulset norikv .spec.template.spec) ||
  ! backup_parts=$(pod_parts cronjob norikv-backup .spec.jobTemplate.spec.template.spec); then
  fail "The namespace $NAMESPACE lacks the StatefulSet or the CronJob. Apply your manifests first, but do not run" \
    "init.sh; the pods then wait for the restore. $UNCHANGED"
fi
destination=$(kube get configmap norikv-backup --output 'jsonpath={.data.DESTINATION}')

# The stage is empty, `chosen` after the confirmation, `switch`, or `start`.
stage='' request='' chosen_s=0 at='' found='' cluster='' old='' members='' plan='' replicas='' was_suspended='' advice=''
template=
for name in STAGE REQUEST CHOSEN_S AT FOUND CLUSTER OLD MEMBERS REPLICAS WAS_SUSPENDED ADVICE PLAN; do
  template="$template{.data.RESTORE_$name}{\"\\n\"}"
done
saved=$(kube get configmap norikv-restore --ignore-not-found --output "jsonpath=$template")
for name in stage request chosen_s at found cluster old members replicas was_suspended advice plan; do
  IFS= read -r "${name?}" || true
done << EOS
$saved
EOS

# A second run takes over, because it cannot tell whether the first has been killed. The first must then not even clean
# up: it would delete the restored data that the second is about to switch to, or start the pods in between.
run=
assert_latest_run() {
  [ -n "$run" ] || return 0
  latest=$(kube get configmap norikv-restore --ignore-not-found --output 'jsonpath={.data.RESTORE_RUN}') || return 0
  [ "$latest" != "$run" ] || return 0
  trap - EXIT
  fail 'Another run of this script has taken over, so this one stops.'
}

save() {
  assert_latest_run
  id=${run:-$(date +%s)-$$}
  kube create configmap norikv-restore --from-file "RESTORE_SCRIPT=$dir/restore-job.sh" \
    --from-literal "RESTORE_STAGE=$stage" --from-literal "RESTORE_REQUEST=$request" \
    --from-literal "RESTORE_CHOSEN_S=$chosen_s" --from-literal "RESTORE_AT=$at" \
    --from-literal "RESTORE_FOUND=$found" --from-literal "RESTORE_CLUSTER=$cluster" \
    --from-literal "RESTORE_OLD=$old" --from-literal "RESTORE_MEMBERS=$members" \
    --from-literal "RESTORE_REPLICAS=$replicas" --from-literal "RESTORE_WAS_SUSPENDED=$was_suspended" \
    --from-literal "RESTORE_PLAN=$plan" --from-literal "RESTORE_DELETES=$deletes" \
    --from-literal "RESTORE_ADVICE=$advice" --from-literal "RESTORE_USERS_AT=$users_at" \
    --from-literal "RESTORE_RUN=$id" --dry-run=client --output json | kube apply --filename - > /dev/null
  run=$id
}

suspend_backups() {
  kube patch cronjob norikv-backup --patch "{\"spec\":{\"suspend\":$1}}" > /dev/null
}

scale() {
  assert_latest_run
  kube scale statefulset/norikv --replicas "$1" > /dev/null
}

# Leaves the cluster to itself, on the data that the volumes have now.
release() {
  delete_jobs || true
  [ -z "$replicas" ] || scale "$replicas"
  [ -z "$was_suspended" ] || suspend_backups "$was_suspended"
  replicas='' was_suspended=''
}

forget() {
  kube delete configmap norikv-restore --ignore-not-found > /dev/null
}

# Undoes steps 1 to 3. Keeps the chosen backup, because the last backup has become the latest.
go_back() {
  trap '' HUP INT TERM
  if [ -n "${is_staged:-}" ]; then
    reachable=$(for pod in $pods; do case "${stuck:-} " in *"-$pod "*) ;; *) echo "$pod" ;; esac done)
    run_on_volumes clean "$reachable" 120 > /dev/null ||
      echo "The folder .restore-$cluster may be left on the volumes of:$failed. Delete it." >&2
  fi
  [ -z "$replicas" ] || echo 'Starting the pods again, with their old data.' >&2
  release
  if [ -n "$stage" ]; then save; else forget; fi
}

# The ID of the cluster in the pods. Of several, it is that of a ready pod.
running_cluster() {
  for pod in $(ready_pods | cut -d ' ' -f 1) $pods; do
    # shellcheck disable=SC2016 # for the pod's shell
    identity=$(kube exec "$pod" -- sh -c 'cat "$NORIKV_DATA_DIR/NORIKV"' 2> /dev/null < /dev/null) || continue
    echo "$identity" | sed -n 's/.*"clusterId":"\([0-9a-f]*\)".*/\1/p' | grep . && return
  done
  true
}

result() {
  printf '%s\n' "$log" | sed -n "s/^result $1 //p"
}

confirm() {
  if [ -z "$confirmed" ] && [ -t 0 ]; then
    printf 'To go on, type the ID of the cluster that is replaced: '
    read -r confirmed || true
  fi
  [ "$(printf %s "$confirmed" | tr -d '[:space:]' | tr A-F a-f)" = "$1" ] ||
    fail "To replace that cluster, run this again with --confirm $1. $UNCHANGED"
}

has_no_pods() {
  left=$(kube get pod --selector "$NODES" --output 'jsonpath={.items[*].metadata.name}') || return
  [ -z "$left" ] || fail "still stopping: $left"
}

# Steps 1 and 2.
choose() {
  access=$(kube get pvc norikv-backups --ignore-not-found --output 'jsonpath={.spec.accessModes}')
  members=$pods
  case $destination:$access:${ALL_PODS:-} in s3://* | *Many* | *:1) ;; *Once*)
    members=${FIRST_POD:-norikv-0}
    case " $pods " in *" $members "*) ;; *) fail "FIRST_POD must be one of: $pods. $UNCHANGED" ;; esac
    echo "Only one machine can mount the backups, so $members restores all data, and the other pods copy it from there."
    ;;
  esac
  running=$(running_cluster)
  if [ "$stage:$request" = "chosen:$wanted" ] && [ $(($(date +%s) - chosen_s)) -lt $DAY_S ]; then
    echo "An earlier run has chosen the backup $at. To choose anew, run $0 --abandon first."
    found=${running:-$found}
  else
    stage='' request=$wanted at=$wanted found=$running
  fi

  # A backup job could prune the backup after it was verified.
  was_suspended=${was_suspended:-$(kube get cronjob norikv-backup --output 'jsonpath={.spec.suspend}')}
  was_suspended=${was_suspended:-false}
  save
  suspend_backups true
  backups=$(kube get job --selector app.kubernetes.io/name=norikv,app.kubernetes.io/component=backup \
    --output 'jsonpath={range .items[*]}{.metadata.name} {.status.conditions[?(@.status=="True")].type}{"\n"}{end}')
  unfinished=$(echo "$backups" | grep -Evw 'Complete|Failed') || true
  [ -z "$unfinished" ] || fail "A backup job is running: ${unfinished% }. Wait for it, or delete it. $UNCHANGED"

  run_job plan || fail "The backup cannot be restored, see above. $UNCHANGED"
  plan=$(result plan) cluster=$(result clusterId) advice=$(result replicationWarning)
  [ -n "$plan" ] || fail "The log of the job has no plan. $UNCHANGED"
  replaced=${found:-$(result replacesClusterId)} behind=$(result behind) unrelated=$(result unrelated)
  ready=$(ready_pods)
  echo "Backup $(result backup) of $(result time) in $destination is whole."
  echo "It will replace the cluster $replaced in the namespace $NAMESPACE${ready:+, which is serving}."
  [ -n "$ready" ] || [ -z "$running" ] ||
    echo "WARNING: No pod is ready, so it gets no last backup. \`norikv recover\` can save its newer writes first."
  [ -z "$unrelated" ] || echo "WARNING: That cluster is unrelated to these backups, and gets no last backup."
  if [ -n "$behind" ]; then
    echo "WARNING: This goes back behind an earlier restore, and lacks all writes to: $behind."
    [ "$at" != latest ] || fail "If you mean that, name the backup: $0 $(result backup). $UNCHANGED"
  fi
  outdated=
  [ "$wanted:$(result isLatest)" != latest:false ] || outdated='There is a later backup now.'
  [ -z "$outdated" ] || echo "WARNING: $outdated"
  [ -z "$ready$running$behind$unrelated$outdated$confirmed$deletes" ] || confirm "$replaced"
  [ -n "$stage" ] || chosen_s=$(date +%s)
  stage=chosen at=$(result at) old=.before-restore-$(date -u +%Y%m%dT%H%M%SZ)
  save
  # The pods may have become ready while the question was open.
  [ -n "$ready" ] || ready=$(ready_pods)
  has_last_backup=
  if [ -n "$ready" ] && [ -z "$skips_backup$unrelated" ]; then
    has_last_backup=yes
    run_job backup || fail "The last backup failed. Fix the cause, or add --no-last-backup. $UNCHANGED"
  fi
  replicas=$count
  save
  scale 0
  retry has_no_pods || fail "The pods have not stopped after $TIMEOUT_S s. If a machine is gone for good, use" \
    "\`kubectl delete pod --force\` on its pod. $UNCHANGED"
  [ -n "$has_last_backup" ] && [ -z "$users_at" ] || return 0
  run_job replan || fail "The users of the last backup cannot be restored, see above. $UNCHANGED"
  plan=$(result plan) cluster=$(result clusterId)
  [ -n "${plan:+$cluster}" ] || fail "The log of the job has no plan. $UNCHANGED"
  save
}

# Creates the claims that are missing, as the StatefulSet would.
create_claims() {
  present=$(kube get pvc --output 'jsonpath={.items[*].metadata.name}')
  for pod in $pods; do
    case " $present " in *" data-$pod "*) continue ;; esac
    claim='.spec.volumeClaimTemplates[?(@.metadata.name=="data")]'
    kube apply --filename - << EOC
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-$pod
  labels: { app.kubernetes.io/name: norikv, app.kubernetes.io/component: node }
  annotations: $(kube get statefulset norikv --output "jsonpath={$claim.metadata.annotations}")
spec: $(kube get statefulset norikv --output "jsonpath={$claim.spec}")
EOC
  done
}

if [ -n "$abandons" ]; then
  [ "$stage" != switch ] || echo 'WARNING: Some volumes may have the restored data, and others the old. Restore again.'
  release
  forget
  echo 'OK no restore is in progress'
  exit
fi

count=${replicas:-$(kube get statefulset norikv --output 'jsonpath={.spec.replicas}')}
[ "$count" -gt 0 ] || fail "The StatefulSet has no replicas. Scale it to the size of the cluster first. $UNCHANGED"
pods=$(seq -f 'norikv-%g' 0 $((count - 1)) | paste -s -d ' ' -)
trap 'exit 1' HUP INT TERM
case $stage in
  switch | start)
    case $wanted in "$request" | "$at" | "${at#*/}") ;; *)
      fail "The restore of $at is unfinished. Finish it with $0 $at, or give it up with $0 --abandon. $UNCHANGED"
      ;;
    esac
    echo "Resuming the restore of $at."
    save
    ;;
  *)
    save
    trap go_back EXIT
    choose
    create_claims
    is_staged=yes
    run_on_volumes prepare "$pods" "$TIMEOUT_S" ||
      fail "The restore cannot finish on:$failed. If a volume is too small, enlarge it or add --delete-old. If it" \
        "cannot be attached, delete its claim. $UNCHANGED"
    # The old cluster must not start again if the next step is recorded without a response.
    trap - EXIT
    stage=switch
    save
    ;;
esac

RESUME="Fix the cause, and run this to resume: $0 $at"
if [ "$stage" = switch ]; then
  scale 0
  retry has_no_pods || fail "The pods have not stopped. $RESUME"
  create_claims
  run_on_volumes switch "$pods" "$TIMEOUT_S" || fail "The switch failed on:$failed, and the cluster is down. $RESUME"
  stage=start
  save
fi
delete_jobs
scale "$replicas"
retry safe_to_stop "${members%% *}" "${members%% *}" ||
  fail "The data is restored, but not yet replicated after $TIMEOUT_S s. $RESUME"
has_backup=yes
run_job backup || has_backup=
release
forget
echo "Each volume that had room keeps its old data in the folder $old. Delete that once you have checked the result."
[ -n "$has_backup" ] ||
  fail "${at#*/} is restored as cluster $cluster, but its first backup failed. Fix the cause, and take a backup."
echo "OK restored ${at#*/} as cluster $cluster"
[ -z "$advice" ] || echo "$advice"
