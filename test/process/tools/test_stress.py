"""raftstress: short runs on real clusters end as they must, nothing stays behind however they end, and
its checks see what is wrong."""
import contextlib
import json
import os
import random
import re
import shutil
import signal
import subprocess
import sys
import unittest
import xml.etree.ElementTree

import pytest

from cluster import BUILD, PATIENCE, SLOW, TOP, Case, limited, run, wait_until
from conftest import is_privileged

from mailraft.stress import checks, leases, nemeses, skew, vitals, workloads
from mailraft.stress.nemesis import OnNetwork

pytestmark = pytest.mark.extended

RAFTSTRESS = os.path.join(TOP, "tools", "raftstress")
LENIENT = ("--least", "5", "--progress", "%ds" % PATIENCE)  # the host may be overloaded


def ledger(*operations):
    """What the check says of (word, what) pairs: done, unknown and refused appends, and reads."""
    states = {"done": "ok", "unknown": "unknown", "refused": "fail"}
    anybody = {"c": 1, "t0": 0, "t1": 1}
    return checks.ledgers(
        {"op": "get", "k": "ledger1.0", "st": "ok", "out": what, **anybody} if word == "read" else
        {"op": "append", "k": "ledger1.0", "st": states[word], "v": what, **anybody}
        for word, what in operations)


