"""raftctl import and export with Redis 7.0, Redis 8 and Valkey 9: full sources, files, URLs and newer features."""
import os
import re
import signal
import subprocess
import tempfile
from pathlib import Path

import pytest

from cluster import PATIENCE, RAFTCTL, TOP, free_ports, run, wait_until
from fixtures import FIXTURES, fixture_cluster
from mailraft.harness.authority import Authority
from migrating import HOUR_MS, Migration, connect, contents, fill

REFERENCES = Path(TOP, "build", "references")
LARGE = "x" * 100000


class Source(Migration):
    def setUp(self):
        super().setUp()
        self.source, self.ours = connect(self.redis_port), connect(self.one.port)
        self.home = Path(self.directory, "redis")

    def import_file(self, path, *options, **more):
        return self.run_import("--redis-server", self.redis_program, *options, url=str(path), **more)

    def export(self):
        """Replaces the data of Redis with the cluster's. Returns what both programs print."""
        backup = os.path.join(self.directory, "backup.snap")
        self.assert_result(run(RAFTCTL, "-c", self.one.cluster.config, "backup", backup), 0)
        self.source.flushall()
        exported = subprocess.run([RAFTCTL, "export", backup], capture_output=True, check=True)
        piped = subprocess.run(["redis-cli", "-p", str(self.redis_port), "--pipe"], input=exported.stdout,
                               capture_output=True, check=False)
        return (exported.stderr + piped.stdout).decode()

    def leave_headroom(self, size):
        self.source.config_set("latency-tracking", "no", "maxmemory-policy", "allkeys-lru",
                               "maxmemory", self.source.info()["used_memory"] + size)


