"""raftctl import --follow, from a real redis-server that forbids replication."""
import contextlib
import os
import pty
import random
import re
import select
import signal
import socket
import subprocess
import threading
import time

import pytest
import redis

from beside_redis import pack, talk
from cluster import PATIENCE, RAFTCTL, free_ports, wait_until
from mailraft.harness import launcher
from migrating import HOUR_MS, Migration, connect, contents, fill

pytestmark = pytest.mark.extended

READY = "To cut over"
WRITES = [
    "SET s{k} {v}", "SET s{k} {v} PX 3600000", "DEL s{k}", "INCR n{k}", "SET brief{k} {v} PX 20", "PERSIST s{k}",
    "RENAME s{k} s{j}", "MOVE s{k} 15", "RPUSH l{k} {v}", "LMOVE l{k} l{j} LEFT RIGHT", "LPOP l{k}", "DEL changing",
    "SET changing {v}", "HSET changing {k} {v}", "SADD changing {v}", "ZADD z{k} {v} {j}", "LPUSH list {v}",
    "RPOP list", "HSET hash m{k} {v}", "SREM set m{k}", "XADD x{k} * f {v}", "XGROUP CREATE x{k} g 0 MKSTREAM",
    "XREADGROUP GROUP g c{j} COUNT 2 STREAMS x{k} >", "XAUTOCLAIM x{k} g c{j} 0 0 COUNT 1", "XTRIM x{k} MAXLEN 3",
    "XGROUP DELCONSUMER x{k} g c{j}", "XGROUP DESTROY x{k} g", "SET bulk{b} {v}", "DEL bulk{b}",
    "SETBIT bitmap {b} 1", "PFADD visitors {v}",
]


