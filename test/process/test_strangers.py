"""Another cluster of the same name changes nothing: standalone servers, empty servers and copies."""
import os
import subprocess
import unittest

from cluster import PATIENCE, RAFTD, Case, die_with_parent, run, wait_until
from conftest import can_unshare

SMALL = ("--segment-bytes=2MiB", "--client-input-bytes=1MiB", "--max-value-bytes=512KiB")
FIRST = "--server=1 127.0.0.1:7001 client=127.0.0.1:6001"
SECOND = "--server=2 127.0.0.1:7002 client=127.0.0.1:6002"


@unittest.skipUnless(can_unshare(), "a private loopback for the default ports needs root")
class SingleServer(Case):
    def setUp(self):
        super().setUp()
        network = self.spawn("unshare", "-n", "sh", "-c", "ip link set lo up && echo up && exec sleep infinity")
        self.assertEqual(network.stdout.readline(), "up\n")
        self.inside = ["nsenter", "-n", "-t", str(network.pid)]
        self.stranger = (RAFTD, *SMALL, FIRST, SECOND, "--id=2", "--data=stranger")
        self.assertEqual(self.call(*self.stranger, "--bootstrap")[0], 0)
        first = self.start(FIRST, SECOND, "--id=1", "--data=former", "--auto-init")
        second = self.spawn(*self.inside, *self.stranger)
        wait_until("the other cluster has recorded server 1", lambda: self.call(
            "redis-cli", "-p", "6002", "info", "raft")[1].count("directory=") == 2 and self.ask("set", "a", "1") == "OK")
        self.end(first, second)

    def spawn(self, *words):
        process = subprocess.Popen(words, stdout=subprocess.PIPE, text=True, cwd=self.directory,
                                   preexec_fn=die_with_parent)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def end(self, *processes):
        for process in processes:
            process.kill()
            process.wait()

    def call(self, *words):
        return run(*self.inside, *words, cwd=self.directory)

    def start(self, *words):
        return self.spawn(*self.inside, RAFTD, *SMALL, *words)

    def ask(self, *words):
        return self.call("redis-cli", "-p", "6001", *words)[1].strip()

    def start_with_data(self, *words):
        server = self.start(*words)
        wait_until("it stores a key", lambda: self.ask("set", "key", "precious") == "OK")
        return server

    def assert_serves_beside_the_stranger(self, *words):
        log = os.path.join(self.directory, "single.log")
        self.start("--log-file", log, *words)
        wait_until("it has its data", lambda: self.ask("get", "key") == "precious")
        self.spawn(*self.inside, *self.stranger)
        wait_until("it refuses the stranger", lambda: "two clusters share this name" in run("cat", log)[1])
        self.assertEqual(self.ask("append", "key", "!"), "9")

    def stop_by_the_stranger(self):
        """Leaves the directory as the last release left that of a standalone server."""
        server = self.start_with_data(FIRST, "--auto-init")
        stranger = self.spawn(*self.inside, *self.stranger)
        self.assertEqual(server.wait(PATIENCE), 78)
        self.end(stranger)
        code, text = self.call(RAFTD, *SMALL, FIRST)
        self.assertEqual((code, "is intact" in text), (78, True), text)

    def test_a_standalone_server_keeps_serving(self):
        self.end(self.start_with_data())
        self.assert_serves_beside_the_stranger()

    def test_a_stopped_server_resumes_without_server_lines(self):
        self.stop_by_the_stranger()
        self.assert_serves_beside_the_stranger()

    def test_a_stopped_server_resumes_as_a_new_cluster(self):
        self.stop_by_the_stranger()
        code, text = self.call(RAFTD, *SMALL, FIRST, "--data=new", "--force-new-cluster=data/1", "--yes")
        self.assertEqual(code, 0, text)
        self.assert_serves_beside_the_stranger(FIRST, "--data=new")
