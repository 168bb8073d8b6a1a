"""CLIENT TRACKING: the same messages as redis-server's, and no cache keeps a stale value through faults."""
import itertools
import os
import random
import select
import shlex
import signal
import socket
import threading
import types

import pytest

from beside_redis import BesideRedis
from cluster import CALM, RAFTCTL, TOP, Case, keeps_clients, run, wait_until
from mailraft.harness import resp
from diverging import NO_TRAIL, begin_dispute, compact_past, is_disputed
from wire import Wire
from client_cache import Cache

pytestmark = pytest.mark.extended


def fault(cluster, words):
    code, text = run(RAFTCTL, "fault", "-c", cluster.config, *words.split())
    assert code == 0, text


# "a" and "b" speak RESP3, "w" and "r" RESP2. A, B, W and R stand for their IDs.
DIALOGUES = """
a client tracking on; a get k; w set k 1; w set k 2; a get k; a get k; w del k; a exists k; w del k; w set k 3
a client tracking on; a mget k l; w mset k 1 l 2; a get k; a set k 2; a strlen l; a append l x; a get k; w set k 3 nx
a client tracking on; w set k 1; a ttl k; w expire k 100; a type k; w persist k; a get k; w getex k ex 50
a client tracking on; a hget h f; w hset h f 1; a lrange l 0 -1; w rpush l x; a llen l; w lpop l; a scard s; w sadd s 1
a client tracking on; a zscore z m; w zadd z 1 m; a xlen x; w xadd x 1-1 f v; a xread streams x 0; w xdel x 1-1
a client tracking on; w set k 1; a get k; w rename k l; a get m; w copy l m; a get l; w move l 1
a client tracking on; a get n; w select 2; w set n 1; a blpop l 0.01; w select 0; w rpush l x
a client tracking on; b client tracking on; w set k 1; a get k; w flushall; w set k 1; a get k; w flushdb; w set k 2
a client tracking on; a watch k; w set k 1; a unwatch; a getset k 2; w set k 3; a incr n; w incr n
a client tracking on; a multi; a get k; w set k 1; a exec; w set k 2; a multi; a get k; a discard; a ping; w set k 3
a client tracking on; a multi; a get k; a set k 1; a exec; a get k; w multi; w set k 2; w set k 3; w exec
a client tracking on; a eval_ro "return redis.call('get', KEYS[1])" 1 k; w eval "redis.call('set', 'k', 1)" 0
a client tracking on; a eval "return redis.call('get', KEYS[1])" 1 k; w set k 1; a get k; \
a client tracking off; w set k 2
a client tracking on; a get k; a reset; a client trackinginfo; w set k 1
a client tracking on noloop; a get k; a set k 1; a get k; w set k 2; a client trackinginfo; a flushall
a client tracking on optin; a get k; a client caching yes; a client trackinginfo; a get l; a get m; w mset k 1 l 1 m 1
a client tracking on optin; a client caching yes; a multi; a get k; a get l; a exec; a get m; w mset k 1 l 1 m 1
a client tracking on optout; a client caching no; a client trackinginfo; a get k; a get l; w mset k 1 l 1
a client tracking on bcast; a client trackinginfo; w set k 1; w mset k 1 l 2; w set k 1 ex 100; a set m 1; w flushall
a client tracking on bcast prefix a prefix b noloop; w set ab 1; w set c 1; a set b 1; a get b; w del b; \
a client trackinginfo
a client tracking on bcast prefix ab; a client tracking on bcast prefix c; \
a client tracking on bcast prefix a; w set c 1
a client tracking on bcast prefix a prefix ab; a client tracking on prefix a; a client tracking on bcast optin
a client tracking on optin optout; a client tracking on optin; a client tracking on optout; a client tracking on bcast
a client caching yes; a client tracking on; a client caching yes; a client caching no; a client caching maybe
a client tracking maybe; a client tracking on redirect; a client tracking on redirect x; \
a client tracking on redirect 9999
a client getredir; a client tracking on; a client getredir; a client tracking on redirect B redirect R; \
a client tracking on x
r subscribe __redis__:invalidate; w client tracking on redirect R; w get k; a set k 1; w get k; a flushall
r subscribe __redis__:invalidate; w client tracking on redirect R bcast prefix k; a mset k1 1 k2 2; \
w client trackinginfo
w client tracking on; w get k; a set k 1; w client tracking on redirect R; w get k; a set k 2
w client tracking on redirect B; w client getredir; w get k; a set k 1
a client tracking on redirect B; a get k; w client kill id B; w set k 1; a client trackinginfo
"""
# Redis 7.0 does not track the keys that a script reads without declaring them.
SCRIPT_DIALOGUES = """
a client tracking on; a eval_ro "return redis.call('get', 'k')" 0; w set k 1; w set k 2; a sort_ro l; w rpush l 1
a client tracking on; a eval "return redis.call('mget', 'k', 'k', KEYS[1])" 1 l; w set k 1; w set l 1
a client tracking on; a eval "redis.call('get', 'k') return redis.call('incr', 'n')" 0; w incr n; w set k 1
a client tracking on; a multi; a select 1; a eval "return redis.call('get', 'k')" 0; a exec; w set k 1
a client tracking on optin; a eval_ro "return redis.call('get', 'k')" 0; w set k 1
"""


