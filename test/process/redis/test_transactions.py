"""Several commands as one: all or nothing, at any server, whoever looks, and whoever leads."""
import socket
import threading

import redis

from cluster import CALM, PATIENCE, Case, wait_until
from client_cache import Cache
from wire import Wire

KILLS = 4
CHURN = "EVAL", "for i = 1, 40000 do redis.call('set', i, 1) redis.call('del', i) end", 0


class Pairs(threading.Thread):
    """Transactions of one client that add to two keys. Other clients add to them, too, but never in
    between: the answers are numbers that follow each other, and the keys are equal."""

    def __init__(self, server):
        super().__init__(daemon=True)
        self.server = server
        self.done, self.wrong, self.ends = 0, [], False

    def run(self):
        with self.server.client(patient=False) as client:
            last = 0
            while not self.ends and not self.wrong:
                with client.pipeline() as pipeline:
                    pipeline.incr("left").incr("left").incr("right").incr("right").mget("left", "right")
                    first, second, third, fourth, both = pipeline.execute()
                if (first, second) != (third, fourth) or second != first + 1 or first <= last or \
                        both != [str(second)] * 2:
                    self.wrong.append((last, first, second, third, fourth, both))
                last = second
                self.done += 2


class Transactions(Case):
    def setUp(self):
        super().setUp()
        self.cluster_ = self.cluster(settings=CALM + "leader-wait 30s\nforward-timeout 30s\n").start()
        self.leader = self.cluster_.wait_for_leader()

    def test_info_inside_multi(self):
        cluster = self.cluster(settings=CALM + "redis-mode cluster\n", name="roles").start()
        for server, role in ((cluster.wait_for_leader(), "master"), (cluster.followers()[0], "slave")):
            client = server.client()
            client.set("k", 1)
            client.execute_command("RAFT.BARRIER")
            part, size, whole = client.pipeline().info("Server").dbsize().info().execute()
            self.assertEqual((part["tcp_port"], size, "role" in part), (server.port, 1, False))
            self.assertEqual((whole["role"], whole["db0"]["keys"], "raft_term" in whole), (role, 1, False))

    def test_info_counts_the_keys_at_its_place_in_the_transaction(self):
        for server in self.cluster_.servers:
            pipeline = server.client().pipeline().flushall().info("keyspace").set("a", 1).set("b", 1, ex=1000)
            _, before, _, _, after, _, moved = pipeline.info().move("a", 3).info("keyspace").execute()
            self.assertEqual((before, after["db0"]["keys"], after["db0"]["expires"]), ({}, 2, 1))
            self.assertEqual({name: counts["keys"] for name, counts in moved.items()}, {"db0": 1, "db3": 1})

    def test_subscribers_are_counted_at_exec(self):
        wire, early, late = (Wire(self, self.leader) for _ in range(3))
        script = "return redis.call('publish', 'late', 1)"
        early("SUBSCRIBE early")
        wire.pipeline("MULTI", "PUBLISH early m", "ECHO e", "SELECT 2", "PUBLISH late m", ("EVAL", script, 0), "INCR n")
        early("UNSUBSCRIBE early")
        late("SUBSCRIBE late")
        self.assertEqual(wire("EXEC"), [0, "e", "+OK", 1, 1, 1])
        self.assertEqual(wire("GET n"), "1")

    def test_of_redis_py_at_any_server(self):
        for server in self.cluster_.servers:
            with server.client() as client:
                client.set("before", "1")
                with client.pipeline() as pipeline:
                    pipeline.set("k", "1").incr("n").delete("before").get("before")
                    self.assertEqual(pipeline.execute(), [True, 1, 1, None])
                with client.pipeline() as pipeline:
                    pipeline.set("k", "x").incr("k").set("l", "1")
                    with self.assertRaisesRegex(redis.ResponseError, "not an integer"):
                        pipeline.execute()
                self.assertEqual(client.mget("k", "l"), ["x", "1"])
                client.flushall()

    def test_only_a_watched_key_aborts(self):
        other = Wire(self, self.leader)
        cases = [([CHURN], True), (["SET other 1", "FLUSHALL"], True),
                 (["SELECT 1", "SET job 1", "DEL job", "SELECT 0", CHURN], True),
                 (["SET job 1", "DEL job", CHURN], False), (["RPUSH job 1", "FLUSHDB"], False)]
        for server in self.leader, self.cluster_.followers()[0]:
            for changes, executes in cases:
                wire = Wire(self, server)
                other.pipeline("SET job 1", "DEL job")
                wire("WATCH job")
                other.pipeline(*changes)
                self.assertEqual(wire.pipeline("MULTI", "SELECT 2", "SET done 1", "EXEC", "GETDEL done")[3:],
                                 [["+OK", "+OK"], "1"] if executes else [None, None], changes)

    def test_a_repeated_transaction_leaves_no_stale_cache(self):
        for more in [], ["SET done 1"]:
            cache, other = Cache(self, self.cluster_.followers()[0]), Wire(self, self.leader)
            cache("WATCH job")
            other(*CHURN)
            self.assertIsInstance(cache.pipeline("MULTI", "GET price", *more, "EXEC")[-1], list)
            other("SET price 2")
            self.assertIn(None, cache.sync())

    def entries_of(self, wire, *commands):
        """How many of 20 such transactions go through the log, and the last one's reply."""
        before = self.leader.info()["raft_last_index"]
        replies = wire.pipeline(*("MULTI", *commands, "EXEC") * 20)
        return (self.leader.info()["raft_last_index"] - before) // 20 * 20, replies[-1]

    def test_one_that_only_reads_makes_no_entry(self):
        Wire(self, self.leader).pipeline("SET k v", "RPUSH l 2 1", "SELECT 1", "SET k w")
        for server in self.leader, self.cluster_.followers()[0]:
            wire = Wire(self, server)
            self.assertEqual(self.entries_of(wire, "GET k", "LLEN k", "SORT l", "PING"),
                             (0, ["v", wire("LLEN k"), ["1", "2"], "+PONG"]))
            self.assertEqual(self.entries_of(wire), (0, []))
            self.assertEqual(self.entries_of(wire, "SELECT 1", "GET k"), (0, ["+OK", "w"]))
            self.assertEqual(wire("GET k"), "w")
            for command in "TIME", "PUBLISH c m", ("EVAL_RO", "return 1", 0), "DEL none":
                self.assertEqual(self.entries_of(wire, "GET k", command)[0], 20, command)

    def test_one_that_only_reads_keeps_its_place_in_a_pipeline(self):
        for server in self.leader, self.cluster_.followers()[0]:
            key, read = server.number, ("MULTI", ("GET", server.number), "EXEC")
            replies = Wire(self, server).pipeline(*(("INCR", key), *read, *read) * 200)
            self.assertEqual([replies[3::7], replies[6::7]], [[[str(n)] for n in range(1, 201)]] * 2)

    def test_one_that_only_reads_is_watched_and_tracked(self):
        other = Wire(self, self.leader)
        for server in self.leader, self.cluster_.followers()[0]:
            cache, read = Cache(self, server), ("MULTI", "GET k", "EXEC")
            other("SET k 1")
            self.assertEqual(cache.pipeline("WATCH k", *read)[-1], ["1"])
            other("SET k 2")
            self.assertEqual((cache.sync(), cache.pipeline(*read)[-1]), ([["k"]], ["2"]))
            self.assertEqual(cache.pipeline("WATCH k", "SET k 3", *read)[-1], "_")
            cache.pipeline("SET k 4 PX 100", "WATCH k")
            existed = other("EXISTS k")
            wait_until("the key has expired", lambda: other("EXISTS k") == 0)
            self.assertIn(cache.pipeline(*read)[-1], ["_"] if existed else ["_", ["_"]])

    def test_keys_is_atomic_in_a_large_database(self):
        wire = Wire(self, self.cluster_.followers()[0])
        wire.pipeline("SET token:a 1", ("EVAL", "for i = 1, 70000 do redis.call('set', i, 1) end", 0))
        renamer, stop = Wire(self, self.leader), threading.Event()

        def rename():
            while not stop.is_set():
                renamer.pipeline("RENAME token:a token:b", "RENAME token:b token:c")
                renamer("RENAME token:c token:a")
        thread = threading.Thread(target=rename)
        thread.start()
        try:
            self.assertEqual({len(wire("KEYS token:*")) for _ in range(30)}, {1})
        finally:
            stop.set()
            thread.join()

    def test_a_connection_that_ends_within_leaves_nothing(self):
        for server in self.cluster_.servers:
            with socket.create_connection(("127.0.0.1", server.port), timeout=PATIENCE) as connection:
                connection.sendall(b"MULTI\r\nSET x 1\r\n")
                self.assertEqual(connection.makefile("rb").read(14), b"+OK\r\n+QUEUED\r\n")
            with server.client() as client:
                self.assertIsNone(client.get("x"))

    def test_stay_whole_when_leaders_are_killed(self):
        """What a lost leader had taken goes to the next one, and is one entry there as well."""
        done = 0
        for _ in range(KILLS):
            leader = self.cluster_.wait_for_leader()
            wait_until("all are registered", lambda: all(
                server.info().get("raft_session") for server in self.cluster_.running()))
            clients = [Pairs(server) for server in self.cluster_.running() if server is not leader]
            for client in clients:
                client.start()
            wait_until("they count", lambda: all(client.done > 50 for client in clients))
            leader.kill()
            behind = [client.done + 50 for client in clients]
            wait_until("they go on", lambda: all(client.wrong or client.done > enough
                                                 for client, enough in zip(clients, behind)))
            for client in clients:
                client.ends = True
                client.join(30)
                self.assertEqual(client.wrong, [])
                done += client.done
            leader.start()
            self.cluster_.wait_until_equal()
            with self.cluster_.wait_for_leader().client() as reader:
                self.assertEqual(reader.mget("left", "right"), [str(done)] * 2)
