"""MONITOR, and the fields of INFO, CONFIG GET and LATENCY that Redis' monitoring tools read."""
import os
import re
import signal
import time
import types
import urllib.request

import pytest

from beside_redis import BesideRedis
from cluster import CALM, PATIENCE, Case, free_ports, wait_until
from mailraft.harness import launcher
from wire import Wire
from observing import lines_until_end, monitor

pytestmark = pytest.mark.extended


def info(wire, section="all"):
    return dict(line.split(":", 1) for line in wire("INFO", section).split("\r\n") if ":" in line)


class LikeRedis(BesideRedis):
    def servers(self):
        return self.one, types.SimpleNamespace(port=self.redis_port)

    def test_monitor_lines(self):
        def play(server):
            watcher, client = monitor(self, server), Wire(self, server)
            client.pipeline(("SET", "k", "".join(map(chr, range(256)))), "GET k", "incr k", "PING", "GET", "NONSENSE a",
                            "CONFIG GET save", "ACL SETUSER app on >secret")
            # Redis 8.0 does not reply to a failed AUTH while earlier replies are pending.
            client.pipeline("AUTH app wrong", "CLIENT SETNAME x", "MULTI", ("SET", "", "a b"), "EXEC", "BLPOP l 0.01",
                            "KEYS *", "PUBLISH c m")
            self.assertRegex(client("CLIENT LIST"), " flags=O ")
            lines = lines_until_end(watcher, client)
            self.assertEqual(watcher.pipeline("PING", "RESET", "GET none")[0], "+PONG")
            return lines
        ours, theirs = map(play, self.servers())
        self.assertEqual(ours, theirs)

    def test_fields_that_are_not_measured_are_absent(self):
        names = {"used_memory_lua", "used_memory_startup", "lazyfree_pending_objects",
                 "clients_in_timeout_table", "total_reads_processed", "total_writes_processed",
                 "rdb_current_bgsave_time_sec"}
        self.assertEqual([names & info(Wire(self, server)).keys() for server in self.servers()], [set(), names])

    def test_hits_misses_expiry_and_errors(self):
        reads = ("GET s; MGET s none s; EXISTS s none; STRLEN s; GETRANGE s 0 1; TYPE h; TTL s; HGET h f; HGETALL h; "
                 "HMGET h f g; LRANGE l 0 -1; LLEN l; SMEMBERS t; SINTER t t; SUNION t none; SDIFF t none; ZSCORE z m; "
                 "ZRANGE z 0 -1; ZUNION 2 z none; XLEN x; XRANGE x - +; GET h; GET none; HGET none f; LLEN none; "
                 "WATCH s; UNWATCH; SET s 2; INCR s; DEL none; SCAN 0; NONSENSE; GET; INCR l").split("; ")

        def play(server):
            wire = Wire(self, server)
            wire.pipeline("SET s 1", "HSET h f v", "RPUSH l a", "SADD t a", "ZADD z 1 m", "XADD x 1-1 f v", "GET s",
                          "NONSENSE", "CONFIG RESETSTAT", "SET brief 1 PX 1", "SET deleted 1 EX 100", "DEL deleted")
            wait_until("a key expires", lambda: info(wire)["expired_keys"] != "0")
            story = []
            for command in *reads, ("EVAL", "redis.call('get', 's') return redis.error_reply('MINE x')", 1, "s"):
                wire(command)
                story.append((command, {name: value for name, value in info(wire).items() if re.match(
                    "keyspace_|e.*_keys$|errorstat_|total_error|number_of_cached", name)}))
            return story
        self.assertEqual([pair for pair in zip(*map(play, self.servers())) if pair[0] != pair[1]], [])