class LikeRedis(BesideRedis):
    dialogues = DIALOGUES

    def play(self, port, dialogue):
        """For each step, its reply and what each connection has received besides."""
        wires = {name: Wire(self, types.SimpleNamespace(port=port)) for name in "abwr"}
        wires["a"]("FLUSHALL")
        ids = {name.upper(): wire("CLIENT ID") for name, wire in wires.items()}
        names = {(":", b"%d" % number): name for name, number in ids.items()}
        wires["a"]("HELLO 3"), wires["b"]("HELLO 3")
        control = Cache(self, types.SimpleNamespace(port=port), "")

        def named(value):
            return (value[0], list(map(named, value[1]))) if isinstance(value[1], list) else names.get(value, value)

        def until_reply(wire):
            values = []
            while (value := resp.read_value(wire.file)) is not None:
                values.append(value)
                is_message = b"__redis__:invalidate" in repr(value).encode()
                if value[0] != ">" and not is_message or "subscribe" in repr(value):
                    break
            return values

        story = []
        for step in dialogue.split("; "):
            name, *words = shlex.split(step)
            wires[name].send([ids.get(word, word) for word in words])
            seen = {name: until_reply(wires[name])}
            control("RAFT.BARRIER")
            if words[1:2] == ["kill"]:
                del wires["b"]
            for other, wire in wires.items():
                if "multi" not in [each[0][2:] for each in story + [(step,)] if each[0][0] == other and
                                   each[0][2:] in ("multi", "exec", "discard")][-1:]:
                    wire.send("PING")
                    seen[other] = seen.get(other, []) + until_reply(wire)[:-1]
            shows_id = words[-1] in ("getredir", "trackinginfo") or "redir-broken" in repr(seen)
            story.append((step, {who: sorted(repr(named(value) if shows_id and value != (":", b"1") else value)
                                             for value in values) for who, values in seen.items()}))
        for wire in (*wires.values(), control):
            wire.close()
        return story

    def test_replies_and_messages(self):
        for port in self.redis_port, self.one.port:  # IDs must not look like other integers
            for _ in range(5):
                socket.create_connection(("127.0.0.1", port)).close()
        plays = [zip(self.play(self.one.port, line), self.play(self.redis_port, line))
                 for line in self.dialogues.strip().splitlines()]
        differences = [pair for play in plays for pair in play if pair[0] != pair[1]]
        self.assertFalse(differences, "\n".join("ours  %s\nRedis %s" % pair for pair in differences))


@pytest.mark.nightly
class LikeCurrentRedis(LikeRedis):
    redis_program = os.path.join(TOP, "build", "references", "redis", "bin", "redis-server")
    dialogues = SCRIPT_DIALOGUES


