"""Runs in a container, until its input ends: appends rising numbers to a list through redis-py, and reads each back.

Arguments: the key, the kind of client, its port, and its hosts. The environment has PASSWORD, and SSL_CERT_FILE for
TLS. Prints one line for each number: the time, the number, and `ok`, `stale` or the error."""
import itertools
import os
import select
import sys
import time

import redis
from redis.cluster import ClusterNode, RedisCluster
from redis.exceptions import RedisClusterException
from redis.sentinel import Sentinel


def connect(kind: str, port: int, hosts: list[str]) -> redis.Redis:
    options = {"password": os.environ["PASSWORD"], "socket_timeout": 10}
    if os.environ.get("SSL_CERT_FILE"):
        options.update(ssl=True, ssl_ca_certs=os.environ["SSL_CERT_FILE"])
    if kind == "sentinel":
        return Sentinel([(host, port) for host in hosts], sentinel_kwargs=options, **options).master_for("prod")
    if kind == "cluster":
        return RedisCluster(startup_nodes=[ClusterNode(host, port) for host in hosts], **options)
    return redis.Redis(hosts[0], port, **options)


def main(key: str, kind: str, port: str, *hosts: str) -> None:
    client = connect(kind, int(port), list(hosts))
    for number in itertools.count():
        if select.select([sys.stdin], [], [], 0.01)[0]:
            return
        try:
            client.rpush(key, number)
            print(time.monotonic(), number, "ok", flush=True)
            if client.lindex(key, -1) != b"%d" % number:
                print(time.monotonic(), number, "stale", flush=True)
        except (redis.RedisError, RedisClusterException) as error:
            print(time.monotonic(), number, repr(error), flush=True)


main(*sys.argv[1:])
