"""Libraries reach the next address of a name when a server or its host is dead, as docs/load-balancer.md says."""
import os
import sys

import pytest

from access_paths import Name
from applications import NODE_PATH
from cluster import CALM, Case, run
from deployed_cluster import must_run

PYTHON = """import os, redis
print(redis.Redis("mailraft.test", 6001, password=os.environ["REDIS_PASSWORD"], ssl=True, ssl_check_hostname=True,
                  socket_connect_timeout=2).incr("n"))"""
IOREDIS = """const options = {password: process.env.REDIS_PASSWORD, tls: {}};
const client = new (require("ioredis"))(6001, "mailraft.test", options);
client.incr("n").then(n => { console.log(n); process.exit() })"""
NODE_REDIS = """const options = {url: "rediss://mailraft.test:6001", password: process.env.REDIS_PASSWORD};
require("@redis/client").createClient(options).connect().then(client => client.incr("n"))
    .then(n => { console.log(n); process.exit() })"""


@pytest.mark.nightly
class OneName(Case):
    def test_each_address_may_be_the_dead_one(self):
        access = Name(self, CALM)
        environment = {**os.environ, **access.environment, "NODE_PATH": str(NODE_PATH)}
        replies = []

        def write_with_each_library():
            access.members.wait_for_leader()
            for command in (sys.executable, "-c", PYTHON), ("node", "-e", IOREDIS), ("node", "-e", NODE_REDIS):
                with access.host.inside():
                    replies.append(run(*access.prefix, *command, env=environment))

        for server in access.members.servers:
            server.kill()
            write_with_each_library()
            silence = "from", server.host, "blackhole"
            must_run("ip", "rule", "add", *silence)
            write_with_each_library()
            must_run("ip", "rule", "delete", *silence)
            access.start_again(server)
        self.assertEqual(replies, [(0, f"{count}\n") for count in range(1, 19)])
