"""What raftbench measures with: the load, the counts, the costs; and that none of them hides a failure."""
import itertools
import json
import os
import shutil
import signal
import socket
import threading
import time
import unittest
from collections import Counter
from pathlib import Path
from unittest import mock

import pytest

from cluster import BUILD, CALM, PATIENCE, RAFTD, SLOW, TOP, Case, run
from tls_clusters import Tls

from mailraft.bench import clusters, library, reference, turns, verdicts

pytestmark = pytest.mark.nightly

DATE_MARK_ENTRIES = 4096  # the leader adds a no-op after so many writes
LOAD = os.path.join(BUILD, "load")
EMBEDDED = os.path.join(BUILD, "embedded")


class Answers:
    """A server that gives each command the next of these answers, byte by byte if `slow`, and then
    hangs up."""

    def __init__(self, answers, slow=True):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.answers, self.slow = answers, slow
        self.thread = threading.Thread(target=self.serve)
        self.thread.start()

    def serve(self):
        connection, _ = self.listener.accept()
        with connection, self.listener:
            for answer in self.answers:
                got = b""
                while not got.endswith(b"v\r\n"):
                    piece = connection.recv(4096)
                    if not piece:
                        return
                    got += piece
                for piece in [bytes([byte]) for byte in answer] if self.slow else [answer]:
                    connection.sendall(piece)


