"""raftctl import and export, against a real redis-server."""
import contextlib
import os
import pty
import re
import select
import socket
import subprocess
import threading
import time

import pytest
import redis

from backup_dates import set_date
from cluster import RAFTCTL, free_ports, run, wait_until
from mailraft.harness import launcher
from mailraft.harness.authority import Authority
from migrating import HOUR_MS, Migration, connect, contents, fill

pytestmark = pytest.mark.extended


class Import(Migration):
    def test_copies_everything_and_can_be_repeated(self):
        count = fill(self.redis_port)
        self.assert_result(self.run_import("--dry-run"), 0, f"would copy {count} keys", "Stop all writers")
        self.assertEqual(contents(self.one.port), {})
        self.assert_result(self.run_import(), 0, "writers must be stopped", f"{count} keys are equal, 0 differ")
        self.assertEqual(contents(self.one.port), contents(self.redis_port))
        self.assert_last_ids(self.one.port)
        source = connect(self.redis_port)
        source.pipeline().delete("k1", "set").lpop("list").hset("set", "now", "a hash").execute()
        connect(self.one.port).expire("k2", 3600)
        self.assert_result(self.run_import(), 0, 'only in the cluster: db 0, key "k1"', "--prune deletes them")
        self.assert_result(self.run_import("--prune", "--dry-run"), 0, "would be deleted")
        self.assertEqual(connect(self.one.port).get("k1"), b"1")
        self.assert_result(self.run_import("--prune"), 0, "1 keys exist only in the cluster; they were deleted")
        self.assertEqual(contents(self.one.port), contents(self.redis_port))

    def test_strings_take_few_commands(self):
        source = connect(self.redis_port)
        source.mset({f"k{i}": i for i in range(20000)})
        source.config_resetstat()
        self.assert_result(self.run_import(), 0, "20000 keys are equal, 0 differ")
        self.assertLess(source.info()["total_commands_processed"], 4.5 * 20000)
        self.assertNotIn("cmdstat_exists", source.info("commandstats"))
        ours = connect(self.one.port).info("commandstats")
        self.assertLess(sum(row["calls"] for row in ours.values()), 1.2 * 20000)

    def test_a_user_without_mset(self):
        connect(self.redis_port).mset({f"k{i}": i for i in range(300)})
        connect(self.one.port).execute_command("ACL SETUSER mover on >pw ~* +@all -mset")
        mover = {**os.environ, "MAILRAFT_USER": "mover", "REDISCLI_AUTH": "pw"}
        self.assert_result(self.run_import(env=mover), 0, "300 keys are equal, 0 differ")

    def test_the_comparison_finds_changes_among_only_strings(self):
        source, ours = connect(self.redis_port), connect(self.one.port)
        source.mset({f"k{i}": "value" for i in range(300)})
        changes = {"its contents differ": ["SET k7 other"], "5 in the source and 6 in the cluster": ["APPEND k7 s"],
                   "its PTTL": ["EXPIRE k7 3600"], "it is missing": ["RENAME k7 extra"],
                   "its type differs": ["DEL k7", "RPUSH k7 value"]}
        for problem, lines in changes.items():
            port = self.proxy(lambda lines=lines: [ours.execute_command(line) for line in lines])
            self.assert_result(self.run_import(url=f"redis://127.0.0.1:{port}"), 65, "299 keys are equal, 1 differ",
                               f'"k7": .*{problem}')
        self.assert_result(self.run_import(), 0, 'only in the cluster: db 0, key "extra"')

    def test_other_keys_among_many_strings(self):
        source = connect(self.redis_port)
        source.mset({f"k{i}": i for i in range(3000)})
        last = list(source.scan_iter(count=1000))[-3:]
        source.pipeline().delete(last[0]).rpush(last[0], 1).set(last[1], "").pexpire(last[2], HOUR_MS).execute()
        for rules in "+@all", "-mget -exists":
            source.execute_command("ACL SETUSER default " + rules)
            connect(self.one.port).flushall()
            self.assert_result(self.run_import(), 0, "3000 keys are equal, 0 differ")
            self.assertEqual(contents(self.one.port), contents(self.redis_port))
        self.assertGreater(source.info("commandstats")["cmdstat_strlen"]["failed_calls"], 0)

    def test_a_group_that_trimming_has_overtaken(self):
        source = connect(self.redis_port)
        for _ in range(6):
            source.xadd("jobs", {"f": "v"})
        source.pipeline().xgroup_create("jobs", "g", "0").xreadgroup("g", "c", {"jobs": ">"}, 1).execute()
        source.xtrim("jobs", 2, approximate=False)
        self.assert_result(self.run_import(), 0)
        self.assertEqual(contents(self.one.port), contents(self.redis_port))
        self.assertEqual(connect(self.one.port).xinfo_groups("jobs")[0]["lag"], 2)

    def test_hyperloglogs_keep_counting(self):
        source = connect(self.redis_port)
        for key, count in ("sparse", 100), ("dense", 20000):
            source.pipeline().pfadd(key, *range(count)).pfcount(key).execute()
        self.assert_result(self.run_import(), 0, "2 keys are equal")
        for key in "sparse", "dense":
            ours, theirs = [client.pipeline().pfcount(key).pfadd(key, *range(50)).pfadd(key, *range(-500, 0))
                            .pfcount(key).pfcount("sparse", "dense").execute()
                            for client in (connect(self.one.port), source)]
            self.assertEqual(ours, theirs)

    def test_the_comparison_finds_a_writer(self):
        source = connect(self.redis_port)
        source.pipeline().rpush("order", 1, 2).sadd("grows", 1).set("ttl", 1).set("type", 1).set("same", 1).execute()
        source.pipeline().xadd("jobs", {"f": 1}, "1-1").xgroup_create("jobs", "g", "0").execute()
        source.xreadgroup("g", "c", {"jobs": ">"})
        changes = [("LMOVE", "order", "order", "LEFT", "RIGHT"), ("SADD", "grows", 2), ("EXPIRE", "ttl", 3600),
                   ("DEL", "type"), ("SADD", "type", 1), ("SET", "new", 1), ("XACK", "jobs", "g", "1-1")]
        port = self.proxy(lambda: [source.execute_command(*change) for change in changes])
        self.assert_result(self.run_import(url=f"redis://127.0.0.1:{port}"), 65, "1 keys are equal, 6 differ",
                           '"jobs": its consumer groups differ',
                           '"order": its contents differ', '"grows": its length is 2', '"ttl": its PTTL',
                           '"type": its type differs', '"new": it is missing', "stop all writers")

    def test_the_comparison_finds_a_database_that_was_empty(self):
        connect(self.redis_port).set("k", 1)
        port = self.proxy(lambda: connect(self.redis_port, 3).set("late", 1))
        self.assert_result(self.run_import(url=f"redis://127.0.0.1:{port}"), 65, "db 3 has received keys")

    def test_a_source_that_is_loading_is_refused(self):
        source = connect(self.redis_port)
        source.mset({i: os.urandom(1024) for i in range(2000)})
        source.save()
        port, = free_ports(1)
        loading = launcher.Process(
            ["redis-server", "--port", str(port), "--bind", "127.0.0.1", "--dir", source.config_get("dir")["dir"],
             "--key-load-delay", "200000", "--loading-process-events-interval-bytes", "1024"],
            os.path.join(self.directory, "loading.log"), port)
        loading.spawn()
        self.addCleanup(loading.kill)

        def is_loading():
            with contextlib.suppress(redis.ConnectionError):
                return connect(port).info()["loading"]
        wait_until("redis-server loads its file", is_loading)
        self.assert_result(self.run_import("--prune", url=f"redis://127.0.0.1:{port}"), 69, "is still loading")

    def proxy(self, before_second_scan):
        """Relays one connection to Redis, and returns its port."""
        listener = socket.create_server(("127.0.0.1", 0))
        self.addCleanup(listener.close)

        def relay():
            scans = 0
            with listener.accept()[0] as near, socket.create_connection(("127.0.0.1", self.redis_port)) as far:
                while data := (ready := select.select([near, far], [], [])[0][0]).recv(65536):
                    if ready is near and b"\r\nSCAN\r\n" in data and (scans := scans + 1) == 2:
                        before_second_scan()
                    (far if ready is near else near).sendall(data)
        threading.Thread(target=relay, daemon=True).start()
        return listener.getsockname()[1]

    def test_bad_sources_get_clear_errors(self):
        closed, = free_ports(1)
        for url, code, text in [
            ("dump.rdb", 64, "no such file"), ("redis://", 64, "invalid host"),
            ("redis://:secret@127.0.0.1:99999", 64, "invalid host or port"), ("redis://:secret%@127.0.0.1", 64, "%25"),
            ("redis://127.0.0.1/16", 64, "from 0 to 15"), (f"redis://:secret@127.0.0.1:{closed}", 69, "refused"),
            (f"redis://127.0.0.1:{self.one.port}", 64, "belongs to the destination cluster"),
        ]:
            result = self.run_import(url=url)
            self.assert_result(result, code, text)
            self.assertNotIn("secret", result[1])

    def test_passwords_and_tls(self):
        source = connect(self.redis_port, 15)
        source.set("k", "v")
        connect(self.redis_port).set("unwanted", 1)
        authority = Authority(os.path.join(self.directory, "tls"))
        authority.sign("redis", "IP:127.0.0.1")
        port, = free_ports(1)
        source.config_set("tls-cert-file", authority.path("redis.crt"), "tls-key-file", authority.path("redis.key"),
                          "tls-auth-clients", "no", "tls-port", port)
        source.execute_command("ACL SETUSER reader on >pw ~* +@read +@connection +info")
        source.config_set("requirepass", "p@ss/%")
        plain, trusted = f"127.0.0.1:{self.redis_port}/15", ("--source-cacert", authority.certificate)
        self.assert_result(self.run_import(url=f"redis://{plain}"), 69, "NOAUTH")
        self.assert_result(self.run_import(url=f"redis://:wrong@{plain}"), 69, "WRONGPASS")
        self.assert_result(self.run_import(url=f"redis://:p%40ss%2f%25@{plain}"), 0, "1 keys are equal")
        self.assert_result(self.run_import(url=f"rediss://reader:pw@127.0.0.1:{port}/15"), 69, "certificate")
        self.assert_result(self.run_import(*trusted, url=f"rediss://reader@127.0.0.1:{port}/15",
                                           env={**os.environ, "MAILRAFT_SOURCE_PASSWORD": "pw"}), 0, "1 keys are equal")
        self.assertEqual(contents(self.one.port), {(15, b"k"): (b"v", 0)})

    def test_survives_a_leader_kill_and_shows_progress(self):
        cluster = self.cluster(name="three").start()
        source = connect(self.redis_port)
        source.eval("for i = 1, 50000 do redis.call('rpush', 'list', i) end "
                    "for i = 1, 10000 do redis.call('set', i, i) end", 0)
        terminal, its_end = pty.openpty()
        process = subprocess.Popen([RAFTCTL, "-c", cluster.config, "import", f"redis://127.0.0.1:{self.redis_port}"],
                                   stdout=its_end, stderr=its_end)
        os.close(its_end)
        self.addCleanup(process.kill)
        wait_until("the copy has begun", lambda: cluster[1].client().dbsize() > 0)
        source.client_pause(1000)
        cluster.wait_for_leader().kill()
        shown = b""
        with contextlib.suppress(OSError):  # the end of a terminal
            while data := os.read(terminal, 65536):
                shown += data
        self.assert_result((process.wait(), shown.decode()), 0, r"% +\d+ of 10001 keys", "10001 keys are equal")
        self.assertEqual(cluster.wait_for_leader().client().llen("list"), 50000)


