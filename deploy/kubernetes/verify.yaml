# Reads all of one backup and prints the plan for its restore, before restore.sh deletes any volume.
apiVersion: batch/v1
kind: Job
metadata:
  name: norikv-verify
spec:
  backoffLimit: 0
  template:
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
        - name: verify
          # Name the same image as in kustomization.yaml.
          image: norikv:0.4.0
          command: [sh, -ec]
          args:
            - |
              ulimit -c 0
              if [ "$BACKUP" = latest ]; then
                norikv backup list "$DESTINATION" --output json > "$0"
                BACKUP=$(node --print 'require(process.argv[1]).backups.at(-1)?.id ?? "b1"' "$0")
              fi
              norikv verify "$DESTINATION" --at "$BACKUP"
              exec norikv restore "$DESTINATION" --at "$BACKUP" --replace --members "$MEMBERS" --output json
            - /tmp/backups.json
          envFrom:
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
            - { name: backup-key, mountPath: /etc/norikv/backup-key, readOnly: true }
            - { name: backups, mountPath: /backups }
      volumes:
        - { name: tmp, emptyDir: {} }
        - name: backup-key
          secret: { secretName: norikv-backup-key, optional: true, defaultMode: 288 }
        - name: backups
          persistentVolumeClaim: { claimName: norikv-backups }
