"""Open connections lose withdrawn rights within a bound, also at a server that applies nothing."""
import signal
import time

import pytest

from cluster import CALM, keeps_clients, wait_until
from small_disks import MIB, SETTINGS, SmallDisks
from wire import Wire

pytestmark = pytest.mark.extended
TIMERS = CALM + "leader-wait 200ms\n"
BOUND = int(CALM.rstrip("ms\n").rpartition("..")[2]) / 1000 + 0.2


class Revocation(SmallDisks):
    def start(self, cluster):
        self.leader = cluster.start().wait_for_leader()
        self.server = cluster.followers()[0]
        self.admin = self.leader.client()

    def log_in(self, *credentials):
        wire = Wire(self, self.server, *credentials)
        wait_until("it is served", lambda: wire("GET secret") is None)
        return wire

    def add_user(self):
        self.admin.execute_command("ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all")

    def fill_follower(self):
        self.fill(self.server)

        def is_full():
            self.admin.set("filler", "x" * 60000)
            return self.server.info().get("raft_last_applied", 0) + 60 < self.leader.info()["raft_last_applied"]
        wait_until("it applies nothing", is_full)

    def start_on_small_disks(self):
        self.start(self.cluster_on_small_disks(64 * MIB, settings=SETTINGS + TIMERS + "forward-timeout 1s\n"))

    def test_a_full_follower_serves_a_user_until_it_is_deleted(self):
        self.start_on_small_disks()
        self.add_user()
        reader, writer, publisher, transaction, subscriber = (self.log_in("app", "secret") for _ in range(5))
        subscriber("SUBSCRIBE news")
        self.assertEqual(transaction.pipeline("MULTI", "SET mark 1"), ["+OK", "+QUEUED"])
        self.fill_follower()
        time.sleep(BOUND + 0.5)
        self.admin.publish("news", "before")
        self.assertEqual(subscriber.read(), ["message", "news", "before"])
        self.assertEqual(writer.pipeline("SET own 1", "GET own"), ["+OK", "1"])

        self.admin.execute_command("ACL", "DELUSER", "app")
        self.admin.set("secret", 42)
        time.sleep(BOUND)
        attempts = {reader: "GET secret", writer: "SET mark 1", publisher: "PUBLISH other 1", transaction: "EXEC"}
        for wire, command in attempts.items():
            wire.send(command)
        for wire in attempts:
            self.assertRegex(str(wire.read()), "^-(BUSY|CLUSTERDOWN) .*nothing was executed")
        self.assertEqual(transaction("DISCARD"), "-ERR DISCARD without MULTI")
        self.admin.publish("news", "after")
        self.assertEqual(subscriber.read(), "")
        self.assertIsNone(self.admin.get("mark"))

    def test_a_full_follower_that_knows_no_users_follows_the_first_restriction(self):
        self.start_on_small_disks()
        wire = self.log_in()
        self.fill_follower()
        self.admin.execute_command("ACL", "SETUSER", "default", "-set", "-config")
        time.sleep(BOUND)
        self.assertRegex(Wire(self, self.server)("CONFIG SET log-level debug"), "^-(BUSY|CLUSTERDOWN)")
        self.assertRegex(wire("SET mark 1"), "^-(BUSY|CLUSTERDOWN) .*nothing was executed")
        self.assertIsNone(self.admin.get("mark"))

    def test_a_thawed_server_executes_nothing_for_a_disabled_user(self):
        self.start(self.cluster(settings=TIMERS))
        self.add_user()
        wires = [self.log_in("app", "secret") for _ in range(20)]
        self.server.signal(signal.SIGSTOP)
        for _ in range(50):  # the thawed server has to apply these first
            self.admin.set("filler", "x" * 60000)
        self.admin.execute_command("ACL", "SETUSER", "app", "off")
        time.sleep(BOUND)
        for wire in wires:
            wire.send("SET mark 1")
        self.server.signal(signal.SIGCONT)
        self.assertNotIn("+OK", [wire.read() for wire in wires])
        self.assertIsNone(self.admin.get("mark"))

    @keeps_clients
    def test_pubsub_continues_without_a_leader(self):
        cluster = self.cluster(settings=TIMERS)
        self.start(cluster)
        self.add_user()
        publisher, subscriber = self.log_in("app", "secret"), self.log_in("app", "secret")
        subscriber("SUBSCRIBE news")
        for other in cluster.others(self.server):
            other.kill()
        wait_until("it has no leader", lambda: self.server.info()["raft_leader_id"] == 0)
        time.sleep(BOUND)
        self.assertEqual(publisher("PUBLISH news still"), 1)
        self.assertEqual(subscriber.read(), ["message", "news", "still"])

    def test_shedding_executes_no_command_that_waits_for_a_check_of_the_users(self):
        cluster = self.cluster(settings="election-timeout 1s..1500ms\nleader-wait 1s\nshed-clients yes\n")
        self.start(cluster)
        wires = [self.log_in() for _ in range(60)]
        for other in cluster.others(self.server):
            other.signal(signal.SIGSTOP)
        wait_until("it has no leader", lambda: self.server.info()["raft_leader_id"] == 0)
        waiting = []
        for wire in wires:
            wire.send("PING", "SET mark 1")
            if wire.read() != "+PONG":
                break
            waiting.append(wire)
            time.sleep(0.1)
        self.assertEqual([wire.read() for wire in waiting], [""] * len(waiting))
        for other in cluster.others(self.server):
            other.signal(signal.SIGCONT)
        cluster.wait_until_joined()
        cluster.wait_until_equal()
        self.assertIsNone(cluster.wait_for_leader().client().get("mark"))
