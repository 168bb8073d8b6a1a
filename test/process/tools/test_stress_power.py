"""Power loss in raftstress, on servers that fork or daemonise: its controls, and what a run leaves behind."""
import glob
import json
import os
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

import sqlite_cluster
import sqlite_resp
from cluster import BUILD, PATIENCE, SLOW, TOP, Case, run, wait_until
from conftest import is_privileged

from mailraft.stress import loop_disk

pytestmark = pytest.mark.extended

RAFTSTRESS = [sys.executable, os.path.join(TOP, "tools", "raftstress"), "run", "--build", BUILD, "--least", "1",
              "--progress", f"{PATIENCE}s", "--rounds", "1", "--interval", "0.5s", "--out", "out"]
DAEMON = ("start redis-server --daemonize yes --port {port} --protected-mode no --pidfile {data}/pid --appendonly yes "
          "--dir {data} --appendfsync ")
ADAPTER = """\
import redis
def connect(node):  # only server 1 serves keys
    client = redis.Redis(node.host, node.port, single_connection_client=True)
    return client if node.id == 1 else "witness"
def serving(client):
    if client == "witness":
        raise ConnectionError("this server is a witness")
    return client
def get(client, key): return serving(client).get(key)
def set(client, key, value): serving(client).set(key, value)
def not_executed(error): return "witness" in str(error)
"""
# A RESP store with a log: store.py DATA PORT WHEN-TO-SYNC
STORE = """\
import asyncio, os, sys
data, port, when = sys.argv[1:]
log = os.open(data + "/log", os.O_RDWR | os.O_CREAT | os.O_APPEND | (os.O_DSYNC if when == "open" else 0))
os.fsync(log)
values = dict(line.split() for line in os.read(log, 1 << 30).splitlines())
async def serve(reader, writer):
    while line := await reader.readline():
        words = [(await reader.readline(), await reader.readline())[1].strip() for _ in range(int(line[1:]))]
        if len(words) == 2:
            writer.write(b"+%s\\r\\n" % values[words[1]] if words[1] in values else b"$-1\\r\\n")
            continue
        values[words[1]] = words[2]
        os.write(log, b"%s %s\\n" % (words[1], words[2]))
        if when == "before": os.fdatasync(log)
        writer.write(b"+OK\\r\\n")
        if when == "after": os.fdatasync(log)
async def main():
    await (await asyncio.start_server(serve, port=int(port))).serve_forever()
asyncio.run(main())
"""
SIGNALS = """\
import ctypes, signal, subprocess, threading, time
def sync(*_):
    if ctypes.CDLL(None).fdatasync(log): print("sync failed", flush=True)
def keep_syncing(action):
    while True: action(), time.sleep(0.005)
for action in sync, lambda: subprocess.run(["sync", data + "/log"]):
    threading.Thread(target=keep_syncing, args=(action,), daemon=True).start()
signal.signal(signal.SIGALRM, lambda *_: None)
signal.setitimer(signal.ITIMER_REAL, 0.0002, 0.0002)
for _ in range(2000): sync()
signal.setitimer(signal.ITIMER_REAL, 0.01, 0.01)
"""
SQLITE = """\
config  cluster.conf
peer    server {{id}} {{host}}:{{peer-port}}
start   {python} {bridge} {{port}} {program} {{id}} {{data}}/db {{data}}/cluster.conf
"""


class WithDisks(Case):
    def setUp(self):
        super().setUp()
        if not is_privileged():
            self.skipTest("network namespaces need root and /dev/net/tun")
        if not os.access("/dev/loop-control", os.W_OK) or Path("/proc/self/uid_map").read_text().split()[2] == "1":
            self.skipTest("there are no loop devices for this user")
        self.runs = self.enterContext(tempfile.TemporaryDirectory(dir="/tmp"))  # any user can reach it
        os.chmod(self.runs, 0o755)
        self.options = {"cwd": self.directory, "env": {**os.environ, "TMPDIR": self.runs}}

    def described(self, text):
        Path(self.directory, "my.target").write_text(text)
        return "my.target"

    def leftovers(self):
        """The run's files, its loop devices, and the processes that have inherited its environment or directory."""
        found = os.listdir(self.runs)
        for path in glob.glob("/sys/block/loop*/loop/backing_file") + glob.glob("/proc/[0-9]*/environ"):
            try:
                content = Path(path).read_bytes() + os.fsencode(os.path.realpath(Path(path).with_name("cwd")))
            except OSError:
                continue
            found += [path] if os.fsencode(self.runs) in content else []
        return found

    def check(self, status, target, faults, *words):
        """Returns the report, and the number of lost writes."""
        code, text = run(*RAFTSTRESS, "--target", target, "--nemesis", faults, *words, timeout=20 * PATIENCE,
                         **self.options)
        self.assertEqual(code, status, text)
        wait_until("nothing is left", lambda: not self.leftovers())
        return text, json.loads(Path(self.directory, "out/run.json").read_text())["system"].get("lost")


