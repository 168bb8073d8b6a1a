# Three servers on one host. Create the two secrets and .env first: see docs/containers.md.
name: mailraft

x-server: &server
  image: mailraft
  pull_policy: never
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  stop_grace_period: 30s
  secrets: [cluster-secret, password]
  environment:
    # Each server finds its ID by its host name.
    MAILRAFT_SERVERS: |
      1 mailraft-1:7001 client=mailraft-1:6001
      2 mailraft-2:7001 client=mailraft-2:6001
      3 mailraft-3:7001 client=mailraft-3:6001
    MAILRAFT_PEER_BIND: 0.0.0.0
    MAILRAFT_CLUSTER_SECRET_FILE: /run/secrets/cluster-secret
    MAILRAFT_REQUIREPASS_FILE: /run/secrets/password
    # From .env. Sentinel clients need the port, and cluster clients the mode "cluster".
    MAILRAFT_REDIS_MODE: ${MAILRAFT_REDIS_MODE:-}
    MAILRAFT_REDIS_VERSION: ${MAILRAFT_REDIS_VERSION:-}
    MAILRAFT_SENTINEL_PORT: ${MAILRAFT_SENTINEL_PORT:-}

services:
  mailraft-1:
    <<: *server
    hostname: mailraft-1
    ports: ["127.0.0.1:6001:6001", "127.0.0.1:26001:26001"]
    volumes: ["data-1:/var/lib/mailraft"]
  mailraft-2:
    <<: *server
    hostname: mailraft-2
    ports: ["127.0.0.1:6002:6001", "127.0.0.1:26002:26001"]
    volumes: ["data-2:/var/lib/mailraft"]
  mailraft-3:
    <<: *server
    hostname: mailraft-3
    ports: ["127.0.0.1:6003:6001", "127.0.0.1:26003:26001"]
    volumes: ["data-3:/var/lib/mailraft"]

volumes:
  data-1:
  data-2:
  data-3:

secrets:
  cluster-secret:
    file: secrets/cluster-secret
  password:
    file: secrets/password