class OneServer(Case):
    def start(self, settings=""):
        self.server = self.cluster(1, CALM + settings).start()[1]
        self.writer = Wire(self, self.server)

    def test_expiry_and_sessions_invalidate_even_with_noloop(self):
        self.start()
        cache = Cache(self, self.server, "noloop")
        cache.pipeline("GET k", "SET k 1 PX 1")
        self.assertEqual(cache.next_push(), ["k"])
        session = self.writer("RAFT.SESSION OPEN")
        self.assertEqual(self.writer("SET", "bound", 1, "SESSION", session), "+OK")
        cache.get("bound")
        self.writer("RAFT.SESSION", "CLOSE", session)
        self.assertEqual(cache.sync()[-1:], [["bound"]])

    def test_an_undone_transaction_or_script_invalidates_nothing(self):
        self.start("max-value-bytes 1KiB\n")
        self.writer("SET k 1")
        caches = Cache(self, self.server), Cache(self, self.server, "bcast")
        caches[0].get("k")
        undone = (self.writer.pipeline("MULTI", "SET k 2", "FLUSHALL", "SETRANGE k 2000 x", "EXEC")[-1],
                  self.writer("EVAL", "redis.call('del', 'k') redis.call('setrange', 'k', 2000, 'x')", 0))
        for reply in undone:
            self.assertIn("nothing in this", reply)
        self.assertEqual([cache.sync() for cache in caches], [[], []])
        self.writer("SET k 3")
        self.assertEqual([cache.sync() for cache in caches], [[["k"]], [["k"]]])

    def test_the_keys_that_a_script_reads_are_tracked_at_any_server(self):
        cluster = self.cluster(settings=CALM).start()
        writer = Wire(self, cluster.wait_for_leader())
        for server, name in itertools.product(cluster.servers, ("EVAL", "EVAL_RO")):
            cache = Cache(self, server)
            cache.sync()
            self.assertEqual(cache(name, "return #redis.call('mget', 'k', 'k', KEYS[1])", 1, "l"), 3)
            writer.pipeline("INCR k", "INCR k", "INCR l", "INCR m")
            self.assertCountEqual(cache.sync(), [["k"], ["l"]])

    def test_the_keys_that_sort_finds_are_tracked(self):
        self.start()
        self.writer.pipeline("RPUSH l 1 2", "MSET w1 2 w2 1")
        cache = Cache(self, self.server)
        for sort in ["SORT l BY w* GET h*->f"], ["MULTI", "SORT l BY w* GET h*->f", "EXEC"], [
                ("EVAL", "return redis.call('sort', 'l', 'by', 'w*', 'get', 'h*->f')", 0)]:
            cache.pipeline(*sort)
            self.writer.pipeline("INCR w1", "INCR w3", "HINCRBY h2 f 1", "LSET l 0 1")
            self.assertEqual(cache.sync(), [["w1"], ["h2"], ["l"]])

    def test_a_script_that_reads_too_many_keys_invalidates_everything(self):
        self.start()
        cache = Cache(self, self.server)
        script = "for i = 1, 5000 do redis.call('get', ('k'):rep(999) .. i) end return 7"
        self.assertEqual(cache("EVAL_RO", script, 0), 7)
        self.assertEqual(cache.sync(), [None])

    def test_a_barrier_at_the_leader_follows_a_backlog_of_invalidations(self):
        self.start()
        cache = Cache(self, self.server, "bcast")
        cache.sync()
        for _ in range(3):
            self.writer("EVAL", "for i = 1, 50000 do redis.call('set', 'k', i) end redis.call('set', 'last', 1)", 0)
            self.assertEqual([keys[-1] for keys in cache.sync()][-1:], ["last"])

    def test_a_redirected_invalidation_leaves_before_the_reply_to_its_write(self):
        self.start()
        target = Wire(self, self.server)
        self.assertEqual(self.writer("CLIENT", "TRACKING", "on", "REDIRECT", target("CLIENT ID")), "+OK")
        target("SUBSCRIBE __redis__:invalidate")
        sockets = [target.socket.fileno(), self.writer.socket.fileno()]
        for number in range(20):
            self.writer("GET k")
            with select.epoll() as arrivals:  # it lists sockets in the order in which they became readable
                for each in sockets:
                    arrivals.register(each, select.EPOLLIN | select.EPOLLONESHOT)
                self.writer.send(f"SET k {number}")
                wait_until("both have come", lambda: len(select.select(sockets, [], [], 0)[0]) == 2)
                self.assertEqual([each for each, _ in arrivals.poll(0)], sockets)
            self.assertEqual([target.read()[-1], self.writer.read()], [["k"], "+OK"])

    def test_a_blocking_read_is_tracked_from_its_reply(self):
        self.start()
        cache = Cache(self, self.server, "optin")
        cache("CLIENT CACHING yes")
        cache.send("XREAD BLOCK 0 STREAMS x 0")
        wait_until("it waits", lambda: "blocked_clients:1" in self.writer("INFO clients"))
        self.writer("XADD x 1-1 f v")
        cache.read()
        cache.pushes.clear()
        self.writer("XADD x 1-2 f v")
        self.assertIn(["x"], cache.sync())

    def test_the_table_is_bounded_by_invalidating_the_largest_cache(self):
        self.start("tracking-table-max-keys 100\n")
        small, large = Cache(self, self.server), Cache(self, self.server)
        small.get("small")
        large.get(*("k%d" % i for i in range(300)))
        large.sync()
        self.assertEqual((small.sync(), sorted(large.values)), ([], sorted("k%d" % i for i in range(201, 300))))
        self.assertIn("tracking_total_keys:100\r", self.writer("INFO stats"))
        self.writer("CONFIG SET tracking-table-max-keys 10")
        wait_until("the table shrinks", lambda: "tracking_total_keys:10\r" in self.writer("INFO stats"))
        self.writer("CONFIG SET tracking-table-max-keys 0 clients-memory-bytes 2MiB")
        for i in range(50):
            large.get("%d" % i + "x" * 60000)
        large.sync()
        self.assertLess(sum(map(len, large.values)), 1 << 20)
        large.close(), small.close()
        wait_until("the table is empty", lambda: "tracking_total_items:0\r" in self.writer("INFO stats"))

    def test_a_client_that_reads_no_invalidations_is_disconnected(self):
        self.start("client-output-bytes 256KiB\n")
        cache = Cache(self, self.server, "bcast")
        wait_until("it is disconnected", lambda: self.writer.pipeline(
            *("SET %d%s 1" % (i, "k" * 60000) for i in range(10)), "INFO stats")[-1].count("slow_subscribers:1\r"))
        with self.assertRaises(ConnectionError):
            cache.read()

    def test_broadcasts_follow_the_users_permissions(self):
        self.start()
        self.writer("ACL SETUSER app on >secret ~app:* +@read")
        self.writer("ACL SETUSER blind on >secret ~* +@write")
        cache = Cache(self, self.server, "bcast", "app", "secret")
        self.writer("MSET other 1 app:k 1")
        self.assertEqual(cache.sync(), [["app:k"]])
        self.assertRegex(cache("CLIENT", "TRACKING", "on", "bcast", "REDIRECT", self.writer("CLIENT ID")), "^-NOPERM")
        self.assertRegex(cache("AUTH blind secret"), "cannot change its user")
        self.assertRegex(Wire(self, self.server, "blind", "secret")("CLIENT TRACKING on bcast"), "^-NOPERM")
        self.assertRegex(cache("CLIENT", "TRACKING", "on", "bcast", "PREFIX", "p" * 70000), "at most 1024 prefixes")
        self.assertRegex(self.writer("CLIENT LIST"), r"flags=tB .* redir=0 ")
        self.writer("ACL SETUSER app resetkeys ~else:*")
        with self.assertRaises(ConnectionError):
            cache.read()


