"""raftstress on transactions: a model database in the adapter, and the controls with PostgreSQL, mailraft and etcd."""
import os
import sys
import tempfile
from pathlib import Path
from types import SimpleNamespace

import pytest

from cluster import BUILD, PATIENCE, TOP, Case, run
from conftest import is_privileged

from mailraft.harness import browser, history
from mailraft.stress.transactions import clients, final_reads, verdict

pytestmark = pytest.mark.extended

RAFTSTRESS = [sys.executable, os.path.join(TOP, "tools", "raftstress")]
TARGET = "adapter adapter.py\nstart echo $$ >{data}/pid; exec sleep 9999\nisolation "
# Snapshot isolation in a file. `paused` keeps it from serving during the fault.
ADAPTER = '''\
import fcntl, json, os, pathlib, time
class Conflict(Exception): pass
def connect(node): return pathlib.Path(node.data)
def paused(data):
    return pathlib.Path("/proc", (data / "pid").read_text().strip(), "stat").read_text().split()[2] == "T"
def load(data):
    if paused(data): raise OSError("paused")
    return json.loads((data / "db").read_text()) if (data / "db").exists() else {}
def commit(data, snapshot, changes):
    with open(data / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        now = load(data)
        if snapshot is not None and any(now.get(key) != snapshot.get(key) for key in changes): raise Conflict()
        (data / "new").write_text(json.dumps({**now, **changes}))
        (data / "new").rename(data / "db")
def get(data, key): return load(data).get(key)
def set(data, key, value): commit(data, None, {key: value})
def not_executed(error): return isinstance(error, Conflict)
def transact(data, steps):
    snapshot, changes, reads = load(data), {}, []
    for kind, key, value in steps:
        values = changes.get(key, snapshot.get(key, []))
        if kind == "read": reads.append(values)
        else: changes[key] = values + [value]
    time.sleep(0.01)
    commit(data, snapshot, changes)
    return reads
'''


def step(kind, key, value, t0=0, status="ok"):
    return {"op": kind, "k": key, "v" if kind == "append" else "out": value, "t0": t0, "t1": t0 + 2, "st": status}


@pytest.mark.parametrize("first,second,key,t0,conflicts", [
    ("append", "get", "x", 1, 1), ("get", "append", "x", 1, 1), ("append", "append", "x", 1, 1),
    ("get", "get", "x", 1, 0), ("append", "get", "y", 1, 0), ("append", "get", "x", 3, 0)])
def test_a_conflict_is_an_overlap_on_a_key(first, second, key, t0, conflicts):
    assert verdict.count_conflicts([[step(first, "x", "1 ")], [step(second, key, "2 ", t0)]]) == conflicts


def test_a_damaged_list_has_an_unwritten_element():
    assert list(map(clients.as_list, (None, "1,2,", "1,2", "1 2,\xff,"))) == [None, "1 2 ", "1 2? ", "1?2 ? "]


def test_a_stale_server_does_not_give_the_final_read():
    def connect(node, _):
        return SimpleNamespace(address=node, transact=lambda steps: [node], close=lambda: None)

    target = SimpleNamespace(connect=connect, mistake=lambda: "")
    transactions = [[step("append", "x", "1 ")], [step("append", "x", "2 ", status="unknown")],
                    [step("append", "x", "3 ", status="unknown")], [step("get", "x", "1 2 ")]]
    audit = final_reads.Audit(SimpleNamespace(servers=["1,", "1,2,"], leader=lambda: "1,", target=target), transactions)
    audit.run()
    assert [(read["out"], "final" in read, read["c"]) for [read] in audit.reads] == [
        ("1 ", False, history.CLIENTS_END), ("1 2 ", True, history.CLIENTS_END)]


class WithRun(Case):
    def setUp(self):
        super().setUp()
        if not is_privileged():
            self.skipTest("network namespaces need root and /dev/net/tun")
        self.runs = self.enterContext(tempfile.TemporaryDirectory(dir="/tmp"))  # any user can reach it
        os.chmod(self.runs, 0o755)

    def stress(self, target, *words):
        return run(*RAFTSTRESS, "run", "--target", str(target), "--build", BUILD, "--least", "1", "--progress",
                   f"{PATIENCE}s", "--out", "out", *words, cwd=self.directory, timeout=20 * PATIENCE,
                   env={**os.environ, "TMPDIR": self.runs})

    def until_conclusive(self, target, *words):
        """A busy host needs longer for enough commits, and a weak system for its anomaly."""
        for rounds in ("1", "4", "16"):
            code, text = self.stress(target, *words, "--rounds", rounds)
            if "a pass needs" not in text and (code or "control" not in Path(self.directory, target).read_text()):
                break
        return code, text

    def recheck(self, level):
        return run(f"{BUILD}/raftcheck", "--isolation", level, f"{self.directory}/out/transactions.jsonl")


