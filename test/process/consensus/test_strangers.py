"""Another cluster of the same name changes nothing: standalone servers, empty servers and copies."""
import os
import re
import shutil
import subprocess
import unittest

import pytest

from cluster import PATIENCE, RAFTCTL, RAFTD, Case, die_with_parent, run, wait_until
from conftest import can_unshare
from flipping_proxy import FlippingProxy
from wire import Wire

pytestmark = pytest.mark.extended

SMALL = ("--segment-bytes=2MiB", "--client-input-bytes=1MiB", "--max-value-bytes=512KiB")
FIRST = "--server=1 127.0.0.1:7001 client=127.0.0.1:6001"
SECOND = "--server=2 127.0.0.1:7002 client=127.0.0.1:6002"
RECORDED = "dialling logged addresses again"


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
        wait_until("server 1 has joined", lambda: self.ask("set", "a", "1") == "OK")
        wait_until("its directory is logged", lambda: re.search(
            "raft_member_1:.*directory=0*[1-9a-f]", self.call("redis-cli", "-p", "6002", "info", "raft")[1]))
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


def edit(path, old, new):
    with open(path, encoding="utf-8") as file:
        text = file.read()
    assert old in text, text
    with open(path, "w", encoding="utf-8") as file:
        file.write(text.replace(old, new))


def read_key(server):
    wait_until("server %d has a leader" % server.number, lambda: server.info().get("raft_leader_id"))
    with server.client() as client:
        return client.get("owner")