class Daemons(WithDisks):
    def test_a_daemon_that_syncs_passes(self):
        text, _ = self.check(0, self.described(DAEMON + "always\nstart setsid -f sleep 9999"),
                             "power:all,kill:all,pause:all", "--servers", "1")
        for words in ("2 processes killed, 1 disks cut", "2 processes killed by", "2 processes paused",
                      "missing sync of a directory", "direct I/O", "torn", "syncs held",
                      "Not held are writes with O_SYNC"):
            self.assertIn(words, text)

    def test_unsynced_writes_survive_a_kill_but_no_power_loss(self):
        target = self.described(DAEMON + "no")
        self.assertGreater(self.check(1, target, "power:one", "--servers", "1")[1], 0)
        self.assertEqual(self.check(0, target, "kill:one", "--servers", "1")[1], 0)

    def store(self, when):
        Path(self.directory, "store.py").write_text(STORE)
        return self.described(f"start {sys.executable} store.py {{data}} {{port}} {when}")

    def test_a_reply_before_the_sync_is_caught(self):
        words = "--servers", "1", "--interval", "0.1s", "--rounds"
        self.assertRegex(self.check(1, self.store("after"), "power:all", *words, "10")[0],
                         r"is linearizable \| BROKEN")
        self.check(0, self.store("before"), "power:all", *words, "2")

    def test_signals_make_no_sync_fail(self):
        """Python's handlers lack SA_RESTART. The store syncs all the time, also in a thread and in new processes."""
        target = self.store("before")
        Path(self.directory, "store.py").write_text(STORE.replace("async def main", SIGNALS + "async def main"))
        text, _ = self.check(0, target, "power:all", "--servers", "1")
        self.assertRegex(text, r"[1-9]\d* syncs held \|")
        self.assertNotIn("sync failed", Path(self.directory, "out/logs.txt").read_text())

    def test_the_report_names_the_syncs_that_were_not_held(self):
        text, _ = self.check(0, self.store("open"), "power:all", "--servers", "1")
        self.assertIn("0 syncs held (not held: O_SYNC or O_DSYNC)", text)

    def test_a_host_without_power_closes_no_connection(self):
        """mailraft replaces a leader at once if its connections close, and otherwise after the election timeout."""
        self.check(2, "mailraft", "power:leader", "--set", "election-timeout 3s..4s", "--interval", "2s")
        self.assertGreater(json.loads(Path(self.directory, "out/run.json").read_text())["faults"][0]["silence_s"], 2)

    def test_data_outside_the_disk_is_no_pass(self):
        target = self.described(DAEMON.replace("--dir {data}", "--dir . --logfile {data}/log --loglevel debug") + "no")
        self.assertRegex(self.check(2, target, "power:all", "--servers", "1")[0],
                         r"had an effect \| unclear .*writes to .*appendonly.*outside")

    def test_an_unchanged_disk_is_no_evidence(self):
        text, _ = self.check(1, self.described(DAEMON + "no --appendonly no"), "power:all", "--servers", "1")
        self.assertRegex(text, r"had an effect \| unclear .*nothing to lose")

    def test_a_host_that_stores_nothing_may_lose_power(self):
        Path(self.directory, "adapter.py").write_text(ADAPTER)
        target = self.described(f"adapter adapter.py\n{DAEMON}always $([ {{id}} = 1 ] || echo --appendonly no)")
        text, _ = self.check(0, target, "power:one", "--servers", "2", "--seed", "1")
        self.assertIn("power loss of one (2)", text)

    def test_the_log_of_a_daemon_that_cannot_restart_is_kept(self):
        Path(self.directory, "adapter.py").write_text(ADAPTER)
        target = self.described("adapter adapter.py\n" + DAEMON.replace(
            "start ", "start [ {id} = 2 -a -e {data}/pid ] && echo corrupt >{data}/log && exit 1; ") + "always")
        text, _ = self.check(2, target, "power:all", "--servers", "2")
        self.assertIn("the servers' logs and data", text)
        self.assertEqual(Path(self.directory, "out/cluster/2/log").read_text(), "corrupt\n")

    def test_an_interrupted_run_leaves_nothing(self):
        for number, statuses in ((signal.SIGINT, {0}), (signal.SIGKILL, {-signal.SIGKILL})):
            process = subprocess.Popen([*RAFTSTRESS, "--target", self.described(DAEMON + "always"), "--servers", "1",
                                        "--nemesis", "power:all,pause:all", "--interval", "2s", "--rounds", "99"],
                                       stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True, **self.options)
            self.addCleanup(process.kill)
            fault = "power loss" if number == signal.SIGINT else "pause"
            self.assertTrue(any(fault in line for line in process.stderr))
            self.assertTrue(any("backing_file" in path for path in self.leftovers()))
            process.send_signal(number)
            self.assertIn(process.wait(), statuses)
            wait_until("nothing is left", lambda: not self.leftovers())

    def test_without_loop_devices_nothing_passes(self):
        code, text = run("unshare", "-m", "sh", "-c", 'mount --bind /dev/null /dev/loop-control && exec "$@"', "sh",
                         *RAFTSTRESS, "--target", "mailraft", "--nemesis", "power", **self.options)
        self.assertEqual(code, 66, text)
        self.assertIn("power loss cannot be tested here", text)
        self.assertEqual(self.leftovers(), [])

    def test_only_its_own_file_system_is_shut_down(self):
        """The other one is this test's too. Each test has a process of its own, and so may change its namespace."""
        loop_disk.enter_mount_namespace()
        disks = [loop_disk.LoopDisk(f"{self.runs}/{name}.img", tempfile.mkdtemp(dir=self.runs)) for name in "ab"]
        for disk in disks:
            self.addCleanup(run, "umount", disk.directory)
        disks[0].directory = disks[1].directory
        with self.assertRaisesRegex(OSError, "no longer the mount point"):
            disks[0].shut_down()
        Path(disks[1].directory, "file").write_text("still works")


