# Hourly backups of the cluster of kubernetes.yaml; keeps the newest 24. See docs/containers.md.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: mailraft-backups
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 50Gi}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: mailraft-backup
spec:
  # mailraft-backup.rules.yml expects this name and an hourly schedule.
  schedule: "0 * * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      activeDeadlineSeconds: 3000
      template:
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 10001
            runAsGroup: 10001
            fsGroup: 10001
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: backup
              # Keep this the same as the servers' image: an older raftctl cannot verify a newer backup.
              image: mailraft
              imagePullPolicy: IfNotPresent
              command: [raftctl]
              # Not the Service "mailraft": all connections to one address must reach the same server.
              args:
                - backup
                - --server=mailraft-0.$(DOMAIN):6001
                - --server=mailraft-1.$(DOMAIN):6001
                - --server=mailraft-2.$(DOMAIN):6001
                - --keep=24
                - /var/lib/mailraft
              env:
                - name: NAMESPACE
                  valueFrom:
                    fieldRef: {fieldPath: metadata.namespace}
                - {name: DOMAIN, value: "mailraft-peers.$(NAMESPACE).svc"}
                - {name: MAILRAFT_PASSWORD_FILE, value: /run/mailraft/password}
              # The previous backup is loaded into memory to verify it.
              resources:
                requests: {cpu: 100m, memory: 2Gi}
                limits: {memory: 2Gi}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: data, mountPath: /var/lib/mailraft}
                - {name: secrets, mountPath: /run/mailraft, readOnly: true}
          volumes:
            - name: data
              persistentVolumeClaim: {claimName: mailraft-backups}
            - name: secrets
              secret:
                secretName: mailraft
                defaultMode: 0440
                items: [{key: password, path: password}]
