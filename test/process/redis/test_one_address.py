"""shed-clients, CLIENT commands that cover the cluster, and the open Sentinel port."""
import re
import select
import signal
from pathlib import Path
from types import SimpleNamespace

import pytest
from redis.sentinel import Sentinel

from cluster import CALM, PATIENCE, RAFTCTL, SLOW, TOP, Case, free_ports, keeps_clients, run, wait_until
from diverging import lose_a_write
from wire import Wire

pytestmark = pytest.mark.extended

STANDALONE = "redis-mode standalone\n"
SHEDDING = STANDALONE + "shed-clients yes\n"


def fault(cluster, *words):
    code, text = run(RAFTCTL, "fault", "-c", cluster.config, *map(str, words))
    assert code == 0, text


def roles(wire):
    hello = wire("HELLO 2")
    return re.search(r"role:(\w+)", wire("INFO replication"))[1], wire("ROLE")[0], hello[hello.index("role") + 1]


def names(wire, *filters):
    return sorted(re.findall(r" name=(\w+)", wire("CLIENT", "LIST", *filters)))


class Restarted(Case):
    def test_client_list_covers_the_cluster_as_soon_as_the_leader_is_known(self):
        cluster = self.cluster(3, CALM + STANDALONE).start("--allow-faults")
        leader, follower = cluster.wait_for_leader(), cluster.followers()[0]
        worker = Wire(self, leader)
        self.assertEqual(worker("CLIENT SETNAME worker"), "+OK")
        self.assertEqual(worker("CONFIG", "SET", "fault", f"{follower.number} delay=200ms"), "+OK")
        follower.kill()
        follower.start()
        wait_until("it knows the leader", lambda: follower.info().get("raft_leader_id"))
        follower.info()  # the port learns of the leader at the end of the round that answered the first INFO
        self.assertEqual(names(Wire(self, follower)), ["worker"])