class UnreadSources(Migration):
    """No import reports success, or prunes, unless it has read its source."""
    redis_options = ("--databases", "20")

    def setUp(self):
        super().setUp()
        for port in (self.redis_port, self.one.port):
            connect(port).mset({"a": 1, "b": 2})
            connect(port, 15).set("c", 3)
        self.expected = contents(self.one.port)

    def start_redis(self, text, *options):
        port, = free_ports(1)
        home = os.path.join(self.directory, f"redis-{port}")
        os.mkdir(home)
        with open(home + ".conf", "w") as config:
            config.write(f"port {port}\nbind 127.0.0.1\ndir {home}\n{text}\n")
        process = launcher.Process(["redis-server", home + ".conf", *options], home + ".log", port)
        process.spawn()
        self.addCleanup(process.kill)

        def answers():
            with contextlib.suppress(redis.ConnectionError):
                return connect(port).ping()
        wait_until("redis-server answers", answers)
        return port

    def relay(self, request=lambda data: data, reply=lambda data: data, ports=None):
        """Relays one connection to each of the ports in turn. Rewriting data to nothing closes the connection."""
        listener = socket.create_server(("127.0.0.1", 0))
        self.addCleanup(listener.close)

        def serve():
            for port in ports or [self.redis_port]:
                with listener.accept()[0] as near, socket.create_connection(("127.0.0.1", port)) as far:
                    while data := (ready := select.select([near, far], [], [])[0][0]).recv(65536):
                        if not (data := (request if ready is near else reply)(data)):
                            break
                        (far if ready is near else near).sendall(data)
        threading.Thread(target=serve, daemon=True).start()
        return listener.getsockname()[1]

    @staticmethod
    def hide_counts(databases=rb"\d+"):
        return lambda data: re.sub(rb"\ndb(%s):keys" % databases, rb"\nxx\1:keys", data)

    def prune(self, port, code, *patterns, path=""):
        self.assert_result(self.run_import("--prune", url=f"redis://127.0.0.1:{port}{path}"), code, *patterns)
        self.assertEqual(contents(self.one.port), self.expected)

    def test_a_sentinel(self):
        port = self.start_redis(f"sentinel monitor main 127.0.0.1 {self.redis_port} 1", "--sentinel")
        self.prune(port, 64, "is a Sentinel")
        self.assert_result(self.run_import("--dry-run", url=f"redis://127.0.0.1:{port}"), 64, "is a Sentinel")

    def test_a_replica_only_while_it_is_synchronised(self):
        closed, = free_ports(1)
        port = self.start_redis(f"replicaof 127.0.0.1 {closed}")
        self.prune(port, 69, "not synchronised")
        connect(self.redis_port).config_set("repl-diskless-sync-delay", 0)
        connect(port).execute_command("REPLICAOF", "127.0.0.1", self.redis_port)
        wait_until("it has synchronised", lambda: connect(port).info()["master_link_status"] == "up")
        self.prune(port, 0, "3 keys are equal")
        connect(port).execute_command("REPLICAOF", "127.0.0.1", closed)
        self.prune(port, 69, "REPLICAOF NO ONE")

    def test_a_source_without_key_counts_is_scanned(self):
        connect(self.one.port).flushall()
        connect(self.one.port, 3).set("extra", 1)
        self.prune(self.relay(reply=self.hide_counts()), 0, "3 keys are equal", "1 keys exist only in the cluster")
        connect(self.redis_port, 17).set("beyond", 1)
        self.prune(self.relay(reply=self.hide_counts()), 65, "does not fit: db 17")

    def test_a_database_that_is_not_counted(self):
        self.prune(self.relay(reply=self.hide_counts(b"15")), 65, "db 15 has keys that INFO does not count")
        self.prune(self.relay(reply=self.hide_counts(b"15")), 0, "1 keys are equal", path="/15")

    def test_a_source_that_ignores_select_is_read_once(self):
        connect(self.one.port, 15).flushdb()
        del self.expected[15, b"c"]

        def select_0(data):
            return re.sub(rb"SELECT\r\n\$\d+\r\n\d+", b"SELECT\r\n$1\r\n0", data)
        self.prune(self.relay(select_0, self.hide_counts()), 0, "2 keys are equal")
        self.prune(self.relay(select_0, self.hide_counts()), 69, "cannot select db 1", path="/1")

    def test_a_database_that_the_source_lacks(self):
        self.prune(self.start_redis("databases 1"), 69, "cannot select db 15", path="/15")

    def test_a_scan_that_misses_keys(self):
        def match_nothing(data):
            return data.replace(b"$5\r\nCOUNT", b"$5\r\nMATCH")
        self.prune(self.relay(match_nothing), 65, "SCAN returned 0 keys of db 0, but INFO counted 2")

    def test_a_source_that_comes_back_empty(self):
        scans = []

        def drop_at_last_comparison(data):
            scans.extend(re.findall(b"SCAN", data))
            return b"" if b"SCAN" in data and len(scans) == 4 else data
        port = self.relay(drop_at_last_comparison, ports=[self.redis_port, self.start_redis("")])
        self.prune(port, 69, "has restarted or failed over")