class Follow(Migration):
    redis_options = ("--databases", "20", "--rename-command", "PSYNC", "", "--rename-command", "SYNC", "")

    def setUp(self):
        super().setUp()
        self.source = connect(self.redis_port)
        self.source.execute_command("ACL SETUSER reader on >pw ~* +@read +@connection +info")
        self.url = f"redis://reader:pw@127.0.0.1:{self.redis_port}"

    def follow(self, *options, target=None, url=None, **more):
        self.output = os.path.join(self.directory, "import.log")
        with open(self.output, "w") as output:
            self.process = subprocess.Popen(
                [RAFTCTL, *(target or ("-c", self.one.cluster.config)), "import", "--follow", "--yes", *options,
                 url or self.url], stdout=output, stderr=output, **{"stdin": subprocess.DEVNULL, **more})
        self.addCleanup(self.process.kill)

    def shown(self):
        with open(self.output) as output:
            return output.read()

    def wait_for(self, text, count=1, patience=PATIENCE):
        wait_until(f"it prints {text}", lambda: self.process.poll() is not None or self.shown().count(text) >= count,
                   patience)
        self.assertGreaterEqual(self.shown().count(text), count, self.shown())

    def wait_for_exit(self, code, *patterns):
        wait_until("it exits", lambda: self.process.poll() is not None)
        self.assert_result((self.process.returncode, self.shown()), code, *patterns)

    def cut_over(self):
        self.process.send_signal(signal.SIGUSR1)
        self.wait_for_exit(0, "cutover complete")
        self.assertEqual(contents(self.one.port), contents(self.redis_port))

    @contextlib.contextmanager
    def writing(self, bulk=1):
        """Sends random commands to two databases. Many fail, as the types of their keys change."""
        stop = threading.Event()
        self.written = 0

        def write():
            draw = random.Random(1)
            clients = [connect(self.redis_port, database) for database in (0, 15)]
            while not stop.wait(0.01):
                pipe = draw.choice(clients).pipeline(transaction=False)
                for form in draw.choices(WRITES, k=30):
                    pipe.execute_command(*form.format(k=draw.randrange(8), j=draw.randrange(8), b=draw.randrange(bulk),
                                                      v=draw.randrange(10 ** 6)).split())
                self.written += len(pipe.execute(raise_on_error=False))
        writer = threading.Thread(target=write)
        writer.start()
        try:
            yield
            self.assertTrue(writer.is_alive())
        finally:
            stop.set()
            writer.join()

    def copy_through_a_leader_kill(self, count, patience):
        cluster = self.cluster(name="three").start()
        fill(self.redis_port)
        for first in range(0, count, 2000):
            self.source.mset({f"bulk{i}": i for i in range(first, first + 2000)})
        with self.writing(count):
            self.follow(target=("-c", cluster.config))
            wait_until("the copy has begun", lambda: cluster[1].client().dbsize() > count // 10, patience)
            cluster.wait_for_leader().kill()
            self.wait_for("retrying")
            self.wait_for("following: lag", patience=patience)
            self.source.set("mark", 1)
            wait_until("it has caught up", lambda: cluster.wait_for_leader().client().get("mark"), patience)
        self.process.send_signal(signal.SIGUSR1)
        self.wait_for_exit(0, "cutover complete")
        self.assertNotIn("restarting", self.shown())
        wait_until("brief keys have expired", lambda: not any(
            connect(port, database).exists(*(f"brief{i}" for i in range(8)))
            for port in (self.redis_port, cluster.wait_for_leader().port) for database in (0, 15)))
        return cluster.wait_for_leader().port


class Changes(Follow):
    def test_a_leader_kill_under_writes(self):
        self.assertEqual(contents(self.copy_through_a_leader_kill(2000, PATIENCE)), contents(self.redis_port))

    @pytest.mark.nightly
    def test_a_million_keys(self):
        port = self.copy_through_a_leader_kill(1000000, 900)
        print(self.shown(), self.written, "commands were sent meanwhile")
        ours, theirs = connect(port), self.source
        for first in range(0, 1000000, 5000):
            names = [f"bulk{i}" for i in range(first, first + 5000)]
            self.assertEqual(ours.mget(names), theirs.mget(names))
            self.assertEqual(ours.delete(*names), theirs.delete(*names))
        self.assertEqual(contents(port), contents(self.redis_port))

    def test_the_cutover_reads_only_what_has_changed(self):
        self.source.mset({i: i for i in range(3000)})
        self.source.rpush("large", *range(20000))
        self.source.set("expires", 1, px=HOUR_MS)
        self.follow()
        self.wait_for(READY)
        before = self.source.info("stats")["total_commands_processed"], self.source.info("commandstats")
        self.source.pipeline().delete(1).set(2, "new").pexpire(3, HOUR_MS).persist("expires").move(4, 15).execute()
        self.process.send_signal(signal.SIGUSR1)
        self.wait_for_exit(0, "3001 keys are equal")
        self.assertLess(self.source.info("stats")["total_commands_processed"] - before[0], 1000)
        self.assertEqual(self.source.info("commandstats")["cmdstat_lrange"], before[1]["cmdstat_lrange"])
        self.assertEqual(contents(self.one.port), contents(self.redis_port))

    def test_changes_to_streams_that_redis_does_not_report(self):
        changes = {"read": "XREADGROUP GROUP g d STREAMS {} >", "acknowledged": "XACK {} g 1-1",
                   "claimed": "XCLAIM {} g d 0 1-1", "idle": f"XCLAIM {{}} g c 0 1-1 IDLE {HOUR_MS} JUSTID",
                   "destroyed": "XGROUP DESTROY {} g", "raised": "XSETID {} 9-9", "plain": "XGROUP CREATE {} g 0",
                   "counted": "XSETID {} 2-1 ENTRIESADDED 50", "new": "XGROUP CREATE {} g 0 MKSTREAM"}
        for key in set(changes) - {"new"}:
            self.source.pipeline().xadd(key, {"f": 1}, "1-1").xadd(key, {"f": 2}, "2-1").execute()
            if key != "plain":
                self.source.pipeline().xgroup_create(key, "g", "0").xreadgroup("g", "c", {key: ">"}, 1).execute()
        self.follow()
        self.wait_for(READY)
        self.source.xgroup_createconsumer("read", "g", "early")
        wait_until("groups are copied before the cutover too", lambda: "early" in str(
            connect(self.one.port).pipeline().xinfo_consumers("read", "g").execute(raise_on_error=False)))
        for key, change in changes.items():
            self.assertNotEqual(talk(self.redis_port, pack(change.format(key)))[0][0], "-")
        self.cut_over()

    def test_a_writer_cancels_the_cutover_but_expiry_does_not(self):
        self.source.pipeline().xadd("jobs", {"f": 1}, "1-1").xgroup_create("jobs", "g", "0").execute()
        self.source.xreadgroup("g", "c", {"jobs": ">"})
        self.follow()
        for count, command in enumerate(("INCR counter", "XCLAIM jobs g c 0 1-1"), 1):
            self.wait_for(READY, count)
            self.process.send_signal(signal.SIGUSR1)
            while self.shown().count("cutover cancelled") < count and self.process.poll() is None:
                self.source.execute_command(*command.split())
                time.sleep(0.005)
        self.wait_for(READY, 3)
        self.source.config_set("hz", 100)
        self.source.eval("for i = 1, 2000 do redis.call('set', i, i, 'px', 10 * i) end", 0)
        self.process.send_signal(signal.SIGUSR1)
        self.wait_for_exit(0, 'differs: db 0, key "counter"', '"jobs": its consumer groups differ', "cutover complete")
        self.assertEqual(connect(self.one.port).get("counter"), self.source.get("counter"))

    def test_a_writer_of_keys_that_expire_soon_cancels_the_cutover(self):
        self.source.set("held", "me", px=25000)
        self.follow()
        for count, command in enumerate(("PEXPIRE held 25000", "SET taken{} me NX PX 25000"), 1):
            self.wait_for(READY, count)
            self.process.send_signal(signal.SIGUSR1)
            while self.shown().count("cutover cancelled") < count and self.process.poll() is None:
                self.source.execute_command(*command.format(time.monotonic_ns()).split())
                time.sleep(0.05)
        self.wait_for(READY, 3)
        self.process.send_signal(signal.SIGUSR1)
        self.wait_for_exit(0, '"held": its PTTL', '"taken.*missing from the cluster', "cutover complete")
        self.assertEqual(sorted(connect(self.one.port).keys()), sorted(self.source.keys()))

    def follow_through_a_relay(self, passes, *options):
        """The relay to the cluster breaks a connection whose next bytes `passes` rejects."""
        listener = socket.create_server(("127.0.0.1", 0))
        self.addCleanup(listener.close)

        def relay(near):
            with near, socket.create_connection(("127.0.0.1", self.one.port)) as far:
                while (data := (ready := select.select([near, far], [], [])[0][0]).recv(65536)) and passes(data):
                    (far if ready is near else near).sendall(data)

        def accept():
            while True:
                threading.Thread(target=relay, args=[listener.accept()[0]], daemon=True).start()
        threading.Thread(target=accept, daemon=True).start()
        self.follow(*options, target=("-s", f"127.0.0.1:{listener.getsockname()[1]}"))
        self.wait_for(READY)

    def follow_and_hold_a_write(self):
        """Returns a list that gets the first write of the value "stale", whose connection breaks."""
        held = []
        self.follow_through_a_relay(lambda data: held or b"\r\nstale\r\n" not in data or held.append(data))
        return held

    def test_a_key_that_the_source_holds_only_while_the_cluster_is_pruned(self):
        connect(self.one.port, 3).set("k", "old", px=HOUR_MS)
        steps = [(3, "SET k brief"), (4, "DEL k")]

        def passes(data):
            # The preview scans the cluster too, before the copy begins.
            if steps and pack(f"SELECT {steps[0][0]}") in data and "Copying from" in self.shown():
                connect(self.redis_port, 3).execute_command(*steps.pop(0)[1].split())
            return True
        self.follow_through_a_relay(passes, "--prune")
        self.cut_over()
        self.assertEqual((steps, connect(self.one.port, 3).dbsize()), ([], 0))

    def test_a_connection_that_breaks_during_the_cutover(self):
        self.follow_and_hold_a_write()
        self.process.send_signal(signal.SIGSTOP)
        self.source.set("k", "stale")
        self.process.send_signal(signal.SIGUSR1)
        self.process.send_signal(signal.SIGCONT)
        self.wait_for_exit(0, "retrying", "cutover complete")
        self.assertIn("cutover: copying", self.shown().partition("retrying")[2])

    def test_a_write_that_arrives_late_after_a_broken_connection(self):
        ours = connect(self.one.port)
        self.source.set("k", "stale")
        held = self.follow_and_hold_a_write()
        for key in "k", "copied after k was compared":
            self.source.set(key, "fresh")
            wait_until("it is copied", lambda: ours.get(key) == b"fresh")
        talk(self.one.port, held[0])
        self.assertEqual(ours.get("k"), b"stale")
        self.cut_over()

    def test_enter_at_a_terminal(self):
        terminal, its_end = pty.openpty()
        self.follow(stdin=its_end, start_new_session=True, preexec_fn=lambda: open(os.ttyname(0), "r+b", 0).close())
        self.wait_for("press Enter")
        os.write(terminal, b"\n")
        self.wait_for_exit(0, "0 keys are equal")


class Restarts(Follow):
    def test_whatever_hides_changes_restarts_the_copy(self):
        other = connect(self.redis_port, 15)
        self.follow()
        for count, (reason, *commands) in enumerate([
            ("flushed", "FLUSHDB"), ("SWAPDB has", "SWAPDB 0 15"), ("broke", "CLIENT KILL USER reader", "DEL a"),
            ("statistics were reset", "CONFIG RESETSTAT", "SWAPDB 0 15"),
        ], 1):
            self.wait_for(READY, count)
            self.source.set("a", count)
            other.set("b", count)
            wait_until("they are copied", lambda: contents(self.one.port) == contents(self.redis_port))
            pipe = self.source.pipeline()
            for command in commands:
                pipe.execute_command(*command.split())
            pipe.execute()
            self.wait_for(READY, count + 1)
            self.assertIn(reason, re.findall("restarting the copy: .*", self.shown())[-1])
            self.assertEqual(contents(self.one.port), contents(self.redis_port))
        self.cut_over()

    def start_redis(self):
        port, = free_ports(1)
        server = launcher.Process(["redis-server", "--port", str(port), "--bind", "127.0.0.1", "--save", "", "--dir",
                                   self.directory, "--repl-diskless-sync-delay", "0"],
                                  os.path.join(self.directory, f"{port}.log"), port)
        self.addCleanup(server.kill)
        server.start()
        return server, port

    def test_a_replica_whose_master_has_lost_the_wanted_database(self):
        (_, port), (_, master) = self.start_redis(), self.start_redis()
        replica = connect(port, 2)
        replica.mset({"a": 1, "b": 2})
        connect(master).mset({"c": 1, "d": 2})
        self.follow(url=f"redis://127.0.0.1:{port}/2")
        self.wait_for(READY)
        self.process.send_signal(signal.SIGSTOP)
        replica.replicaof("127.0.0.1", master)
        wait_until("it has resynchronised", lambda: replica.info("replication")["master_link_status"] == "up")
        self.process.send_signal(signal.SIGCONT)
        self.wait_for_exit(69, "has 0 keys without a TTL instead of 2")
        self.assertEqual(connect(self.one.port, 2).dbsize(), 2)

    def test_a_source_that_restarts_with_and_without_its_data(self):
        server, port = self.start_redis()

        def is_saved():
            with contextlib.suppress(redis.ConnectionError):
                return connect(port).mset({"a": 1, "b": 2}) and connect(port).save()
        wait_until("redis-server has saved", is_saved)
        self.follow(url=f"redis://127.0.0.1:{port}")
        for count in 1, 2:
            self.wait_for(READY, count)
            server.kill()
            if count == 2:
                os.remove(os.path.join(self.directory, "dump.rdb"))
            server.spawn()
        self.wait_for_exit(69, "has 0 keys without a TTL instead of 2")
        self.assertEqual(connect(self.one.port).dbsize(), 2)


class Refusals(Follow):
    settings = "max-key-bytes 1KiB\nmax-value-bytes 4KiB\n"

    def test_a_source_that_forbids_what_it_needs(self):
        self.source.set("k", 1)
        for command, named in ("client|tracking", "CLIENT TRACKING ON BCAST"), ("ping", "PING"):
            self.source.execute_command("ACL SETUSER reader", f"-{command}")
            for options in (), ("--dry-run",):
                self.assert_result(self.run_import("--follow", *options, url=self.url), 69, f"refuses {named} .NOPERM",
                                   "import without --follow")
        self.assertEqual(contents(self.one.port), {})

    def test_keys_of_the_cluster_are_deleted_only_with_prune(self):
        connect(self.one.port, 15).set("ours", 1)
        self.assert_result(self.run_import("--follow", url=self.url), 64, "keys in db 15.*add --prune")
        self.source.set("k", 1)
        self.follow(url=self.url + "/0")
        self.wait_for(READY)
        connect(self.redis_port, 17).set("unwanted", 1)
        self.process.send_signal(signal.SIGUSR1)
        self.wait_for_exit(0, "1 keys are equal")
        self.assertEqual(connect(self.one.port, 15).get("ours"), b"1")
        connect(self.redis_port, 17).flushdb()
        self.follow("--prune")
        self.wait_for("deleted 1 that the source lacks")
        self.cut_over()

    def test_keys_that_do_not_fit(self):
        self.source.mset({"grows": 1, "shrinks": "x" * 5000, "n" * 2000: 1})
        self.follow()
        self.wait_for(READY)
        self.source.pipeline().set("grows", "x" * 5000).set("shrinks", 1).delete("n" * 2000).execute()
        self.wait_for('does not fit: db 0, key "grows"')
        self.process.send_signal(signal.SIGUSR1)
        self.wait_for_exit(65, "1 keys do not fit or differ")
        self.assertEqual(contents(self.one.port), {(0, b"shrinks"): (b"1", 0)})

    def test_a_database_that_mailraft_lacks(self):
        self.follow()
        self.wait_for(READY)
        connect(self.redis_port, 17).set("k", 1)
        self.wait_for_exit(65, "keys in a database above 15")

    def test_a_client_that_writes_to_the_cluster(self):
        self.follow()
        self.wait_for(READY)
        connect(self.one.port).set("early", 1)
        self.process.send_signal(signal.SIGUSR1)
        self.wait_for_exit(65, "db 0 has 0 keys without a TTL in the source and 1 in the cluster")
