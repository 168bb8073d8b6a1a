"""redis-mode, the Sentinel port, and pub/sub counts that cover all servers."""
import re
import signal
from types import SimpleNamespace

import pytest
from redis.sentinel import Sentinel

from beside_redis import BesideRedis
from cluster import CALM, PATIENCE, RAFTCTL, RAFTD, Case, claim_free, free_ports, run, wait_until
from wire import Wire

pytestmark = pytest.mark.extended

CLUSTER_MODE = "redis-mode cluster\n"


def identity(wire):
    """What clients inspect to tell the kinds of Redis server apart."""
    info = dict(line.split(":", 1) for line in wire("INFO").split("\r\n") if ":" in line)
    hello = wire("HELLO 2")
    role = wire("ROLE")
    return [[info.get(name) for name in ("redis_mode", "cluster_enabled", "role", "connected_slaves")],
            [hello[hello.index(name) + 1] for name in ("mode", "role")], role[0], role[2],
            *(re.sub(r"[.-] Hint: .*", "", reply)
              for reply in wire.pipeline("CLUSTER INFO", "CLUSTER NODES", "CLUSTER SLOTS", "SENTINEL MASTERS"))]


def counts(wire):
    return [wire("PUBSUB NUMSUB a b"), sorted(wire("PUBSUB CHANNELS")), wire("PUBSUB NUMPAT"),
            wire("PUBSUB SHARDNUMSUB a"), wire("PUBSUB SHARDCHANNELS"), wire("PUBLISH a m"), wire("SPUBLISH a m")]


def subscribe(case, servers):
    wires = []
    for server, commands in zip(servers, (["SUBSCRIBE a", "PSUBSCRIBE a*"],
                                          ["SUBSCRIBE a", "SUBSCRIBE b", "PSUBSCRIBE a*", "PSUBSCRIBE b*"],
                                          ["SUBSCRIBE a", "SSUBSCRIBE a"])):
        wires.append(Wire(case, server))
        wires[-1].pipeline(*commands)
    return wires


class Standalone(BesideRedis):
    settings = ""

    def test_every_server_replies_like_one_redis(self):
        cluster = self.cluster(3, name="three").start()
        reference = SimpleNamespace(port=self.redis_port)
        expected = identity(Wire(self, reference))
        for server in cluster.servers:
            self.assertEqual(identity(Wire(self, server)), expected)
        ours, theirs = subscribe(self, cluster.servers), subscribe(self, [reference] * 3)
        for leaving in range(4):
            expected = counts(Wire(self, reference))
            for server in cluster.servers:
                wire = Wire(self, server)
                wait_until(f"the counts are {expected}", lambda: counts(wire) == expected)
            for wire in ours[leaving:leaving + 1] + theirs[leaving:leaving + 1]:
                wire.close()
            wait_until("Redis notices", lambda: leaving == 3 or counts(Wire(self, reference)) != expected)


