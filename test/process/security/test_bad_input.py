"""Bytes that no client and no peer would send: said once in a clear line, then counted; the connection is
refused, and nobody else feels it. And what a server leaves behind that fails."""
import glob
import os
import re
import resource
import signal
import struct

import pytest

from cluster import CALM, Case, limited, wait_until
from garbage import ROUNDS, samples, throw

pytestmark = pytest.mark.extended

SECRET = "a-value-that-nobody-else-may-read"


class BadInput(Case):
    def unharmed(self, cluster, attack):
        """The same servers run, the same leader leads, and honest clients are served, before and after."""
        leader = cluster.wait_for_leader()
        before = {s.number: (s.process.pid, s.info()["raft_elections_begun"]) for s in cluster.servers}
        with leader.client() as client:
            client.set("key", SECRET)
            attack(leader)
            self.assertEqual(client.get("key"), SECRET)
            self.assertEqual(client.incr("n"), 1)
        for server in cluster.servers:
            self.assertIsNone(server.process.poll(), server.log())
            self.assertEqual((server.process.pid, server.info()["raft_elections_begun"]),
                             before[server.number])
        cluster.wait_until_equal()

    def lines(self, server, pattern):
        return re.findall(r".*%s.*" % pattern, server.log())

    def test_at_the_port_for_clients(self):
        cluster = self.cluster(settings=CALM).start()

        def attack(leader):
            for data in samples("resp"):
                if b"FLUSH" not in data.upper():
                    throw(leader.port, data)
            for _ in range(ROUNDS):
                throw(leader.port, b"*-7\r\n*x\r\n")
            throw(leader.port, b"*1\r\n$99999999999\r\n")
            throw(leader.port, b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03")  # TLS
        self.unharmed(cluster, attack)
        self.said_and_counted(cluster, "after a protocol error")

    def test_at_the_port_for_peers(self):
        cluster = self.cluster(settings=CALM).start()

        def attack(leader):
            for data in samples("hello", "frame", "message"):
                throw(leader.peer_port, data)
            for size in (0, 3, 20, 2**31, 2**32 - 1):
                throw(leader.peer_port, struct.pack("<IBBHI", size, 1, 1, 0, 0) + b"x" * 100)
            for number in range(ROUNDS):
                throw(leader.peer_port, b"GET /%d HTTP/1.1\r\nHost: a\r\n\r\n" % number)
        self.unharmed(cluster, attack)
        log = cluster.leader().log()
        said = re.findall(r".*level=warn.*room=peers.*", log)
        self.assertTrue(any("frame" in line for line in said), log)
        self.assertLess(len(said), ROUNDS)

    def said_and_counted(self, cluster, words):
        """Ten lines in ten seconds, whatever comes; the next one says how many were left out."""
        leader = cluster.leader()
        said = self.lines(leader, words)
        self.assertGreaterEqual(len(said), 1)
        self.assertRegex(said[0], r"client \d+ at 127\.0\.0\.1:\d+ ")
        self.assertLess(len(said), ROUNDS)
        with leader.client() as client:
            self.assertGreaterEqual(client.info("stats")["protocol_errors"], ROUNDS)
        wait_until("the interval is over", lambda: throw(leader.port, b"*x\r\n") or
                   any("left_out=" in line for line in self.lines(leader, words)))


class Failing(Case):
    def core_of(self, *options):
        """What a server leaves in its core file, and in its log."""
        with open("/proc/sys/kernel/core_pattern") as file:
            if file.read().strip() != "core":
                self.skipTest("core files go elsewhere on this machine")
        cluster = self.cluster(1, CALM, name="cluster" + "-".join(options))
        cluster.init()
        server = cluster[1]
        limit = limited({resource.RLIMIT_CORE: 2**32})
        server.start(*options, prepare=lambda: (os.chdir(self.directory), limit()))
        cluster.wait_for_leader()
        with server.client() as client:
            client.set("key", SECRET)
        self.assertEqual(server.end(signal.SIGSEGV), -signal.SIGSEGV)
        self.assertRegex(server.log(), r"raftd: terminated by SIGSEGV, backtrace:\n(.*lib[at]san.*\n)?.*raftd\(\+0x")
        paths = glob.glob(os.path.join(self.directory, "core*"))
        if not paths:
            self.skipTest("this machine writes no core files")
        with open(paths[0], "rb") as file:
            core = file.read()
        os.remove(paths[0])
        return core

    def test_core_file_without_values(self):
        core = self.core_of()
        self.assertEqual(core[:4], b"\x7fELF")
        self.assertNotIn(SECRET.encode(), core)
        self.assertIn(SECRET.encode(), self.core_of("--full-core"))