class FromRedisCluster(Migration):
    def start_node(self):
        port, bus = free_ports(2)
        home = os.path.join(self.directory, f"node-{port}")
        os.mkdir(home)
        process = launcher.Process(
            ["redis-server", "--port", str(port), "--bind", "127.0.0.1", "--save", "", "--dir", home,
             "--cluster-enabled", "yes", "--cluster-port", str(bus), "--cluster-node-timeout", "600000"],
            home + ".log", port)
        process.spawn()
        self.addCleanup(process.kill)

        def answers():
            with contextlib.suppress(redis.ConnectionError):
                return connect(port).ping()
        wait_until("redis-server answers", answers)
        return port, bus

    def test_each_master_in_turn(self):
        def ask(port, *words):
            return connect(port).execute_command("CLUSTER", *words)
        (first, bus), (second, _), (replica, _) = (self.start_node() for _ in range(3))
        ask(first, "ADDSLOTSRANGE", 0, 8191)
        ask(second, "ADDSLOTSRANGE", 8192, 16383)
        for port in (second, replica):
            ask(port, "MEET", "127.0.0.1", first, bus)
        wait_until("the nodes form a cluster",
                   lambda: all(b"cluster_state:ok" in ask(port, "INFO") for port in (first, second, replica)))
        ask(replica, "REPLICATE", ask(first, "MYID"))
        keys = {first: [], second: []}
        for key in (b"k%d" % i for i in range(40)):
            port = first if ask(first, "KEYSLOT", key) < 8192 else second
            connect(port).execute_command(("SET", "RPUSH", "SADD")[len(keys[port]) % 3], key, key)
            keys[port].append(key)
        for port in (first, second, first):
            self.assert_result(self.run_import(url=f"redis://127.0.0.1:{port}"), 0, "import each of its masters",
                               f"{len(keys[port])} keys are equal, 0 differ")
        self.assertRegex(self.run_import("--dry-run", url=f"redis://127.0.0.1:{second}")[1],
                         f"would copy {len(keys[second])} keys")
        self.assert_result(self.run_import("--prune", url=f"redis://127.0.0.1:{first}"), 64, "each master without it")
        self.assert_result(self.run_import(url=f"redis://127.0.0.1:{replica}"), 64, "is a replica")
        self.assert_result(self.run_import("--follow", url=f"redis://127.0.0.1:{first}"), 64, "does not support")
        self.assertCountEqual(connect(self.one.port).keys(), keys[first] + keys[second])


