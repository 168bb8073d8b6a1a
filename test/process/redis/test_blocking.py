"""Blocking commands: wake-ups, order, failover, and every way in which a wait can end."""
import collections
import itertools
import os
import signal
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

import small_disks
from beside_redis import talk
from cluster import CALM, RAFTCTL, keeps_clients, run, wait_until
from wire import Wire
from blocked_clients import PATIENT, SHORT_LOG, Blocking


class OneServer(Blocking):
    def start(self, settings=""):
        self.server = self.cluster(1, settings).start()[1]
        return Wire(self, self.server)

    def test_each_command_wakes_and_times_out(self):
        ask = self.start()
        for command, write, reply in [
            ("BLPOP other k {}", "RPUSH k a b", ["k", "a"]),
            ("BRPOP k k {}", "RPUSH k a b", ["k", "b"]),
            ("BLMOVE k to RIGHT LEFT {}", "RPUSH k a b", "b"),
            ("BRPOPLPUSH k to {}", "RPUSH k a b", "b"),
            ("BLMPOP {} 2 other k LEFT COUNT 5", "RPUSH k a b", ["k", ["a", "b"]]),
            ("BZPOPMIN other k {}", "ZADD k 1 a 2 b", ["k", "a", "1"]),
            ("BZPOPMAX k {}", "ZADD k 1 a 2 b", ["k", "b", "2"]),
            ("BZMPOP {} 1 k MAX", "ZADD k 1 a 2 b", ["k", [["b", "2"]]]),
            ("XREAD COUNT 1 BLOCK {} STREAMS other k 0 $", "XADD k 1-1 f v", [["k", [["1-1", ["f", "v"]]]]]),
        ]:
            with self.subTest(command):
                ask.send(command.format(1 if "XREAD" in command else 0.001))
                self.assertEqual(ask.file.readline(), b"*-1\r\n")
                waiter = self.block(self.server, command.format(0))
                ask(write)
                self.assertEqual(waiter.read(), reply)
                ask("FLUSHALL")
        self.wait_for_blocked(self.server, 0)
        ask("SET k string")
        for command in ("BLPOP k 0", "BZPOPMIN k 0", "XREAD BLOCK 0 STREAMS k $"):
            self.assertRegex(ask(command), "^-WRONGTYPE")
        self.assertEqual(ask("BLPOP k -1"), "-ERR timeout is negative")
        self.assertEqual(ask.pipeline("MULTI", "BLPOP empty 0", "EXEC")[-1], [None])

    def test_any_write_that_creates_the_key_wakes(self):
        ask = self.start("watch-history-bytes 0\n")
        for writes in (["RPUSH x a", "RENAME x k"], ["RPUSH x a", "COPY x k"], ["RPUSH x a", "LMOVE x k LEFT LEFT"],
                       ["SELECT 1", "RPUSH k a", "MOVE k 0", "SELECT 0"], ["MULTI", "RPUSH k a", "EXEC"],
                       [("EVAL", "redis.call('rpush', 'k', 'a')", 0)], ["SET k string", "DEL k", "RPUSH k a"],
                       ["MULTI", "RPUSH k gone", "DEL k", "EXEC", "RPUSH k a"]):
            waiter = self.block(self.server, "BLPOP k 0")
            ask.pipeline(*writes)
            self.assertEqual(waiter.read(), ["k", "a"], writes)
            ask("FLUSHALL")
        mover, taker = self.block(self.server, "BLMOVE k next LEFT LEFT 0"), self.block(self.server, "BLPOP next 0")
        ask("RPUSH k a")
        self.assertEqual((mover.read(), taker.read()), ("a", ["next", "a"]))
        elsewhere = Wire(self, self.server)
        elsewhere("SELECT 3")
        self.block(self.server, "BLPOP k 0", wire=elsewhere)
        ask.pipeline("RPUSH k zero", "SELECT 3", "RPUSH k three")
        self.assertEqual(elsewhere.read(), ["k", "three"])

    def test_stream_readers_all_get_only_new_entries(self):
        ask = self.start()
        ask.pipeline("XADD s 1-1 f old", "XADD s 2-1 f old", "XDEL s 2-1", "XADD t 1-1 f old")
        readers = [self.block(self.server, "XREAD BLOCK 0 STREAMS t s $ $") for _ in range(3)]
        later = self.block(self.server, "XREAD BLOCK 0 STREAMS s 3-1")
        ask("XADD s 3-1 f new")
        self.assertEqual([reader.read() for reader in readers], [[["s", [["3-1", ["f", "new"]]]]]] * 3)
        ask("XADD s 4-1 f last")
        self.assertEqual(later.read(), [["s", [["4-1", ["f", "last"]]]]])

    def test_waiters_are_served_in_order(self):
        ask = self.start()
        waiters = [self.block(self.server, "BLPOP k 0") for _ in range(20)]
        ask("RPUSH", "k", *range(13))
        self.assertEqual([int(waiter.read()[1]) for waiter in waiters[:13]], list(range(13)))
        self.wait_for_blocked(self.server, 7)

    def test_pipelined_commands_wait_for_their_turn(self):
        ask = self.start()
        waiter = self.block(self.server, "SET before 1", "BLPOP k 0", "PING", "SET after 1", "CLIENT REPLY SKIP",
                            "BLPOP k 0", "BLPOP none 0.001", "LRANGE k 0 -1")
        waiter.socket.sendall(b"*x\r\n")
        self.assertEqual(ask("MGET before after"), ["1", None])
        ask("RPUSH k a b c")
        self.assertEqual([waiter.read() for _ in range(6)], ["+OK", ["k", "a"], "+PONG", "+OK", None, ["c"]])
        self.assertRegex(waiter.read(), "^-ERR Protocol error")

    def test_nothing_is_popped_for_a_client_that_has_left(self):
        ask = self.start()
        leavers = [self.block(self.server, "BLPOP k 0", *more) for more in ([], ["SET after 1"], [], [])]
        last = self.block(self.server, "BLPOP k 0")
        leavers[2].send("SET after 1")
        self.assertEqual(ask("CLIENT", "KILL", "ID", leavers[3].id), 1)
        for leaver in leavers:
            leaver.close()
        self.wait_for_blocked(self.server, 1)
        ask("RPUSH k a b")
        self.assertEqual(last.read(), ["k", "a"])
        self.assertEqual(ask.pipeline("LRANGE k 0 -1", "GET after"), [["b"], None])

    def test_pops_work_above_the_quota(self):
        ask = self.start()
        ask.pipeline(("RPUSH", "k", "a", "x" * 2_000_000), "CONFIG SET maxmemory 1mb")
        wait_until("the quota applies", lambda: str(ask("RPUSH other a")).startswith("-OOM"))
        self.assertEqual(ask("BLPOP k 0"), ["k", "a"])

    def test_a_client_that_closes_its_side_gets_what_is_there(self):
        self.start(CALM)
        replies = talk(self.server.port, b"RPUSH k a\r\nBLPOP k 0\r\nBLPOP k 0\r\nPING\r\n")
        self.assertEqual(replies[:2], [(":", b"1"), ("*", [("$", b"k"), ("$", b"a")])])
        self.assertNotIn(("+", b"PONG"), replies)

    def test_client_unblock(self):
        ask = self.start()
        error = "-UNBLOCKED client unblocked via CLIENT UNBLOCK"
        for option, reply in (("", None), ("TIMEOUT", None), ("ERROR", error)):
            waiter = self.block(self.server, "BLPOP k 0", "PING")
            self.assertEqual(ask(f"CLIENT UNBLOCK {waiter.id} {option}"), 1)
            self.assertEqual([waiter.read(), waiter.read()], [reply, "+PONG"])
            self.assertEqual(ask(f"CLIENT UNBLOCK {waiter.id}"), 0)
        self.assertRegex(ask("CLIENT UNBLOCK 1 NOW"), "^-ERR .*TIMEOUT or ERROR")
        self.assertRegex(ask("CLIENT UNBLOCK one"), "^-ERR value is not an integer")

    def test_revoked_users_get_nothing(self):
        ask = self.start()
        waiters = {}
        for name in ("narrowed", "deleted", "stays"):
            self.assertEqual(ask(f"ACL SETUSER {name} on >word ~k +@read +@write"), "+OK")
            waiters[name] = self.block(self.server, "BLPOP k 0", wire=Wire(self, self.server, name, "word"))
        ask.pipeline("ACL SETUSER narrowed resetkeys ~other", "ACL DELUSER deleted", "RPUSH k a")
        self.assertRegex(waiters["narrowed"].read(), "^-NOPERM")
        self.assertEqual((waiters["deleted"].read(), waiters["stays"].read()), ("", ["k", "a"]))

    def test_a_blocking_xread_reports_its_first_error(self):
        ask = self.start()
        ask("SET k string")
        for arguments, error in [("STREAMS s k bad $", "ERR Invalid stream ID"), ("STREAMS s k > $", "ERR The > ID"),
                                 ("COUNT bad STREAMS k $", "ERR value is not"), ("STREAMS k $ $", "ERR Unbalanced"),
                                 ("STREAMS k s $ bad", "WRONGTYPE"), ("STREAMS s k $ $", "WRONGTYPE")]:
            self.assertRegex(ask(f"XREAD BLOCK 0 {arguments}"), f"^-{error}")

    def test_a_malformed_xread_reveals_nothing_about_other_keys(self):
        self.start().pipeline("SET secret 1", "ACL SETUSER reader on >word ~BLOCK ~1 +@read")
        ask = Wire(self, self.server, "reader", "word")
        for options in ("COUNT 1 " * 8, "COUNT streams "):
            absent, secret = (ask(f"XREAD {options}BLOCK 1 STREAMS {key} $") for key in ("absent", "secret"))
            self.assertRegex(absent, "^-ERR")
            self.assertEqual(secret, absent)

    def test_a_waiter_is_charged_for_memory_but_never_counts_as_stalled(self):
        ask = self.start("client-stall-timeout 1s\n")
        keys = " ".join(f"{i:01000}" for i in range(100))
        waiter = self.block(self.server, f"BLPOP {keys} k 0", "PING")
        self.assertGreater(int(self.server.client().client_list(client_id=[str(waiter.id)])[0]["tot-mem"]), 200_000)
        stalled = Wire(self, self.server)
        stalled.socket.sendall(b"*2\r\n")
        self.assertEqual(stalled.read(), "")
        ask("RPUSH k a")
        self.assertEqual([waiter.read(), waiter.read()], [["k", "a"], "+PONG"])

    def test_shutdown_closes_waiters_and_consumes_nothing(self):
        self.start()
        waiter = self.block(self.server, "BLPOP k 0", "SET after 1")
        self.assertEqual(self.server.end(signal.SIGTERM), 0)
        self.assertEqual(waiter.read(), "")
        self.server.start()
        self.server.cluster.wait_for_leader()
        client = self.server.client()
        self.assertEqual((client.rpush("k", "a"), client.llen("k"), client.get("after")), (1, 1, None))

    def test_shutdown_gives_errors_to_the_rest_of_a_pipeline_that_had_an_effect(self):
        """redis-py and go-redis would resend all of it."""
        self.start("stop-timeout 1m\nstop-grace 2s\n")
        rpc = self.block(self.server, "LPUSH requests a", "BLPOP k 0", "SET after 1", "MULTI", "INCR after", "EXEC")
        publisher = self.block(self.server, "PUBLISH requests a", "BLPOP k 0")
        reader = self.block(self.server, "LLEN other", "BLPOP k 0")
        muted = self.block(self.server, "INCR muted", "BLPOP k 0", "CLIENT REPLY SKIP", "SET after 1",
                           "CLIENT REPLY OFF", "SET after 1", "CLIENT REPLY ON", "GET after")
        worker = Wire(self, self.server)
        self.assertEqual(worker("SET before 1"), "+OK")
        self.block(self.server, "BLPOP k 0", wire=worker)
        self.assertEqual(self.server.end(signal.SIGTERM), 0)
        error = "-UNBLOCKED this server is stopping; this command was not executed"
        self.assertEqual([list(iter(wire.read, "")) for wire in (rpc, publisher, reader, worker)],
                         [[1, *[error] * 5], [0, error], [0], []])
        self.assertEqual(list(iter(muted.read, "")), [1, error, "+OK", error])
        self.assertNotIn("connections cut", self.server.log_text())
        self.server.start()
        self.server.cluster.wait_for_leader()
        client = self.server.client()
        self.assertEqual((client.llen("requests"), client.get("after")), (1, None))