class Modes(Case):
    def wait_for_count(self, server, count):
        wire = Wire(self, server)
        wait_until(f"server {server.number} counts {count}", lambda: wire("PUBSUB NUMSUB a") == ["a", count])

    def test_counts_recover_from_a_restart_and_a_freeze(self):
        cluster = self.cluster(3, "leader-wait 1m\n").start()
        subscribe(self, cluster.servers)
        self.wait_for_count(cluster[1], 3)
        cluster[3].kill()
        self.wait_for_count(cluster[1], 2)
        cluster[3].start()
        cluster.wait_until_joined()
        self.wait_for_count(cluster[3], 2)
        cluster[2].signal(signal.SIGSTOP)
        self.wait_for_count(cluster[3], 1)
        cluster[2].signal(signal.SIGCONT)
        self.wait_for_count(cluster[3], 2)

    def test_the_default_is_an_ordinary_redis_that_names_the_settings(self):
        cluster = self.cluster(3).start()
        subscribe(self, cluster.servers)
        wire = Wire(self, cluster[1])
        self.assertRegex(wire("INFO server"), r"(?s)redis_version:7\.4\..*redis_mode:standalone")
        for _ in range(2):
            self.assertRegex(wire("CLUSTER SLOTS"), "^-ERR This instance has cluster support disabled.*mode cluster")
            self.assertRegex(wire("SENTINEL MASTERS"), "^-ERR unknown command 'SENTINEL'.*sentinel-port")
        for advice in "set redis-mode cluster", "connect to a sentinel-port":
            self.assertEqual(cluster[1].log().count(advice), 1)
        for server in cluster.servers:
            self.wait_for_count(server, 3)

    def test_cluster_mode_is_no_sentinel(self):
        for name, settings in ("chosen", CLUSTER_MODE), ("implied", "redirect yes\n"):
            wire = Wire(self, self.cluster(1, settings, name).start()[1])
            self.assertRegex(wire("SENTINEL MASTERS"), "^-ERR unknown command")
            self.assertIn("cluster_state:ok", wire("CLUSTER INFO"))
            self.assertEqual(wire("CONFIG GET redis-mode"), ["redis-mode", "cluster"])

    def test_cluster_and_command_work_inside_multi(self):
        """Nchan asks this way."""
        cluster = self.cluster(3, CALM + CLUSTER_MODE).start()
        queries = ("CLUSTER INFO", "CLUSTER NODES", "CLUSTER SLOTS", "CLUSTER MYID", "CLUSTER KEYSLOT a", "COMMAND",
                   "COMMAND COUNT", "COMMAND INFO get", "COMMAND DOCS get", "COMMAND GETKEYS mset a 1 b 2")
        for server, protocol, write in zip(cluster.servers, (2, 3, 2), ("PING", "PING", "SET a 1")):
            wire = Wire(self, server)
            wire(f"HELLO {protocol}")
            wait_until("all are connected", lambda: "disconnected" not in wire("CLUSTER NODES"))
            self.assertEqual(wire.pipeline("MULTI", *queries, write, "EXEC")[-1], wire.pipeline(*queries, write))
        for malformed in "CLUSTER FROB", "COMMAND COUNT 1":
            _, error, _, result = wire.pipeline("MULTI", malformed, "SET a 2", "EXEC")
            self.assertEqual([error, result[:10], wire("GET a")], [wire(malformed), "-EXECABORT", "1"])

    def test_bad_modes(self):
        for number, (settings, advice) in enumerate((
                ("redis-mode standalone\nredirect yes\n", "redirect yes needs redis-mode cluster"),
                ("redis-mode all\n", r"cluster.conf:\d+: redis-mode: .*removed.* cluster .*sentinel-port"),
                ("redis-mode sentinel\n", "expected standalone or cluster"))):
            code, text = run(RAFTD, *self.cluster(1, settings, str(number))[1].words("--bootstrap")[1:])
            self.assertEqual(code, 78)
            self.assertRegex(text, advice)

    def test_the_sentinel_port(self):
        cluster = self.cluster(3)
        while True:
            distance = free_ports(1)[0] - cluster[1].port
            ports = [server.port + distance for server in cluster.servers]
            # fixture_cluster uses higher ports.
            if all(1024 < port < 31000 and claim_free(port) for port in ports[1:]):
                break
        cluster.init()
        for server, port in zip(cluster.servers, ports):
            server.start(f"--sentinel-port={port}")
        cluster.wait_until_joined()
        sentinel, events = (Wire(self, SimpleNamespace(port=ports[0])) for _ in range(2))
        self.assertRegex(sentinel("INFO"), r"(?s)redis_mode:sentinel.*master0:name=test,")
        self.assertNotIn("role:", sentinel("INFO"))
        self.assertEqual(sentinel("ROLE"), ["sentinel", ["test"]])
        self.assertIn("sentinel", sentinel("HELLO 2"))
        for command in "GET a", "SET a 1", "MULTI", "CONFIG GET timeout", "PUBLISH a m":
            self.assertRegex(sentinel(command), "^-ERR unknown command")
        self.assertEqual([int(row[row.index("port") + 1]) for row in sentinel("SENTINEL SENTINELS test")], ports[1:])

        master = Sentinel([("127.0.0.1", port) for port in ports], socket_timeout=PATIENCE).master_for("test")
        self.assertTrue(master.ping())
        application = Wire(self, cluster[1])
        for wire in events, application:
            wire("PSUBSCRIBE *")
        wait_until("leadership moves", lambda: run(RAFTCTL, "transfer", "-c", cluster.config)[0] == 0)
        wait_until("the switch is published", lambda: events.read()[2] == "+switch-master")
        self.assertEqual(Wire(self, cluster[1])("PUBLISH a m"), 1)
        self.assertEqual(application.read()[2:], ["a", "m"])