class Shedding(Case):
    def subscriber(self, server):
        wire = Wire(self, server)
        self.assertEqual(wire("SUBSCRIBE news"), ["subscribe", "news", 1])
        return wire

    def expect_cut_off(self, monitor):
        wait_until("it is cut off", lambda: roles(monitor) == ("slave", "slave", "replica"))
        self.assertIn("ready:0", monitor("RAFT.HEALTH"))

    def test_an_isolated_server(self):
        cluster = self.cluster(3, STANDALONE + "shed-clients no\n").start("--allow-faults")
        server = cluster.followers()[0]
        monitor, writer, publisher, tracker = (Wire(self, server) for _ in range(4))
        wait_until("a write succeeds", lambda: writer("SET key 1") == "+OK")
        self.assertEqual([publisher("PUBLISH news m"), tracker("CLIENT TRACKING on BCAST")], [0, "+OK"])
        subscriber = self.subscriber(server)
        fault(cluster, "isolate", server.number)
        self.assertEqual(monitor("CONFIG SET leader-wait 300ms"), "+OK")
        self.expect_cut_off(monitor)
        self.assertEqual([writer("PING"), subscriber("PING")], ["+PONG", ["pong", ""]], "shedding is off")

        writer.send("SET key 2")
        wait_until("the write has arrived", lambda: " cmd=set " in monitor("CLIENT LIST"))
        self.assertEqual(monitor("CONFIG SET shed-clients yes"), "+OK")
        self.assertRegex(writer.read(), "^(-CLUSTERDOWN|$)")  # the error, if it came before the setting
        self.assertEqual([wire.read() for wire in (writer, publisher, tracker, subscriber)], [""] * 4)
        late = Wire(self, server)
        self.assertRegex(late("SET key 3"), "^-CLUSTERDOWN")
        self.assertEqual([late.read(), Wire(self, server)("SUBSCRIBE news"), Wire(self, server)("PUBLISH news m")],
                         [""] * 3)
        self.assertIn("shedding clients: this server has no leader", server.log())

        fault(cluster, "heal")
        wait_until("it is a master again", lambda: roles(monitor) == ("master",) * 3)
        wait_until("it serves again", lambda: Wire(self, server)("GET key") == "1")

    def test_an_election_disconnects_no_client(self):
        cluster = self.cluster(3, SHEDDING + "leader-wait 60s\n").start()
        leader = cluster.wait_for_leader()
        follower = cluster.others(leader)[0]
        subscriber = self.subscriber(follower)
        leader.kill()
        self.assertTrue(follower.client().set("key", 1))
        self.assertEqual(subscriber("PING"), ["pong", ""])

    def test_a_stalled_leader(self):
        cluster = self.cluster(1, "shed-clients yes\n")
        cluster.init()
        server = cluster[1]
        server.start_on_faulty_disk()
        self.addCleanup(server.disk.order)
        cluster.wait_until_joined()
        subscriber, writer, monitor = self.subscriber(server), Wire(self, server), Wire(self, server)
        self.assertEqual([writer("SET key 1"), monitor("CONFIG SET leader-wait 300ms forward-timeout 1s")], ["+OK"] * 2)
        server.disk.order(stalled=1)
        self.assertRegex(writer("SET key 2"), "^(-TIMEOUT|$)")
        self.assertEqual([writer.read(), subscriber.read()], ["", ""])
        self.expect_cut_off(monitor)

    @pytest.mark.nightly
    def test_a_diverged_server(self):
        cluster = self.cluster(3, CALM + SHEDDING).start()
        server = cluster.followers()[0]
        lose_a_write(cluster, server)
        wait_until("it sheds", lambda: "shedding clients: this server has diverged" in server.log())
        self.expect_cut_off(Wire(self, server))
        self.assertEqual(Wire(self, server)("SUBSCRIBE news"), "")
        code, text = run(RAFTCTL, "repair", str(server.number), "-c", cluster.config)
        self.assertEqual(code, 0, text)
        wait_until("it serves again", lambda: Wire(self, server)("GET key") == "fresh-value")

    @pytest.mark.nightly
    def test_a_backlog_disconnects_no_client(self):
        cluster = self.cluster(3, SHEDDING + f"election-timeout {SLOW}s..{2 * SLOW}s\nleader-wait 0ms\n").start()
        subscribers = [self.subscriber(server) for server in cluster.servers]
        writer = Wire(self, cluster.wait_for_leader())
        replies = writer.pipeline(*[("EVAL", "for i = 1, 3e6 do end return redis.call('incr', 'n')", 0)] * 200)
        self.assertEqual(replies[-1], 200)
        cluster.wait_until_equal()
        self.assertEqual([wire("PING") for wire in subscribers], [["pong", ""]] * 3)


