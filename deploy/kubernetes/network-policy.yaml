# Only the nodes reach the peer and gossip ports. Any pod reaches the client ports, which need TLS and a token.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: norikv
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: norikv
      app.kubernetes.io/component: node
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: norikv
              app.kubernetes.io/component: node
    # To admit only your applications, add `from` in an overlay. Include the backup jobs and Prometheus.
    - ports:
        - { port: 7447 }
        - { port: 8080 }
        # Workers have their client ports here, between their peer and gossip ports.
        - { port: 7450, endPort: 7521 }
