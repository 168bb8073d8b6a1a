# Lets a Prometheus on the host scrape the servers of compose.yaml: see docs/containers.md.
x-metrics: &metrics
  secrets: [http-token]
  environment:
    MAILRAFT_HTTP_TOKEN_FILE: /run/secrets/http-token

services:
  mailraft-1:
    <<: *metrics
    ports: ["127.0.0.1:8001:8001"]
  mailraft-2:
    <<: *metrics
    ports: ["127.0.0.1:8002:8001"]
  mailraft-3:
    <<: *metrics
    ports: ["127.0.0.1:8003:8001"]

secrets:
  http-token:
    file: secrets/http-token
