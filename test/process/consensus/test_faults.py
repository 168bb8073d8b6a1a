"""raftctl fault: the network between running servers, and their clocks, made worse by hand."""
import signal
import time
import unittest

import pytest

from cluster import CALM, RAFTCTL, Case, run, wait_until

pytestmark = pytest.mark.extended


class Faults(Case):
    def start(self, count=3, settings="", allowed=True):
        return self.cluster(count, settings).start(*(["--allow-faults"] if allowed else []))

    def fault(self, cluster, words, expected=0):
        code, text = run(RAFTCTL, "fault", "-c", cluster.config, *words.split())
        self.assertEqual(code, expected, text)
        return text

    def test_an_isolated_leader_is_replaced_and_comes_back(self):
        cluster = self.start()
        old = cluster.wait_for_leader()
        with old.client() as client:
            client.set("before", "yes")
        others = [server for server in cluster.servers if server is not old]
        self.fault(cluster, "isolate %d" % old.number)
        new = wait_until("the others have a leader of their own", lambda: cluster.leader(others))
        self.assertIsNot(new, old)
        wait_until("it has stepped down", lambda: old.info().get("raft_state") != "leader")
        with new.client() as client:
            client.set("during", "yes")
        self.assertIn("%d -> %d cut" % (old.number, new.number), self.fault(cluster, "status"))
        self.assertEqual(self.fault(cluster, "heal"), "no faults\n")
        cluster.wait_until_equal()
        with old.client() as client:
            self.assertEqual(client.mget("before", "during"), ["yes", "yes"])
        self.assertRegex(old.log(), "affected=[0-9]+ peer=%d" % new.number)

    def test_heal_reaches_all_members_or_fails(self):
        cluster = self.start(settings=CALM)
        frozen, other = cluster.followers()
        self.fault(cluster, "delay all 1ms")
        frozen.signal(signal.SIGSTOP)
        text = self.fault(cluster, "heal --timeout 1s", 69)
        self.assertIn("127.0.0.1:%d are unknown" % frozen.port, text)
        self.assertNotIn("no faults", text)
        frozen.signal(signal.SIGCONT)
        self.assertEqual({line.split()[0] for line in self.fault(cluster, "status").splitlines()}, {str(frozen.number)})
        self.assertEqual(run(RAFTCTL, "fault", "-s", "127.0.0.1:%d" % other.port, "heal"), (0, "no faults\n"))
        other.kill()
        self.assertEqual(self.fault(cluster, "status"), "no faults\n")

    def test_a_bad_network_costs_time_and_nothing_else(self):
        """Late, repeated, overtaken and damaged at once: connections end, and begin anew. Lost are only
        log entries and heartbeats: a lost answer is none that a client could wait for."""
        cluster = self.start(settings=CALM)
        for server in cluster.servers:
            with server.client() as client:
                client.config_set("fault", " ".join(
                    "%d loss=5%% only=append" % other.number for other in cluster.servers
                    if other is not server))
        self.assertEqual(self.fault(cluster, "status").count("loss=5% only=append"), 6)
        with cluster[1].client() as client:
            for number in range(1, 51):
                self.assertEqual(client.incr("lossy"), number)
        self.fault(cluster, "heal")
        for order in ("delay all 1ms..5ms", "duplicate all 10%", "reorder all 20%",
                      "corrupt all 0.5%"):
            self.fault(cluster, order)
        begun = time.monotonic()
        with cluster[1].client() as one, cluster[3].client() as other:
            for number in range(1, 101):
                self.assertEqual((one if number % 2 else other).incr("counter"), number)
            # Each goes to a quorum and back: 2 ms at least.
            self.assertGreater(time.monotonic() - begun, 100 * 0.002)
            self.fault(cluster, "heal")
            self.assertEqual(other.get("counter"), "100")
        cluster.wait_until_equal()

    def test_clocks_go_wrong_and_right_again(self):
        cluster = self.start()
        leader = cluster.wait_for_leader()
        self.assertEqual(self.fault(cluster, "clock %d rate 4" % leader.number),
                         "%d clock-rate=4\n" % leader.number)
        with leader.client() as client:
            begun, shown = time.monotonic(), client.time()[0]
            client.set("short", "1", px=4000)  # by the leader's clock
            wait_until("it ends", lambda: not client.exists("short"))
            self.assertGreaterEqual(time.monotonic() - begun, 4 * 0.99 / 4)
            self.assertGreaterEqual(client.time()[0] - shown, 3)
            self.fault(cluster, "-- clock all jump -3600s")
            self.assertIn("%d clock-rate=4 clock-jump=-2h" % leader.number,
                          self.fault(cluster, "-- clock %d jump -3600s" % leader.number))
            self.assertLess(client.time()[0], time.time() - 3600)
            self.assertEqual(self.fault(cluster, "heal"), "no faults\n")
            self.assertAlmostEqual(client.time()[0], time.time(), delta=60)
        self.assertRegex(leader.log(), "clock fault injected .* clock-rate=4")

    def test_wrong_orders_change_nothing(self):
        cluster = self.start()
        self.assertIn("no server 7", self.fault(cluster, "cut 1 to 7", 64))
        self.assertIn("only network and clock faults", self.fault(cluster, "kill 1", 64))
        self.assertIn("expected", self.fault(cluster, "delay all soon", 64))
        self.assertEqual(self.fault(cluster, ""), "no faults\n")

    def test_nobody_is_at_their_mercy_who_did_not_ask(self):
        cluster = self.start(count=1, allowed=False)
        with cluster[1].client() as client:
            with self.assertRaisesRegex(Exception, "--allow-faults"):
                client.config_set("fault", "2 cut")
            client.config_set("fault", "")


if __name__ == "__main__":
    unittest.main()
