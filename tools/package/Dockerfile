# From the top of the source tree: docker build -f tools/package/Dockerfile -t mailraft .
FROM debian:bookworm-slim AS build
RUN apt-get update && apt-get install -y --no-install-recommends \
    build-essential clang-22 pkg-config protobuf-compiler nanopb libnanopb-dev libxxhash-dev \
    liblua5.1-0-dev lua-cjson-dev lua-bitop-dev libmsgpack-dev \
    libjansson-dev libssl-dev libmicrohttpd-dev
WORKDIR /src
COPY . .
# Debian 12 has no GCC 16.
RUN make -j"$(nproc)" CC=clang-22 build/release/raftd build/release/raftctl build/release/raftdump \
    build/release/raftgate check-lua && \
    tools/package/notices >build/third-party-notices

FROM debian:bookworm-slim
RUN apt-get update && apt-get install -y --no-install-recommends \
    ca-certificates curl libjansson4 libmicrohttpd12 libssl3 && \
    rm -rf /var/lib/apt/lists/* && \
    install -d -m 700 -o 10001 -g 10001 /var/lib/mailraft
COPY --from=build /src/build/release/raftd /src/build/release/raftctl /src/build/release/raftdump \
    /src/build/release/raftgate /usr/local/bin/
COPY --from=build /src/LICENSE /src/build/third-party-notices /usr/local/share/doc/mailraft/
ENV MAILRAFT_DATA=/var/lib/mailraft MAILRAFT_CLIENT_BIND=0.0.0.0 MAILRAFT_HTTP_BIND=0.0.0.0:8001
USER 10001:10001
VOLUME /var/lib/mailraft
EXPOSE 6001 7001 8001 26001
HEALTHCHECK --interval=5s --start-period=60s CMD ["curl", "-fsS", "http://127.0.0.1:8001/readyz?voter"]
ENTRYPOINT ["raftd"]
CMD ["--auto-init"]
