# Adds an application and its gateway to the servers of compose.yaml: see docs/containers.md.
services:
  gateway:
    image: mailraft
    pull_policy: never
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    stop_grace_period: 15s
    entrypoint: [raftgate]
    # If the servers use TLS, mount their CA's certificate, and add --cacert=FILE.
    command: ["--listen=0.0.0.0:6379", "--http=8379", mailraft-1, mailraft-2, mailraft-3]
    healthcheck:
      test: [CMD, curl, -fsS, "http://127.0.0.1:8379/readyz"]

  # Replace this with your application. It connects to gateway:6379, and logs in as it would at a server.
  app:
    image: redis:8
    init: true
    restart: unless-stopped
    secrets: [password]
    entrypoint: [sh, -c]
    command: ["REDISCLI_AUTH=$$(cat /run/secrets/password) exec redis-cli -h gateway -r -1 -i 1 incr visits"]
    depends_on:
      gateway: {condition: service_healthy}
