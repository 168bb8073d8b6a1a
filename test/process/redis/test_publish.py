"""Both paths of PUBLISH: order, backpressure, gaps and counts; and the cluster's notify-keyspace-events."""
import select
import signal
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from cluster import CALM, PATIENCE, Case, keeps_clients, wait_until
from small_disks import MIB, SETTINGS, SmallDisks
from wire import Wire

pytestmark = pytest.mark.extended

SHORT_QUEUES = "peer-queue-bytes 256KiB\nwindow-bytes 128KiB\nmessage-bytes 64KiB\n"
SHORT_LOG = ("segment-bytes 1MiB\nsnapshot-log-bytes 1MiB\nlog-memory-bytes 1MiB\nclient-input-bytes 256KiB\n"
             "max-value-bytes 64KiB\nmessage-bytes 64KiB\ntrailing-entries 5\n")
SCRIPT = "return redis.call('publish', ARGV[1], ARGV[2])"


class Publishing(Case):
    def start(self, settings=""):
        """Returns the leader and the followers."""
        self.three = self.cluster(settings=CALM + "redis-mode standalone\n" + settings).start("--allow-faults")
        return self.three.wait_for_leader(), *self.three.followers()

    def subscribe(self, server, *channels, verb="SUBSCRIBE"):
        wire = Wire(self, server)
        for channel in channels or ["news"]:
            self.assertEqual(wire(verb, channel)[0], verb.lower())
        return wire

    def expect(self, subscriber, numbers):
        for number in numbers:
            self.assertEqual([text.partition(" ")[0] for text in subscriber.read()], ["message", "news", str(number)])

    def set_fault(self, server, fault):
        self.assertEqual(Wire(self, server)("CONFIG", "SET", "fault", fault), "+OK")

    def force_snapshot(self, leader):
        wire, index = Wire(self, leader), leader.info()["raft_last_index"]

        def is_compacted():
            wire.pipeline(*[("SET", "filler", "x" * 50000)] * 20)
            wire("RAFT.SNAPSHOT")
            return leader.info()["raft_log_first_index"] > index + 1
        wait_until("the log is compacted", is_compacted)


