#!/bin/sh
# Applies the kustomization, and replaces each pod once. See docs/operations/kubernetes.md.
#
# 1. A pod that is not ready goes first, and no ready pod is stopped while there is one.
# 2. `norikv status --safe-to-stop` must approve each pod.
# 3. The pod is evicted, not deleted, so the disruption budget also excludes a concurrent drain or rollout.
# 4. Its successor must become ready, so a broken image or setting costs only one pod.
set -eu
# shellcheck source=deploy/kubernetes/common.sh
. "$(dirname "$0")/common.sh"
[ $# -eq 0 ] || fail "Usage: [KUSTOMIZATION=OVERLAY] [TIMEOUT_S=900] [NORIKV_TOKEN_FILE=certs/root.token] $0"

origin=$(kube get statefulset norikv --output 'jsonpath={.metadata.annotations.config\.kubernetes\.io/origin}')
case ${KUSTOMIZATION:+given}:$origin in given:* | *:'path: statefulset.yaml') ;; *)
  fail "Nothing was changed. The cluster was applied from an overlay, which the manifests in $MANIFESTS would undo." \
    'Set KUSTOMIZATION to the folder of the overlay.'
  ;;
esac
replicas=$(kube get statefulset norikv --output 'jsonpath={.spec.replicas}')
plan=$(planned server '{.spec.replicas} {.spec.updateStrategy.type}')
[ "$plan" = "$replicas OnDelete" ] ||
  fail "Nothing was changed. statefulset.yaml must have the current count, replicas: $replicas, and the update" \
    "strategy OnDelete. Otherwise applying it could stop several pods."
kubectl apply --kustomize "$MANIFESTS"

all=$(seq -f 'norikv-%g' $((replicas - 1)) -1 0)
pending=$all

# Evicts one pending pod, and prints "NAME UID" as its last line.
evict_next() {
  ready=$(ready_pods | cut -d ' ' -f 1)
  [ -n "$ready" ] || fail 'no pod is ready.'
  unready=$(echo "$all" | grep -Fxv "$ready") || true
  candidates=$(echo "$pending" | grep -Fx "${unready:-$pending}") || fail "not ready: $unready"
  pod=$(echo "$candidates" | head -n 1)
  uid=$(kube get pod "$pod" --output 'jsonpath={.metadata.uid}') || return
  # A pod that has never joined holds no replica.
  verdict=$(safe_to_stop "$pod" "$(echo "$ready" | head -n 1)" 2>&1 > /dev/null) ||
    { [ -n "$unready" ] && echo "$verdict" | grep -q 'the cluster has no node'; } || fail "$verdict"
  printf '{"apiVersion":"policy/v1","kind":"Eviction","metadata":{"name":"%s"}}' "$pod" |
    kube create --raw "/api/v1/namespaces/$NAMESPACE/pods/$pod/eviction" --filename - > /dev/null || return
  echo "$pod $uid"
}

is_replaced() {
  ready_pods | grep -Fxv "$evicted" | grep -q "^$pod " || fail "the new $pod is not ready."
}

while [ -n "$pending" ]; do
  retry evict_next || fail "The rollout is incomplete: no pod could be stopped safely within $TIMEOUT_S s." \
    'Fix the cause above, and run it again.'
  evicted=$(echo "$output" | tail -n 1)
  pod=${evicted% *}
  retry is_replaced || fail "The rollout is incomplete: $pod is not ready after $TIMEOUT_S s." \
    "See \`kubectl describe pod $pod\` and its log. Fix or undo the change, and run it again."
  echo "Replaced $pod"
  pending=$(echo "$pending" | grep -Fxv "$pod") || true
done
echo "OK replaced $replicas pods"
