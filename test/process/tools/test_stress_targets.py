"""raftstress on other systems: description files, the measures, the comparison and its controls."""
import json
import os
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

from cluster import BUILD, PATIENCE, RAFTD, TOP, Case, run, wait_until
from conftest import is_privileged

from mailraft.harness import browser, inputs
from mailraft.stress import compare, description, systems, target_run

pytestmark = pytest.mark.extended

RAFTSTRESS = [sys.executable, os.path.join(TOP, "tools", "raftstress")]
LENIENT = ["--build", BUILD, "--least", "1", "--progress", f"{PATIENCE}s"]
# Servers that never talk to each other. The shell stays as their parent.
UNREPLICATED = """\
name  Unreplicated Redis
start cd {data} && redis-server --port {port} --protected-mode no --appendonly yes --appendfsync always; true
"""
REPLICATED = f"""\
init  (echo cluster-id x; echo {{peers}} | tr , '\\n') >{{data}}/conf
init  printf 'insecure yes\\nprotected-mode no\\n' >>{{data}}/conf
start {RAFTD} --config {{data}}/conf --id {{id}} \\
          --data {{data}}/raft --auto-init
peer  server {{id}} {{host}}:{{peer-port}} client={{host}}:{{port}}
leader-command INFO raft
leader-reply   raft_state:leader
rejected       CLUSTERDOWN BUSY
"""


class WithFiles(Case):
    def file(self, text):
        path = Path(self.directory, "mine.target")
        path.write_bytes(text.encode())
        return str(path)

    def raftstress(self, *words):
        return run(*RAFTSTRESS, *words, cwd=self.directory, env=dict(os.environ, TMPDIR=self.directory),
                   timeout=20 * PATIENCE)


class Descriptions(WithFiles):
    SAMPLE = ("# comment\nname My Raft\nstart ./server -i {id} -d {data} -p {port} -o {others} ${HOME}\nport 4000\n"
              "peer {index}={host}:{peer-port}\nrejected NOTLEADER MOVED\n")

    def test_spellings(self):
        nodes = [SimpleNamespace(number=number, host=f"h{number}", data="/a b") for number in (1, 2, 3)]
        for old, new in (("", ""), ("\n", "\r\n"), ("\n", "\r"), ("# comment", "\ufeff"), ("\n", "  \n\n\t"),
                         ("port 4000", "Port = 4000 # clients"), ("port 4000", 'port: "4000"'),
                         (" -p", " \\\n    -p"), (" -p", " \\\n  # --verbose \\\n  -p"),
                         ("NOTLEADER MOVED", "-NOTLEADER, -MOVED"), ("My Raft", '"My Raft"')):
            target = description.Described(self.file(self.SAMPLE.replace(old, new)))
            self.assertEqual((target.title, target.rejections, target.commands(nodes[1], nodes)),
                             ("My Raft", (b"NOTLEADER", b"MOVED"),
                              ["./server -i 2 -d '/a b' -p 4000 -o 0=h1:7000,2=h3:7000 ${HOME}"]), new)

    def test_a_placeholder_is_one_word_with_or_without_quotes(self):
        nodes = [SimpleNamespace(number=1, host="h", data="/it's $a b")]
        target = description.Described(self.file(
            """start printf '<%s>' {data} "{data}" '{data}' "'{id}" \\"{peers} "x={others}"\npeer {id} {host}"""))
        self.assertEqual(run("sh", "-c", *target.commands(nodes[0], nodes)),
                         (0, 3 * "</it's $a b>" + """<'1><"1 h><x=>"""))

    def test_text_with_quotes_and_hashes(self):
        target = description.Described(self.file(
            "name Bob's C# Raft # it's mine\nstart x\nleader-command INFO\nleader-reply role#1 # it's the leader"))
        self.assertEqual((target.title, target.value("leader-reply")), ("Bob's C# Raft", "role#1"))

    def test_errors(self):
        for text, words in (("strat x", ':1: unknown key "strat"; did you mean "start"'),
                            ("\nstart x {prot}", ':2: unknown placeholder {prot} in start; did you mean "port"'),
                            ("start x\npeer {data}", ":2: unknown placeholder"),
                            ("start x\nport 70000", ":2: port must be a number"),
                            ("start x\nport 1\nport 2", ":3: port is set twice"),
                            ("start 'x", ":1: No closing quotation"),
                            ("start \u201cx\u201d", "typographic quote"),
                            ("start # later", ":1: start needs a value"),
                            ("start x\nleader-reply y", "must be set together"),
                            ("start x {timeout-ms}", "needs a default"),
                            ("start x\ntimeout-ms 1s", ":2: timeout-ms must be a whole number"),
                            ("", "start is missing")):
            with self.assertRaises(inputs.BadInput) as caught:
                description.Described(self.file(text))
            self.assertIn(words, str(caught.exception))

    def test_a_described_timeout(self):
        nodes = [SimpleNamespace(number=1, host="h", data="d")]
        target = description.Described(self.file("start x -t {timeout-ms}\ntimeout-ms 300"))
        self.assertEqual(target.commands(nodes[0], nodes), ["x -t 300"])
        target.set_election_timeout(1000)
        self.assertEqual((target.commands(nodes[0], nodes), target.timeouts()), (["x -t 1000"], "timeout-ms 1000"))
        code, text = self.raftstress("compare", "--target", self.file("start x"), "--election-timeout", "1s")
        self.assertEqual(code, 64, text)
        self.assertIn("must pass {timeout-ms}", text)

    def test_usage(self):
        for words, status, sentence in ((["--target", "etdc"], 66, "expected mailraft, etcd"),
                                        (["--target", self.file("x")], 65, "mine.target:1: unknown key"),
                                        (["--target", "etcd", "--nemesis", "disk"], 64, "not available with --target"),
                                        (["--nemesis", "power"], 64, "power needs --target"),
                                        (["--election-timeout", "1s"], 64, "requires --target"),
                                        (["--target", "etcd", "--election-timeout", "1ms"], 64, "100ms to 20s"),
                                        (["--target", "etcd", "--network", "inside"], 64, "only netns")):
            code, text = self.raftstress("run", *words)
            self.assertEqual(code, status, text)
            self.assertIn(sentence, text)


