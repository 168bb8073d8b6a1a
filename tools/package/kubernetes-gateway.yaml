# An application with the gateway as its sidecar, for the cluster of kubernetes.yaml. See docs/containers.md.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: mailraft-example
spec:
  selector:
    matchLabels: {app: mailraft-example}
  template:
    metadata:
      labels: {app: mailraft-example}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
      # Copy this container into your own pods. As a sidecar, it starts before the application and stops after it.
      initContainers:
        - name: raftgate
          restartPolicy: Always
          image: mailraft
          imagePullPolicy: IfNotPresent
          command: [raftgate]
          # Not the Service "mailraft": the gateway needs each server's own address, and this name has them all.
          # If the servers use TLS, mount their CA's certificate, and add --cacert=FILE and --tls-name=NAME.
          args: ["--http=[::]:8379", --memory=256MiB, mailraft-peers]
          ports:
            - {name: gateway-http, containerPort: 8379}
          # There is no readiness probe, which would take all pods out of service while the cluster has no leader.
          startupProbe:
            httpGet: {path: /livez, port: gateway-http}
            periodSeconds: 1
            failureThreshold: 60
          livenessProbe:
            httpGet: {path: /livez, port: gateway-http}
            timeoutSeconds: 5
          resources:
            requests: {cpu: 100m, memory: 64Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
      # Replace this with your application. It connects to localhost:6379, and logs in as it would at a server.
      containers:
        - name: app
          image: redis:8
          command: [redis-cli, -r, "-1", -i, "1", incr, visits]
          env:
            - name: REDISCLI_AUTH
              valueFrom:
                secretKeyRef: {name: mailraft, key: password}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
