"""What happens to the servers, as clients and raftctl hear it; and what their logs hold."""
import json
import os
import re
import signal
import subprocess

import pytest

from cluster import BUILD, CALM, PATIENCE, Case, die_with_parent, run, wait_until

pytestmark = pytest.mark.extended

RAFTCTL = os.path.join(BUILD, "raftctl")
RAFTDUMP = os.path.join(BUILD, "raftdump")
# A log of many files, of which a snapshot lets most go.
SMALL = ("segment-bytes 1MiB\nmax-value-bytes 64KiB\nmax-key-bytes 1KiB\nclient-input-bytes 128KiB\n"
         "message-bytes 128KiB\ntrailing-entries 5\n")


class Watch(Case):
    def setUp(self):
        super().setUp()
        self.three = self.cluster(settings=CALM).start()

    def watch(self, *words):
        """A raftctl watch that watches all three servers."""
        process = subprocess.Popen([RAFTCTL, "watch", "-c", self.three.config, "--json", *words],
                                   stdout=subprocess.PIPE, text=True, preexec_fn=die_with_parent)
        self.addCleanup(process.stdout.close)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        events = [self.next(process, event="reachable") for _ in self.three.servers]
        self.assertEqual({event["server"] for event in events}, {1, 2, 3})
        return process

    def next(self, process, **wanted):
        """The next event that is so."""
        signal.signal(signal.SIGALRM, signal.default_int_handler)
        signal.alarm(int(PATIENCE))
        try:
            for line in process.stdout:
                event = json.loads(line)
                if all(event[key] == value for key, value in wanted.items()):
                    return event
        finally:
            signal.alarm(0)
        return self.fail("raftctl watch has ended")

    def test_a_leader_dies_and_comes_back(self):
        leader = self.three.wait_for_leader()
        watch = self.watch()
        leader.kill()
        self.next(watch, event="unreachable", server=leader.number)
        won = self.next(watch, event="state", now="leader")
        self.assertNotEqual(won["server"], leader.number)
        self.assertEqual(won["before"], "candidate")
        leader.start()
        self.next(watch, event="reachable", server=leader.number)
        wait_until("it leads again", lambda: run(RAFTCTL, "transfer", "-c", self.three.config,
                                                 str(leader.number))[0] == 0)
        self.next(watch, event="state", server=leader.number, now="leader")

    def test_only_the_kinds_that_are_wanted(self):
        watch = self.watch("commit")
        with self.three[1].client() as client:
            for number in range(50):
                client.set("k", number)
        last = self.three.wait_for_leader().info()["raft_commit_index"]
        seen = {1: 0, 2: 0, 3: 0}
        while min(seen.values()) < last:
            event = self.next(watch)
            self.assertEqual(event["event"], "commit")
            self.assertGreaterEqual(event["before"], seen[event["server"]])
            self.assertGreater(event["now"], event["before"])
            seen[event["server"]] = event["now"]

    def test_words_for_people(self):
        process = subprocess.Popen([RAFTCTL, "watch", "-c", self.three.config, "state"],
                                   stdout=subprocess.PIPE, text=True, preexec_fn=die_with_parent)
        self.addCleanup(process.stdout.close)
        for _ in self.three.servers:
            self.assertRegex(process.stdout.readline(), r"^\d\d:\d\d:\d\d\.\d{3} \S+ is watched$")
        code, text = run(RAFTCTL, "transfer", "-c", self.three.config)
        self.assertEqual(code, 0, text)
        self.assertRegex(process.stdout.readline(),
                         r"^\d\d:\d\d:\d\d\.\d{3} server \d term \d+ state: \w+ -> \w+$")
        process.kill()
        process.wait()

    def test_no_such_kind(self):
        code, text = run(RAFTCTL, "watch", "-c", self.three.config, "nonsense")
        self.assertEqual(code, 64)
        self.assertIn("unknown event kind \"nonsense\"", text)
        with self.three[1].raw() as raw:
            raw.sendall(b"RAFT.EVENTS nonsense\r\nRAFT.EVENTS term\r\nSET a b\r\nRAFT.EVENTS off\r\n"
                        b"SET a b\r\n")
            got = b""
            while got.count(b"\r\n") < 5:
                got += raw.recv(4096)
        self.assertEqual(got.split(b"\r\n")[:2],
                         [b"-ERR unknown event kind 'nonsense'", b"+OK"])
        self.assertIn(b"-ERR Can't execute 'set'", got)
        self.assertTrue(got.endswith(b"+OK\r\n+OK\r\n"), got)


class Log(Case):
    def setUp(self):
        super().setUp()
        self.three = self.cluster(settings=CALM).start()
        with self.three[2].client() as client:
            for number in range(100):
                client.set("key-%d" % number, "value")

    def log(self, *words, code=0):
        got, text = run(RAFTCTL, "log", "-c", self.three.config, *words)
        self.assertEqual(got, code, text)
        return text.splitlines()

    def test_entries_of_a_running_server(self):
        lines = self.log()
        self.assertEqual(len(lines), 20)
        self.assertRegex(lines[-1], r'^entry +\d+ term \d+ at \d+\.\d{3} server 2 command \d+ bytes: '
                                    r'set "key-99" "value"$')
        last = int(re.split(" +", lines[-1])[1])
        lines = self.log("3..%d" % (last - 1), "3")
        self.assertEqual([int(re.split(" +", line)[1]) for line in lines], list(range(3, last)))
        self.assertRegex(self.log("..1")[0], "^entry +1 .* configuration ")
        self.assertEqual(self.log("%d.." % (last + 1000)), [])
        self.log("7..x", code=64)

    def test_the_same_of_one_that_is_stopped(self):
        def commands(lines):
            return [line for line in lines if line.startswith("entry ") and " command " in line]
        running = commands(self.log("1..", "1"))
        self.three[1].end(signal.SIGTERM)
        code, text = run(RAFTDUMP, "log", self.three[1].data)
        self.assertEqual(code, 0, text)
        self.assertEqual(commands(text.splitlines()), running)
        self.assertEqual(len(running), 100)

    def test_what_a_snapshot_stands_for_is_gone(self):
        server = self.cluster(1, settings=SMALL, name="small").start()[1]
        with server.client() as client:
            for number in range(60):
                client.set("key-%d" % number, "x" * 60000)
            client.execute_command("RAFT.SNAPSHOT")
        first = wait_until("the log begins later", lambda: server.info()["raft_log_first_index"] - 1) + 1
        code, text = run(RAFTCTL, "log", "-c", server.cluster.config, "1..", "1")
        self.assertEqual(code, 0, text)
        self.assertEqual(int(re.split(" +", text)[1]), first)