def operation(kind, key, value, t0, status="ok"):
    return {"op": kind, "k": key, "v" if kind == "set" else "out": value, "t0": t0, "t1": t0 + 2, "st": status}


class Measures(Case):
    def test_lost_writes(self):
        writes = [operation("set", f"insert{n}", "v", 0, status)
                  for n, status in enumerate(("ok", "ok", "ok", "unknown", "fail"))]
        reads = [operation("get", f"insert{n}", value, 9) for n, value in enumerate(("v", None, "w", None, None))]
        self.assertEqual(target_run.missing_writes(writes + reads),
                         ([[writes[1], reads[1]], [writes[2], reads[2]]], [], 3))
        elsewhere = operation("get", "insert1", "v", 12)
        self.assertEqual(target_run.missing_writes([*writes, *reads, elsewhere]),
                         ([[writes[2], reads[2]]], [[writes[1], reads[1]]], 3))

    def test_equal_timeouts(self):
        targets = [kind(BUILD, []) for kind in (systems.Mailraft, systems.Etcd, systems.RedisSentinel)]
        self.assertEqual([target.timeouts() for target in targets], [
            "election-timeout 150ms..300ms", "election-timeout 1000ms..2000ms", "down-after-milliseconds 5000"])
        for target, lines in zip(targets, (["election-timeout 400ms..800ms", "heartbeat 40ms"],
                                           ["--election-timeout=400", "--heartbeat-interval=40"],
                                           ["sentinel down-after-milliseconds stress 400"])):
            target.set_election_timeout(400)
            self.assertIn(" 400", target.timeouts())
            self.assertLessEqual(set(lines), set(target.settings().splitlines()))

    def test_stale_reads(self):
        writes = [operation("set", "key", "a", 0), operation("set", "key", "b", 10), operation("set", "key", "c", 11),
                  operation("set", "key", "late", 0, "unknown")]
        for value, t0, stale in ((None, 1, 0), (None, 3, 1), ("a", 11, 0), ("a", 13, 1), ("b", 20, 0), ("c", 20, 0),
                                 ("late", 20, 0)):
            found, reads = target_run.stale_reads(writes + [operation("get", "key", value, t0)])
            self.assertEqual((len(found), reads), (stale, 1), (value, t0))

    def test_only_a_read_after_a_write_can_be_stale(self):
        reads = [operation("get", key, None, t0) for key, t0 in (("key", 1), ("key", 3), ("other", 3), ("insert", 3))]
        writes = [operation("set", "key", "a", 0), operation("set", "other", "a", 0, "unknown"),
                  operation("set", "insert", "a", 0)]
        self.assertEqual(target_run.count_reads_after_writes(writes + reads), 1)

    def test_status_of_a_comparison(self):
        def result(name, state, promise="the history is linearizable", faults=1):
            facts = {"state": state, "verdicts": [[promise, state, ""]], "faults": [{"schedule": "kill:one"}] * faults}
            return compare.Result(systems.ALL[name](BUILD, []), facts, "")

        passing, caught = result("etcd", "kept"), result("redis-sentinel", "BROKEN")
        for results, status in (([passing, caught], 0), ([result("etcd", "BROKEN"), caught], 1),
                                ([result("etcd", "unclear"), caught], 2),
                                ([passing, result("etcd-serializable", "kept")], 2),
                                ([passing, result("redis-sentinel", "BROKEN", "progress")], 2),
                                ([passing, result("redis-sentinel", "BROKEN", faults=0)], 2)):
            self.assertEqual(compare.Comparison(results, "", 0).status(), status, results)


