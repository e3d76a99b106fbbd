apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: norikv
  labels:
    app.kubernetes.io/name: norikv
spec:
  serviceName: norikv
  # Decommission nodes before you lower this.
  replicas: 3
  # No pod is ready without a majority, so OrderedReady would never start the second one.
  podManagementPolicy: Parallel
  # RollingUpdate would stop a pod while another is down, whatever the disruption budget says. Use rollout.sh.
  updateStrategy:
    type: OnDelete
    # Clears the default of an existing StatefulSet, which OnDelete does not allow.
    rollingUpdate: null
  # With whenScaled: Delete, scaling down by mistake, or to 0, would destroy the data.
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  selector:
    matchLabels:
      app.kubernetes.io/name: norikv
      app.kubernetes.io/component: node
  template:
    metadata:
      labels:
        app.kubernetes.io/name: norikv
        app.kubernetes.io/component: node
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # Time for preStop, and to transfer leaderships, drain requests and flush the memtables.
      terminationGracePeriodSeconds: 65
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      # Any two nodes may share a Raft group, so no two may share a machine.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: norikv
                  app.kubernetes.io/component: node
      topologySpreadConstraints:
        # DoNotSchedule is stricter, but schedules nothing on machines without a zone label.
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: norikv
              app.kubernetes.io/component: node
      containers:
        - name: norikv
          image: norikv
          args: [start]
          envFrom:
            - configMapRef: { name: norikv-data-key, optional: true }
            - configMapRef: { name: norikv }
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef: { fieldPath: metadata.namespace }
            - name: POD_IP
              valueFrom:
                fieldRef: { fieldPath: status.podIP }
            # Kubernetes 1.35 and later copy this label from the machine. Without it, the node has no zone.
            - name: NORIKV_ZONE
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" }
            - name: NORIKV_NODE_ID
              value: $(POD_NAME)
            - name: NORIKV_JOIN
              value: norikv.$(POD_NAMESPACE).svc:7449
            # Nodes reach each other by IP address, so that a restart does not wait for DNS caches.
            - name: NORIKV_PEER_ADDR
              value: $(POD_IP):7448
            - name: NORIKV_GOSSIP_ADDR
              value: $(POD_IP):7449
            # Clients need names that the certificate contains. The image listens for them on all interfaces.
            - name: NORIKV_RPC_ADVERTISE
              value: $(POD_NAME).norikv.$(POD_NAMESPACE).svc:7447
            - name: NORIKV_HTTP_ADVERTISE
              value: $(POD_NAME).norikv.$(POD_NAMESPACE).svc:8080
            # For the norikv command in kubectl exec.
            - name: NORIKV_ENDPOINTS
              value: $(POD_NAME):7447
          ports:
            - { name: rpc, containerPort: 7447 }
            - { name: peer, containerPort: 7448 }
            - { name: gossip, containerPort: 7449 }
            - { name: gossip-udp, containerPort: 7449, protocol: UDP }
            - { name: http, containerPort: 8080 }
          # Keeps serving while Kubernetes removes the pod from its Services.
          lifecycle:
            preStop:
              exec: { command: [sleep, "5"] }
          # These routes respond in plaintext and without a token. /livez does not depend on other nodes.
          startupProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          # The memory budget is half of the limit, which is enough for about 20 GiB (docs/operations/sizing.md).
          resources:
            requests: { cpu: "1", memory: 2Gi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
            - { name: data-key, mountPath: /etc/norikv/data-key, readOnly: true }
            - { name: data, mountPath: /data }
            # Not a subPath, which Kubernetes would not update.
            - { name: certs, mountPath: /etc/norikv/certs, readOnly: true }
      volumes:
        - { name: tmp, emptyDir: {} }
        - name: data-key
          secret: { secretName: norikv-data-key, optional: true, defaultMode: 288 }
        - name: certs
          secret:
            secretName: norikv-tls
            # 0440 in octal. The files belong to root and to fsGroup.
            defaultMode: 288
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 50Gi }