class ThreeServers(Case):
    def start(self, settings):
        cluster = self.cluster(settings=settings).start("--allow-faults")
        leader = cluster.wait_for_leader()
        return cluster, leader, cluster.others(leader)[0]

    def test_own_writes_are_invalidated_before_their_replies(self):
        cluster, leader, follower = self.start(CALM)
        for server in leader, follower:
            for mode in "", "bcast":
                cache = Cache(self, server, mode)
                for i in range(10):
                    cache.get("k")
                    cache("SET", "k", i)
                    self.assertEqual(cache.values, {})
                cache.send(*[("SET k 1", "GET k")[i % 2] for i in range(20)])
                for i in range(20):
                    reply = cache.read()
                    if i % 2:
                        cache.values["k"] = reply
                    else:
                        self.assertEqual(cache.values, {})
            cache = Cache(self, server, "bcast noloop")
            cache.sync()
            cache.pipeline(*["INCR n", "GET n"] * 20)
            Wire(self, leader)("SET other 1")
            self.assertEqual(cache.sync(), [["other"]])

    @pytest.mark.nightly
    def test_a_write_at_a_follower_does_not_wait_for_a_heartbeat(self):
        _, _, follower = self.start("election-timeout 3s..4s\nheartbeat 1s\nforward-timeout 900ms\n")
        cache = Cache(self, follower)
        self.assertEqual([cache("INCR n") for _ in range(5)], [1, 2, 3, 4, 5])

    @keeps_clients
    def test_an_isolated_server_invalidates_everything(self):
        cluster, leader, follower = self.start("leader-wait 100ms\n")
        for server in follower, leader:
            cache, broadcast = Cache(self, server), Cache(self, server, "bcast")
            wait_until("it caches", lambda: cache.get("k") or cache.sync() == [] and cache.values)
            broadcast.sync()
            fault(cluster, "isolate %d" % server.number)
            self.assertEqual([cache.next_push(), broadcast.next_push(), broadcast.next_push()], [None] * 3)
            self.assertRegex(cache("GET k"), "^-")
            fault(cluster, "heal")

    def test_a_snapshot_install_invalidates_everything(self):
        cluster, leader, follower = self.start("election-timeout 3s..4s\nleader-wait 60s\n" + NO_TRAIL)
        cache = Cache(self, follower)
        cache.get("k")
        fault(cluster, "isolate %d" % follower.number)
        leader.client().set("k", "new")
        compact_past(leader, leader.info()["raft_last_index"])
        fault(cluster, "heal")
        self.assertEqual((cache.sync(), follower.info()["raft_snapshots_installed"]), ([None], 1))

    @pytest.mark.nightly
    def test_a_repair_invalidates_everything(self):
        cluster = self.cluster(settings=CALM + NO_TRAIL).start()
        _, wrong, _ = begin_dispute(cluster)
        cache = Cache(self, wrong)
        cache.get("key")
        cache.sync()
        code, text = run(RAFTCTL, "repair", str(wrong.number), "--force", "-c", cluster.config)
        self.assertEqual(code, 0, text)
        wait_until("the dispute ends", lambda: not is_disputed(wrong))
        self.assertIn(None, cache.sync())