class ClientCommands(Case):
    def start(self, settings):
        self.members = self.cluster(3, settings).start()
        self.workers = [Wire(self, server) for server in self.members.servers]
        self.ids = [wire.pipeline(f"CLIENT SETNAME {name}", "CLIENT ID")[1] for wire, name in zip(self.workers, "abc")]
        return Wire(self, self.members[1])

    def test_standalone_covers_all_servers(self):
        admin = self.start(STANDALONE + CALM)
        _, second, third = self.workers
        for wire in self.workers:
            wait_until("all are listed", lambda: names(wire) == ["a", "b", "c"])
        self.assertEqual([names(admin, "ID", *self.ids[n:]) for n in (1, 2)], [["b", "c"], ["c"]])
        self.assertRegex(admin("CLIENT", "TRACKING", "on", "REDIRECT", self.ids[1]), "^-ERR .* to one server")

        second.send("BLPOP jobs 0")
        wait_until("it blocks", lambda: "flags=b" in admin("CLIENT", "LIST", "ID", self.ids[1]))
        self.assertEqual(admin.pipeline(f"CLIENT UNBLOCK {self.ids[1]} ERROR", f"CLIENT UNBLOCK {self.ids[2]}", "PING"),
                         [1, 0, "+PONG"])
        self.assertRegex(second.read(), "^-UNBLOCKED")

        address = re.search(r" addr=(\S+)", third("CLIENT INFO"))[1]
        third("SUBSCRIBE news")
        admin("HELLO 3")
        self.assertEqual(names(admin, "TYPE", "pubsub"), ["c"])
        self.assertEqual(admin.pipeline(*[f"CLIENT KILL ID {self.ids[1]}"] * 2), [1, 0])
        self.assertEqual(admin.pipeline(*[f"CLIENT KILL {address}"] * 2), ["+OK", "-ERR No such client"])
        self.assertEqual([second.read(), third.read(), names(admin)], ["", "", ["a"]])

        others = [Wire(self, server) for server in self.members.servers]
        self.assertEqual([wire("PING") for wire in others], ["+PONG"] * 3)
        self.assertGreaterEqual(admin("CLIENT KILL USER default SKIPME no"), 5)
        self.assertEqual([wire.read() for wire in (admin, *others)], [""] * 4)

    def test_kill_by_age(self):
        admin = self.start(STANDALONE + CALM)
        wait_until("all are listed", lambda: names(admin) == ["a", "b", "c"])
        self.assertEqual(admin.pipeline(*[f"CLIENT KILL MAXAGE {age}" for age in (99999, 0, -1, "x")]),
                         [0, *["-ERR maxage should be greater than 0"] * 2,
                          "-ERR maxage is not an integer or out of range"])
        wait_until("it is old enough", lambda: admin(f"CLIENT KILL ID {self.ids[1]} MAXAGE 1") == 1)
        self.assertEqual(names(admin), ["a", "c"])

    @keeps_clients
    def test_unreachable_servers_are_omitted(self):
        admin = self.start(STANDALONE)
        wait_until("all are listed", lambda: names(admin) == ["a", "b", "c"])
        self.members[3].signal(signal.SIGSTOP)
        wait_until("the frozen server is omitted", lambda: names(admin) == ["a", "b"])
        self.members[2].kill()
        self.assertEqual(names(admin), ["a"])
        self.members[3].signal(signal.SIGCONT)
        wait_until("it is listed again", lambda: names(admin) == ["a", "c"])
        self.members[3].signal(signal.SIGSTOP)
        admin.send("CLIENT LIST")
        self.assertEqual(self.members[1].end(signal.SIGTERM), 0)

    def test_cluster_mode_is_local_and_ids_never_repeat(self):
        admin = self.start("redis-mode cluster\n")
        self.assertEqual([number // 10 ** 12 for number in self.ids], [1, 2, 3])
        self.assertEqual([admin("CLIENT", "KILL", "ID", self.ids[1]), names(admin)], [0, ["a"]])
        self.members[2].kill()
        self.members[2].start()
        self.members[2].wait_for_port()
        self.assertGreater(Wire(self, self.members[2])("CLIENT ID"), self.ids[1])


class SentinelPort(Case):
    def start(self, settings):
        port, = free_ports(1)
        cluster = self.cluster(1, STANDALONE + f"requirepass word\nsentinel-port {port}\n" + settings)
        cluster.password = "word"
        return cluster.start()[1], SimpleNamespace(port=port)

    def test_it_needs_the_password_by_default(self):
        self.assertRegex(Wire(self, self.start("")[1])("SENTINEL MASTERS"), "^-NOAUTH")

    def test_an_open_port_exposes_no_data(self):
        server, port = self.start("sentinel-open yes\n")
        sentinels = Sentinel([("127.0.0.1", port.port)], password="word", socket_timeout=PATIENCE)
        self.assertTrue(sentinels.master_for("test").set("key", 1))
        guest, events, admin = Wire(self, port), Wire(self, port), Wire(self, server, "word")
        self.assertEqual(events("PSUBSCRIBE *"), ["psubscribe", "*", 1])
        self.assertEqual(admin.pipeline("ACL SETUSER app on >other", "PUBLISH news private"), ["+OK", 0])
        self.assertEqual(events("PING"), ["pong", ""])
        self.assertIn("sentinel", guest("HELLO 3 SETNAME guest"))
        self.assertIn("master0:name=test", guest("INFO"))
        for command in "CLIENT LIST", "CLIENT KILL TYPE normal", "CLIENT UNBLOCK 1", "CLIENT TRACKING on BCAST":
            self.assertRegex(guest(command), "^-NOPERM")
        self.assertRegex(guest("GET key"), "^-ERR unknown command")
        self.assertRegex(Wire(self, server)("SENTINEL MASTERS"), "^-NOAUTH")
        self.assertRegex(Wire(self, server)("AUTH (guest) word"), "^-WRONGPASS")
        self.assertEqual([guest("AUTH word"), names(guest)], ["+OK", ["guest"]])

    def test_a_subscriber_to_its_events_needs_no_quorum(self):
        """So one that arrives during an election hears the result."""
        cluster = self.cluster(3, CALM + "requirepass word\nleader-wait 60s\n").with_sentinels()
        cluster.password = "word"
        cluster.start()
        old = cluster.wait_for_leader()
        server, frozen = cluster.others(old)
        server.kill()
        server.start()
        server.wait_for_port()
        self.assertIsNone(server.client().get("key"))
        self.assertEqual(server.sentinel.client().sentinel_masters()["test"]["port"], old.port)
        cluster.wait_until_equal()
        frozen.signal(signal.SIGSTOP)
        old.kill()
        channel, pattern, data = (Wire(self, port, "word") for port in (server.sentinel, server.sentinel, server))
        data.send("SUBSCRIBE news")
        self.assertEqual(channel("SUBSCRIBE +switch-master"), ["subscribe", "+switch-master", 1])
        self.assertEqual(pattern("PSUBSCRIBE +switch-*"), ["psubscribe", "+switch-*", 1])
        self.assertEqual(Wire(self, server, "word")("PING"), "+PONG")
        self.assertEqual(select.select([data.socket], [], [], 0)[0], [], "another channel needs a confirmed login")
        frozen.signal(signal.SIGCONT)
        new = cluster.wait_for_leader()
        for wire in channel, pattern:
            self.assertRegex(wire.read()[-1], f" {old.port} .* {new.port}$")

    def test_ckquorum(self):
        cluster = self.cluster(3).with_sentinels().start()
        wire = Wire(self, cluster[1].sentinel)
        self.assertRegex(wire("SENTINEL CKQUORUM other"), "^-ERR No such master")
        for count, word in (3, "+OK"), (2, "+OK"), (1, "-NOQUORUM"):
            wait_until(word, lambda: wire("SENTINEL CKQUORUM test").startswith(f"{word} {count} usable Sentinels."))
            cluster[count].kill()

    def test_bad_ports(self):
        server = self.cluster(1)[1]
        server.init()
        for port, status, error in ("+0", 64, "+20000"), ("-1", 64, "+20000"), ("+65000", 78, "use a smaller offset"):
            code, text = run(*server.words("--sentinel-port=" + port))
            self.assertEqual((code, error in text), (status, True), text)

    def test_the_installed_example_has_the_settings_of_containers(self):
        example = run("sed", "-f", "tools/package/new-cluster.sed", "cluster.conf", cwd=TOP)[1]
        variables = re.findall(r"(?m)^MAILRAFT_(\w+)=(.*)", Path(TOP, "tools/package/new-cluster.env").read_text())
        self.assertIn(("SENTINEL_PORT", "+20000"), variables)
        self.assertEqual(set(example.splitlines()) - set(Path(TOP, "cluster.conf").read_text().splitlines()),
                         {f"{name.lower().replace('_', '-')} {value}" for name, value in variables})
