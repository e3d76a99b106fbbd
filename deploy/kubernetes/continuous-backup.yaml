# Takes a backup every 10 s. To use it, add it to the resources in kustomization.yaml, beside backup.yaml. The
# destination must be S3 or a ReadWriteMany volume, because the jobs of restore.sh use it at the same time.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: norikv-continuous-backup
spec:
  replicas: 1
  # Only one command can lock the destination.
  strategy: { type: Recreate }
  selector:
    matchLabels:
      app.kubernetes.io/name: norikv
      app.kubernetes.io/component: backup
      app.kubernetes.io/instance: continuous
  template:
    metadata:
      labels:
        app.kubernetes.io/name: norikv
        app.kubernetes.io/component: backup
        app.kubernetes.io/instance: continuous
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: backup
          image: norikv
          args: [backup, $(DESTINATION), --follow, --keep-days, $(KEEP_DAYS)]
          envFrom:
            - configMapRef: { name: norikv-backup-key, optional: true }
            - configMapRef: { name: norikv-backup }
            - secretRef: { name: norikv-s3, optional: true }
          env:
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef: { fieldPath: metadata.namespace }
            - name: NORIKV_ENDPOINTS
              value: norikv-client.$(POD_NAMESPACE).svc:7447
            - name: NORIKV_CERTS_DIR
              value: /etc/norikv/client
            - name: NORIKV_TOKEN_FILE
              value: /etc/norikv/client/token
          resources:
            requests: { cpu: 500m, memory: 512Mi }
            limits: { memory: 1Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
            - { name: backup-key, mountPath: /etc/norikv/backup-key, readOnly: true }
            - { name: backups, mountPath: /backups }
            - { name: client, mountPath: /etc/norikv/client, readOnly: true }
      volumes:
        - { name: tmp, emptyDir: {} }
        - name: backup-key
          secret: { secretName: norikv-backup-key, optional: true, defaultMode: 288 }
        - name: backups
          persistentVolumeClaim: { claimName: norikv-backups }
        # The CA's certificate and a token, but none of the nodes' keys.
        - name: client
          projected:
            defaultMode: 288
            sources:
              - secret:
                  name: norikv-tls
                  items: [{ key: ca.crt, path: ca.crt }]
              - secret: { name: norikv-backup }
