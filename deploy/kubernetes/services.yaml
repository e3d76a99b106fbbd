# Resolves to all pods, and gives each one a name. Pods become ready only after they have found each other through it.
apiVersion: v1
kind: Service
metadata:
  name: norikv
  labels:
    app.kubernetes.io/name: norikv
    app.kubernetes.io/component: discovery
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: norikv
    app.kubernetes.io/component: node
  ports:
    - { name: rpc, port: 7447 }
    - { name: peer, port: 7448 }
    - { name: gossip, port: 7449 }
    - { name: gossip-udp, port: 7449, protocol: UDP }
    - { name: http, port: 8080 }
---
# Leads to a ready pod. For REST callers, and for the CLI and the Node.js SDK, which discover the other pods.
apiVersion: v1
kind: Service
metadata:
  name: norikv-client
spec:
  selector:
    app.kubernetes.io/name: norikv
    app.kubernetes.io/component: node
  ports:
    - { name: rpc, port: 7447 }
    - { name: http, port: 8080 }