class Direct(Publishing):
    def test_bursts_arrive_whole(self):
        leader, follower, _ = self.start(SHORT_QUEUES)
        subscriber, wire = self.subscribe(follower), Wire(self, leader)
        self.set_fault(leader, f"{follower.number} delay=5ms")
        with ThreadPoolExecutor() as pool:
            replies = pool.submit(wire.pipeline, *[("PUBLISH", "news", f"{n} " + "x" * 3000) for n in range(1000)])
            self.expect(subscriber, range(1000))
            self.assertLessEqual(set(replies.result()), {0, 1})
        wire("EVAL", "local x = ('x'):rep(1e5) for n = 0, 399 do redis.call('publish', 'news', n .. ' ' .. x) end", 0)
        self.expect(subscriber, range(400))

    def publish_through_a_pool(self, mode, subscribe, publish):
        cluster = self.cluster(settings=CALM + f"redis-mode {mode}\n").start("--allow-faults")
        near, far, other = cluster.wait_for_leader(), *cluster.followers()
        subscriber, pool = self.subscribe(near, verb=subscribe), [Wire(self, each) for each in (far, near, other)]
        for wire in pool:
            wire("RAFT.BARRIER")  # the leader's counts precede its reply
        self.set_fault(far, f"{near.number} delay=20ms")
        counts = [pool[n % 3](publish, "news", n) for n in range(15)]
        self.assertEqual([int(subscriber.read()[-1]) for _ in range(15)], list(range(15)))
        return counts[-3:]

    def test_a_pool_keeps_its_order(self):
        self.assertEqual(self.publish_through_a_pool("standalone", "SUBSCRIBE", "PUBLISH"), [1, 1, 1])

    def test_a_pool_keeps_its_order_for_a_pattern(self):
        self.assertEqual(self.publish_through_a_pool("standalone", "PSUBSCRIBE", "PUBLISH"), [1, 1, 1])

    def test_a_pool_keeps_its_order_on_a_shard_channel(self):
        self.assertEqual(self.publish_through_a_pool("cluster", "SSUBSCRIBE", "SPUBLISH"), [0, 1, 0])

    def test_a_message_follows_its_publishers_writes(self):
        """It must not overtake a write's messages, keyspace notifications or invalidations, at any server."""
        leader, follower, slow = self.start("notify-keyspace-events K$\n")
        subscribers = [Wire(self, server) for server in self.three.servers]
        for wire in subscribers:
            wire.pipeline("HELLO 3", "CLIENT TRACKING on BCAST PREFIX cached", "SUBSCRIBE news",
                          "SUBSCRIBE __keyspace@0__:key")
        self.set_fault(leader, f"{slow.number} delay=10ms")
        writes = [(["MULTI", "PUBLISH news first", "EXEC"], "first"), ([("EVAL", SCRIPT, 0, "news", "first")], "first"),
                  (["SET key 1"], "set"), (["SET cached 1"], ["cached"])]
        for server in leader, follower, slow:
            writer, other = Wire(self, server), Wire(self, server)
            for commands, effect in writes * 3:
                writer.pipeline(*commands)
                other("PUBLISH news second")
                writer.pipeline(*commands, "PUBLISH news second")
                for wire in subscribers:
                    self.assertEqual([wire.read()[-1] for _ in range(4)], [effect, "second"] * 2)

    def test_a_message_follows_a_write_that_its_server_has_only_relayed(self):
        """A follower without subscribers learns late of a commit, so only the leader's reply names the entry."""
        leader, follower, slow = self.start()
        subscriber, wire = self.subscribe(slow), Wire(self, follower)
        self.set_fault(leader, f"{slow.number} delay=30ms")
        for number in range(0, 30, 2):
            wire("EVAL", SCRIPT, 0, "news", number)
            wire("PUBLISH", "news", number + 1)
        self.expect(subscriber, range(30))

    def test_a_server_that_cannot_apply_delays_messages_only_once(self):
        leader, sender, cut_off = self.start("leader-wait 60s\n")
        subscriber, wire = self.subscribe(cut_off), Wire(self, sender)
        self.set_fault(leader, f"{cut_off.number} cut")
        for number in range(30):  # an election timeout for each would exceed the deadline
            wire.pipeline("INCR count", f"PUBLISH news {number}")
            self.expect(subscriber, [number])
            if number == 0:
                deadline = time.monotonic() + PATIENCE
            self.assertLess(time.monotonic(), deadline)

    def test_only_servers_with_a_subscriber_are_awaited(self):
        leader, stopped, other = self.start()
        here, _, wire = self.subscribe(other), self.subscribe(stopped, "elsewhere"), Wire(self, leader)
        wait_until("both are counted", lambda: wire("PUBSUB NUMSUB news elsewhere")[1::2] == [1, 1])
        stopped.signal(signal.SIGSTOP)
        waiting = Wire(self, leader)
        waiting.send("PUBLISH elsewhere 0", "PUBLISH news 0")
        self.expect(here, [0])
        self.assertEqual(wire("PUBLISH news 1"), 1)
        self.assertEqual(select.select([waiting.socket], [], [], 0)[0], [])
        self.assertEqual([waiting.read(), waiting.read()], [1, 1], "after an election timeout")

    def test_messages_between_writes_survive_their_client(self):
        leader, follower, _ = self.start()
        subscriber, wire = self.subscribe(leader), Wire(self, follower)
        number = wire.pipeline("GET count", "CLIENT ID")[1]
        self.set_fault(leader, f"{follower.number} delay=50ms")
        wire.send("PING", *[command for n in range(20) for command in ("INCR count", f"PUBLISH news {n}")])
        wire.socket.recv(1)  # closing with unread data resets the connection
        wire.close()
        self.expect(subscriber, range(20))
        other = Wire(self, follower)
        self.assertEqual(other("GET count"), "20")
        wait_until("the connection is closed", lambda: not other("CLIENT", "LIST", "ID", number))

    def test_a_lost_message_disconnects_only_those_who_missed_it(self):
        leader, sender, receiver = self.start()
        missing, other, wire = self.subscribe(receiver), self.subscribe(leader), Wire(self, sender)
        wire("PUBLISH news 0")
        self.expect(missing, [0])
        self.set_fault(sender, f"{receiver.number} cut")
        wire("PUBLISH news 1")
        self.expect(other, [0, 1])
        self.set_fault(sender, "")
        self.assertEqual(missing.read(), "", "even if no later message reveals the loss")
        again = self.subscribe(receiver)
        wire("PUBLISH news 2")
        self.expect(again, [2])
        self.expect(other, [2])
        self.assertEqual(receiver.client().info("stats")["gap_subscribers"], 1)

    def test_a_stopped_server_does_not_block_publishers(self):
        leader, stopped, _ = self.start(SHORT_QUEUES)
        subscriber, wire = self.subscribe(stopped), Wire(self, leader)
        stopped.signal(signal.SIGSTOP)
        count = 0
        while "pubsub_lost_messages:0" in wire("INFO stats"):
            self.assertIn(wire("PUBLISH", "news", f"{count} " + "x" * 200000), (0, 1))
            count += 1
        stopped.signal(signal.SIGCONT)
        numbers = [int(message[2].split()[0]) for message in iter(subscriber.read, "")]
        self.assertEqual(numbers, list(range(len(numbers))))
        self.assertLess(len(numbers), count)


