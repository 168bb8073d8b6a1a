"""What a person on call asks: which commands are slow, how slow, and who is there, as Redis tells it."""
import os
import pty
import re
import select
import sys
import time

import pytest

from beside_redis import BesideRedis, pack, talk
from cluster import BUILD, CALM, PATIENCE, RAFTCTL, RAFTD, TOP, Case, run

pytestmark = pytest.mark.extended


def shape(value):
    """What kind of value it is, whatever stands in it."""
    kind, contents = value
    return kind, [shape(one) for one in contents] if isinstance(contents, list) else None


class AsRedis(BesideRedis):
    def both(self, *texts):
        data = b"".join(pack(text) for text in texts)
        return talk(self.one.port, data), talk(self.redis_port, data)

    def test_slow_commands(self):
        words = " ".join("k%d" % i for i in range(40))
        ours, redis = self.both("CONFIG SET slowlog-log-slower-than 0", "SET a " + "v" * 200,
                                "GET a", "MGET " + words)
        self.assertEqual(ours, redis)
        ours, redis = self.both("CONFIG SET slowlog-log-slower-than -1", "SLOWLOG GET -1")
        by_words = [{tuple(word for _, word in entry[1][3][1]): shape(entry) for entry in answers[1][1]}
                    for answers in (ours, redis)]
        asked = [words for words in by_words[1] if words[0] in (b"SET", b"GET", b"MGET")]
        self.assertEqual(len(asked), 3, by_words[1])
        for words in asked:
            ours = (words[0].lower(), *words[1:])  # the machine knows commands by number
            self.assertEqual(by_words[0].get(ours), by_words[1][words], by_words[0])
        for entry in self.both("SLOWLOG GET -1")[0][0][1]:
            self.assertLess(abs(int(entry[1][1][1]) - time.time()), 600)

    def test_times_of_commands(self):
        ours, redis = self.both("CONFIG RESETSTAT", "SET a b", "GET a", "GET a", "GET", "INCR a",
                                "CLIENT GETNAME", "INFO commandstats")
        lines = [dict(re.findall(r"(cmdstat_\S+?):(\S+)", answers[-1][1].decode()))
                 for answers in (ours, redis)]
        for name in ("set", "get", "incr", "client|getname"):
            counts = [re.sub(r"=[0-9.]+,usec_per_call=[0-9.]+", "", one["cmdstat_" + name]) for one in lines]
            self.assertEqual(counts[0], counts[1], name)
        ours, redis = self.both("LATENCY HISTOGRAM get set", "MEMORY USAGE a", "MEMORY USAGE none")
        for answers in (ours, redis):
            names = [value[1] for value in answers[0][1][::2]]
            self.assertEqual(sorted(names), [b"get", b"set"])
            histogram = answers[0][1][1 + 2 * names.index(b"get")][1]
            self.assertEqual(histogram[:3], [("$", b"calls"), (":", b"2"), ("$", b"histogram_usec")])
            self.assertEqual(histogram[3][1][-1], (":", b"2"))
        self.assertEqual(shape(ours[1]), shape(redis[1]))
        self.assertEqual(ours[2], redis[2])

    def test_memory_of_all_clients(self):
        with self.one.client() as client:
            client.config_set("maxmemory-clients", "300mb")  # Redis' name, and its units
            self.assertEqual(client.config_get("maxmemory-clients"), {"maxmemory-clients": "314572800"})
            self.assertEqual(client.config_get("clients-memory-bytes"), {"clients-memory-bytes": "300MiB"})
            self.assertEqual(client.info("memory")["clients_memory_max"], 300 * 2**20)


class Terminal:
    """A program that believes that a person looks at it."""

    def __init__(self, *words):
        self.pid, self.end = pty.fork()
        if self.pid == 0:
            os.execv(words[0], words)
        self.seen = b""

    def read_until(self, pattern):
        deadline = time.monotonic() + PATIENCE
        while not re.search(pattern, self.seen, re.DOTALL):
            if time.monotonic() > deadline:
                raise AssertionError("%r does not come: %r" % (pattern, self.seen[-3000:]))
            if select.select([self.end], [], [], 0.2)[0]:
                self.seen += os.read(self.end, 65536)

    def type(self, text):
        self.seen = b""
        os.write(self.end, text)

    def exit_code(self):
        try:
            while part := os.read(self.end, 65536):
                self.seen += part
        except OSError:  # the other side has closed
            pass
        os.close(self.end)
        return os.waitstatus_to_exitcode(os.waitpid(self.pid, 0)[1])


