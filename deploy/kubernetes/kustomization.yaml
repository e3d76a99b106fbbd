# A NoriKV cluster with TLS, authentication and nightly backups. See docs/operations/kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: norikv
# An overlay does not inherit this, so rollout.sh can tell that one was applied.
buildMetadata: [originAnnotations]
resources:
  - config.yaml
  - services.yaml
  - statefulset.yaml
  - disruption-budget.yaml
  - network-policy.yaml
  - backup.yaml
images:
  # No image is published. Build deploy/Dockerfile, and name the result here.
  - name: norikv
    newName: norikv
    newTag: 0.9.0
