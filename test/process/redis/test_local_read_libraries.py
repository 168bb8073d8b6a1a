"""The snippets for local reads in docs/clients.md work behind a load balancer, also after a reconnect."""
import os
import signal
from pathlib import Path

import pytest

from balancer import SETTINGS, Balancer
from cluster import CALM, TOP, Case, run, wait_until
from doc_shell import blocks
from line_program import Program
from local_reads import LOCAL, local_reads

pytestmark = pytest.mark.nightly

# Each program prints the value of the key that an input line names.
PYTHON = """import sys, redis
%s
for line in sys.stdin:
    try:
        print(client.get(line.strip()).decode(), flush=True)
    except redis.RedisError as error:
        print(repr(error), flush=True)
"""
JAVASCRIPT = """const Redis = require("ioredis");
%s
require("readline").createInterface({ input: process.stdin })
  .on("line", (key) => client.get(key).catch(String).then(console.log));
"""
GO = """package main
import ("bufio"; "fmt"; "os"; "gopkg.in/redis.v5")
func main() {
%s
    for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
        fmt.Println(client.Get(lines.Text()).Val())
    }
}
"""


class Snippets(Case):
    def setUp(self):
        super().setUp()
        self.members = self.cluster(settings=CALM + LOCAL + SETTINGS)
        self.balancer = Balancer(self, self.members)
        wait_until("the balancer uses all servers", self.balancer.uses_all_servers)

    def source(self, language, template):
        return template % blocks(Path(TOP, "docs/clients.md"), language).replace("6001", str(self.balancer.port))

    def check(self, *command):
        self.members[1].client().set("key", "value")
        client = Program(self, *command, installed=os.path.join(TOP, "build", "node"))

        def local_server():
            return client("key") == "value" and next(filter(local_reads, self.members.running()), None)
        wait_until("a read is local", local_server).end(signal.SIGTERM)
        wait_until("a read is local at another server", local_server)

    def test_redis_py(self):
        self.check(Path(TOP, "build/redis-py/bin/python"), "-Ic", self.source("python", PYTHON))

    def test_ioredis(self):
        self.check("node", "-e", self.source("javascript", JAVASCRIPT))

    def test_go_redis(self):
        Path(self.directory, "reader.go").write_text(self.source("go", GO))
        environment = dict(os.environ, GO111MODULE="off", GOPATH="/usr/share/gocode", GOCACHE=f"{self.directory}/cache")
        code, text = run("go", "build", "reader.go", cwd=self.directory, env=environment)
        self.assertEqual(code, 0, text)
        self.check(Path(self.directory, "reader"))
