"""With `readonly-reads local`, a READONLY connection reads without a round trip, and at most a second stale."""
import signal
import time

import pytest

from cluster import CALM, RAFTCTL, Case, keeps_clients, run, wait_until
from diverging import NO_TRAIL, begin_dispute, compact_past, lose_a_write
from local_reads import BOUND_SECONDS, LOCAL, local_reader, local_reads, read_until_local
from small_disks import MIB, SETTINGS, SmallDisks
from wire import Wire, alternate

pytestmark = pytest.mark.extended


def control(cluster, *words):
    code, text = run(RAFTCTL, *map(str, words), "-c", cluster.config)
    assert code == 0, text


class LocalReads(Case):
    def test_which_reads_are_local(self):
        server = self.cluster(count=1).start()[1]
        wire = Wire(self, server)
        self.assertEqual([wire(command) for command in ("SET key 1", "READONLY", "GET key")], ["+OK", "+OK", "1"])
        self.assertIn(" flags=r ", wire("CLIENT INFO"))
        self.assertIn("linearizable", wire("CONFIG SET readonly-reads stale"))
        self.assertEqual(wire("CONFIG SET readonly-reads local"), "+OK")
        self.assertEqual((Wire(self, server)("GET key"), local_reads(server)), ("1", 0))
        read_until_local(self, wire, server, "1")
        wire("SADD set a b c d e f g h")
        self.assertGreater(len(set(wire.pipeline(*["SRANDMEMBER set"] * 50))), 1)
        for commands in (["READWRITE", "GET key"], ["RESET", "GET key"], ["WATCH key", "GET key"],
                         ["MULTI", "GET key", "EXEC"], ["CLIENT TRACKING on", "GET key"],
                         ["XREAD BLOCK 1 STREAMS stream 0"], ["BLPOP list 0.001"], ["RAFT.BARRIER"],
                         ["CONFIG SET readonly-reads linearizable", "GET key"]):
            wire = local_reader(self, server, "1")
            before = local_reads(server)
            for command in commands:
                self.assertNotRegex(str(wire(command)), "^-")
            self.assertEqual(local_reads(server), before, commands)

    def test_every_server_shows_a_connection_its_own_writes(self):
        cluster = self.cluster(settings=CALM + LOCAL).start()
        for server in cluster.servers:
            server.client().set("key", 0)
            wire = local_reader(self, server, "0")
            for _ in range(30):
                count = wire("INCR key")
                self.assertEqual(wire.pipeline("GET key", "GET key"), [str(count)] * 2)
            read_until_local(self, wire, server, str(alternate(self, wire, "key", 50)))

    @keeps_clients
    def test_a_thawed_server_does_not_trust_old_messages(self):
        cluster = self.cluster(settings=CALM + LOCAL).start()
        leader = cluster.wait_for_leader()
        frozen = cluster.others(leader)[0]
        wire = local_reader(self, frozen, None)
        frozen.signal(signal.SIGSTOP)
        leader.client().set("key", "new")
        time.sleep(BOUND_SECONDS)
        wire.send("GET key")
        frozen.signal(signal.SIGCONT)
        self.assertRegex(str(wire.read()), "^(new|-CLUSTERDOWN)")
        read_until_local(self, wire, frozen, "new")