class SameName(Case):
    def setUp(self):
        super().setUp()
        self.production = self.cluster(name="production").start()
        with self.production[1].client() as client:
            client.set("owner", "production")
        self.production.wait_until_equal()
        self.other = self.cluster(name="other")

    def misdirect(self, number, host):
        """The other cluster's line for this server leads to production's address."""
        port = self.production[number].peer_port
        edit(self.other.config, "127.0.0.1:%d " % self.other[number].peer_port, "%s:%d " % (host, port))

    def assert_does_not_join(self, server):
        server.start("--auto-init", *SMALL)
        wait_until("it refuses", lambda: "not joining cluster" in server.log())
        self.assertEqual(wait_until("it answers", server.info)["raft_blank"], 1)

    def test_an_empty_server_does_not_join_a_cluster_that_dials_it(self):
        self.production[1].kill()
        self.misdirect(1, "localhost")
        self.assert_does_not_join(self.other[1])
        for server in self.other.servers[1:]:
            server.start("--auto-init")
        self.assertIsNone(read_key(self.other[1]))

    def test_an_empty_server_does_not_join_where_a_name_leads_it(self):
        self.misdirect(2, "localhost")
        self.assert_does_not_join(self.other[1])

    def test_an_empty_server_joins_at_a_new_address(self):
        self.production[1].kill()
        shutil.rmtree(self.production[1].data)
        self.production.move_server(self.production[1])
        self.production[1].start("--auto-init")
        self.assertEqual(read_key(self.production[1]), "production")

    def test_an_empty_server_joins_through_proxies(self):
        self.production[1].kill()
        for server in self.production.servers[1:]:
            self.addCleanup(FlippingProxy(self.other[server.number].peer_port, server.peer_port).close)
        self.other[1].start("--auto-init")
        self.assertEqual(read_key(self.other[1]), "production")

    def start_drill(self, *numbers):
        """Returns once their new addresses are logged. Production is stopped, so a call to it fails visibly."""
        self.production.end_all()
        for number in numbers:
            shutil.copytree(self.production[number].data, self.other[number].data)
        for number in numbers:
            self.other[number].start()
        for number in numbers:
            self.wait_until_recorded(self.other[number], self.other)

    def wait_until_recorded(self, moved, cluster):
        wait_until("the new address is logged", lambda: all(
            server.info().get("raft_member_%d" % moved.number, {}).get("peer") == "127.0.0.1:%d" % moved.peer_port
            for server in cluster.running()))

    def assert_never_dials_production(self, text):
        for original in self.production.servers:
            self.assertNotIn("at 127.0.0.1:%d, retrying" % original.peer_port, text)

    def test_copies_leave_an_absent_members_address_alone(self):
        self.start_drill(1, 2)
        for server in self.other.running():
            server.kill()
            os.remove(server.log_path)
            server.start()
        leader = self.other.wait_for_leader()
        code, text = run(RAFTCTL, "-s", "127.0.0.1:%d" % leader.port, "member", "remove", "3")
        self.assertEqual(code, 0, text)
        for server in self.other.running():
            wait_until("its log matches its lines", lambda: RECORDED in server.log())
        with leader.client() as client:
            client.set("owner", "drill")
        for server in self.other.running():
            self.assert_never_dials_production(server.log())

    def test_copies_send_no_client_or_tool_to_production(self):
        with open(self.other.config, "a") as config:
            config.write("redis-mode cluster\n")
        self.start_drill(1, 2)
        for server in self.production.servers:
            server.start()
        self.production.wait_for_leader()
        with self.other[1].client() as client:
            ports = {int(node.split(":")[1]) for node in client.execute_command("CLUSTER NODES")}
        self.assertEqual(ports, {server.port for server in self.other.servers})
        address = "127.0.0.1:%d" % self.other[1].port
        self.assertNotIn("127.0.0.1:%d " % self.production[3].port, run(RAFTCTL, "-s", address, "status")[1])
        edit(self.other.config, self.other[3].config_line(), "")
        self.other[1].kill()
        self.other[1].start()
        self.other.wait_for_leader()
        self.assertNotIn("127.0.0.1:%d " % self.production[3].port, run(RAFTCTL, "-s", address, "status")[1])
        self.assertEqual(run(RAFTCTL, "-s", address, "transfer", "1")[0], 0)
        wire = Wire(self, self.other[1])
        for command in "CLUSTER NODES", "CLUSTER SLOTS", "CLUSTER SHARDS", "ROLE", "INFO replication":
            self.assertNotRegex(str(wire(command)), r"\b%d\b" % self.production[3].port, command)
            self.assertIn(str(self.other[2].port), str(wire(command)), command)
        code, text = run(RAFTCTL, "-s", address, "member", "remove", "3")
        self.assertEqual(code, 0, text)
        self.assertEqual([server.info()["raft_members"] for server in self.production.servers], [3, 3, 3])

    def test_a_move_of_all_addresses_forgets_the_old_ones(self):
        self.start_drill(1, 2, 3)
        wait_until("its log matches its lines", lambda: RECORDED in self.other[1].log())
        self.other[3].kill()
        wait_until("it dials again", lambda: "no connection to server 3" in self.other[1].log().split(RECORDED)[-1])
        self.other[3].start()
        self.assertEqual(read_key(self.other[3]), "production")
        self.assert_never_dials_production(self.other[1].log().split(RECORDED)[-1])

    def test_a_lone_copy_stays_away_from_production(self):
        self.production[3].kill()
        copy = self.other[3]
        shutil.copytree(self.production[3].data, copy.data)
        for absent in [], self.other.servers[:2]:
            for server in absent:
                edit(self.other.config, server.config_line(), "")
            copy.start()
            wait_until("it warns", lambda: "event=lines_unmatched" in copy.log())
            wait_until("it answers", copy.info)
            self.assertEqual(run(RAFTCTL, "-s", "127.0.0.1:%d" % copy.port, "status", "--wait=4s")[0], 69)
            self.assertNotIn("connected to server", copy.log())
            copy.kill()
            os.remove(copy.log_path)
        self.production[3].start()
        wait_until("the original votes", lambda: run(
            RAFTCTL, "-c", self.production.config, "health", "--voter", "3")[0] == 0)

    def test_all_lines_change_one_server_at_a_time(self):
        code, text = run(RAFTCTL, "-c", self.production.config, "member", "move", "1",
                         "127.0.0.1:%d" % self.other[1].peer_port)
        self.assertEqual(code, 0, text)
        for old, new in zip(self.production.servers, self.other.servers):
            old.kill()
            shutil.move(old.data, new.data)
            new.start()
            self.wait_until_recorded(new, self.production)
            self.assertEqual(read_key(new), "production")

    def test_a_first_server_that_moved_unannounced_returns_after_member_move(self):
        self.production[1].kill()
        shutil.move(self.production[1].data, self.other[1].data)
        self.other[1].start()
        address = "127.0.0.1:%d" % self.other[1].peer_port
        wait_until("it names the command", lambda: "raftctl member move 1 " + address in self.other[1].log())
        self.production.wait_for_leader()
        code, text = run(RAFTCTL, "-c", self.production.config, "member", "move", "1", address)
        self.assertEqual(code, 0, text)
        self.assertEqual(read_key(self.other[1]), "production")
