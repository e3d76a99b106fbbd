# What init.sh, rollout.sh and restore.sh share. They act on the current context of kubectl, and on the namespace of
# the kustomization.
# shellcheck shell=sh

TOKEN_FILE=${NORIKV_TOKEN_FILE:-certs/root.token}
TIMEOUT_S=${TIMEOUT_S:-900}
NODES=app.kubernetes.io/name=norikv,app.kubernetes.io/component=node

fail() {
  printf '%s\n' "$*" >&2
  exit 1
}

[ -r "$TOKEN_FILE" ] || fail "$TOKEN_FILE cannot be read. Set NORIKV_TOKEN_FILE to a file with a token."
case $TIMEOUT_S in *[!0-9]* | 0?*) fail "TIMEOUT_S must be a number of seconds, not $TIMEOUT_S." ;; esac

MANIFESTS=${KUSTOMIZATION:-$(dirname "$0")}
[ -d "$MANIFESTS" ] || fail "KUSTOMIZATION must be the folder of your overlay, not $MANIFESTS."

# Prints the fields $2 of the StatefulSet in a dry run of the kustomization, on the client or the server ($1).
planned() {
  kubectl apply --kustomize "$MANIFESTS" "--dry-run=$1" \
    --output "jsonpath={range .items[?(@.kind==\"StatefulSet\")]}$2{end}"
}

NAMESPACE=$(planned client '{.metadata.namespace}')
current=$(kubectl config view --minify --output 'jsonpath={.contexts[0].context.namespace}')
case ${KUSTOMIZATION:+given}:$current in given:* | : | :default | ":$NAMESPACE") ;; *)
  fail "Nothing was changed. The current namespace is $current, but the manifests in $MANIFESTS are for $NAMESPACE." \
    'Set KUSTOMIZATION to the folder of the manifests that you mean.'
  ;;
esac

# The current namespace may hold another cluster.
kube() {
  kubectl --namespace "$NAMESPACE" "$@"
}

# Prints "NAME UID" for each ready pod. A terminating pod still serves, but does not count.
ready_pods() {
  state='{.status.conditions[?(@.type=="Ready")].status}{.metadata.deletionTimestamp}'
  states=$(kube get pod --selector "$NODES" \
    --output "jsonpath={range .items[*]}{.metadata.name} {.metadata.uid} $state{\"\\n\"}{end}") || return
  printf '%s\n' "$states" | sed -n 's/ True$//p'
}

# Asks the pod $2 whether every Raft group keeps a caught-up majority without the pod $1.
safe_to_stop() {
  # shellcheck disable=SC2016 # for the pod's shell
  kube exec --stdin "$2" -- sh -c 'NORIKV_TOKEN=$(cat) exec norikv status --safe-to-stop "$0"' "$1" < "$TOKEN_FILE"
}

# Repeats a command until it succeeds, and leaves its output in $output. Prints why it waits. Fails after TIMEOUT_S.
retry() {
  deadline=$(($(date +%s) + TIMEOUT_S))
  printed=
  until output=$("$@" 2>&1); do
    [ "$output" = "$printed" ] || printf 'Waiting: %s\n' "$output" >&2
    printed=$output
    [ "$(date +%s)" -lt "$deadline" ] || return 1
    sleep 1
  done
}
