# Runs the steps of restore-job.sh, and `norikv backup init`, as jobs. Their pods are made of those of the live
# StatefulSet and CronJob, so they have the same image, settings, keys and placement, whatever an overlay has changed.
# shellcheck shell=sh

JOBS=app.kubernetes.io/name=norikv,app.kubernetes.io/component=restore

# Prints the parts of the pod at the path $3 of the object $1 $2, as lines of FIELD KEY VOLUME JSON.
pod_parts() {
  container="$3.containers[0]"
  template=
  for field in imagePullSecrets nodeSelector tolerations securityContext serviceAccountName \
    automountServiceAccountToken enableServiceLinks; do
    template="${template}pod $field - {$3.$field}{\"\\n\"}"
  done
  template="${template}container image - \"{$container.image}\"{\"\\n\"}"
  for field in imagePullPolicy resources securityContext; do
    template="${template}container $field - {$container.$field}{\"\\n\"}"
  done
  kube get "$1" "$2" --output "jsonpath=${template}affinity nodeAffinity - {$3.affinity.nodeAffinity}{\"\\n\"}\
{range $3.volumes[*]}volumes {.name} {.name} {@}{\"\\n\"}{end}\
{range $container.volumeMounts[*]}volumeMounts {.mountPath} {.name} {@}{\"\\n\"}{end}\
{range $container.envFrom[*]}envFrom {.configMapRef.name}/{.secretRef.name} - {@}{\"\\n\"}{end}\
{range $container.env[*]}env {.name} - {@}{\"\\n\"}{end}"
}

# Prints the parts of the kind $1, without duplicates and the volumes in $omitted. They are fields of a mapping, or
# elements of a list if $2 is empty.
parts() {
  printf '%s\n' "$all_parts" | awk -v kind="$1" -v named="${2:-}" -v omitted=" $omitted " '
    $1 == kind && NF > 3 && !seen[$2]++ && !index(omitted, " " $3 " ") {
      key = $2
      sub(/^[^ ]* [^ ]* [^ ]* /, "")
      printf "%s%s, ", (named ? key ": " : ""), $0
    }'
}

# Starts the step $1 as the job $2, on the volume of the pod $3 if that is given.
# shellcheck disable=SC2154 # the calling script reads the parts and the members
start_job() {
  all_parts=$(printf '%s\n%s' "$node_parts" "$backup_parts")
  component=restore omitted=client volume=
  command="[sh, -c, 'eval \"\$RESTORE_SCRIPT\"']" variables='{ configMapRef: { name: norikv-restore } }'
  if [ "$1" = backup ]; then all_parts=$backup_parts component=backup omitted=; fi
  if [ "$1" = init ]; then command="[sh, -c, 'exec norikv backup init \"\$DESTINATION\"']" variables=; fi
  # Only one machine may be able to mount the backups.
  case $destination in s3://*) omitted="$omitted backups" ;; esac
  case "$1: $members " in init:* | plan:* | replan:* | backup:* | prepare:*" ${3:-} "* | switch:*" ${3:-} "*) ;; *)
    omitted="$omitted backups"
    ;;
  esac
  if [ -z "${3:-}" ]; then
    omitted="$omitted data"
  else volume="{ name: data, persistentVolumeClaim: { claimName: data-$3 } }"; fi
  labels="app.kubernetes.io/name: norikv, app.kubernetes.io/component"
  # A new volume stays where its job runs, so the jobs spread as the nodes do.
  selector="labelSelector: { matchLabels: { $labels: restore } }"
  kube apply --filename - > /dev/null << EOJ
apiVersion: batch/v1
kind: Job
metadata: { name: $2, labels: { $labels: restore } }
spec:
  backoffLimit: 0
  template:
    metadata: { labels: { $labels: $component } }
    spec: { $(parts pod named)
      restartPolicy: Never,
      affinity: { $(parts affinity named) podAntiAffinity: {
        requiredDuringSchedulingIgnoredDuringExecution: [{ topologyKey: kubernetes.io/hostname, $selector }] } },
      topologySpreadConstraints: [
        { topologyKey: topology.kubernetes.io/zone, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway, $selector }],
      volumes: [$(parts volumes) $volume],
      containers: [{ $(parts container named)
        name: $1,
        command: $command,
        envFrom: [$(parts envFrom) $variables],
        env: [$(parts env)
          { name: TMPDIR, value: /tmp }, { name: RESTORE_STEP, value: $1 }, { name: RESTORE_POD, value: ${3:-none} }],
        volumeMounts: [$(parts volumeMounts)] }] }
EOJ
}

# Waits for the job $1, and prints its output, which it also leaves in $log. Fails if the job does, or has not started
# after $2 seconds. It then adds the job to $stuck.
finish_job() {
  echo "Waiting for $1. \`kubectl logs job/$1\` shows its progress."
  deadline=$(($(date +%s) + $2))
  while :; do
    result=$(kube get job "$1" --output 'jsonpath={.status.conditions[?(@.status=="True")].type}') || return
    if echo "$result" | grep -Eqw 'Complete|Failed'; then break; fi
    if [ "$(date +%s)" -ge "$deadline" ]; then
      pod_state=$(kube get pod --selector "job-name=$1" --output 'jsonpath={.items[*].status}') || return
      case $pod_state in *'"phase":"Running"'* | *'"phase":"Succeeded"'* | *'"phase":"Failed"'*) ;; *)
        echo "The job $1 has not started after $2 s: ${pod_state:-it has no pod}" >&2
        stuck="${stuck:-} $1"
        return 1
        ;;
      esac
      deadline=$((deadline + $2))
    fi
    sleep 1
  done
  log=$(kube logs "job/$1") || return
  printf '%s\n' "$log" | sed '/^result /d; /^It replaces cluster/d; /^Its backups continue/,$d; /^$/d'
  echo "$result" | grep -qw Complete
}

delete_jobs() {
  assert_latest_run
  kube delete job --selector "$JOBS" --cascade=foreground --timeout "${TIMEOUT_S}s" > /dev/null
}

# Runs the step $1 once.
run_job() {
  delete_jobs && start_job "$1" "restore-$1" && finish_job "restore-$1" "$TIMEOUT_S"
}

# Runs the step $1 on the volumes of the pods $2, which have $3 seconds to start. Leaves those that fail in $failed.
run_on_volumes() {
  failed=$2
  delete_jobs || return
  for pod in $2; do start_job "$1" "$1-$pod" "$pod" || return; done
  failed=
  for pod in $2; do finish_job "$1-$pod" "$3" || failed="$failed $pod"; done
  [ -z "$failed" ]
}