class UnderFaults(Case):
    """Writers and caches race under a fault. Then the writers stop, and every cached value must be the store's.
    ROUNDS and SEED in the environment lengthen and vary the run."""
    keys = ["k%d" % i for i in range(40)]

    def write(self, wire, rng):
        key, other, value = rng.choice(self.keys), rng.choice(self.keys), rng.getrandbits(40)
        wire.pipeline(*rng.choices([
            [("SET", key, value)], [("DEL", key)], [("RENAME", key, other)], [("SET", key, value, "PX", 20)],
            ["MULTI", ("APPEND", key, "x"), ("SET", other, value), "EXEC"], ["FLUSHDB"],
            [("EVAL", "redis.call('set', ARGV[1], ARGV[2])", 0, key, value)]], [40, 5, 5, 5, 10, 0.2, 10])[0])

    def work(self, client, rng, stop):
        try:
            while not stop.wait(0.002):
                if isinstance(client, Cache) and rng.random() < 0.9:
                    client.get(*[key for key in rng.sample(self.keys, 8) if key not in client.values])
                else:
                    self.write(client, rng)
        except OSError:
            client.close()  # as any client, it drops its cache with its connection

    def assert_fresh(self, cluster, caches):
        with cluster.wait_for_leader().client() as store:
            store.set("fence", 1)
            wait_until("no key has a TTL", lambda: all(
                ttl < 0 for ttl in store.eval("local t = {} for i, k in ipairs(KEYS) do t[i] = redis.call('pttl', k) "
                                              "end return t", len(self.keys), *self.keys)))
            stored = {key: value or "_" for key, value in zip(self.keys, store.mget(self.keys))}
        for cache in caches:
            cache.sync()
            self.assertEqual(cache.values, {key: stored[key] for key in cache.values})
        return sum(len(cache.values) for cache in caches)

    @keeps_clients
    def test_caches_match_the_store(self):
        seed = int(os.environ.get("SEED", random.getrandbits(32)))
        print("SEED=%d" % seed)
        rng = random.Random(seed)
        settings = "leader-wait 300ms\nforward-timeout 1s\ntracking-table-max-keys 36\n" + NO_TRAIL
        cluster = self.cluster(settings=settings).start("--allow-faults")
        kinds = ["reorder all 30%", "delay all 0ms..10ms", "isolate leader", "isolate random", "loss all 5%", "kill"]
        clients, checked = {}, 0
        for number in range(int(os.environ.get("ROUNDS", len(kinds)))):
            for server in cluster.servers:
                for mode in "", "bcast":
                    if (server, mode) not in clients:
                        clients[server, mode] = Cache(self, server, None)
                        wait_until("it tracks", lambda: clients[server, mode]("CLIENT TRACKING on " + mode) == "+OK")
            writers = [Wire(self, server) for server in cluster.servers]
            stop = threading.Event()
            threads = [threading.Thread(target=self.work, args=(client, random.Random(rng.random()), stop))
                       for client in [*clients.values(), *writers]]
            for thread in threads:
                thread.start()
            kind, victim = kinds[number % len(kinds)], rng.choice(cluster.servers)
            try:
                victim.end(signal.SIGKILL) if kind == "kill" else fault(cluster, kind)
                stop.wait(rng.uniform(0.2, 0.9))
                victim.start("--allow-faults") if kind == "kill" else fault(cluster, "heal")
                stop.wait(rng.uniform(0, 0.2))
            finally:
                stop.set()
                for thread in threads:
                    thread.join()
            cluster.wait_until_joined()
            for writer in writers:
                writer.close()
            clients = {place: cache for place, cache in clients.items() if kind != "kill" or place[0] is not victim}
            cluster.wait_until_equal()
            checked += self.assert_fresh(cluster, clients.values())
        print(checked, "cached values were checked")
        self.assertGreater(checked, 0)


class Libraries(Case):
    """Each script caches at a follower, writes itself and through the leader, and checks its hits."""

    def check(self, *words, settings="", **environment):
        cluster = self.cluster(settings=CALM + settings).start()
        leader = cluster.wait_for_leader()
        follower = cluster.others(leader)[0]
        self.assertEqual(run(*words, str(follower.port), str(leader.port), env={**os.environ, **environment}),
                         (0, "ok\n"))

    def test_node_redis(self):
        self.check("node", os.path.join(TOP, "test", "process", "node", "caching_client.js"),
                   NODE_PATH=os.path.join(TOP, "build", "node", "node_modules"))

    @pytest.mark.nightly
    def test_redis_py(self):
        python = os.path.join(TOP, "build", "redis-py", "bin", "python")
        self.assertTrue(os.path.exists(python), "run tools/setup caching")
        self.check(python, "-I", os.path.join(TOP, "test", "process", "support", "caching_client.py"),
                   settings="redis-version 7.4\n")