class Failures(Blocking):
    def test_nothing_is_popped_for_a_client_that_left_during_an_outage(self):
        cluster = self.cluster(settings=PATIENT).start()
        server = cluster.wait_for_leader()
        others = cluster.others(server)
        ask = Wire(self, server)
        ask("RPUSH jobs a b c d")
        *leavers, stays = (Wire(self, server) for _ in range(4))
        for wire in (*leavers, stays):
            wire("EXISTS jobs")
        for other in others:
            other.signal(signal.SIGSTOP)
        wait_until("the server notices the outage", lambda: server.info()["raft_state"] != "leader")
        for leaver, before in zip(leavers, ([], ["SET k 1"], ["SET k 1", "GET k"])):
            leaver.send(*before, "BRPOP jobs 1")
            leaver.socket.shutdown(socket.SHUT_WR)  # the server sees the same as after a close
        stays.send("BRPOP jobs 1")
        timeout_ms = server.info()["raft_election_timeout_ms"]
        time.sleep(2 * timeout_ms / 1000 + 0.2)  # a lower bound for the length of the outage
        for other in others:
            other.signal(signal.SIGCONT)
        for leaver in leavers:
            self.assertRegex(list(iter(leaver.read, ""))[-1], "^-UNBLOCKED")
        self.assertEqual(stays.read(), ["jobs", "d"])
        self.assertEqual(ask("LRANGE jobs 0 -1"), ["a", "b", "c"])

    def test_waiters_survive_a_leader_kill(self):
        cluster = self.cluster(settings=PATIENT).start()
        leader = cluster.wait_for_leader()
        followers = cluster.others(leader)
        waiters = [self.block(server, "BLPOP k 0") for server in followers]
        reader = self.block(followers[0], "XREAD BLOCK 0 STREAMS s $")
        leader.kill()
        Wire(self, followers[1]).pipeline("RPUSH k a b", "XADD s 1-1 f v")
        self.assertEqual(sorted(waiter.read()[1] for waiter in waiters), ["a", "b"])
        self.assertEqual(reader.read(), [["s", [["1-1", ["f", "v"]]]]])

    @pytest.mark.extended
    @keeps_clients
    def test_an_isolated_server_releases_its_waiters(self):
        cluster = self.start_with_faults(CALM)
        for choose in (cluster.wait_for_leader, lambda: cluster.followers()[0]):
            server = choose()
            waiters = [self.block(server, command) for command in ("BLPOP k 0", "XREAD BLOCK 0 STREAMS s $")]
            self.fault(cluster, "isolate", server.number)
            for waiter in waiters:
                self.assertRegex(waiter.read(), "^-CLUSTERDOWN")
            self.fault(cluster, "heal")
            cluster.wait_until_equal()

    def test_a_snapshot_install_wakes_waiters(self):
        cluster = self.start_with_faults(PATIENT + SHORT_LOG)
        server = cluster.followers()[0]
        waiters = [self.block(server, "BLPOP k 0") for _ in range(2)]
        self.fault(cluster, "isolate", server.number)
        others = [other for other in cluster.servers if other is not server]
        client = others[0].client()
        client.rpush("k", "a", "b")
        pushed = cluster.wait_for_leader(others).info()["raft_last_index"]

        def compacted():
            client.mset({f"filler{i}": "x" * 30000 for i in range(3)})
            for other in others:
                other.client().execute_command("RAFT.SNAPSHOT")
            return all(other.info()["raft_log_first_index"] > pushed for other in others)
        wait_until("the push is compacted", compacted)
        self.fault(cluster, "heal")
        self.assertEqual([waiter.read() for waiter in waiters], [["k", "a"], ["k", "b"]])
        self.assertGreater(server.info()["raft_snapshots_installed"], 0)

    @pytest.mark.extended
    @keeps_clients
    def test_a_pop_on_a_stalled_disk_waits_for_its_outcome(self):
        cluster = self.cluster(1, "forward-timeout 1s\n")
        cluster.init()
        server = cluster[1]
        server.start_on_faulty_disk()
        cluster.wait_for_leader()
        parked, popping = self.block(server, "BLPOP other 0"), Wire(self, server)
        popping("RPUSH k a")
        server.disk.order(stalled=1)
        self.addCleanup(server.disk.order)
        popping.send("BLPOP k 0.001")
        wait_until("the stall outlasts all timeouts", lambda: server.info().get("raft_stalled_ms", 0) > 3500)
        server.disk.order()
        self.assertEqual(popping.read(), ["k", "a"])
        client = server.client()
        client.rpush("other", "b")
        self.assertEqual(parked.read(), ["other", "b"])

    def test_each_element_is_delivered_once_through_leader_changes(self):
        cluster = self.cluster(settings=PATIENT).start()
        received, stop = [], threading.Event()

        def consume(server, timeout):
            wire = Wire(self, server)
            while (reply := wire(f"BLPOP a b {timeout}")) != ["b", "stop"]:
                if reply is not None:
                    received.append(int(reply[1]))

        def produce():
            wire = Wire(self, cluster[1])
            for first in itertools.count(0, 3):
                if stop.is_set():
                    return first
                self.assertIsInstance(wire("RPUSH", "ab"[first % 2], first, first + 1, first + 2), int)

        with ThreadPoolExecutor(7) as pool:
            consumers = [pool.submit(consume, server, timeout) for server in cluster.servers for timeout in (0, 0.001)]
            producer = pool.submit(produce)
            try:
                for _ in range(4):
                    target = len(received) + 60
                    wait_until("elements are delivered", lambda: len(received) > target)
                    run(RAFTCTL, "-c", cluster.config, "transfer")
            finally:
                stop.set()
                pushed = producer.result()
                cluster[1].client().rpush("b", *["stop"] * len(consumers))
            for consumer in consumers:
                consumer.result()
        self.assertEqual(collections.Counter(received), collections.Counter(range(pushed)))


