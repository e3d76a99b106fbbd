apiVersion: v1
kind: ConfigMap
metadata:
  name: norikv-backup
data:
  # A directory on the volume below, or s3://BUCKET/PREFIX with the AWS_* variables in the Secret norikv-s3.
  # `init.sh backups` creates it.
  DESTINATION: /backups/norikv
  KEEP_DAYS: "14"
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: norikv-backups
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: { storage: 100Gi }
---
# Takes a backup, and if that succeeds, prunes the old ones.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: norikv-backup
spec:
  schedule: "30 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # Kubernetes doubles the pause after each failure, up to six minutes. So this outlasts an outage of an hour.
      backoffLimit: 15
      # A job that cannot start must not block the next one.
      activeDeadlineSeconds: 72000
      template:
        metadata:
          labels:
            app.kubernetes.io/name: norikv
            app.kubernetes.io/component: backup
        spec:
          restartPolicy: Never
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
              args: [backup, $(DESTINATION), --keep-days, $(KEEP_DAYS)]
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