@pytest.mark.nightly
class LocalReadsThroughFaults(SmallDisks):
    def test_after_a_pause_at_a_leader_a_follower_and_a_learner(self):
        cluster = self.cluster(settings=CALM + LOCAL).start()
        learner = cluster.add_server()
        learner.init()
        learner.start()
        control(cluster, "member", "add", learner.number, "--learner")
        cluster.wait_until_joined()
        wires = [local_reader(self, server, None) for server in cluster.servers]

        def all_are_local():
            before = local_reads(*cluster.servers)
            for number, wire in enumerate(wires):
                wire("SET", number, "own")
            time.sleep(1.5 * BOUND_SECONDS)
            self.assertEqual([wire("GET", number) for number, wire in enumerate(wires)], ["own"] * 4)
            return local_reads(*cluster.servers) == before + 4
        wait_until("all reads are local", all_are_local)

    @keeps_clients
    def test_a_deposed_leader_stops_at_the_bound(self):
        cluster = self.cluster(settings=LOCAL).start("--allow-faults")
        old = cluster.wait_for_leader()
        wires = {server: local_reader(self, server, None) for server in cluster.servers}
        control(cluster, "fault", "isolate", old.number)
        cluster.wait_for_leader(cluster.others(old)).client().set("key", "new")
        time.sleep(BOUND_SECONDS)
        self.assertRegex(str(wires[old]("GET key")), "^-CLUSTERDOWN")
        self.assertGreater(old.client().info("stats")["local_read_fallbacks"], 0)
        control(cluster, "fault", "heal")
        for server, wire in wires.items():
            read_until_local(self, wire, server, "new")

    def test_a_restart_with_a_backlog(self):
        cluster = self.cluster(settings=CALM + LOCAL).start()
        leader = cluster.wait_for_leader()
        absent = cluster.others(leader)[0]
        absent.kill()
        writer = Wire(self, leader)
        for _ in range(100):
            writer.pipeline(*[("SET", "key", "x" * 400)] * 1000)
        leader.client().set("key", "last")
        absent.start()
        wait_until("it listens", absent.info)
        local_reader(self, absent, "last")

    @keeps_clients
    def test_a_snapshot_install(self):
        cluster = self.cluster(settings=CALM + LOCAL + NO_TRAIL).start("--allow-faults")
        leader = cluster.wait_for_leader()
        absent = cluster.others(leader)[0]
        wire = local_reader(self, absent, None)
        control(cluster, "fault", "isolate", absent.number)
        leader.client().set("key", "new")
        time.sleep(BOUND_SECONDS)
        compact_past(leader, leader.info()["raft_last_index"])
        control(cluster, "fault", "heal")
        read_until_local(self, wire, absent, "new")
        self.assertGreater(absent.info()["raft_snapshots_installed"], 0)

    def test_a_restored_cluster(self):
        old, backup = self.cluster(count=1).start(), f"{self.directory}/backup.snap"
        old[1].client().set("key", "saved")
        control(old, "backup", backup)
        cluster = self.cluster(settings=LOCAL, name="restored")
        for server in cluster.servers:
            self.assertEqual(run(*server.words("--restore", backup))[0], 0)
            server.start()
        cluster.wait_until_joined()
        for server in cluster.servers:
            local_reader(self, server, "saved")

    def test_full_disks(self):
        cluster = self.cluster_on_small_disks(16 * MIB, settings=CALM + LOCAL + SETTINGS).start()
        client = cluster.wait_for_leader().client()
        client.set("key", "kept")
        for server in cluster.servers:
            self.fill(server)
        self.write_until(client, "NOSPACE")
        time.sleep(BOUND_SECONDS)
        for server in cluster.servers:
            local_reader(self, server, "kept")

    @keeps_clients
    def test_a_disputed_or_diverged_state_is_not_served(self):
        _, wrong, _ = begin_dispute(self.cluster(settings=CALM + LOCAL + NO_TRAIL).start())
        self.assertEqual(Wire(self, wrong).pipeline("READONLY", "GET key"), ["+OK", "fresh-value"])
        cluster = self.cluster(settings=CALM + LOCAL, name="diverged").start()
        wrong = cluster.followers()[0]
        lose_a_write(cluster, wrong)
        wait_until("it is quarantined", lambda: wrong.info().get("raft_quarantined") == 1)
        self.assertIn("has diverged", Wire(self, wrong).pipeline("READONLY", "GET key")[1])
        control(cluster, "repair", wrong.number)
        local_reader(self, wrong, "fresh-value")