@pytest.mark.extended
class Idle(Blocking):
    def check(self, count):
        cluster = self.cluster(settings=CALM + PATIENT).start()
        server = cluster.followers()[0]
        wires = [Wire(self, server) for _ in range(count)]
        server.client().set("k", 1)
        cluster.wait_until_equal()
        before = server.info()["raft_last_index"]
        commands = ["BRPOP q r {}", "BLMOVE q r LEFT LEFT {}", "BZPOPMIN z {}", "XREAD BLOCK 1 STREAMS s $"]
        for _ in range(2):  # as workers poll
            for wire, command in zip(wires, itertools.cycle(commands)):
                wire.send(command.format(0.01))
            self.assertEqual({wire.read() for wire in wires}, {None})
        for wire in wires:
            wire.send("BLPOP q 0")
        self.wait_for_blocked(server, count)
        cluster.wait_until_equal()
        self.assertLess(server.info()["raft_last_index"] - before, 5)  # an election may append some
        server.client().rpush("q", *range(count))
        self.assertEqual(sorted(int(wire.read()[1]) for wire in wires), list(range(count)))
        self.assertLess(server.info()["raft_last_index"] - before, count + 10)

    def test_idle_waiters_append_nothing(self):
        self.check(200)

    @pytest.mark.nightly
    def test_ten_thousand_idle_waiters_append_nothing(self):
        self.check(10_000)


