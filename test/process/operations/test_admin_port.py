"""raftctl operates a cluster of programs that embed the library with their own state machine."""
import os
import shutil
import subprocess
import unittest
from pathlib import Path

import pytest
import redis

from cluster import BUILD, RAFTCTL, SLOW, TOP, Case, die_with_parent, run, wait_until

pytestmark = pytest.mark.extended


@unittest.skipIf(SLOW > 1, "programs do not bring a sanitizer")
class AdminPort(Case):
    def start(self, count, settings):
        code, text = run("cc", f"-I{TOP}/server/include", f"{TOP}/tools/examples/library/locks.c", "-o", "locks",
                         f"{BUILD}/libmailraft.so.0", f"-Wl,-rpath,{BUILD}", cwd=self.directory)
        self.assertEqual(code, 0, text)
        self.servers = self.cluster(count, settings)
        for server in self.servers.servers:
            self.launch(server)
        wait_until("a lock is granted", lambda: not self.ask(self.servers[1], "lock a me 600").startswith("no-leader"))

    def launch(self, server):
        server.process = subprocess.Popen(["./locks", str(server.number), self.servers.config], cwd=self.directory,
                                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                                          preexec_fn=die_with_parent)

    def ask(self, server, line):
        print(line, file=server.process.stdin, flush=True)
        return server.process.stdout.readline()

    def raftctl(self, words, succeeds=True):
        code, text = run(RAFTCTL, "-c", self.servers.config, *words.split(), cwd=self.directory)
        self.assertEqual(code == 0, succeeds, text)
        return text

    def test_is_closed_by_default(self):
        self.start(1, "")
        self.assertRaises(ConnectionRefusedError, self.servers[1].raw)

    def test_needs_the_password_and_never_reaches_the_state_machine(self):
        self.start(1, "admin-port yes\nrequirepass admin-password\n")
        server = self.servers[1]
        self.assertRaises(redis.AuthenticationError, server.client().execute_command, "RAFT.SNAPSHOT")
        self.servers.password = "admin-password"
        digest = server.info()["raft_machine_digest"]
        for command in ("SET a b", "GET a", "MULTI", "ACL SETUSER x", "CONFIG SET maxmemory 1gb", "MEMORY USAGE a",
                        "RAFT.WATCH a", "PUBLISH a b", "SENTINEL MASTERS"):
            with self.assertRaisesRegex(redis.ResponseError, "^NOSTORE", msg=command):
                server.client().execute_command(*command.split())
        self.assertTrue(server.client().config_set("notify-keyspace-events", "KEA"))
        self.assertEqual(server.client().info("everything")["raft_machine_digest"], digest)
        with self.assertRaisesRegex(redis.ResponseError, "is not HOST:PORT"):
            server.client().execute_command("RAFT.MEMBER", "ADD", "127.0.0.1:")
        self.assertIn("leader", self.raftctl("status"))

    def test_backup_and_verify(self):
        self.start(1, "admin-port yes\n")
        self.raftctl("backup locks.snap")
        self.assertIn("custom state machine", self.raftctl("backup --verify locks.snap"))
        path = Path(self.directory, "locks.snap")
        data = bytearray(path.read_bytes())
        data[-40] ^= 1
        path.write_bytes(data)
        self.raftctl("backup --verify locks.snap", succeeds=False)

    def test_transfer_and_readmit(self):
        self.start(3, "admin-port yes\nelection-timeout 500ms..1s\n")
        wait_until("all vote", lambda: all(server.info().get("raft_voting") for server in self.servers.servers))
        self.raftctl("health")
        self.assertIn("command 14 bytes", self.raftctl("log"))
        self.raftctl("transfer 2")
        wiped = self.servers[1]
        wiped.kill()
        shutil.rmtree(os.path.join(self.directory, "locks.data", "1"))
        self.launch(wiped)
        self.servers.wait_until_equal()
        self.raftctl("member readmit 1")
        wait_until("it votes", lambda: wiped.info().get("raft_voting"))
        self.assertRegex(self.ask(wiped, "lock a you 600"), r"\bme\b")
