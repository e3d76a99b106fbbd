#!/bin/sh
# Creates the cluster, or the destination of its backups. Run each once, by hand. See docs/operations/kubernetes.md.
#
# Neither is a manifest: a Job that ran at every `kubectl apply` would replace lost volumes by an empty cluster.
set -eu
dir=$(dirname "$0")
# shellcheck source=deploy/kubernetes/common.sh
. "$dir/common.sh"
# shellcheck source=deploy/kubernetes/jobs.sh
. "$dir/jobs.sh"

# Fails while a retry may help. Exit code 8 means that a cluster exists, and 5 that the token is refused.
request_init() {
  # shellcheck disable=SC2016 # for the pod's shell
  kube exec --stdin norikv-0 -- sh -c 'NORIKV_TOKEN=$(cat) exec norikv init' < "$TOKEN_FILE" && return
  case $? in 5 | 8) ;; *) return 1 ;; esac
}

case $#:${1:-} in
  1:cluster)
    retry request_init || fail "No cluster was created within $TIMEOUT_S s. Fix the cause above, and run this again."
    printf '%s\n' "$output" | grep '^OK ' || fail "$output"
    ;;
  1:backups)
    node_parts='' members=''
    backup_parts=$(pod_parts cronjob norikv-backup .spec.jobTemplate.spec.template.spec)
    destination=$(kube get configmap norikv-backup --output 'jsonpath={.data.DESTINATION}')
    delete_job() { kube delete job norikv-backup-init --ignore-not-found --cascade=foreground > /dev/null; }
    delete_job
    trap delete_job EXIT
    trap 'exit 1' HUP INT TERM
    start_job init norikv-backup-init
    finish_job norikv-backup-init "$TIMEOUT_S"
    ;;
  *) fail "Usage: [KUSTOMIZATION=OVERLAY] [TIMEOUT_S=900] [NORIKV_TOKEN_FILE=certs/root.token] $0 cluster|backups" ;;
esac
