# Restores the share of one pod to a new volume. restore.sh applies it for each pod, in place of norikv-0.
# Keep the claim like the StatefulSet's template.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-norikv-0
  labels:
    app.kubernetes.io/name: norikv
    app.kubernetes.io/component: node
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: { storage: 50Gi }
---
apiVersion: batch/v1
kind: Job
metadata:
  name: restore-norikv-0
  labels:
    app.kubernetes.io/name: norikv
    app.kubernetes.io/component: restore
spec:
  backoffLimit: 0
  template:
    metadata:
      labels:
        app.kubernetes.io/name: norikv
        app.kubernetes.io/component: restore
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
      # A new volume stays where its job runs, so the jobs spread as the nodes do.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: norikv
                  app.kubernetes.io/component: restore
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: norikv
              app.kubernetes.io/component: restore
      containers:
        - name: restore
          # Name the same image as in kustomization.yaml.
          image: norikv:0.4.0
          command: [sh, -ec]
          args:
            - |
              printf '%s\n' "$PLAN" > "$0"
              exec norikv restore "$DESTINATION" --plan "$0" --node-id norikv-0 --data-dir "$1"
            - /tmp/plan.json
            - /data
          envFrom:
            - configMapRef: { name: norikv-data-key, optional: true }
            - configMapRef: { name: norikv-backup-key, optional: true }
            - configMapRef: { name: norikv-backup }
            - configMapRef: { name: norikv-restore }
            - secretRef: { name: norikv-s3, optional: true }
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
            - { name: backup-key, mountPath: /etc/norikv/backup-key, readOnly: true }
            - { name: data, mountPath: /data }
            - { name: backups, mountPath: /backups }
      volumes:
        - { name: tmp, emptyDir: {} }
        - name: data-key
          secret: { secretName: norikv-data-key, optional: true, defaultMode: 288 }
        - name: backup-key
          secret: { secretName: norikv-backup-key, optional: true, defaultMode: 288 }
        - name: data
          persistentVolumeClaim: { claimName: data-norikv-0 }
        - name: backups
          persistentVolumeClaim: { claimName: norikv-backups }