class AnyVersion:
    def test_an_aof_with_a_newer_option_is_not_imported_in_part(self):
        self.ours.set("kept", 1)
        path = self.home / "newer.aof"
        for commands in ["SET a 1", "SET b 1 NEWER"], ["MULTI", "SET a 1", "SET b 1 NEWER", "EXEC"]:
            path.write_text("".join(f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)
                                    for words in map(str.split, commands)))
            self.assert_result(self.import_file(path, "--prune"), 65, "syntax error", "newer server")
        self.assertEqual(self.ours.keys(), [b"kept"])

    def test_an_rdb_file_goes_there_and_back(self):
        count = fill(self.redis_port)
        expected = contents(self.redis_port)
        self.source.save()
        self.assert_result(self.import_file(self.home / "dump.rdb", "--dry-run"), 0, f"would copy {count} keys")
        self.assert_result(self.import_file(self.home / "dump.rdb"), 0, f"{count} keys are equal, 0 differ")
        self.assertEqual(self.ours.xinfo_stream("trimmed")["entries-added"], 2)
        self.assertIn("errors: 0", self.export())
        self.assertEqual(contents(self.redis_port), expected)

    def test_an_aof_directory(self):
        self.source.config_set("appendonly", "yes", "appendfsync", "always")
        wait_until("the rewrite ends", lambda: not self.source.info()["aof_rewrite_in_progress"])
        self.source.rpush("list", "a", "b")
        directory = self.home / "appendonlydir"
        before = {path: path.read_bytes() for path in directory.iterdir()}
        self.assert_result(self.import_file(directory), 0, "1 keys are equal")
        self.assertEqual({path: path.read_bytes() for path in directory.iterdir()}, before)
        (base,), (tail,) = directory.glob("*.rdb"), directory.glob("*.aof")
        self.assert_result(self.import_file(base), 64, "only a part of an AOF")
        (self.home / "single.aof").write_bytes(before[base] + before[tail])
        self.assert_result(self.import_file(self.home / "single.aof"), 0, "1 keys are equal")
        tail.write_bytes(before[tail][:-3])
        self.assert_result(self.import_file(directory, "--prune"), 65, "check-aof", "could not be loaded")
        self.assertEqual(self.ours.lrange("list", 0, -1), [b"a", b"b"])

    def test_a_nearly_full_source_evicts_nothing(self):
        for i in range(40):
            self.source.pipeline().hset(f"h{i}", "f", LARGE).xadd(f"x{i}", {"f": LARGE}).set(f"s{i}", LARGE).execute()
        self.source.rpush("skewed", *range(2000), *[LARGE] * 40)
        self.source.execute_command("ACL SETUSER hosted on >pw ~* +@read +@connection +info -memory")
        self.leave_headroom(3 << 20)
        self.assert_result(self.run_import("--dry-run"), 0, "would copy 121 keys")
        self.assert_result(self.run_import(url=f"redis://hosted:pw@127.0.0.1:{self.redis_port}"), 0, "121 keys are")
        self.assertEqual(self.source.info()["evicted_keys"], 0)

    def test_a_source_that_relies_on_eviction_is_named(self):
        for limit, policy, warns in ((0, "allkeys-lru", False), ("1gb", "volatile-lru", False),
                                     ("1gb", "allkeys-lfu", True)):
            self.source.config_set("maxmemory", limit, "maxmemory-policy", policy)
            code, text = self.run_import("--dry-run")
            self.assertEqual((code, "relies on eviction" in text), (0, warns), text)
        self.leave_headroom(1 << 20)
        self.source.config_set("maxmemory-policy", "volatile-lru")
        for number in range(50):
            self.source.set(number, LARGE, ex=3600)
        self.source.config_set("maxmemory", "1gb")
        self.assert_result(self.run_import(), 0, r"relies on eviction: it has evicted [1-9].* volatile-lru\.")

    def test_a_file_that_needs_a_module(self):
        module = b"\x81" + bytes.fromhex("75e9a8f9abb1d000")  # a 64-bit length that encodes the name and version
        for name, data in (("aux.rdb", b"REDIS0009\xf7" + module + b"\x02\x01\x00\xff" + bytes(8)),
                           ("key.rdb", b"REDIS0009\xfe\x00\x07\x01k" + module + b"\x00\xff" + bytes(8)),
                           ("command.aof", b"*2\r\n$8\r\nDEMO.SET\r\n$1\r\nk\r\n")):
            (self.home / name).write_bytes(data)
            self.assert_result(self.import_file(self.home / name), 65, "data of a Redis module.*Import from the URL")

    def test_functions_differ(self):
        self.source.function_load("#!lua name=lib\nredis.register_function('f', function() return 1 end)")
        self.source.config_resetstat()
        for option in "--dry-run", "--prune", "--follow":
            result = self.run_import(option)
            self.assert_result(result, 65, "1 functions.*--skip-functions")
            self.assertNotIn(" 0 differ", result[1])
        self.assert_result(self.run_import("--skip-functions"), 0, "0 differ")

    def test_the_largest_expiry_date(self):
        self.source.pipeline().set("k", 1).sadd("s", 1).pexpireat("k", 2**63 - 1).pexpireat("s", 2**63 - 1).execute()
        self.assert_result(self.run_import("--dry-run"), 0)
        self.assert_result(self.run_import(), 0, "2 keys are equal")


