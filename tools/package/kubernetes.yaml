# Three servers. Create the Secret and the ConfigMap "mailraft" first: see docs/containers.md.
apiVersion: v1
kind: Service
metadata:
  name: mailraft-peers
spec:
  clusterIP: None
  # A server becomes ready only after it has reached its peers.
  publishNotReadyAddresses: true
  selector: {app: mailraft}
  ports:
    - {name: peer, port: 7001}
    - {name: client, port: 6001}
    - {name: http, port: 8001}
---
apiVersion: v1
kind: Service
metadata:
  name: mailraft
spec:
  selector: {app: mailraft}
  ports:
    - {name: client, port: 6379, targetPort: client}
    - {name: sentinel, port: 26379, targetPort: sentinel}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: mailraft
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: mailraft}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: mailraft
spec:
  serviceName: mailraft-peers
  replicas: 3
  # The first start needs all servers, and every later one a majority.
  podManagementPolicy: Parallel
  # A rolling update would stop healthy pods while another has no vote. Run kubernetes-roll after a change.
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  selector:
    matchLabels: {app: mailraft}
  template:
    metadata:
      labels: {app: mailraft}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: mailraft}
      containers:
        - name: raftd
          image: mailraft
          imagePullPolicy: IfNotPresent
          args: [--auto-init]
          # The Sentinel port, and MAILRAFT_REDIS_MODE=cluster if you have cluster clients.
          envFrom:
            - configMapRef: {name: mailraft, optional: true}
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - {name: DOMAIN, value: "mailraft-peers.$(NAMESPACE).svc"}
            # Each server finds its ID by its host name.
            - name: MAILRAFT_SERVERS
              value: |
                1 mailraft-0.$(DOMAIN):7001 client=mailraft-0.$(DOMAIN):6001
                2 mailraft-1.$(DOMAIN):7001 client=mailraft-1.$(DOMAIN):6001
                3 mailraft-2.$(DOMAIN):7001 client=mailraft-2.$(DOMAIN):6001
            # Older Secrets have no such key: their cluster keeps the default name.
            - name: MAILRAFT_CLUSTER_ID
              valueFrom:
                secretKeyRef: {name: mailraft, key: cluster-id, optional: true}
            - {name: MAILRAFT_SENTINEL_NAME, value: mailraft}
            # Both IPv6 and IPv4.
            - {name: MAILRAFT_PEER_BIND, value: "::"}
            - {name: MAILRAFT_CLIENT_BIND, value: "::"}
            - {name: MAILRAFT_HTTP_BIND, value: "[::]:8001"}
            # /metrics needs a token. The Secret names its file, so that an older Secret without one still works.
            - name: MAILRAFT_HTTP_TOKEN_FILE
              valueFrom:
                secretKeyRef: {name: mailraft, key: http-token-file, optional: true}
            - {name: MAILRAFT_CLUSTER_SECRET_FILE, value: /run/mailraft/cluster-secret}
            - {name: MAILRAFT_REQUIREPASS_FILE, value: /run/mailraft/password}
          ports:
            - {name: client, containerPort: 6001}
            - {name: sentinel, containerPort: 26001}
            - {name: peer, containerPort: 7001}
            - {name: http, containerPort: 8001}
          # The pod must have left the Service on every node before its listeners close.
          lifecycle:
            preStop:
              exec: {command: [sleep, "5"]}
          livenessProbe:
            httpGet: {path: /livez, port: http}
            timeoutSeconds: 5
          # A server without a vote is not ready, so the disruption budget keeps the others running.
          readinessProbe:
            httpGet: {path: "/readyz?voter", port: http}
            periodSeconds: 2
            timeoutSeconds: 2
          resources:
            requests: {cpu: 500m, memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/mailraft}
            - {name: secrets, mountPath: /run/mailraft, readOnly: true}
      volumes:
        - name: secrets
          secret: {secretName: mailraft, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
