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

# Runs the Job of $1.yaml on the backup $2. Leaves its conditions in $result, and its output in $log.
run_job() {
  kube delete configmap norikv-restore --ignore-not-found
  kube create configmap norikv-restore --from-literal "BACKUP=$2"
  kube apply --filename "$dir/$1.yaml"
  echo "Waiting for the job. \`kubectl describe pod norikv-$1\` shows its state."
  result=
  until echo "$result" | grep -Eqw 'Complete|Failed'; do
    sleep 1
    result=$(kube get job "norikv-$1" --output 'jsonpath={.status.conditions[?(@.status=="True")].type}')
  done
  log=$(kube logs "job/norikv-$1")
  printf '%s\n' "$log"
  kube delete job "norikv-$1" --cascade=foreground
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
run_job verify "$1"
echo "$result" | grep -qw Complete || fail "The backup could not be verified. $UNCHANGED"
id=$(echo "$log" | sed -n 's/^Whole: \(b[0-9]*\)$/\1/p')
[ -n "$id" ] || fail "The log of the job names no whole backup. $UNCHANGED"

kube delete statefulset norikv --ignore-not-found --cascade=foreground
kube delete pvc --selector "$NODES"
run_job restore "$id"
echo "$result" | grep -qw Complete || fail "The restore failed, and the cluster is down. Fix the cause, and run: $0 $id"
kube delete configmap norikv-restore
kubectl apply --kustomize "$dir"
retry safe_to_stop norikv-0 norikv-0 ||
  fail "$id is restored, but not yet replicated after $TIMEOUT_S s. Follow it with \`norikv status\`."
echo "OK restored $id"