class Logged(Publishing):
    def test_all_servers_have_one_order(self):
        servers = self.start("publish-path log\n")
        wires = [Wire(self, server) for server in servers]
        self.set_fault(servers[0], f"{servers[2].number} delay=100ms")
        wires[0]("PUBLISH news too-early")
        subscribers = [self.subscribe(server) for server in reversed(servers)]
        self.set_fault(servers[0], "")
        for n in range(0, 90, 3):
            wires[n // 3 % 3].pipeline("MULTI", f"PUBLISH news {n}", "EXEC", f"PUBLISH news {n + 1}",
                                       ("EVAL", SCRIPT, 0, "news", n + 2))
        for subscriber in subscribers:
            self.expect(subscriber, range(90))

    @keeps_clients
    def test_without_a_majority_subscribe_fails_once(self):
        leader, follower, survivor = self.start("publish-path log\nleader-wait 100ms\nforward-timeout 500ms\n")
        wire = Wire(self, survivor)
        self.assertEqual(wire("PUBLISH news 0"), 0)
        leader.kill()
        follower.kill()
        error, pong = wire.pipeline("SUBSCRIBE news", "PING")
        self.assertEqual((error.split()[0], pong), ("-CLUSTERDOWN", "+PONG"))

    def test_a_kill_from_another_server_during_subscribe_leaves_no_subscription(self):
        leader, follower, _ = self.start("publish-path log\n")
        killer = Wire(self, follower)
        for _ in range(60):
            victim = Wire(self, leader)
            number = victim("CLIENT ID")
            victim.send(*["SUBSCRIBE news"] * 200)
            self.assertEqual(victim.read()[0], "subscribe")
            self.assertEqual(killer("CLIENT", "KILL", "ID", number), 1)
        self.assertEqual(Wire(self, leader)("PUBSUB NUMSUB news"), ["news", 0])

    def test_scripts_count_receivers(self):
        leader, follower, _ = self.start()
        wire = Wire(self, leader)
        computed = "return {redis.call('publish', 'ne' .. 'ws', 1), redis.call('spublish', 'news', 1), " \
                   "redis.call('publish', 'none', 1)}"
        self.assertEqual(wire("EVAL", computed, 0), [0, 0, 0])
        self.subscribe(leader)
        self.subscribe(follower)
        wait_until("both are counted", lambda: wire("PUBSUB NUMSUB news")[1] == 2)
        self.assertEqual(wire.pipeline("MULTI", ("EVAL", computed, 0), "EXEC")[-1], [[2, 0, 0]])
        self.subscribe(leader, *map(str, range(20)))
        self.subscribe(leader, "new?", verb="PSUBSCRIBE")
        self.assertEqual([wire("EVAL", SCRIPT, 0, name, "m") for name in ("news", "7", "none")], [3, 1, 0])
        self.assertEqual(wire("EVAL", computed, 0), [3, 0, 0])
        wire("EVAL", "redis.call('set', 'count', redis.call('publish', KEYS[1], 1))", 1, "news")
        follower.kill()
        follower.start()
        self.assertEqual(len(set(self.three.wait_until_equal())), 1)
        self.assertEqual(follower.client().get("count"), "3")


class FullDisk(SmallDisks):
    def test_a_full_follower_disconnects_the_subscribers_of_logged_messages(self):
        cluster = self.cluster_on_small_disks(64 * MIB, settings=SETTINGS + CALM + "publish-path log\n")
        leader, full, other = cluster.start().wait_for_leader(), *cluster.followers()
        deaf, hearing, admin = Wire(self, full), Wire(self, other), leader.client()
        for wire in deaf, hearing:
            self.assertEqual(wire("SUBSCRIBE news")[0], "subscribe")
        self.fill(full)

        def is_behind():
            admin.set("filler", "x" * 60000)
            return full.info()["raft_last_applied"] + 60 < leader.info()["raft_last_applied"]
        wait_until("it applies nothing", is_behind)
        admin.publish("news", "late")
        self.assertEqual(hearing.read(), ["message", "news", "late"])
        self.assertEqual(deaf.read(), "")