class Load(Case):
    def test_each_command_is_answered_and_counted(self):
        cluster = self.cluster(settings=CALM).start()
        leader = cluster.wait_for_leader()
        before = leader.info()["raft_last_applied"]
        code, text = run(LOAD, "--keys", "50", str(leader.port), "8", "16", "0.5")
        self.assertEqual(code, 0, text)
        said = json.loads(text)
        self.assertEqual((said["errors"], said["sent"] % 16), (0, 0), text)
        self.assertLessEqual(leader.info()["raft_last_applied"] - before - said["sent"],
                             5 + said["sent"] // DATE_MARK_ENTRIES, text)
        self.assertGreaterEqual(leader.info()["raft_last_applied"] - before, said["sent"], text)
        self.assertTrue(0 < said["p50"] <= said["p99"] <= said["p999"] <= said["longest"], text)
        self.assertTrue(0 < said["rate"] * 0.5 <= said["sent"], text)
        with leader.client() as client:
            self.assertLessEqual(client.dbsize(), 50)
            key = next(client.scan_iter())
            self.assertEqual(client.get(key), key[-12:] + "v" * 244)

    def test_a_transaction_counts_as_one_command(self):
        leader = self.cluster(1).start().wait_for_leader()
        before = leader.info()["raft_last_applied"]
        code, text = run(LOAD, "--multi", "--keys", "1", str(leader.port), "2", "2", "0.1")
        self.assertEqual((code, json.loads(text)["errors"]), (0, 0), text)
        sent = json.loads(text)["sent"]
        self.assertIn(leader.info()["raft_last_applied"] - before - sent, range(6 + sent // DATE_MARK_ENTRIES), text)
        self.assertEqual(leader.client().dbsize(), 2)

    def test_errors_are_counted_and_the_first_is_shown(self):
        def answers():
            until = time.monotonic() + 0.4
            while time.monotonic() < until:
                yield b"+OK\r\n"
                yield b"-BUSY one\r\n"
                yield b"+OKAY\r\n"
        server = Answers(answers())
        code, text = run(LOAD, str(server.port), "1", "1", "0.1")
        server.thread.join()
        self.assertEqual(code, 0, text)
        self.assertIn("the first error: ", text)
        said = json.loads(text[text.index("{"):])
        self.assertIn(said["sent"] - said["errors"] * 3 // 2, (0, 1), text)

    def test_nested_replies_to_given_commands_are_checked(self):
        server = Answers(itertools.cycle([b"*2\r\n*1\r\n$3\r\n*\r\n\r\n$-1\r\n", b"*0\r\n", b"-ERR 12\r\n"]))
        code, text = run(LOAD, "--command", "GET v", "--expect", "*2", str(server.port), "1", "1", "0.3")
        server.thread.join()
        said = json.loads(text[text.index("{"):])
        self.assertEqual((code, said["errors"]), (0, said["sent"] * 2 // 3), text)

    def test_every_job_must_reach_a_worker(self):
        leader = self.cluster(1).start().wait_for_leader()
        words = "--receive", "BRPOP jobs 0", "--receivers", "3", str(leader.port), "1", "1", "0.1"
        code, text = run(LOAD, "--command", "LPUSH jobs v", *words)
        self.assertEqual((code, json.loads(text)["errors"], leader.client().llen("jobs")), (0, 0, 0), text)
        code, text = run(LOAD, "--command", "LPUSH other v", *words)
        self.assertEqual((code, leader.client().llen("other")), (69, 1), text)
        self.assertIn("was not delivered", text)

    def test_a_server_that_fails_gives_no_result(self):
        for answers, why in (([b"+OK\r\n"] * 10, "a connection closed"),
                             ([b"+OK\r\n+OK\r\n"], "unexpected extra reply")):
            server = Answers(answers, slow=False)
            code, text = run(LOAD, str(server.port), "1", "1", "5")
            server.thread.join()
            self.assertEqual(code, 69, text)
            self.assertIn(why, text)
            self.assertNotIn("rate", text)
        for words in ((), ("0", "1", "1", "1"), ("1", "1", "x", "1"), ("1", "1", "1", "1", "0"),
                      ("--keys", "0", "1", "1", "1", "1"), ("--fill", "--gets", "1", "1", "1", "1", "1")):
            self.assertEqual(run(LOAD, *words)[0], 64, words)


class Reads(Case):
    """Debian's own servers give the right answers: load.c has to see that, and wrong ones."""

    def check(self, port, *speech):
        def ask(*words):
            code, text = run(LOAD, *speech, "--value", "300", *words[:-3], str(port), *words[-3:])
            self.assertEqual(code, 0, text)
            return json.loads(text[text.index("{"):]), text
        said, text = ask("--fill", "--keys", "70", "4", "4", "0")
        self.assertEqual((said["sent"], said["errors"]), (70, 0), text)
        said, text = ask("--gets", "50", "--keys", "70", "4", "4", "0.2")
        self.assertEqual(said["errors"], 0, text)
        said, text = ask("--gets", "100", "--keys", "1", "--first", "70", "1", "1", "0.1")
        self.assertEqual(said["errors"], said["sent"], text)
        said, text = ask("--gets", "100", "--keys", "70", "--value", "299", "1", "1", "0.1")
        self.assertEqual(said["errors"], said["sent"], text)

    @unittest.skipIf(shutil.which("redis-server") is None, "redis-server is not installed")
    def test_redis(self):
        server = clusters.Redis(self.directory, BUILD)
        self.addCleanup(server.end)
        self.check(server.start().find()[0])

    @unittest.skipIf(shutil.which("etcd") is None, "etcd is not installed (tools/setup bench)")
    def test_etcd(self):
        server = clusters.Etcd(self.directory)
        self.addCleanup(server.end)
        self.check(server.start().find()[0], "--etcd")


class Secure(Tls):
    def test_the_load_speaks_tls_as_a_user(self):
        server = self.prepare().start()[1]
        with server.client() as client:
            client.execute_command("acl", "setuser", "load", "on", ">right", "~key:00000000000*", "+@read", "+@write")
            client.config_set("client-tls", "require")

        def load(*words, password="right"):
            return run(LOAD, "--tls", self.authority.certificate, "--user", "load", "--keys", "8", "--value", "1000000",
                       *words, str(server.port), "1", "8", "0.1", env={**os.environ, "LOAD_PASSWORD": password})[1]
        self.assertIn('"errors": 0,', load("--fill"))
        self.assertIn('"errors": 0,', load("--gets", "100"))
        self.assertIn("NOPERM", load("--fill", "--first", "10"))
        self.assertRegex(load(password="wrong"), "^load: -WRONGPASS .*$")


class Late:
    """A server that reads nothing for a while, and then answers everything at once."""

    def __init__(self, seconds):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port, self.seconds = self.listener.getsockname()[1], seconds
        self.thread = threading.Thread(target=self.serve)
        self.thread.start()

    def serve(self):
        connection, _ = self.listener.accept()
        with connection, self.listener:
            time.sleep(self.seconds)
            got, answered, size = b"", 0, len("*3 $3 SET $16 key:0123456789ab $13 0123456789abv ") + 7
            while True:
                data = connection.recv(1 << 20)
                if not data:
                    return
                got += data
                connection.sendall(b"+OK\r\n" * (len(got) // size - answered))
                answered = len(got) // size


class OpenLoop(Case):
    def test_what_waits_for_a_server_that_halts_is_counted(self):
        """The closed loop has one command under way meanwhile, and calls all others fast."""
        server = Late(1.2)
        code, text = run(LOAD, "--rate", "1000", "--value", "13", str(server.port), "1", "1", "1.5")
        server.thread.join()
        self.assertEqual(code, 0, text)
        said = json.loads(text)
        self.assertTrue(1200 < said["sent"] < 2200, text)
        self.assertGreater(said["p50"], 100, text)  # of 1.5 s one second's commands waited
        self.assertGreater(said["p99"], 800, text)


class Turns(Case):
    def contender(self, cluster, counts=None):
        return clusters.Contender("mailraft", lambda: (cluster.wait_for_leader().port,
                                                    [s.process.pid for s in cluster.servers]), counts)

    def test_what_a_write_costs(self):
        cluster = self.cluster(settings=CALM).start()
        row = turns.Turns(BUILD, self.directory, 0.3).time(self.contender(cluster), turns.Load("4", 4))
        self.assertEqual((row["errors"], row["moved"]), (0, False))
        self.assertGreater(row["cpu"], 10)
        self.assertGreater(row["waits"], 0.5)

    def test_no_result_when_a_follower_died(self):
        cluster = self.cluster(settings=CALM).start()
        follower = cluster.followers()[0]
        contender = self.contender(cluster)
        timer = threading.Timer(0.2, os.kill, (follower.process.pid, signal.SIGKILL))
        timer.start()
        with self.assertRaisesRegex(clusters.Failed, "a server of mailraft exited"):
            turns.Turns(BUILD, self.directory, 0.5).time(contender, turns.Load("4", 4))
        timer.join()

    @unittest.skipIf(SLOW > 1, "a sanitizer must be the first library")
    def test_the_counter_loads_from_a_path_with_a_space(self):
        build = os.path.join(self.directory, "my build")
        os.symlink(os.path.abspath(BUILD), build)
        contender = clusters.Contender("cat", counts=os.path.join(self.directory, "counts"))
        code, text = run("cat", "/proc/self/maps", env={**os.environ, **contender.environment(build)})
        self.assertEqual(code, 0, text)
        self.assertRegex(text, r"(?m)r-xp .*/count\.so$")

    @unittest.skipIf(SLOW > 1, "a sanitizer wants to be loaded first")
    def test_locks_and_allocations_are_counted(self):
        cluster = self.cluster(count=1, settings=CALM)
        server, counts = cluster[1], os.path.join(self.directory, "counts")
        server.init()
        os.environ.update(LD_PRELOAD=os.path.join(BUILD, "count.so"), COUNT_FILE=counts)
        try:
            server.start(binary=RAFTD)
        finally:
            del os.environ["LD_PRELOAD"], os.environ["COUNT_FILE"]
        row = turns.Turns(BUILD, self.directory, 0.3).count(self.contender(cluster, counts),
                                                            turns.Load("1", 1), False)
        self.assertIsNone(row["calls"])
        self.assertTrue(1 <= row["locks"] < 1000 and 0.1 < row["allocations"] < 1000, row)

    def test_ratios_are_of_the_same_round(self):
        """The machine is twice as fast in the second round, and ten times in the third."""
        def runs(*rates):
            return [{**dict.fromkeys(turns.TIMED, 1), "rate": rate, "errors": 1} for rate in rates]
        one = turns.Load("SET, 1", 1)
        rows = {(one, "bound"): runs(100, 200, 1000), (one, "Redis"): runs(50, 100, 500),
                (one, "per-state"): runs(80, 100, 800)}
        found = turns.summary(rows, {})
        self.assertEqual([(row["server"], row["of_bound"], row["of_redis"]) for row in found],
                         [("bound", 1, 2), ("Redis", 0.5, 1), ("per-state", 0.8, 1.6)])
        self.assertEqual((found[2]["rate"], found[2]["spread"], found[2]["errors"]), (100, 3.6, 3))
        self.assertEqual(reference.ratios(found), {"SET, 1, per-state": {"of_bound": 0.8, "of_redis": 1.6}})

    def test_each_contender_goes_first_in_turn(self):
        order, timer = [], turns.Turns(BUILD, self.directory, 0)
        timer.time = lambda contender, load: order.append(contender.name) or {"errors": 0, "moved": False}
        rows = timer.time_all([clusters.Contender(name) for name in "abc"], [turns.Load("1", 1)], 4, lambda _: None)
        self.assertEqual("".join(order), "abc" "bca" "cab" "cba")
        self.assertEqual([name for _, name in rows], list("abc"))

    def test_each_contender_takes_each_position_and_follows_each_other_equally_often(self):
        for count in range(1, 8):
            repeats = 1 + count % 2
            orders = [turns.rotated(range(count), done) for done in range(repeats * count)]
            self.assertEqual(orders[0], list(range(count)))
            self.assertEqual(Counter(pair for order in orders for pair in enumerate(order)),
                             dict.fromkeys(itertools.product(range(count), repeat=2), repeats))
            self.assertEqual(Counter(pair for order in orders for pair in zip(order, order[1:])),
                             dict.fromkeys(itertools.permutations(range(count), 2), repeats))

    def test_a_contender_without_reads_does_not_unbalance_the_others(self):
        order, timer = [], turns.Turns(BUILD, self.directory, 0)
        timer.time = lambda contender, load: order.append(contender.name) or {"errors": 0, "moved": False}
        contenders = [clusters.Contender(name) for name in "xab"]
        contenders[0].reads = False
        timer.time_all(contenders, [turns.Load("GET", 1, gets=100)], 4, lambda _: None)
        self.assertEqual("".join(order), "ab" "ba" "ab" "ba")

    def test_pairs_at_a_follower_and_the_cpu_of_the_leader(self):
        cluster = clusters.Mailraft(self.directory, BUILD, settings=CALM.splitlines())
        self.addCleanup(cluster.end)
        leader, timer = cluster.start().leader(), turns.Turns(BUILD, self.directory, 0.1)
        port, pids = cluster.find()
        self.assertEqual(pids[0], cluster.servers[leader].popen.pid)
        self.assertNotEqual(cluster.follower(port), port)
        row = timer.time(cluster, turns.Load("pairs", 1, 4, keys=1, pairs=True, at_follower=True))
        self.assertEqual(row["errors"], 0, row)  # a read before the first write would find no value
        self.assertTrue(0 < row["leader_cpu"] < row["cpu"], row)

    def test_missed_targets_are_said(self):
        found = {"tails": [{"server": "per-state", "p50": 2, "p99": 7, "p999": 20}],
                 "snapshots": {"restart": [3000000, 2], "catch_up": [900000, 2], "installed_mib_s": 80,
                               "disk_mib_s": 100}}
        self.assertEqual([(row[1], row[3]) for row in verdicts.judge(found)], [
            ("3.50", "**missed**"), ("10.0", "met"), ("1,500,000", "met"), ("450,000", "**missed**"),
            ("0.80", "met")])

    def test_a_fifth_worse_is_said(self):
        before = {"a": {"of_bound": 0.5, "of_redis": 1.0}, "gone": {"of_bound": 1}}
        self.assertEqual(reference.worse({"a": {"of_bound": 0.41, "of_redis": 0.81}, "new": {}}, before), [])
        self.assertEqual(reference.worse({"a": {"of_bound": 0.39, "of_redis": 0.81}}, before),
                         [("a", "of_bound", 0.39, 0.5)])


class Raftbench(Case):
    def test_parts_are_shown_and_kept(self):
        kept = os.path.join(self.directory, "found.json")
        code, text = run(os.path.join(TOP, "tools", "raftbench"), "--build", BUILD, "--directory",
                         self.directory, "--only", "idle", "--only", "kills", "--idle", "1",
                         "--connections", "50", "--kills", "1", "--json", kept, "--",
                         "--log-level", "error")
        self.assertEqual(code, 0, text)
        with open(kept) as file:
            found = json.load(file)
        self.assertEqual([role for role, *_ in found["idle"]["servers"]].count("leader"), 1, text)
        self.assertEqual({design: len(times) for design, times in found["kills"].items()},
                         dict.fromkeys(clusters.DESIGNS, 1))
        for design, times in found["kills"].items():
            self.assertIn("| %s | 1 | %.1f |" % (design, times[0]), text)
        self.assertEqual(os.listdir(self.directory), ["found.json"])  # servers' files are gone

    def test_the_gateway_gets_a_verdict_for_each_target(self):
        code, text = run(os.path.join(TOP, "tools", "raftbench"), "--build", BUILD, "--directory", self.directory,
                         "--only", "gateway", "--rounds", "1", "--divide", "10", timeout=5 * PATIENCE)
        self.assertEqual(code, 0, text)
        self.assertEqual(sum("raftgate" in line and "| at most " in line for line in text.splitlines()), 14, text)

    def quick_against(self, record):
        """Runs the part `quick` with this reference, and with a result for the design step that is not measured."""
        file = Path(self.directory, "reference.json")
        file.write_text(json.dumps(record))
        bench = mock.MagicMock(failed=False, **{"options.keep": False})
        found = [{"load": "SET, 16", "server": "step", "of_bound": 0.5, "of_redis": None}]
        with mock.patch.object(reference, "FILE", str(file)), mock.patch.object(reference.loads, "contenders"), \
                mock.patch.object(turns, "summary", return_value=found):
            return reference.against_record(bench, mock.Mock()), str(bench.note.call_args_list)

    def test_the_reference_of_another_design_is_no_comparison(self):
        self.assertTrue(self.quick_against({"SET, 16, step": {"of_bound": 0.5}})[0]["compared"])
        found, notes = self.quick_against({"SET, 16, per-state": {"of_bound": 0.5}})
        self.assertFalse(found["compared"])
        self.assertIn("not compared: step", notes)

    def test_a_malformed_reference_is_refused(self):
        for ratios in 3, {"of_bound": "3"}, {"other": 3}:
            with self.assertRaisesRegex(clusters.Failed, "does not hold ratios; record it again with --keep"):
                self.quick_against({"SET, 16, step": ratios})

    def test_an_incomplete_other_build_is_refused(self):
        os.symlink(os.path.join(BUILD, "raftd"), os.path.join(self.directory, "raftd"))
        code, text = run(os.path.join(TOP, "tools", "raftbench"), "--build", BUILD, "--only", "idle",
                         "--versus", self.directory)
        self.assertEqual(code, 1, text)
        self.assertIn("--versus: %s/raftctl is missing" % self.directory, text)

    def test_options_of_the_first_release(self):
        for design in (["--design", "step"], ["--", "--design", "step"]):
            code, text = run(os.path.join(TOP, "tools", "raftbench"), "--build", BUILD, "--directory", self.directory,
                             "--only", "kills", "--kills", "1", "--runs", "1", "--divide", "10", *design)
            self.assertEqual(code, 0, text)
            self.assertIn("| step | 1 |", text)
            self.assertNotIn("per-state", text)


@unittest.skipUnless(os.path.exists(EMBEDDED), "needs libraft: tools/setup bench")
class Library(Case):
    def test_both_libraries_complete_every_load(self):
        results = Path(self.directory, "results.json")
        code, text = run(os.path.join(TOP, "tools", "raftbench"), "--build", BUILD, "--directory", self.directory,
                         "--only", "library", "--rounds", "1", "--seconds", "0.1", "--json", str(results), timeout=180)
        self.assertEqual(code, 0, text)
        found = json.loads(results.read_text())["library"]
        self.assertRegex(text, r"\| libraft \d+\.\d+\.\d+ ops/s \|")
        for load in library.TARGETS:
            self.assertIn(f"| {load.name}: ops/s ÷ libraft |", text)
            for system in library.OURS, library.THEIRS:
                (one,) = found["loads"][load.name][system]
                self.assertTrue(one["rate"] > 0 and one["cpu"] > 0, one)
        self.assertEqual(os.listdir(self.directory), [results.name])

    def test_refused_commands_give_no_rate(self):
        too_large = library.Load("too large", 64 * 2 ** 20, 1)
        with self.assertRaisesRegex(clusters.Failed, "mailraft, too large: 1 commands failed"):
            library.time_load(EMBEDDED, self.directory, library.OURS, too_large, 0.1)

    def test_a_server_that_exits_is_reported(self):
        with self.assertRaisesRegex(clusters.Failed, "a server exited\nusage: embedded"):
            library.time_load(EMBEDDED, self.directory, library.THEIRS, library.Load("empty", 0, 1), 0.1)
