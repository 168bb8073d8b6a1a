"""Runs on the workstation of operated_hosts: adds rising numbers to a set, and prints each acknowledged one."""
import itertools
import sys
import time

import redis

client = redis.Redis(sys.argv[1], 6379, username="app", password="secret", ssl=True, ssl_ca_certs="/root/client-ca.crt",
                     socket_timeout=5)
for number in itertools.count():
    try:
        client.sadd("app:numbers", number)
        print(number, flush=True)
        time.sleep(0.02)
    except (redis.RedisError, OSError):
        client.connection_pool.disconnect()
        time.sleep(0.2)