@pytest.mark.extended
class DebiansRedis(AnyVersion, Source):
    def test_evictions_are_reported(self):
        self.source.mset({i: LARGE for i in range(20)})
        self.ours.set("kept", 1)
        self.source.connection_pool.disconnect()  # or Redis frees its large query buffer later, which leaves room
        self.leave_headroom(-500000)
        self.source.config_set("latency-tracking", "yes")  # each new command now takes memory
        self.source.config_set("maxmemory", self.source.info()["used_memory"])
        self.assert_result(self.run_import("--prune"), 65, r"the source evicted \d+ keys")
        self.assertEqual(self.ours.get("kept"), b"1")

    def test_a_limit_on_replies_whether_visible_or_not(self):
        self.source.rpush("list", *[LARGE] * 30)
        self.source.config_set("client-output-buffer-limit", "normal 1mb 0 0")
        self.source.execute_command("ACL SETUSER hosted on >pw ~* +@read +@connection +info")
        result = self.run_import("--dry-run")
        self.assert_result(result, 0)
        self.assertNotIn("retrying", result[1])
        self.assert_result(self.run_import(url=f"redis://hosted:pw@127.0.0.1:{self.redis_port}"), 0, "1 keys are equal")

    def test_uneven_and_compressed_lists_stay_within_that_limit(self):
        self.source.config_set("client-output-buffer-limit", "normal 1mb 0 0")
        for depth in 0, 1:
            self.source.pipeline().flushall().config_set("list-compress-depth", depth).execute()
            self.source.rpush("list", *range(400), *[LARGE] * 30)
            self.assertRegex(self.run_import("--dry-run")[1],
                             r"\Asource: .*\nleft out: .*\ncluster: .*\ndry run: would copy 1 keys")

    def test_the_dry_run_predicts_the_size(self):
        fill(self.redis_port)
        self.ours.set("already here", LARGE)
        self.ours.config_set("maxmemory", 200000)
        needed = int(re.search(r"maxmemory.*it needs (\d+)", self.run_import("--dry-run")[1])[1])
        self.ours.config_set("maxmemory", needed + needed // 20)
        self.assert_result(self.run_import(), 0)
        self.assertEqual(self.ours.info()["used_memory_dataset"], needed)
        self.assert_result(self.run_import("--dry-run"), 0)

    def test_the_dry_run_checks_permissions_and_logs_nothing(self):
        self.source.set("k", 1)
        index = self.ours.info("raft")["raft_last_index"]
        self.source.mset({i: i for i in range(100)})
        self.assert_result(self.run_import("--dry-run"), 0)
        self.assertLess(self.ours.info("raft")["raft_last_index"], index + 10)
        self.ours.execute_command("ACL SETUSER reader on >pw %R~* +@all")
        reader = {**os.environ, "MAILRAFT_USER": "reader", "REDISCLI_AUTH": "pw"}
        self.assert_result(self.run_import("--dry-run", env=reader), 69, "NOPERM")

    def test_the_dry_run_and_the_import_agree_on_single_denials(self):
        for command in "RPUSH list a", "EXPIRE list 600", "XADD stream * a b", "XGROUP CREATE stream group 0":
            self.source.execute_command(command)
        mover = {**os.environ, "MAILRAFT_USER": "mover", "REDISCLI_AUTH": "pw"}
        denials = "-rpush", "-del", "-pexpire", "-lrange", "-xgroup|create", "-xinfo|groups", "resetkeys %W~*"
        for rule in *denials, "-zadd -flushall -xgroup|destroy":
            with self.subTest(rule):
                self.ours.flushall()
                self.ours.execute_command(f"ACL SETUSER mover reset on >pw ~* +@all {rule}")
                expected = (69, "NOPERM") if rule in denials else (0,)
                self.assert_result(self.run_import("--dry-run", env=mover), *expected)
                self.assertEqual(self.ours.dbsize(), 0)
                self.assert_result(self.run_import(env=mover), *expected)

    def test_the_urls_of_hosted_services(self):
        authority = Authority(os.path.join(self.directory, "tls"))
        authority.sign("redis", "DNS:another.example")
        port, = free_ports(1)
        self.source.mset({"a": 1, "b": 2})
        connect(self.redis_port, 2).set("c", 3)
        self.source.config_set("tls-cert-file", authority.path("redis.crt"), "tls-auth-clients", "no", "tls-port", port,
                               "tls-key-file", authority.path("redis.key"), "requirepass", "a+b/c=")
        plain, secure = f"127.0.0.1:{self.redis_port}", f"default:a+b/c=@127.0.0.1:{port}"
        for keys, url, *options in [
            (2, f"rediss://{secure}/0?ssl_cert_reqs=none"), (3, f"valkeys://{secure}", "--insecure"),
            (3, f"redis://{secure}?ssl=true&ssl_cert_reqs=CERT_NONE"), (3, f"rediss://{secure}/#insecure"),
            (1, f" Valkey://{plain}?family=0&db=2&password=a%2Bb%2Fc%3D\r\n"),
            (3, f"127.0.0.1:{port},password=a+b/c=,ssl=True,abortConnect=False", "--insecure"),
        ]:
            self.assert_result(self.run_import(*options, url=url), 0, f" {keys} keys are equal")
        self.assert_result(self.run_import(url=f"rediss://{secure}?ssl_cert_reqs=required"), 69, "--insecure")
        self.assert_result(self.run_import("--source-cacert", authority.certificate,
                                           url=f"rediss://{secure}?ssl_cert_reqs=none"), 69, "another.example")
        self.assert_result(self.run_import("--insecure", url=plain), 64, "need a rediss://")

    def test_bad_files_prune_nothing(self):
        self.ours.set("kept", 1)
        self.source.set("k", 1)
        self.source.save()
        dump, bad = self.home / "dump.rdb", self.home / "bad.rdb"
        for data, text in [(b"", "neither an RDB"), (b"\x1f\x8b\x08", "compressed"), (b"REDIS0999", "newer server"),
                           (dump.read_bytes()[:-12], "could not be loaded")]:
            bad.write_bytes(data)
            self.assert_result(self.import_file(bad, "--prune"), 65, text)
        self.assert_result(self.import_file(self.home, "--prune"), 64, "appendonlydir")
        self.assert_result(self.import_file(dump, "--follow"), 64, "running server")
        self.assert_result(self.run_import(url=str(dump), env={"PATH": self.directory}), 69, "install it")
        self.assertEqual(self.ours.keys(), [b"kept"])

    def test_the_private_server_ends_with_a_killed_raftctl(self):
        self.source.save()
        program = self.home / "slow-server"
        program.write_text('#!/bin/sh\nexec redis-server "$@" --rename-command EXISTS ""\n')  # never seems ready
        program.chmod(0o700)
        scratch = Path(self.enterContext(tempfile.TemporaryDirectory()))
        process = subprocess.Popen([RAFTCTL, "-c", self.one.cluster.config, "import", "--redis-server", program,
                                    self.home / "dump.rdb"], env={**os.environ, "TMPDIR": str(scratch)})
        self.addCleanup(process.kill)
        socket, = wait_until("its socket", lambda: list(scratch.glob("*/socket")))
        self.assertEqual(socket.parent.stat().st_mode & 0o777, 0o700)
        info = wait_until("its reply", lambda: re.search(r"process_id:(\d+).*tcp_port:(\d+)",
                                                         run("redis-cli", "-s", socket, "info")[1], re.S))
        self.assertEqual(info[2], "0")
        process.kill()
        process.wait()
        wait_until("the server has exited", lambda: not Path("/proc", info[1], "exe").exists())
        wait_until("the copy is removed", lambda: not list(scratch.iterdir()))

    def test_readers_of_an_exported_stream_see_no_placeholder(self):
        self.ours.pipeline().xadd("jobs", {"n": 1}, "1-1").xgroup_create("jobs", "g", "0").execute()
        self.ours.xreadgroup("g", "c", {"jobs": ">"})
        reader = self.source.connection_pool.get_connection("XREAD")
        reader.send_command("XREAD BLOCK 0 STREAMS jobs 0")
        self.assertIn("errors: 0", self.export())
        self.assertEqual(reader.read_response(), [[b"jobs", [[b"1-1", [b"n", b"1"]]]]])

    def test_field_ttls_are_not_dropped_by_an_export(self):
        self.require_redis_7_0()
        self.ours.hset("user", mapping={"name": "ann", "token": 1})
        self.ours.execute_command("HPEXPIRE user", HOUR_MS, "FIELDS", 1, "token")
        self.assertRegex(self.export(), r"(?s)1 hash fields have a TTL.*errors: [1-9]")
        self.assertEqual(self.source.keys(), [])

    def test_field_ttls_and_order_between_clusters(self):
        self.ours.hset("user", mapping={"z": 1, "token": 2, "a": 3})
        self.ours.execute_command("HPEXPIRE user", HOUR_MS, "FIELDS", 1, "token")
        url = f"redis://127.0.0.1:{self.one.port}"
        other = self.cluster(1, name="other").start()
        self.assert_result(self.run_import(url=url, cluster=other), 0, "1 keys are equal")
        self.assertEqual(field_hours(other[1].port, "user"), [(b"z", 0), (b"token", 1), (b"a", 0)])


def field_hours(port, key):
    """Each field in order, with its TTL."""
    fields = connect(port).hkeys(key)
    ttls = connect(port).execute_command("HPTTL", key, "FIELDS", len(fields), *fields)
    return [(field, round(ttl / HOUR_MS)) for field, ttl in zip(fields, ttls)]


class NewerVersion(AnyVersion):
    def test_field_ttls_go_there_and_back(self):
        for key, size in ("small", 5), ("large", 1500), ("expiring", 500):
            self.source.hset(key, mapping={size - i: i for i in range(size)})
            self.source.execute_command("HPEXPIRE", key, HOUR_MS, "FIELDS", size // 2, *range(2, size + 1, 2))
        for i in range(1, 501):
            self.source.execute_command("HPEXPIRE expiring", 2 * i, "FIELDS", 1, i)
        self.source.hset("far", "f", 1)
        self.source.execute_command("HPEXPIREAT far", 2**46 - 1, "FIELDS", 1, "f")
        small, large = field_hours(self.redis_port, "small"), field_hours(self.redis_port, "large")
        self.assert_result(self.run_import("--dry-run"), 0)
        self.assert_result(self.run_import(), 0, " 0 differ")
        self.assertEqual(field_hours(self.one.port, "small"), small)
        self.assertIn("errors: 0", self.export())
        self.assertCountEqual(field_hours(self.redis_port, "large"), large)

    def test_field_ttls_are_followed(self):
        self.source.hset("h", mapping={"a": 1, "b": 2, "c": 3})
        self.source.execute_command("HPEXPIRE h", HOUR_MS, "FIELDS", 1, "a")
        process = subprocess.Popen([RAFTCTL, "-c", self.one.cluster.config, "import", "--follow",
                                    f"redis://127.0.0.1:{self.redis_port}"], stdout=subprocess.PIPE, text=True)
        self.addCleanup(process.kill)
        self.assertTrue(any("To cut over" in line for line in process.stdout))
        self.source.execute_command("HPERSIST h FIELDS 1 a")
        self.source.execute_command("HPEXPIRE h", 2 * HOUR_MS, "FIELDS", 1, "b")
        self.source.execute_command("HPEXPIRE h 200 FIELDS 1 c")
        process.send_signal(signal.SIGUSR1)
        self.assertIn("cutover complete", process.communicate(timeout=PATIENCE)[0])
        wait_until("c expires", lambda: sorted(field_hours(self.one.port, "h")) == [(b"a", 0), (b"b", 2)])

    def test_an_exported_group_keeps_its_lag(self):
        self.ours.xgroup_create("jobs", "g", "0", mkstream=True)
        for i in range(10):
            self.ours.xadd("jobs", {"n": i})
        self.ours.xreadgroup("g", "c", {"jobs": ">"}, 7)
        self.assertIn("errors: 0", self.export())
        group, = self.source.xinfo_groups("jobs")
        self.assertEqual((group["entries-read"], group["lag"]), (7, 3))


@pytest.mark.nightly
class CurrentRedis(NewerVersion, Source):
    redis_program = str(REFERENCES / "redis/bin/redis-server")

    def test_field_ttls_need_level_10(self):
        self.source.execute_command("HSETEX user EX 3600 FIELDS 1 token 1")
        held = fixture_cluster(self.cluster(name="held"), 9)
        subprocess.run(["tar", "--no-same-owner", "-xf", Path(FIXTURES, "level-9.tar.xz")],
                       cwd=held.directory, check=True)
        for server in held.servers:
            server.start("--hold-feature-level=yes")
        held.wait_until_joined()
        for option in "--dry-run", "--prune":
            self.assert_result(self.run_import(option, cluster=held), 65, '"user": .*feature level 10')

    def test_newer_stream_states_are_named(self):
        for command in ("XADD k 1-1 a 1", "XGROUP CREATE k g 0", "XREADGROUP GROUP g c STREAMS k >",
                        "XNACK k g FAIL IDS 1 1-1", "XADD once IDMP producer 1 * a 1"):
            self.source.execute_command(command)
        for option in "--dry-run", "--prune":
            self.assert_result(self.run_import(option), 65, '"k": XNACK', '"once": .*IDMP')


@pytest.mark.nightly
class Valkey(NewerVersion, Source):
    redis_program = str(REFERENCES / "valkey/bin/valkey-server")