class OneServer(Case):
    def start(self, settings=""):
        self.server = self.cluster(1, CALM + settings).start()[1]
        self.client = Wire(self, self.server)

    def test_monitor_shows_no_secret(self):
        self.start()
        watcher = monitor(self, self.server)
        self.client.pipeline("AUTH secret", "HELLO 2 AUTH app secret", "HELLO secret", "AUHT secret", "SELECT 2",
                             "CONFIG SET requirepass secret", "ACL SETUSER app >secret", "RAFT.USER SET app secret",
                             "RAFT.DO 1 1 raft.user SET secret", "SENTINEL SET auth-pass secret")
        hidden = ' "(redacted)"'
        self.assertEqual(lines_until_end(watcher, self.client), [
            '0 "AUTH"' + hidden, '0 "HELLO" "2"' + 3 * hidden, '0 "HELLO"' + hidden, '0 "SELECT" "2"',
            '2 "RAFT.DO" "1" "1" "raft.user"' + 2 * hidden, '2 "SENTINEL" "SET"' + 2 * hidden])

    def test_monitor_needs_its_permission_for_as_long_as_it_runs(self):
        self.start()
        self.client.pipeline("ACL SETUSER app on >secret ~* +@read +@write", "ACL SETUSER ops on >secret ~* +@all")
        self.assertRegex(Wire(self, self.server, "app", "secret")("MONITOR"), "^-NOPERM")
        watcher = monitor(self, self.server, "ops", "secret")
        self.client("ACL SETUSER ops -@admin")
        self.client("SET private 1")
        self.assertEqual(watcher.read(), "")

    def test_monitor_output_is_bounded(self):
        self.start("client-output-bytes 256KiB\n")
        watcher = monitor(self, self.server)
        large = ("MSET", *["k", "v" * 5000] * 50)
        self.client(large)
        line, = lines_until_end(watcher, self.client)
        self.assertRegex(line, r'v\.\.\. \(904 more bytes\)" "\.\.\. \(68 more arguments\)"$')
        wait_until("the monitor is disconnected",
                   lambda: self.client.pipeline(*[large] * 10) and info(self.client)["slow_subscribers"] == "1")

    def test_invented_error_codes_are_bounded(self):
        self.start()
        self.client.pipeline(*(("EVAL", "return redis.error_reply(ARGV[1])", 0, code + " x")
                               for code in ["a:b", *("E%d" % i for i in range(200))]))
        found = info(self.client)
        self.assertEqual((found["total_error_replies"], [name for name in found if name.startswith("errorstat")]),
                         ("201", ["errorstat_E%d" % i for i in range(128)]))
        self.client("NONSENSE")
        self.assertEqual(info(self.client)["errorstat_ERR"], "count=1")

    def test_peak_memory_is_not_the_parents(self):
        ballast = b"x" * (256 << 20)
        self.start()
        self.assertLess(int(info(self.client)["used_memory_peak"]), len(ballast))

    def test_latency_and_maxclients(self):
        self.start("slowlog-log-slower-than -1\n")
        self.assertEqual(self.client.pipeline("LATENCY LATEST", "CONFIG SET maxclients 77 slowlog-log-slower-than 0",
                                              "SET k 1", "CONFIG SET slowlog-log-slower-than -1"), [[], *["+OK"] * 3])
        self.assertEqual(self.client("CONFIG GET maxclients max-clients"), ["maxclients", "77", "max-clients", "77"])
        slow = self.client("SLOWLOG GET -1")
        self.assertEqual(self.client("LATENCY LATEST"),
                         [["command", slow[0][1], slow[0][2] // 1000, max(entry[2] for entry in slow) // 1000]])
        self.assertEqual(self.client.pipeline("LATENCY RESET fork", "LATENCY RESET", "LATENCY LATEST"), [0, 1, []])
        bucket = self.client("LATENCY HISTOGRAM set")[1][3][0]
        self.assertEqual(info(self.client)["latency_percentiles_usec_set"], "p50=%d,p99=%d,p99.9=%d" % ((bucket,) * 3))


class Exporter(Case):
    """Debian's prometheus-redis-exporter, unmodified."""

    def exporter(self, server):
        port, = free_ports(1)
        process = launcher.Process(
            ["prometheus-redis-exporter", "-redis.addr", "redis://127.0.0.1:%d" % server.port, "-check-streams", "x",
             "-web.listen-address", "127.0.0.1:%d" % port], os.path.join(self.directory, "%d.log" % port), port)
        process.spawn()
        self.addCleanup(process.kill)
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

        def scrape():
            try:
                with opener.open("http://127.0.0.1:%d/metrics" % port, timeout=PATIENCE) as page:
                    samples = re.findall(r"^redis_(.*) (\S+)$", page.read().decode(), re.M)
            except OSError:
                return None
            return {name: float(value) for name, value in samples}
        return lambda: wait_until("the exporter replies", scrape)

    def test_metrics_have_true_values(self):
        settings = "redis-mode cluster\nmax-clients 123\nslowlog-log-slower-than 0\n"
        cluster = self.cluster(settings=CALM + settings).start()
        leader = cluster.wait_for_leader()
        follower, other = cluster.others(leader)
        wire, began = Wire(self, leader), int(time.time())
        wire.pipeline("SET k 1", "SET brief 1 PX 1", "GET k", "GET k", "GET none", "LLEN k", "XADD x 1-1 f v",
                      "XGROUP CREATE x g 0", ("SCRIPT", "LOAD", "return 1"))
        wait_until("a key expires", lambda: wire("DBSIZE") == 2)
        snapshot = wire("RAFT.SNAPSHOT")
        wire("SET k 2")
        cluster.wait_until_equal()
        scrape = self.exporter(leader)
        raft = leader.info()
        metrics = scrape()
        print(len({name.partition("{")[0] for name in metrics}), "metrics")
        # The log can grow meanwhile: the exporter's own XINFO CONSUMERS is logged.
        first, last = raft["raft_last_index"], leader.info()["raft_last_index"]
        offset = 'connected_slave_offset_bytes{slave_ip="127.0.0.1",slave_port="%d",slave_state="online"}'
        for index in (metrics["master_repl_offset"], metrics[offset % follower.port],
                      metrics["rdb_changes_since_last_save"] + snapshot):
            self.assertIn(index, range(first, last + 1))
        expected = {
            "up": 1, 'exporter_last_scrape_error{err=""}': 0, "config_maxclients": 123, "keyspace_hits_total": 3,
            "keyspace_misses_total": 1, "expired_keys_total": 1, "evicted_keys_total": 0, 'db_keys{db="db0"}': 2,
            'errors_total{err="WRONGTYPE"}': 1, "number_of_cached_scripts": 1, "memory_used_scripts_bytes": 8,
            "connected_slaves": 2,
            "rdb_last_bgsave_status": 1, "aof_last_write_status": 1, "aof_base_size_bytes": raft["raft_snapshot_bytes"],
            'latency_percentiles_usec_count{cmd="get"}': 3, 'stream_groups{db="db0",stream="x"}': 1}
        self.assertEqual({name: metrics.get(name) for name in expected}, expected)
        self.assertTrue(began <= metrics["rdb_last_save_timestamp_seconds"] <= time.time())
        self.assertGreaterEqual(metrics["memory_used_peak_bytes"], metrics["memory_used_bytes"])
        self.assertIn('latency_spike_last{event_name="command"}', metrics)

        cluster.wait_until_equal()
        metrics = self.exporter(follower)()
        link = '{master_host="127.0.0.1",master_port="%d"}' % leader.port
        names = "master_link_up" + link, "master_sync_in_progress" + link, "expired_keys_total"
        self.assertEqual([metrics[name] for name in names], [1, 0, 1])
        self.assertIn(metrics["slave_repl_offset" + link], range(last, follower.info()["raft_last_index"] + 1))
        self.assertIn("master_last_io_seconds_ago" + link, metrics)
        other.end(signal.SIGKILL)
        wait_until("one follower remains", lambda: scrape()["connected_slaves"] == 1)
