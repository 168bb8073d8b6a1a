"""A cluster of real servers for one test: free ports, a temporary directory, and an end in any case.

Everything goes the way a user's hands would go: raftd's command line, signals, the client ports.
Deadlines are only there so that a broken server ends a test; nothing passes or fails by speed,
except where a test names its bound. Builds with sanitizers get more time and calmer timers."""
import contextlib
import copy
import os
import re
import resource
import shutil
import socket
import subprocess
import tempfile
import threading
import time
import unittest

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from mailraft.harness import TOP, disk, launcher
from mailraft.harness.launcher import die_with_parent
from mailraft.harness.patience import claim_free, free_ports

BUILD = os.path.abspath(os.environ.get("BUILD_DIR", "build/release"))
RAFTD = os.path.join(BUILD, "raftd")
RAFTCTL = os.path.join(BUILD, "raftctl")
RAFTDUMP = os.path.join(BUILD, "raftdump")
RAFTCLUSTER = os.path.join(TOP, "tools", "raftcluster")

# All servers run this design; "mixed" gives each member of a cluster another one.
DESIGN = os.environ.get("DESIGN", "per-state")
DESIGNS = launcher.DESIGNS

# How much slower than a release build a server may be.
SLOW = launcher.slowness(BUILD)
PATIENCE = 60 * SLOW  # seconds; what takes longer is broken
# By default, ASan refuses to start after another preloaded library.
ALLOW_PRELOAD = {"ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}

# Timers for what is no matter of elections: on a busy machine a leader with the usual ones may be
# silent for too long, and another take over.
CALM = "election-timeout %dms..%dms\n" % (max(1500, 300 * SLOW), max(3000, 600 * SLOW))
# For tests that write megabytes at once: under ThreadSanitizer, one such batch occupies a server for seconds.
HEAVY = "election-timeout %dms..%dms\n" % (max(1500, 1000 * SLOW), max(3000, 2000 * SLOW))
# The default waits for commands, scaled to the build.
WAITS = "leader-wait %ds\nforward-timeout %ds\n" % (2 * SLOW, 5 * SLOW)
# For tests of a server thread that syncs by itself: a busy host can make any disk look slow.
INLINE = "background-sync 0ms\n"

# What any client must be ready to hear while leadership moves.
NOT_EXECUTED = re.compile(r"^(CLUSTERDOWN|BUSY)\b")
UNKNOWN = re.compile(r"^TIMEOUT\b")
REPEATABLE = {"GET", "MGET", "SET", "MSET", "PING", "EXISTS", "STRLEN", "DBSIZE", "SCAN", "INFO"}
DEFINITE = re.compile(r"^(CLUSTERDOWN|BUSY|MOVED|ERR|WRONGTYPE|OOM|LOADING|NOSPACE)\b")


def limited(limits, user=None):
    """What a child does before it runs: takes the limits {resource: value}, and becomes the user."""
    def prepare():
        for what, value in limits.items():
            resource.setrlimit(what, (value, value))
        if user is not None:
            os.setgroups([])
            os.setresuid(user, user, user)
        die_with_parent()  # last: another user would make the kernel forget it
    return prepare


def wait_until(what, condition, seconds=None):
    """Returns the first true value of condition(); fails after the time with `what`."""
    deadline = time.monotonic() + (seconds or PATIENCE)
    while True:
        value = condition()
        if value:
            return value
        if time.monotonic() > deadline:
            raise AssertionError("not so in time: " + what)
        time.sleep(0.02)


def consecutive_ports(count):
    """Claims a range of `count` ports."""
    while True:
        first, = free_ports(1)
        if all(claim_free(first + step) for step in range(1, count)):
            return range(first, first + count)


def free_http_base(count):
    """A port for http-base. Claims the ports of servers 1 to `count`, which follow it."""
    return consecutive_ports(count)[0] - 1


def run(*words, timeout=None, prepare=die_with_parent, **options):
    """A command that ends by itself: its exit code, and what it printed on both streams."""
    try:
        done = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              timeout=timeout or PATIENCE, preexec_fn=prepare, **options)
    except subprocess.TimeoutExpired as expired:
        print("---- output before the timeout\n" + (expired.output or b"")[-20000:].decode(errors="replace"))
        raise
    return done.returncode, done.stdout