class Model(WithRun):
    WORDS = "--servers", "1", "--nemesis", "pause:one", "--interval", "0.5s"

    def target(self, level, code=""):
        Path(self.directory, "adapter.py").write_text(ADAPTER + code)
        Path(self.directory, "my.target").write_text(TARGET + level)
        return "my.target"

    def test_it_passes_at_its_level(self):
        code, text = self.until_conclusive(self.target("snapshot isolation"), *self.WORDS)
        self.assertEqual(code, 0, text)
        self.assertIn("| snapshot isolation (promised) | not ruled out |", text)
        self.assertNotIn("linearizable", text)

    def test_the_report_draws_write_skew(self):
        code, text = self.until_conclusive(self.target("serializable\ncontrol yes"), *self.WORDS)
        self.assertEqual(code, 1, text)
        self.assertRegex(text, r"T\d before T\d \(anti-dependency\): T\d read key list\d+ as \[.*\], without the \d+ ")
        self.assertRegex(text, r"isolation: BROKEN\n    not serializable: write skew .*\n")
        seen = browser.look(f"{self.directory}/out/report.html", """
            const all = selector => [...document.querySelectorAll(selector)];
            const words = selector => all(selector).map(one => one.textContent);
            told.legend = words(".legend")[0];
            told.titles = words("h2");
            told.boxes = words(".cycle .name").map(name => name.split(" ")[0]);
            told.marks = words(".mark title").map(title => title.split(":")[0]).sort();
            told.counts = [all(".arrow").length, all("li").length];""")
        self.assertEqual((seen["titles"], seen["errors"]), (["Anomaly: write skew (G2-item)"], []))
        self.assertEqual(seen["legend"], "server accepts writes")
        self.assertEqual((seen["marks"], seen["counts"]), (seen["boxes"], [len(seen["boxes"])] * 2))
        self.assertEqual((self.recheck("serializable")[0], self.recheck("snapshot-isolation")[0]), (1, 0))

    def test_a_lost_append_is_a_violation_at_any_level(self):
        code, text = self.stress(self.target("read committed", '''
isolated = transact
def transact(data, steps):
    return isolated(data, [step for step in steps if step[0] == "read" or not step[1].startswith("list")])
'''), *self.WORDS, "--rounds", "1")
        self.assertEqual(code, 1, text)
        self.assertRegex(text, r"appended \d+ to key list\d+ and committed, but the final read")

    def test_a_run_without_conflicts_is_inconclusive(self):
        code, text = self.stress(self.target("serializable"), *self.WORDS, "--rounds", "1", "--clients", "1")
        self.assertEqual(code, 2, text)
        self.assertRegex(text, r"promised isolation \| unclear \| \d+ commits, 0 of them in conflict")

    def test_a_run_in_which_only_simple_transactions_commit_is_inconclusive(self):
        """Without transactions that read and append, snapshot isolation looks serializable."""
        target = self.target("serializable", '''
isolated = transact
def transact(data, steps):
    if len({step[0] for step in steps}) > 1: raise Conflict()
    return isolated(data, steps)
''')
        for rounds in ("1", "4", "16"):  # a busy host needs longer for enough commits
            code, text = self.stress(target, *self.WORDS, "--rounds", rounds)
            if "Run for longer" not in text:
                break
        self.assertEqual(code, 2, text)
        self.assertIn("but only 0 that read one key and appended to another", text)

    def test_a_result_for_each_step_is_a_mistake(self):
        code, text = self.stress(self.target("serializable", "def transact(data, steps): return [None] * len(steps)"),
                                 *self.WORDS)
        self.assertEqual(code, 2, text)
        self.assertIn("it must return a list with one item for each read", text)


@pytest.mark.nightly
class Controls(WithRun):
    """`delay` between the servers leaves a PostgreSQL primary alone, so those runs have no fault in effect."""
    FAULTS = ("delay:leader", "kill:all,pause:leader,partition:leader")

    def postgresql(self, name, faults, claim=""):
        target = Path(TOP, "tools/examples/postgresql", name + ".target")
        if claim:
            lines = target.read_text().replace("adapter    ", f"adapter {target.parent}/").replace(
                "config     ", f"config {target.parent}/").replace("isolation  ", f"control yes\nisolation {claim} #")
            target = Path(self.runs, "claim.target")
            target.write_text(lines)
        return self.until_conclusive(target, "--nemesis", faults, "--interval", "3s")

    def test_postgresql_keeps_each_level(self):
        for name in ("read-committed", "repeatable-read", "serializable"):
            for faults in self.FAULTS:
                code, text = self.postgresql(name, faults)
                self.assertEqual(code, 0, text)

    def test_postgresql_keeps_no_more(self):
        for name, claim, anomaly in (("write-skew", "", "write skew"),
                                     ("read-committed", "snapshot isolation", "read skew")):
            for faults in self.FAULTS:
                code, text = self.postgresql(name, faults, claim)
                self.assertEqual(code, 1, text)
                self.assertIn("Anomaly: " + anomaly, text)

    def test_mailraft_and_etcd_are_strictly_serializable(self):
        self.assertEqual(run(*RAFTSTRESS, "new-target", self.directory)[0], 0)
        for target in ("system.target", f"{TOP}/tools/examples/etcd/transactions.target"):
            code, text = self.until_conclusive(target)
            self.assertEqual(code, 0, text)
            self.assertIn("| strictly serializable (promised) | not ruled out |", text)