class Limits(Migration):
    settings = ("max-key-bytes 1KiB\nmax-value-bytes 4KiB\nclient-input-bytes 16KiB\nmessage-bytes 16KiB\n"
                "max-answer-bytes 64KiB\nsegment-bytes 1MiB\n")
    redis_options = ("--databases", "20")

    def test_lists_what_does_not_fit_and_copies_the_rest(self):
        source = connect(self.redis_port)
        source.set("n" * 2000, 1)
        source.set("string", "x" * 5000)
        source.rpush("list", *["x" * 100] * 20000, "x" * 5000)
        source.xadd("wide", {i: "x" * 4000 for i in range(5)})
        source.xgroup_create("grouped", "w" * 5000, mkstream=True)
        source.rpush("fits", *["x" * 4000] * 100)
        source.geoadd("visitors", (0, 0, "a"))
        source.client_pause(1)
        connect(self.redis_port, 17).set("k", 1)
        unfit = ['"n{100}"...: .*max-key-bytes', '"string": .*max-value-bytes', '"list": .*max-value-bytes',
                 '"wide": .*client-input-bytes', '"grouped": .*max-value-bytes', "db 17, 1 keys", "6 keys do not fit"]
        self.assert_result(self.run_import("--dry-run"), 65, *unfit, r"unsupported command: geoadd \(1 calls\)",
                           "unsupported command: client pause", "2 commands in use")
        self.assert_result(self.run_import(), 65, *unfit, "2 keys are equal")
        self.assertEqual(sorted(connect(self.one.port).keys()), [b"fits", b"visitors"])

    def test_the_quota(self):
        connect(self.redis_port).mset({i: "x" * 4000 for i in range(600)})
        connect(self.one.port).config_set("maxmemory", "1mb")
        self.assert_result(self.run_import("--dry-run"), 65, "exceeds the cluster's maxmemory")
        self.assert_result(self.run_import(), 69, "incomplete.*OOM")