def keep_error_codes():
    """Newer versions of redis-py remove more codes from an error's text than version 4.3, which the tests follow."""
    parser = next(base for base in redis.connection.DefaultParser.__mro__ if base.__name__ == "BaseParser")
    parse = parser.parse_error

    def parse_error(_, text):
        error = parse(text)
        if text.startswith(("OOM ", "CLUSTERDOWN ", "TRYAGAIN ", "CROSSSLOT ", "MASTERDOWN ", "MOVED ", "ASK ")):
            error.args = (text,)
        return error
    if "OOM" in parser.EXCEPTION_CLASSES:
        parser.parse_error = parse_error


keep_error_codes()


class RefusalClient(redis.Redis):
    """Raises a -CLUSTERDOWN also where its server has closed the connection in place of that reply."""
    server = None

    def was_shed(self, process):
        """Whether a close can have replaced a -CLUSTERDOWN, which the server then still counts."""
        if process is None or process.poll() is not None:
            return False
        try:
            with self.server.client(patient=False) as client:
                return "errorstat_CLUSTERDOWN" in client.info("errorstats") and process.poll() is None
        except redis.RedisError:
            return False

    def execute_command(self, *words, **options):
        process = self.server and self.server.process
        try:
            return super().execute_command(*words, **options)
        except redis.ConnectionError as error:
            if "closed by server" in str(error) and self.was_shed(process):
                raise redis.ResponseError("CLUSTERDOWN the server has closed the connection") from error
            raise


class PatientClient(RefusalClient):
    """Tries again what was surely not executed, and what may be executed twice, until the leadership
    of the cluster has settled: as any client must, whose machine is busy."""

    def execute_command(self, *words, **options):
        deadline = time.monotonic() + PATIENCE
        plain = words[0] in REPEATABLE and not {"NX", "XX", "GET"} & set(words[3:])
        while True:
            try:
                return super().execute_command(*words, **options)
            except redis.ResponseError as error:
                again = NOT_EXECUTED.match(str(error)) or (plain and UNKNOWN.match(str(error)))
                if not again or time.monotonic() > deadline:
                    raise
            time.sleep(0.02)


def roaming(client, addresses):
    """Makes the client connect to the first of these (host, port) that listens when its own server does not, as
    it would with a name that has several addresses. No command is ever sent twice."""
    class Connection(client.connection_pool.connection_class):
        def _connect(self):
            for self.host, self.port in [(self.host, self.port), *addresses]:
                with contextlib.suppress(ConnectionRefusedError):
                    return super()._connect()
            raise ConnectionRefusedError("no server listens")
    client.connection_pool.connection_class = Connection
    return client


class Server(launcher.Server):
    """One member: its directory, its log, and its process while it has one."""

    def words(self, *more):
        self.design = launcher.design_of(DESIGN, self.number)
        return super().words(*more)

    def init(self):
        """Makes its data directory; a server that is alone founds its cluster by that."""
        self.make("--bootstrap" if len(self.cluster.servers) == 1 else "--init")

    def bootstrap(self):
        """Makes its data directory as the one that founds the cluster."""
        self.make("--bootstrap")

    def start(self, *more, prepare=die_with_parent, binary=RAFTD):
        assert self.process is None
        self.spawn([binary, *self.words(*more)[1:]], preexec_fn=prepare)

    def start_on_faulty_disk(self, *more):
        """Afterwards, self.disk.order() injects disk faults."""
        self.disk = disk.Disk(self.data + ".disk", os.path.join(BUILD, "disk.so"))
        self.environment = {**self.disk.environment(), **ALLOW_PRELOAD}
        self.start(*more)
        self.environment = {}

    def end(self, number):
        """Signals, and returns the exit code (minus the signal's number if that ended it)."""
        self.signal(number)
        code = self.process.wait(PATIENCE)
        self.process = None
        return code

    def _log_is_written(self):
        """The server writes its log from a thread of its own, which sleeps when no line is pending."""
        return not {("report", "R"), ("report", "D")} & set(self.thread_states())

    def log(self):
        if self.process is not None:
            wait_until("the log is written", self._log_is_written)
        return self.log_text()

    def client(self, patient=True, kind=redis.Redis, **options):
        """Patient or not: whether it hides the errors that moving leadership costs. If not, `kind` is its class."""
        options.setdefault("decode_responses", True)
        options.setdefault("password", self.cluster.password)
        options.setdefault("socket_timeout", PATIENCE)
        options.setdefault("retry", Retry(NoBackoff(), 0))  # redis-py 6 resends by default
        client = (PatientClient if patient else kind)(self.host, self.port, **options)
        client.server = self
        return client

    @property
    def sentinel(self):
        """Its Sentinel port, for Wire, client() and raw(). Needs Cluster.with_sentinels."""
        view = copy.copy(self)
        view.port += self.cluster.sentinel_offset
        return view

    def raw(self):
        return socket.create_connection((self.host, self.port), timeout=PATIENCE)

    def info(self):
        """INFO raft as a dictionary; empty when the server does not answer."""
        try:
            with self.client(patient=False, socket_timeout=5 * SLOW) as client:
                return client.info("raft")
        except redis.RedisError:
            return {}


