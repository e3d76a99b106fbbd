# Scrapes every pod, also one that is not ready. The job gets the Service's name, norikv, which the alerts expect.
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: norikv
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: norikv
      app.kubernetes.io/component: discovery
  endpoints:
    - port: http
      scheme: https
      authorization:
        credentials: { name: norikv-metrics, key: token }
      tlsConfig:
        ca:
          secret: { name: norikv-tls, key: ca.crt }
        # Prometheus dials IP addresses. All pods share one certificate, which has this name in every namespace.
        serverName: norikv-0