@pytest.mark.extended
class FullDisk(Blocking, small_disks.SmallDisks):
    @staticmethod
    def job(number):
        return "%050000d" % number

    def start(self):
        cluster = self.cluster_on_small_disks(16 * small_disks.MIB).start()
        wait_until("the quota is logged", lambda: all(s.info().get("raft_disk_quota_bytes") for s in cluster.servers))
        return cluster

    def push_until_refused(self, ask):
        """Returns the length of the list."""
        for number in range(ask("LLEN jobs"), 1000):
            if (reply := ask("RPUSH", "jobs", self.job(number))) != number + 1:
                self.assertRegex(str(reply), "^-NOSPACE")
                return number
        self.fail("no push was refused")

    def test_above_the_disk_quota(self):
        cluster = self.start()
        ask = Wire(self, cluster.wait_for_leader())
        waiters = [self.block(server, "BLPOP later 0") for server in cluster.servers]
        ask("RPUSH small a")
        length = self.push_until_refused(ask)
        self.assertRegex(ask("RPUSH later refused"), "^-NOSPACE")
        waiters += [self.block(server, "BLPOP later 0") for server in cluster.servers]

        # A move adds no element, so it works above the quota, also for a client that is woken.
        mover = self.block(cluster[1], "BLMOVE s running LEFT LEFT 0")
        self.assertEqual(ask("RENAME small s"), "+OK")
        self.assertEqual(mover.read(), "a")
        self.assertEqual(ask.pipeline("LLEN jobs", "LLEN running"), [length, 1])

        for number, server in enumerate(cluster.servers):
            self.wait_for_blocked(server, 2)
            self.assertEqual(Wire(self, server)("BLPOP jobs 0"), ["jobs", self.job(number)])
        self.assertEqual(ask("BLMOVE jobs running LEFT LEFT 0"), self.job(3))
        self.assertEqual(ask("RPUSH later a b c d e f"), 6)
        self.assertCountEqual([waiter.read() for waiter in waiters], [["later", element] for element in "abcdef"])
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)

    def test_no_space_for_the_log(self):
        cluster = self.start()
        ask = Wire(self, cluster.wait_for_leader())
        waiters = [self.block(server, "BLPOP later 0") for server in cluster.servers]
        for number in range(4):  # the lowered quota can refuse even the first push after the fill
            self.assertEqual(ask("RPUSH", "jobs", self.job(number)), number + 1)
        fillers = [small_disks.SmallDisks.fill(server) for server in cluster.servers]
        length = self.push_until_refused(ask)
        for number, server in enumerate(cluster.servers):
            waiters.append(self.block(server, "BLPOP later 0"))
            self.assertEqual(Wire(self, server)("BLMOVE jobs running LEFT LEFT 0"), self.job(number))
            self.assertEqual(Wire(self, server)("BLPOP running 0"), ["running", self.job(number)])
            self.wait_for_blocked(server, 2)
        self.assertEqual(Wire(self, cluster[1]).pipeline("LLEN jobs", "EXISTS running"), [length - 3, 0])

        for filler in fillers:
            os.unlink(filler)
        wait_until("writes resume", lambda: ask("RPUSH later a b c d e f") == 6)
        self.assertCountEqual([waiter.read() for waiter in waiters], [["later", element] for element in "abcdef"])
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)
