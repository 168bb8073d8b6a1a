# This workflow passes actionlint (test/platforms/workflow), but has not yet run on GitHub.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  ci:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: debian:12
      # The tests create namespaces and mount file systems. --init reaps the processes that they orphan.
      options: --privileged --init
    steps:
      # Without git, the checkout would be an archive that lacks the history.
      - run: apt-get update -q && apt-get install -q -y --no-install-recommends git ca-certificates bzip2
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the compatibility tests build earlier releases
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      # Debian 12 has no GCC 16. conda-forge's defaults to its own C library, but the dependencies need the host's.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: |
          micromamba create -q -y -p /opt/gcc -c conda-forge gcc=16
          cat >/usr/local/bin/gcc <<'END'
          #!/bin/sh
          exec /opt/gcc/bin/gcc --sysroot=/ -B/usr/lib/x86_64-linux-gnu -idirafter /usr/include/x86_64-linux-gnu "$@"
          END
          chmod 755 /usr/local/bin/gcc
          ln -s gcc /usr/local/bin/cc
      - run: .ci/run
