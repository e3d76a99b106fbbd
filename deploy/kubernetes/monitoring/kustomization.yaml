# Apart from the cluster's manifests, because it needs the Prometheus Operator. See docs/operations/kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: norikv
resources:
  - service-monitor.yaml