@pytest.mark.nightly
class Systems(WithDisks):
    CUTS = "power:all,power:majority,power:one", "--rounds", "2", "--interval", "2s"

    def test_mailraft(self):
        self.check(0, "mailraft", *self.CUTS)
        self.assertIn("took writes after", self.check(0, "mailraft", "power:leader", "--interval", "20s")[0])

    def test_the_primer(self):
        text = Path(TOP, "tools/primer/primer.target").read_text()
        self.check(0, self.described(text.replace("../../build/release", BUILD)), *self.CUTS)

    @pytest.mark.skipif(SLOW > 1, reason="the example is built without a sanitizer")
    def test_the_sqlite_example(self):
        Path(self.directory, "cluster.conf").write_text(
            "cluster-id sqlite\n{peers}\ninsecure yes\nsnapshot-log-bytes 16KiB\ntrailing-entries 20\n")
        program = sqlite_cluster.build(self.directory, "example")
        self.check(0, self.described(SQLITE.format(python=sys.executable, bridge=sqlite_resp.__file__,
                                                   program=program)), *self.CUTS)
        self.assertIn("snapshot", Path(self.directory, "out/logs.txt").read_text())

    def test_etcd(self):
        self.check(0, "etcd", "power:all", "--rounds", "2")

    def test_redis_loses_writes_unless_it_syncs_each(self):
        self.check(0, "redis-sentinel", "power:all", "--rounds", "2")
        self.assertGreater(self.check(1, "redis-sentinel", "power:all", "--rounds", "4", "--set",
                                      "appendfsync everysec")[1], 0)

    def test_postgresql_loses_writes_only_without_syncs_and_power(self):
        on, off = (f"{TOP}/tools/examples/postgresql/fsync-{state}.target" for state in ("on", "off"))
        self.check(0, on, "power:all,power:majority,pause:all,kill:leader", "--interval", "2s")
        self.check(0, off, "kill:all,pause:leader", "--interval", "2s")
        self.assertGreater(self.check(1, off, "power:all")[1], 0)