class Stress(Case):
    def setUp(self):
        super().setUp()
        self.environment = dict(os.environ, TMPDIR=self.directory)

    def words(self, *more):
        return [sys.executable, RAFTSTRESS, "run", "--build", BUILD, "--servers", "3", *LENIENT, *more]

    def begin(self, *more):
        """A long run, whose first fault has begun."""
        process = subprocess.Popen(self.words("--interval", "1s", "--nemesis", "kill:all", *more),
                                   stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                                   env=self.environment, cwd=self.directory)
        self.addCleanup(process.kill)
        for line in process.stderr:
            if "kill -9 of all" in line:
                return process
        self.fail("it ends before there is a fault")

    def wait_until_nothing_is_left(self):
        wait_until("the directory is gone", lambda: os.listdir(self.directory) == [])
        for pid in filter(str.isdigit, os.listdir("/proc")):
            try:
                with open("/proc/%s/cmdline" % pid, "rb") as file:
                    self.assertNotIn(os.fsencode(self.directory) + b"/", file.read())
            except (FileNotFoundError, ProcessLookupError):
                pass

    def needs_hosts(self):
        if not is_privileged():
            self.skipTest("only root may make network namespaces, and where there is /dev/net/tun")

    @staticmethod
    def namespaces_of(pid):
        """The network namespaces that a process is in, or keeps, as {descriptor or "": name of the kernel}."""
        found = {}
        with contextlib.suppress(OSError):  # it may end meanwhile
            found[""] = os.readlink("/proc/%s/ns/net" % pid)
            for fd in os.listdir("/proc/%s/fd" % pid):
                with contextlib.suppress(OSError):
                    found[fd] = os.readlink("/proc/%s/fd/%s" % (pid, fd))
        return {fd: name for fd, name in found.items() if name.startswith("net:")}

    @pytest.mark.nightly
    def test_each_nemesis_once(self):
        """On a cluster of five, of all designs."""
        self.check_each_nemesis("inside")

    def test_a_scenario(self):
        scenario = os.path.join(TOP, "test", "scenarios", "02-leader-cut-off.scn")
        words = [sys.executable, RAFTSTRESS, "play", "--build", BUILD, *LENIENT]
        code, text = run(*words, scenario, env=self.environment, cwd=self.directory)
        self.assertEqual(code, 0, text)
        self.assertRegex(text, r"\| partition 1 / 2 / 3 \| done \|")
        path = os.path.join(self.directory, "file.scn")
        for line, sentence in (("hold 1 -> 2 append", "\"hold ... append\" cannot be played on real "
                                "processes: all messages of a link"),
                               ("expect log 2 \"1 1\"", "\"expect log 2\" cannot be checked on real "
                                "processes: an entry"),
                               ("jump 2", "\"jump\" is not a valid statement"),
                               ("until expect peace within 1s", "\"peace\"")):
            with open(path, "w", encoding="utf-8") as file:
                file.write("cluster 3\n%s\n" % line)
            code, text = run(*words, path)
            self.assertEqual(code, 65, text)
            self.assertIn("file.scn:2: " + sentence, text)
        with open(path, "w", encoding="utf-8") as file:
            file.write("isolate all\nexpect leader none\nuntil expect leader one within 1s\n")
        code, text = run(*words, path, env=self.environment, cwd=self.directory, timeout=3 * PATIENCE)
        self.assertEqual(code, 1, text)
        self.assertIn("file.scn:3: until expect leader one within 1s: expectation failed", text)
        self.assertRegex(text, r"\(raftctl why: (server \d leads|no leader)")

    @unittest.skipIf(SLOW > 1, "disk faults do not work with a sanitizer")
    def test_a_scenario_with_most_words(self):
        path = os.path.join(self.directory, "file.scn")
        with open(path, "w", encoding="utf-8") as file:
            file.write("""cluster 3
spares 1
elect 2
async A set a 1 via 1
until expect answer A OK within 5s
pipe B incr n via 3
pipe B incr n via 3
until expect answer B "2" within 5s
after 300ms release 1 -> 2
hold 1 -> 2 any
run 500ms
clock 1 jump 10s
disk 3 sync=EIO
set k "two words"
until expect stopped 3 "sync" within 5s
disk 3 heal
restart 3
snapshot 1
until expect snapshot 1 >= 2 within 5s
member replace 3 by 4
until expect members 1,2,4 within 30s
wipe 4
restart 4
until expect unrecognised 4 on 1,2 within 10s
readmit 4
until not expect unrecognised 4 within 10s
expect value k "two words"
""")
        code, text = run(sys.executable, RAFTSTRESS, "play", "--build", BUILD, *LENIENT, path,
                         env=self.environment, cwd=self.directory, timeout=3 * PATIENCE)
        self.assertEqual(code, 0, text)

    def test_a_scenario_that_ends_during_a_removal(self):
        path = os.path.join(self.directory, "file.scn")
        with open(path, "w", encoding="utf-8") as file:
            file.write("cluster 3\nspares 1\nmember replace 3 by 4\n")
        code, text = run(sys.executable, RAFTSTRESS, "play", "--build", BUILD, *LENIENT, "--workload", "none", path,
                         env=self.environment, cwd=self.directory, timeout=3 * PATIENCE)
        self.assertEqual(code, 0, text)
        self.assertRegex(text, r"no line at level error in 4 logs")

    @pytest.mark.nightly
    def test_several_faults_at_a_time(self):
        # So many faults, and not so many seconds: how long one takes is the machine's affair.
        code, text = run(*self.words("--servers", "5", "--together", "3", "--rounds", "1",
                                     "--interval", "1.5s", "--seed", "2"),
                         env=self.environment, cwd=self.directory, timeout=3 * PATIENCE)
        self.assertEqual(code, 0, text)
        self.assertRegex(text, r"every fault had an effect \| kept \| (9|\d\d) faults")

    def check_together(self, names, *more):
        code, text = run(*self.words("--together", "3", "--nemesis", names, "--rounds", "1", "--interval", "1s", *more),
                         env=self.environment, cwd=self.directory, timeout=3 * PATIENCE)
        self.assertEqual(code, 0, text)
        return text

    @pytest.mark.nightly
    def test_a_rolling_restart_ends_after_a_fault_that_takes_a_vote(self):
        self.assertIn("3 restarts, one at a time", self.check_together("rolling:all,wipe", "--seed", "1"))

    @pytest.mark.nightly
    def test_no_fault_waits_for_a_stalled_disk(self):
        self.check_together("disk:stalled,sink:all,flap")
        self.check_together("disk:stalled,clock:all")

    @pytest.mark.nightly
    def test_no_fault_waits_for_a_vanished_host(self):
        self.needs_hosts()
        self.assertIn("links down of all", self.check_together("vanish:all,processor:all,clock:all",
                                                               "--network", "netns", "--seed", "2"))

    def test_a_round_of_concurrent_faults_omits_none(self):
        names = nemeses.usual("inside", BUILD)
        for seed in range(20):
            plan, drawn = nemeses.Plan(names, random.Random(seed)), []
            while len(drawn) < len(names):
                drawn += plan.several(3)
            self.assertCountEqual(drawn, names)

    @pytest.mark.nightly
    def test_each_nemesis_once_on_real_connections(self):
        self.check_each_nemesis("proxy")

    @pytest.mark.nightly
    def test_each_nemesis_once_between_hosts(self):
        self.needs_hosts()
        self.check_each_nemesis("netns")

    @pytest.mark.nightly
    def test_hosts_are_gone_after_an_interrupt_and_after_a_kill(self):
        self.needs_hosts()
        for number in (signal.SIGINT, signal.SIGKILL):
            process = self.begin("--network", "netns")
            made = set(self.namespaces_of(process.pid).values())
            self.assertEqual(len(made), 4)  # three servers, and the clients
            self.assertNotIn(os.readlink("/proc/self/ns/net"), made)
            process.send_signal(number)
            text, _ = process.communicate(timeout=PATIENCE)
            self.assertEqual("linearizable | kept" in text, number == signal.SIGINT, text)
            self.wait_until_nothing_is_left()
            wait_until("nobody keeps a namespace", lambda: not any(
                made & set(self.namespaces_of(pid).values())
                for pid in os.listdir("/proc") if pid.isdigit()))
            with open("/proc/self/mountinfo", encoding="utf-8") as mounts:
                self.assertEqual([line for line in mounts if any(name in line for name in made)], [])

    def test_who_may_not_make_hosts_is_told_what_is_missing(self):
        self.needs_hosts()
        code, text = run(*self.words("--network", "netns"), env=self.environment, cwd=self.directory,
                         prepare=limited({}, 65534))
        self.assertEqual(code, 66, text)
        self.assertRegex(text, r"^raftstress: --network netns: no network namespace for this user: .*root")

    def check_each_nemesis(self, network):
        """What is done to a server itself is the same on every network: but for some, once will do."""
        names = [name for name in nemeses.usual(network, BUILD) if network == "inside" or
                 name in ("kill", "members") or issubclass(nemeses.ALL[name], OnNetwork)]
        code, text = run(*self.words("--servers", "5", "--rounds", "1", "--interval", "1.5s", "--seed", "1",
                                     "--network", network, "--nemesis", ",".join(names), "--out", "out"),
                         env=self.environment, cwd=self.directory, timeout=8 * PATIENCE)
        self.assertEqual(code, 0, text)
        self.assertIn("# raftstress: all guarantees were kept", text)
        self.assertRegex(text, r"linearizable \| kept \| \d{4,} operations")
        self.assertIn("every fault had an effect | kept | %d faults" % len(names), text)
        for kind in workloads.KINDS:
            self.assertIn(kind.promise + " | kept", text)
        self.assertNotIn("skipp", text)
        self.assertRegex(text, r"Repeat it: .*--seed 1 ")
        out = os.path.join(self.directory, "out")
        self.assertEqual(sorted(os.listdir(out)), ["history.jsonl", "report.html", "report.md", "run.json",
                                                   "run.scn"])
        with open(os.path.join(out, "report.html"), encoding="utf-8") as page:
            picture = xml.etree.ElementTree.fromstring(re.search("<svg.*?</svg>", page.read(), re.S).group())
        titles = [title.text for title in picture.iter("title")]
        self.assertTrue(any(re.match(r"server \d led in term \d", title) for title in titles), titles)
        shutil.rmtree(out)
        self.wait_until_nothing_is_left()

    def test_interrupted_it_heals_checks_and_reports(self):
        process = self.begin()
        process.send_signal(signal.SIGINT)
        text, _ = process.communicate(timeout=PATIENCE)
        self.assertIn(process.returncode, (0, 2), text)  # 2: there was no time to work before
        self.assertRegex(text, r"linearizable \| kept")
        self.assertRegex(text, r"kill -9 of all .*\| 3 processes killed by signal 9")
        self.wait_until_nothing_is_left()

    def test_why_is_asked_during_a_fault(self):
        text = subprocess.run(self.words("--why", "--rounds", "1", "--nemesis", "kill:one"), text=True,
                              capture_output=True, env=self.environment, cwd=self.directory,
                              timeout=6 * PATIENCE).stdout
        self.assertRegex(text, r"why: 1 asked, 0 unknown.*\n.*\n.*kill -9 of one.*unreachable")

    def test_killed_it_leaves_nothing(self):
        process = self.begin()
        process.kill()
        process.communicate(timeout=PATIENCE)
        self.wait_until_nothing_is_left()

    def outputs(self):
        """Files of this test that any process writes what it says to, whatever it calls itself."""
        for pid in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError):
                path = os.readlink("/proc/%s/fd/1" % pid)
                if path.startswith(self.directory + "/"):
                    yield path

    @pytest.mark.nightly
    def test_pauses_beside_others(self):
        words = [sys.executable, RAFTSTRESS, "pauses", "--build", BUILD, "--times", "1"]
        process = subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                                   env=self.environment, cwd=self.directory)
        self.addCleanup(process.kill)
        told = ""
        for line in process.stderr:
            told += line
            if "sentinels, kill -9" in line:
                break
        self.assertRegex(told, r"mailraft, kill -9 of the leader: \d+\.\d\d s\n"
                         r"mailraft, SIGSTOP of the leader: \d+\.\d\d s\n")
        self.assertTrue(any("sentinel" in path for path in self.outputs()))
        process.kill()
        process.communicate(timeout=PATIENCE)
        wait_until("the directory is gone", lambda: os.listdir(self.directory) == [])
        wait_until("its processes have exited", lambda: not list(self.outputs()))

    def test_wrong_usage(self):
        for words, sentence in ((["--nemesis", "kil"], "no nemesis \"kil\"; there are: kill, "),
                                (["--nemesis", "kill:me"], "no target \"me\"; it has: "),
                                (["--nemesis", "reset"], "reset needs --network proxy"),
                                (["--servers", "0"], "--servers"),
                                (["--interval", "5x"], "--interval")):
            code, text = run(*self.words(*words))
            self.assertEqual(code, 64, text)
            self.assertIn(sentence, text)
        code, text = run(sys.executable, RAFTSTRESS, "run", "--build", self.directory)
        self.assertEqual(code, 66, text)

    def test_a_sanitizer_build_gets_no_disk_faults(self):
        self.assertEqual(["disk" in nemeses.usual("inside", "build/" + name) for name in ("release", "asan")],
                         [True, False])

    def test_what_the_ledgers_show(self):
        good = [("done", "1,"), ("unknown", "2,"), ("refused", "3,"), ("done", "4,"), ("unknown", "5,")]
        for held, sentence in (("1,4,", None), ("1,2,4,", None), ("1,4,2,5,", None),
                               ("1,", "4 was acknowledged, but is lost"),
                               ("1,4,4,", "4 was executed 2 times"),
                               ("1,2,4,2,", "2 was executed 2 times"),
                               ("1,3,4,", "3 was refused, but was executed"),
                               ("4,1,", "out of order")):
            verdict = ledger(*good, ("read", held))
            self.assertEqual(verdict.state, "BROKEN" if sentence else "kept", held)
            self.assertTrue(re.search(sentence or "3 appends|2 appends", verdict.words), verdict)

    def test_a_write_that_one_server_lacks_is_not_lost(self):
        verdict = ledger(("done", "1,"), ("read", "1,"), ("read", None), ("read", "1,"))
        self.assertEqual(verdict[1:], ("BROKEN", "ledger1.0: 1 was acknowledged, but is missing on 1 of 3 servers"))

    def test_what_a_server_may_hold_in_the_end(self):
        """An idle process, in a server's place."""
        class Cluster:
            slow = 1
            servers = everybody = ()

            @classmethod
            def running(cls):
                return [cls]

            number, process = 1, subprocess.Popen(["cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)

        self.addCleanup(Cluster.process.communicate)
        # While it starts, a program holds its libraries and locale files open.
        Cluster.process.stdin.write(b"?")
        self.assertEqual(Cluster.process.stdout.read(1), b"?")
        now = vitals.of(Cluster)
        self.assertEqual(now.threads, 1)
        self.assertEqual(checks.back_to_normal(Cluster, now, [], 0.1).state, "kept")
        fewer = now._replace(descriptors=now.descriptors - checks.MORE_DESCRIPTORS - 1)
        verdict = checks.back_to_normal(Cluster, fewer, [], 0.1)
        self.assertRegex(verdict.words, r"server 1 has \d+ descriptors, and -?\d+ at the beginning")
        self.assertEqual(verdict.state, "BROKEN")

    def test_terms_that_explode(self):
        self.assertEqual(checks.terms(2, 40, 30, 6).state, "kept")
        self.assertEqual(checks.terms(2, 140, 30, 6).state, "BROKEN")

    def test_several_runs_in_one_table(self):
        code, text = run(sys.executable, RAFTSTRESS, "summary", self.directory)
        self.assertEqual(code, 66, text)
        for number, state in enumerate(("kept", "BROKEN")):
            facts = {"state": state, "design": "step", "network": "inside", "servers": 3, "seconds": 1800,
                     "operations": {"ok": 1000, "fail": 1}, "verdicts": [["what", state, "why"]],
                     "faults": [{"name": "kill", "silence_s": 0.25 + number}] * (2 - number)}
            os.mkdir(os.path.join(self.directory, str(number)))
            with open(os.path.join(self.directory, str(number), "run.json"), "w", encoding="utf-8") as file:
                json.dump(facts, file)
        page = os.path.join(self.directory, "page.html")
        code, text = run(sys.executable, RAFTSTRESS, "summary", "--page", page,
                         *(os.path.join(self.directory, name) for name in "01"))
        self.assertEqual(code, 1, text)
        self.assertIn("| all | 1.00 | 2,000 | 0 | 2 | 3 | a guarantee was BROKEN |", text)
        self.assertIn("a guarantee was BROKEN; what: why |", text)
        self.assertIn("| kill | 3 | 0.25 s | 1.25 s |", text)
        with open(page, encoding="utf-8") as file:
            self.assertEqual(file.read().count("<title>kill, step: "), 3)

    def test_what_the_leases_show(self):
        """A fast clock excuses what it took, and nothing else does."""
        clocks = skew.Clocks()
        clocks.changes = [(0, 1), (10**9, 2), (2 * 10**9, 1)]
        for life_ms, gone_ms, good in ((1000, 995, True), (1000, 980, False), (3000, 2000, True),
                                       (3000, 1900, False), (4000, 3000, True), (4000, 2900, False)):
            held = leases.Leases.__new__(leases.Leases)
            held.threads, held.left, held.over = [], [], leases.threading.Event()
            held.clocks = clocks
            lease = leases.Lease("lease", life_ms, 0)
            lease.gone_ns = gone_ms * 10**6
            held.ended = [lease]
            self.assertEqual(held.judge().state, "kept" if good else "BROKEN", (life_ms, gone_ms))

    def test_times_of_a_log_whose_clock_was_wrong(self):
        lines = ["time=2026-01-01T00:00:%sZ level=info server=1 room=%s" % line for line in (
            ("01.000000", "server msg=x"),
            ("12.000000", "clock msg=\"ordered so (raftctl fault) clock-rate=2 clock-jump=10s\""),
            ("16.000000", "server msg=y"), ("05.000000", "clock msg=\"the clocks are right again\""),
            ("06.000000", "server msg=z"))]
        times = [at for at, _ in skew.right_times("\n".join(lines))]
        self.assertEqual([at - times[0] for at in times], [0, 1, 3, 4, 5])

    @unittest.skipIf(SLOW > 1, "disk faults do not work with a sanitizer")
    @pytest.mark.nightly
    def test_what_was_done_is_a_scenario(self):
        """That the simulator plays, and this one, too."""
        path = os.path.join(self.directory, "done.scn")
        code, text = run(*self.words("--rounds", "1", "--interval", "1s", "--seed", "3", "--save", path,
                                     "--nemesis", "partition:halves,crashes:all,delay,corrupt,loss,duplicate,"
                                     "reorder,pause,disk:full,disk:slow,disk:stalled,restart:all,clock,"
                                     "members:replace"),
                         env=self.environment, cwd=self.directory, timeout=3 * PATIENCE)
        self.assertEqual(code, 0, text)
        with open(path, encoding="utf-8") as file:
            lines = file.read()
        for words in ("cluster 3\nspares 1\n", r"load \d+/s for ", r"\n(cut|hold) \d -> ", r"\ncrash \d\n",
                      r"\ndelay \d", r"\nclock \d (jump|rate) [\d-]", r"\npause \d\n.*\nresume \d\n",
                      r"\ndisk \d write=ENOSPC\n", r"\nstop \d\n.*\nrestart \d\n", r"\nmember replace \d by 4\n"):
            self.assertRegex(lines, re.compile(words, re.S))
        code, text = run(os.path.join(BUILD, "raftsim"), "play", path, timeout=3 * PATIENCE)
        self.assertEqual(code, 0, lines + text)