class Clusters(WithFiles):
    def setUp(self):
        super().setUp()
        if not is_privileged():
            self.skipTest("network namespaces need root and /dev/net/tun")

    def writers(self):
        """The processes whose output goes to a file of this test."""
        def writes_here(pid):
            try:
                return os.readlink(f"/proc/{pid}/fd/1").startswith(self.directory + "/")
            except OSError:
                return False
        return list(filter(writes_here, filter(str.isdigit, os.listdir("/proc"))))

    def test_a_server_that_does_not_start(self):
        code, text = self.raftstress("run", "--target", self.file("start ./missing {port}"), *LENIENT)
        self.assertEqual(code, 2, text)
        self.assertRegex(text, r"the cluster started \| unclear \| server \d exited .* not found")

    def test_a_pipe_among_the_evidence(self):
        code, text = self.raftstress("run", "--target", self.file("init mkfifo {data}/pipe\nstart false"), "--out",
                                     "out", *LENIENT)
        self.assertEqual(code, 2, text)
        self.assertTrue(list(Path(self.directory, "out", "cluster").glob("*.log")), text)

    def test_a_killed_run_leaves_no_server(self):
        process = subprocess.Popen([*RAFTSTRESS, "run", "--target", self.file(UNREPLICATED), *LENIENT], text=True,
                                   stderr=subprocess.PIPE, env=dict(os.environ, TMPDIR=self.directory))
        self.addCleanup(process.kill)
        self.assertIn("3 servers run", process.stderr.readline())
        self.assertEqual(len(self.writers()), 9)  # a reaper, a shell and a server on each host
        process.kill()
        wait_until("no server is left", lambda: not self.writers())

    @pytest.mark.nightly
    def test_described_systems_on_one_page(self):
        good = Path(self.file(REPLICATED)).rename(Path(self.directory, "good.target"))
        code, text = self.raftstress("compare", "--target", str(good), "--target", self.file(UNREPLICATED), "--nemesis",
                                     "kill:one,pause:one", "--interval", "1s", "--out", "out", *LENIENT)
        self.assertEqual(code, 1, text)
        self.assertRegex(text, r"\| good \| 0 of [1-9][\d,]* \| 0 of [1-9][\d,]* \| [\d.]+ s \| "
                               r"not stated \| passes \|")
        self.assertRegex(text, r"\| Unreplicated Redis \| 0 of [\d,]+; [1-9][\d,]* are missing on some servers .*"
                               r"BROKEN; the history is linearizable")
        failure = browser.look(os.path.join(self.directory, "out/2-mine/report.html"), """
            told.marks = [...document.querySelectorAll(".mark title")].map(title => title.textContent.split(":")[0]);
            told.rows = [...document.querySelectorAll("tr")].map(row => [...row.cells].map(cell => cell.textContent))
                .filter(([label]) => /^[A-Z][0-9]+$/.test(label));""")
        self.assertEqual(sorted(failure["marks"]), sorted(row[0] for row in failure["rows"]))
        self.assertGreater(len({row[3] for row in failure["rows"]}), 1)
        self.assertLessEqual({row[3] for row in failure["rows"]}, {"1", "2", "3"})
        self.assertNotIn("Not every system", text)
        self.assertEqual(self.writers(), [])
        seen = browser.look(os.path.join(self.directory, "out/1-good/report.html"), """
            const all = selector => [...document.querySelectorAll(selector)];
            told.legend = all(".legend").length;
            told.hit = all(".hit title").map(title => title.textContent);
            told.opacities = [...new Set(all("tr").map(row => getComputedStyle(row).opacity))];
            told.baseline = all("tr").some(row => row.cells[0].textContent == "baseline");""")
        self.assertEqual((seen["legend"], seen["opacities"], seen["baseline"], seen["errors"]), (5, ["1"], True, []))
        self.assertEqual(len(seen["hit"]), 2)
        for title in seen["hit"]:
            self.assertRegex(title, r"^server (\d): .* \(\1\)$")
        self.assertEqual(Path(self.directory, "out/compare.html").read_text().count("<svg"), 2)

    @pytest.mark.nightly
    def test_the_controls_fail_and_the_others_pass(self):
        code, text = self.raftstress("compare", "--nemesis", "partition:leader", "--out", "out", *LENIENT)
        self.assertEqual(code, 0, text)
        found = {path.parent.name: json.loads(path.read_text())["system"]
                 for path in Path(self.directory, "out").glob("*/run.json")}
        self.assertEqual({name: system["lost"] > 0 for name, system in found.items()},
                         {"1-mailraft": False, "2-etcd": False, "3-etcd-serializable": False, "4-redis-sentinel": True})
        self.assertGreater(found["3-etcd-serializable"]["stale"], 0)
        self.assertIn("min-replicas-to-write 1", text)
