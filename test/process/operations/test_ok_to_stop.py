"""The gates of a rolling operation: /readyz?voter, raftctl health --voter and raftctl ok-to-stop."""
import http.client
import shutil
import unittest
from types import SimpleNamespace
from unittest import mock

import pytest

from cluster import CALM, PATIENCE, RAFTCTL, Case, free_ports, run, wait_until
from mailraft.harness.patience import Stuck
from mailraft.stress.rolling import Rolling

pytestmark = pytest.mark.extended


class Gates(Case):
    def setUp(self):
        super().setUp()
        self.three = self.cluster(settings=CALM).start()
        self.leader = self.three.wait_for_leader()
        self.one, self.other = self.three.followers()
        self.wait_for_tolerance(1)

    def raftctl(self, *words):
        return run(RAFTCTL, "-c", self.three.config, *map(str, words))

    def expect(self, code, *words):
        result = self.raftctl(*words)
        self.assertEqual(result[0], code, result[1])

    def wait_for_tolerance(self, count):
        wait_until("raftctl shows it", lambda: "failures tolerated: %d" % count in self.raftctl("status")[1])
        wait_until("INFO shows it", lambda: self.leader.info()["raft_failures_tolerated"] == count)

    def test_wiped_server_blocks_the_next_step_until_it_is_readmitted(self):
        port, = free_ports(1)

        def get(path):
            connection = http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE)
            try:
                connection.request("GET", path)
                return connection.getresponse().status
            except OSError:
                return None
            finally:
                connection.close()
        with open(self.three.config, "a") as config:
            config.write("http-base 127.0.0.1:%d\n" % (port - self.one.number))
        self.one.kill()
        shutil.rmtree(self.one.data)
        self.one.init()
        self.one.start()
        wait_until("it serves clients", lambda: self.assertNotEqual(get("/readyz?voter"), 200) or get("/readyz") == 200)
        self.three.wait_until_equal()
        self.assertEqual(get("/readyz?voter"), 503)
        self.expect(0, "health", self.one.number)
        self.expect(69, "health", "--voter", self.one.number)
        self.expect(69, "ok-to-stop", self.other.number)
        self.expect(0, "ok-to-stop", self.one.number)
        self.wait_for_tolerance(0)
        self.expect(0, "member", "readmit", self.one.number)
        self.expect(0, "ok-to-stop", "--wait=50s", self.other.number)
        self.expect(0, "health", "--voter")
        self.assertEqual(get("/readyz?voter"), 200)

    def test_stopped_servers_and_learners_do_not_count(self):
        self.expect(0, "ok-to-stop", 1, 1)
        self.expect(69, "ok-to-stop", 1, 2)
        self.expect(64, "ok-to-stop", 9)
        self.expect(64, "ok-to-stop")
        self.one.kill()
        self.expect(69, "ok-to-stop", self.leader.number)
        self.one.start()
        self.wait_for_tolerance(1)
        self.expect(0, "member", "demote", self.one.number)
        self.three.wait_until_equal()
        self.expect(69, "health", "--voter", self.one.number)
        self.expect(69, "ok-to-stop", self.other.number)
        self.expect(0, "ok-to-stop", self.one.number)

    def test_the_rolling_fault_of_raftstress_waits_for_the_quorum(self):
        servers = [SimpleNamespace(address="127.0.0.1:%d" % server.port) for server in self.three.servers]
        rolling = Rolling(SimpleNamespace(servers=servers, raftctl=RAFTCTL, raftd=None), None)
        rolling.left, rolling.restart = [self.other], mock.Mock()
        self.one.kill()
        rolling.go_on()
        rolling.restart.assert_not_called()
        self.one.start()
        wait_until("it proceeds", lambda: rolling.go_on() or rolling.restart.called)


class CatchUp(unittest.TestCase):
    def test_the_rolling_fault_lets_other_faults_run_while_a_server_lags(self):
        one, other = servers = [mock.Mock(number=number, is_paused=False, disk=None, **{
            "process.poll.return_value": None}) for number in (1, 2)]
        infos = {1: {"raft_commit_index": "7", "raft_last_applied": "7"}, 2: {"raft_last_applied": "6"}}
        rolling = Rolling(SimpleNamespace(servers=servers, ask=lambda: infos, leader=lambda: one, raftd=None,
                                          slow=0), None)
        rolling.left, rolling.count = [one, other], 0
        rolling.go_on()
        rolling.go_on()
        self.assertEqual((one.start.call_count, other.start.call_count), (0, 1))
        with self.assertRaisesRegex(Stuck, "server 2 did not catch up"):
            rolling.end()
        infos[2]["raft_last_applied"] = "7"
        rolling.go_on()
        one.start.assert_called_once()