class Cluster(launcher.Cluster):
    server_class = Server

    def __init__(self, directory, count=3, settings="", cluster_id="test"):
        super().__init__(directory, BUILD)
        self.password = None  # of whoever asks
        if not re.search("segment-bytes|client-input-bytes", settings):
            settings = "segment-bytes 17MiB\n" + settings  # every start reads its segments to their end
        if SLOW > 1 and "election-timeout" not in settings:
            settings = "election-timeout %dms..%dms\n" % (150 * SLOW, 300 * SLOW) + settings
        self.create(cluster_id, count, settings)

    def __getitem__(self, number):
        return self.servers[number - 1]

    def with_sentinels(self):
        self.sentinel_offset = self.add_sentinel_ports()
        return self

    def start(self, *options):
        self.init()
        for server in self.servers:
            server.start(*options)
        self.wait_until_joined()
        return self

    def wait_until_joined(self):
        """Waits until every running server knows the leader and has applied the entry that registers its start.
        Until then a server may not listen or have a log, and an election leaves the outcome of its writes unknown."""
        def has_joined(server):
            info = server.info()
            return info.get("raft_leader_id") and info["raft_session"]
        self.wait_for_leader()
        wait_until("all servers have joined", lambda: all(map(has_joined, self.running())))

    def add_server(self):
        """Another server, which stands in the configuration's file and is no member yet."""
        server = Server(self, len(self.servers) + 1, *free_ports(2))
        self.servers.append(server)
        with open(self.config, "a") as config:
            config.write(server.config_line())
        return server

    def claim_next_ports(self):
        """raftcluster gives new servers the ports after the highest ones. Claims those for two servers."""
        while not all(claim_free(max(ports) + step) for step in (1, 2)
                      for ports in zip(*((server.peer_port, server.port) for server in self.servers))):
            for server in self.servers:
                self.move_server(server)
        return self

    def move_server(self, server):
        """To other ports, which only this file knows."""
        before = "127.0.0.1:%d client=127.0.0.1:%d\n" % (server.peer_port, server.port)
        server.peer_port, server.port = free_ports(2)
        with open(self.config) as config:
            text = config.read()
        with open(self.config, "w") as config:
            config.write(text.replace(before, "127.0.0.1:%d client=127.0.0.1:%d\n" %
                                      (server.peer_port, server.port)))

    def leader(self, among=None):
        """The server that a majority follows in one term, itself included; None if there is none."""
        infos = {s.number: s.info() for s in (among or self.running())}
        for number, info in infos.items():
            if info.get("raft_state") != "leader":
                continue
            term = info["raft_current_term"]
            following = [i for i in infos.values() if i.get("raft_leader_id") == number and
                         i.get("raft_current_term") == term]
            if 2 * len(following) > info["raft_members"]:
                return self[number]
        return None

    def wait_for_leader(self, among=None):
        return wait_until("a leader", lambda: self.leader(among))

    def followers(self):
        return self.others(self.wait_for_leader())

    def others(self, one):
        return [server for server in self.running() if server is not one]

    def wait_until_equal(self):
        """Waits until all running servers have applied and synced the same entries; returns their digests."""
        def digests():
            infos = [server.info() for server in self.running()]
            applied = {info.get("raft_last_applied") for info in infos}
            last = {info.get(field) for info in infos for field in ("raft_last_index", "raft_durable_index")}
            if len(applied) == 1 and applied == last and None not in applied:
                return [info["raft_machine_digest"] for info in infos]
            return None
        return wait_until("all servers have applied the same entries", digests)


def keeps_clients(test):
    """Marks a test that reads an outage's errors on one connection, or whose connections must outlast an outage.
    Its clusters get `shed-clients no`."""
    test.keeps_clients = True
    return test


