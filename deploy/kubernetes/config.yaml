# The nodes' settings (docs/configuration.md). A pod reads them when it starts.
apiVersion: v1
kind: ConfigMap
metadata:
  name: norikv
data:
  # Leave this unchanged when you scale. Further pods join the cluster of these three.
  NORIKV_INITIAL_MEMBERS: norikv-0,norikv-1,norikv-2
  NORIKV_CERTS_DIR: /etc/norikv/certs
  NORIKV_INSECURE: "false"
  # Give a pod two cores and 2 GiB for each worker. The workers use ports from 7450 on, which need no Service.
  NORIKV_WORKERS: "1"
