#!/bin/sh
# Replaces all data with a backup. It deletes no volume before `norikv verify` has read that backup.
# See docs/operations/kubernetes.md.
set -eu
dir=$(dirname "$0")
# shellcheck source=deploy/kubernetes/common.sh
. "$dir/common.sh"
case $#:${1:-} in 1:[!-]*) ;; *) fail "Usage: $0 latest|ID|TIME" ;; esac

UNCHANGED='No data was changed.'
[ "$(grep ' image:' "$dir/verify.yaml")" = "$(grep ' image:' "$dir/restore.yaml")" ] ||
  fail "verify.yaml and restore.yaml must name the same image. $UNCHANGED"

JOBS=app.kubernetes.io/name=norikv,app.kubernetes.io/component=restore
destination=$(kube get configmap norikv-backup --output 'jsonpath={.data.DESTINATION}')
access=$(kube get pvc norikv-backups --output 'jsonpath={.spec.accessModes}')
count=$(planned '{.spec.replicas}')
# Jobs that share a ReadWriteOnce volume would create all data volumes in its zone, or on its machine.
case $destination:$access:${ALL_PODS:-} in s3://* | *Many* | *:1) ;; *)
  count=1
  echo 'Only one machine can mount the backups, so norikv-0 restores all data, and the other pods copy it from there.'
  ;;
esac
workers=$(sed -n 's/^ *NORIKV_WORKERS: *["'"'"']\{0,1\}\([0-9]*\).*/\1/p' "$dir/config.yaml")
pods=$(seq 0 $((count - 1)) | sed 's/^/norikv-/')
members=$(echo "$pods" | sed "s/\$/:${workers:-1}/" | paste -s -d , -)

# Gives the jobs their variables, which are its arguments.
configure() {
  kube delete configmap norikv-restore --ignore-not-found
  kube create configmap norikv-restore "$@"
}

# Applies $1.yaml for the pod $2. A job that reads from S3 does not mount the volume of the backups.
start_job() {
  volume=
  case $destination in s3://*) volume='s/persistentVolumeClaim: { claimName: norikv-backups }/emptyDir: {}/' ;; esac
  sed -e "s/norikv-0/$2/g" -e "$volume" "$dir/$1.yaml" | kube apply --filename -
}

# Waits for the job $1, and deletes it. Leaves its output in $log, and its conditions in $result.
finish_job() {
  echo "Waiting for the job. \`kubectl describe pod $1\` shows its state, and \`kubectl logs job/$1\` its progress."
  result=
  until echo "$result" | grep -Eqw 'Complete|Failed'; do
    sleep 1
    result=$(kube get job "$1" --output 'jsonpath={.status.conditions[?(@.status=="True")].type}')
  done
  log=$(kube logs "job/$1")
  printf '%s\n' "$log" | sed '/^{"restorePlan"/d'
  kube delete job "$1" --cascade=foreground
}

suspend_backups() {
  kube patch cronjob norikv-backup --patch "{\"spec\":{\"suspend\":$1}}"
}

# A backup job could prune the backup after it was verified.
was_suspended=$(kube get cronjob norikv-backup --output 'jsonpath={.spec.suspend}')
trap 'suspend_backups "${was_suspended:-false}"' EXIT
trap 'exit 1' HUP INT TERM
suspend_backups true
backups=$(kube get job --selector app.kubernetes.io/name=norikv,app.kubernetes.io/component=backup \
  --output 'jsonpath={range .items[*]}{.metadata.name} {.status.conditions[?(@.status=="True")].type}{"\n"}{end}')
running=$(echo "$backups" | grep -Evw 'Complete|Failed') || true
[ -z "$running" ] || fail "A backup job is running: ${running% }. Wait for it, or delete it. $UNCHANGED"

# The jobs of an interrupted run say nothing about this one.
kube delete job norikv-verify norikv-restore --ignore-not-found --cascade=foreground
kube delete job --selector "$JOBS" --cascade=foreground
configure --from-literal "BACKUP=$1" --from-literal "MEMBERS=$members"
start_job verify norikv-0
finish_job norikv-verify
echo "$result" | grep -qw Complete || fail "The backup could not be verified. $UNCHANGED"
id=$(echo "$log" | sed -n 's/^Whole: \(b[0-9]*\)$/\1/p')
[ -n "$id" ] || fail "The log of the job names no whole backup. $UNCHANGED"
plan=$(printf '%s\n' "$log" | grep '^{"restorePlan"') || fail "The log of the job has no plan. $UNCHANGED"
configure --from-literal "PLAN=$plan"

kube delete statefulset norikv --ignore-not-found --cascade=foreground
kube delete pvc --selector "$NODES"
for pod in $pods; do start_job restore "$pod"; done
failed=
for pod in $pods; do
  finish_job "restore-$pod"
  echo "$result" | grep -qw Complete || failed="$failed $pod"
done
[ -z "$failed" ] || fail "The restore of$failed failed, and the cluster is down. Fix the cause, and run: $0 $id"
kube delete configmap norikv-restore
kubectl apply --kustomize "$dir"
retry safe_to_stop norikv-0 norikv-0 ||
  fail "$id is restored, but not yet replicated after $TIMEOUT_S s. Follow it with \`norikv status\`."
echo "OK restored $id"