class Case(unittest.TestCase):
    """A test with a directory of its own; afterwards nothing runs, and no server has complained of
    itself."""

    def setUp(self):
        self.directory = tempfile.mkdtemp(prefix="mailraft-")
        self.addCleanup(shutil.rmtree, self.directory, ignore_errors=True)
        self.clusters = []
        self.addCleanup(self.end_clusters)

    def end_clusters(self):
        for cluster in self.clusters:
            cluster.end_all()
            for server in cluster.servers:
                log = server.log()
                bad = re.search(r".*(broken invariant|Sanitizer|runtime error:).*", log)
                # pytest shows this only for a test that fails.
                print("---- the end of server %d's log\n%s" % (server.number, log[-3000:]))
                self.assertIsNone(bad, bad and log[bad.start():][:20000])

    def cluster(self, count=3, settings="", name="cluster", cluster_id="test"):
        if hasattr(getattr(self, self._testMethodName), "keeps_clients"):
            settings += "\nshed-clients no"
        settings += "\n"  # tests append lines to the file
        cluster = Cluster(os.path.join(self.directory, name), count, settings, cluster_id)
        self.clusters.append(cluster)
        return cluster


class Load:
    """Clients that write as fast as they can, each through one server until that fails, and remember
    what they were told of every write: done, surely not done, or unknown."""

    def __init__(self, servers, threads=6):
        self.servers = servers
        self.done = {}
        self.unknown = {}
        self.refused = {}
        self.counter_done = 0
        self.counter_unknown = 0
        self.counter_values = set()
        self.errors = []
        self.lock = threading.Lock()
        self.stopping = threading.Event()
        self.threads = [threading.Thread(target=self._work, args=(i,), daemon=True)
                        for i in range(threads)]
        for thread in self.threads:
            thread.start()

    def stop(self):
        self.stopping.set()
        for thread in self.threads:
            thread.join(PATIENCE)
            assert not thread.is_alive(), "a client waits for ever"
        assert not self.errors, self.errors[:3]

    def wait_for_more(self, count=50):
        """Waits until so many more writes were acknowledged."""
        enough = len(self.done) + count
        wait_until("writes go on", lambda: len(self.done) >= enough)

    def _work(self, number):
        try:
            self._write(number)
        except Exception as error:  # whatever it is, the test must hear of it
            self.errors.append(repr(error))

    def _client(self, at):
        return self.servers[at % len(self.servers)].client(patient=False, kind=RefusalClient, socket_timeout=15 * SLOW)

    def _write(self, number):
        at = number
        count = 0
        client = self._client(at)
        while not self.stopping.is_set():
            count += 1
            key, value = "load:%d:%d" % (number, count), "v%d" % count
            outcome = self._try(lambda: client.set(key, value))
            with self.lock:
                {"done": self.done, "unknown": self.unknown,
                 "refused": self.refused}[outcome][key] = value
            counted = self._try(lambda: self._increment(client))
            with self.lock:
                self.counter_done += counted == "done"
                self.counter_unknown += counted == "unknown"
            if "done" not in (outcome, counted):
                at += 1
                client.close()
                client = self._client(at)
                time.sleep(0.01)
        client.close()

    def _increment(self, client):
        value = client.incr("counter")
        with self.lock:
            assert value not in self.counter_values, "two clients were told %d" % value
            self.counter_values.add(value)

    @staticmethod
    def _try(write):
        try:
            write()
            return "done"
        except redis.ResponseError as error:
            if str(error).startswith("TIMEOUT"):
                return "unknown"
            assert DEFINITE.match(str(error)), "an error of neither kind: %s" % error
            return "refused"
        except (redis.ConnectionError, redis.TimeoutError):
            return "unknown"

    def check(self, case, cluster):
        """All that was acknowledged is there, through every server; what was refused is not."""
        wait_until("all servers answer", lambda: all(s.info() for s in cluster.running()))
        for server in cluster.running():
            with server.client() as client:
                for known in (self.done, self.refused):
                    keys = list(known)
                    for first in range(0, len(keys), 500):
                        part = keys[first:first + 500]
                        wanted = [known[key] if known is self.done else None for key in part]
                        case.assertEqual(client.mget(part), wanted,
                                         "through server %d" % server.number)
                counter = int(client.get("counter") or 0)
                case.assertGreaterEqual(counter, self.counter_done)
                case.assertLessEqual(counter, self.counter_done + self.counter_unknown)
        case.assertGreater(len(self.done), 0)
        digests = cluster.wait_until_equal()
        case.assertEqual(len(set(digests)), 1, digests)