class Tools(Case):
    def test_top(self):
        cluster = self.cluster(settings=CALM).start()
        leader = cluster.wait_for_leader()
        top = Terminal(RAFTCTL, "top", "-c", cluster.config)
        top.read_until(rb"server %d leads in term \d+; 3 of 3 voters follow it" % leader.number)
        top.read_until(rb"is watched.*is watched.*is watched")
        with leader.client() as client:
            for _ in range(3):
                for number in range(50):
                    client.set("key", str(number))
                time.sleep(0.5)
        top.read_until(rb"set \d+/s \d+\.\d\dms")
        leader.kill()
        top.read_until(rb"candidate -> leader")  # an election, as it happens
        top.read_until(rb"2 of 3 voters follow it")
        top.type(b"x")
        top.type(b"q")
        self.assertEqual(top.exit_code(), 0)
        self.assertIn(b"\x1b[?1049l", top.seen)  # the page that was there before is back
        code, text = run(RAFTCTL, "top", "-c", cluster.config)
        self.assertEqual(code, 64, text)
        self.assertIn("needs a terminal", text)

    def test_how_far_a_restore_is(self):
        """A person sees it, and a script does not."""
        cluster = self.cluster(1).start()
        backup = os.path.join(self.directory, "backup.snap")
        mebibytes = 40 if os.path.basename(BUILD) == "tsan" else 200  # only a slow restore shows its progress
        with cluster[1].client() as client:
            for number in range(mebibytes):
                client.set("key:%d" % number, "x" * 2**20)
        self.assertEqual(run(RAFTCTL, "backup", backup, "-c", cluster.config, timeout=2 * PATIENCE)[0], 0)
        words = [RAFTD, "--config", cluster.config, "--id", "1", "--restore", backup, "--data"]
        restore = Terminal(*words, os.path.join(self.directory, "seen"))
        self.assertEqual(restore.exit_code(), 0)
        self.assertRegex(restore.seen, rb"restore +\d+%%  \S+ of %d\d\.\dMiB  \S+/s  \S+ to go" % (2 * mebibytes // 10))
        self.assertIn(b"is ready for server 1", restore.seen)
        code, text = run(*words, os.path.join(self.directory, "unseen"), timeout=2 * PATIENCE)
        self.assertEqual(code, 0, text)
        self.assertNotIn("to go", text)

    def test_how_far_a_measurement_is(self):
        words = ["/usr/bin/env", "PYTHONPATH=" + os.path.join(TOP, "tools"), sys.executable, "-B", "-c",
                 "from mailraft.harness import progress; shown = progress.Progress(4); shown.next(); shown.next()"]
        measuring = Terminal(*words)
        self.assertEqual(measuring.exit_code(), 0)
        self.assertRegex(measuring.seen, rb"25%  run 2 of 4  \S+ each  \S+ to go")
        self.assertEqual(run(*words), (0, ""))

    def test_slowlog(self):
        cluster = self.cluster(settings=CALM).start()
        cluster.wait_for_leader()
        for number, server in enumerate(cluster.servers, 1):
            with server.client() as client:
                client.client_setname("client-%d" % number)
                client.config_set("slowlog-log-slower-than", 0)
                client.set("key", "at-%d" % number)
        code, text = run(RAFTCTL, "slowlog", "-c", cluster.config)
        self.assertEqual(code, 0, text)
        for number, server in enumerate(cluster.servers, 1):
            self.assertRegex(text, r"127\.0\.0\.1:%d +\S+s  client-%d +set key at-%d\n"
                             % (server.port, number, number))
        code, text = run(RAFTCTL, "slowlog", "2", "-c", cluster.config)
        self.assertIn("at-2", text)
        self.assertNotIn("at-1", text)