class Export(Migration):
    def test_a_backup_loads_into_redis(self):
        count = fill(self.one.port)
        ours, theirs = connect(self.one.port), connect(self.redis_port)
        date = int(time.time()) + 3600
        ours.expireat("k5", date)
        expected = contents(self.one.port)
        ours.execute_command("SET", "lock", 1, "SESSION", ours.execute_command("RAFT.SESSION", "OPEN", "TTL", HOUR_MS))
        theirs.rpush("list", "replaced")
        backup = os.path.join(self.directory, "backup.snap")
        self.assert_result(run(RAFTCTL, "-c", self.one.cluster.config, "backup", backup), 0)
        exported = subprocess.run([RAFTCTL, "export", backup], capture_output=True, check=True)
        self.assertRegex(exported.stderr.decode(), f"exported {count} keys.*\n.*1 keys .* bound to sessions")
        piped = subprocess.run(["redis-cli", "-p", str(self.redis_port), "--pipe"], input=exported.stdout,
                               capture_output=True, check=True)
        self.assertIn(b"errors: 0", piped.stdout)
        self.assertEqual(contents(self.redis_port), expected)
        self.assertEqual(theirs.execute_command("EXPIRETIME", "k5"), date)
        self.assert_last_ids(self.redis_port)
        with open("/dev/full", "wb") as full:
            failed = subprocess.run([RAFTCTL, "export", backup], stdout=full, stderr=subprocess.PIPE, text=True)
        self.assert_result((failed.returncode, failed.stderr), 74, "standard output: No space")

    def test_ttls_count_the_age_of_the_backup(self):
        ours, theirs = connect(self.one.port), connect(self.redis_port)
        ours.set("code", 1, ex=600)
        ours.set("day", 1, ex=86400)
        ours.xadd("stream", {"a": 1})
        ours.expire("stream", 86400)
        ours.execute_command("HSETEX", "codes", "EX", 600, "FIELDS", 1, "a", 1)
        backup = os.path.join(self.directory, "backup.snap")
        self.assertEqual(run(RAFTCTL, "--server", f"127.0.0.1:{self.one.port}", "backup", backup)[0], 0)
        set_date(backup, time.time() - 7200)
        for options, age in ((), 7200), (("--subtract-age", "5h"), 18000):
            exported = subprocess.run([RAFTCTL, "export", backup, *options], capture_output=True, check=True).stdout
            self.assertNotIn(b"code", exported)
            self.assertEqual(b"PXAT" in exported, not options)  # a date also counts the time until the import
            subprocess.run(["redis-cli", "-p", str(self.redis_port), "--pipe"], input=exported, capture_output=True,
                           check=True)
            for key in "day", "stream":
                self.assertAlmostEqual(theirs.ttl(key), 86400 - age, delta=120)
        self.assert_result(run(RAFTCTL, "export", backup, "--subtract-age", "old"), 64, "expected a duration")

    def test_an_rdb_file_points_to_import(self):
        connect(self.redis_port).save()
        dump = os.path.join(self.directory, "redis", "dump.rdb")
        fresh = self.cluster(1, name="fresh")
        for words in ([RAFTCTL, "export"], [RAFTCTL, "backup", "--verify"], fresh[1].words("--restore")):
            self.assert_result(run(*words, dump), 65, "is a Redis RDB file.*raftctl import")