class Notifications(Publishing):
    def expect_events(self, servers):
        for server in servers:
            server.client().execute_command("RAFT.BARRIER")
            subscriber = self.subscribe(server, "__keyevent@0__:set")
            self.assertEqual(Wire(self, server)("CONFIG GET notify-keyspace-events")[1], "$E")
            server.client().set("key", 1)
            self.assertEqual(subscriber.read()[2], "key")

    @keeps_clients
    def test_config_set_reaches_all_servers_by_log_and_snapshot(self):
        servers = leader, follower, lagging = self.start(SHORT_LOG + "notify-keyspace-events Kx\n")
        subscriber, wire = self.subscribe(lagging), Wire(self, follower)
        self.set_fault(leader, f"{lagging.number} cut")
        self.assertRegex(wire("CONFIG SET notify-keyspace-events KEA timeout never"), "^-ERR")
        self.assertEqual(wire("CONFIG GET notify-keyspace-events")[1], "xK")
        self.assertEqual(wire.pipeline("CONFIG SET timeout 99 notify-keyspace-events E$", "PING"), ["+OK", "+PONG"])
        self.assertEqual(wire("CONFIG GET timeout")[1], "99")
        wire("EVAL", SCRIPT, 0, "news", "skipped")
        self.force_snapshot(leader)
        self.set_fault(leader, "")
        self.assertEqual(subscriber.read(), "", "the snapshot has replaced a message")
        self.expect_events(servers)
        for server in servers:
            server.kill()
            server.start()
        self.three.wait_until_joined()
        self.expect_events(servers)


class ScriptCounts(Publishing):
    """A script builds its channel's name, so the entry cannot list just that one."""
    COUNT = "return redis.call(ARGV[2] == '' and 'PUBLISH' or 'spublish', 'user:' .. ARGV[1], 'm')"
    IGNORE = "redis.call('publish', 'user:' .. ARGV[1], 'm')"

    def test_any_channel_is_counted(self):
        leader, follower, other = self.start()
        for server, verb, names in ((leader, "SUBSCRIBE", range(3000)), (other, "SUBSCRIBE", [1, "x" * 300]),
                                    (follower, "SSUBSCRIBE", range(20, 40)),
                                    (other, "PSUBSCRIBE", ["2", *(f"{n}?x*" for n in range(20))])):
            Wire(self, server).pipeline(*[(verb, f"user:{name}") for name in names])
        wire = Wire(self, follower)
        wait_until("all are known", lambda: (len(wire("PUBSUB CHANNELS")), wire("PUBSUB NUMPAT")) == (3001, 21))
        cases = [(0, "", 1), (1, "", 2), (2, "", 2), (2999, "", 1), (3000, "", 0), ("x" * 300, "", 1),
                 ("y" * 300, "", 0), ("7axe", "", 1), ("7bye", "", 0), (20, "shard", 1), (2, "shard", 0)]
        expected = [count for *_, count in cases]
        sha = Wire(self, leader)("SCRIPT", "LOAD", self.COUNT)
        for script in ("EVALSHA", sha), ("EVAL", self.COUNT):
            calls = [(*script, 0, name, kind) for name, kind, _ in cases]
            self.assertEqual(wire.pipeline(*calls), expected)
            self.assertEqual(wire.pipeline("MULTI", *calls * 200, "EXEC")[-1], expected * 200)
        wire.pipeline("MULTI", *[("EVALSHA", sha, 0, 3000, "")] * 2)
        self.subscribe(follower, "user:3000")
        self.assertEqual(wire("EXEC"), [1, 1])

    def test_only_a_script_that_uses_the_count_pays_for_it(self):
        server = self.cluster(1, CALM).start()[1]
        Wire(self, server).pipeline(*[f"SUBSCRIBE user:{n}" for n in range(1000)])
        wire = Wire(self, server)

        def logged_bytes(*words):
            before = server.info()["raft_log_bytes"]
            wire.pipeline(*[(*words, 0, "absent", "")] * 10)
            return (server.info()["raft_log_bytes"] - before) / 10
        for source, is_large in (self.COUNT, True), (self.IGNORE, False):
            for words in ("EVAL", source), ("EVALSHA", wire("SCRIPT", "LOAD", source)):
                self.assertEqual(logged_bytes(*words) > 1000, is_large, words)
