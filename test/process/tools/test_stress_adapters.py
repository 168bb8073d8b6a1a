"""raftstress with an adapter: the template, what a target can express, and how mistakes are reported."""
import io
import json
import os
import re
import sys
import tempfile
import time
from contextlib import redirect_stdout
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

import pytest

from cluster import BUILD, PATIENCE, TOP, Case, run
from conftest import is_privileged

from mailraft.stress import systems
from mailraft.stress.partitions import patterns, sweep
from mailraft.stress.partitions.fault import PatternPartition
from mailraft.stress.partitions.probes import Ack, Probes

pytestmark = pytest.mark.extended

RAFTSTRESS = [sys.executable, os.path.join(TOP, "tools", "raftstress")]
LENIENT = ["--build", BUILD, "--least", "1", "--progress", f"{PATIENCE}s"]
SHORT = [*LENIENT, "--nemesis", "pause:one", "--rounds", "1", "--interval", "0.5s", "--clients", "3", "--keys", "2"]
# The servers do nothing. The store is a directory that they share, which is linearizable. It works while they sleep.
IDLE = "echo $$ >{data}/pid; exec sleep 9999"
TARGET = f"adapter adapter.py\nstart echo server {{id}} runs; {IDLE}\n"
ADAPTER = '''\
import os, pathlib, time
def connect(node):
    node.store = pathlib.Path(node.data).parent
    return node
def check(node):
    pid = pathlib.Path(node.data, "pid").read_text().strip()
    if pathlib.Path(f"/proc/{pid}/stat").read_text().split()[2] in "TZ": raise OSError("stopped")
def read(node, key):
    check(node)
    return (node.store / key).read_text() if (node.store / key).exists() else None
def write(node, key, value):
    check(node)
    (node.store / f"new{os.getpid()}").write_text(value)
    (node.store / f"new{os.getpid()}").rename(node.store / key)
get, set = read, write
'''
# Only server 1 takes writes. The others return the first value that they saw.
STALE_FOLLOWERS = '''
def set(node, key, value):
    if node.id != 1: raise PermissionError("not the leader")
    write(node, key, value)
def not_executed(error): return isinstance(error, PermissionError)
def leads(node): return node.id == 1
def get(node, key): return read(node, key) if key.startswith("trial") else check(node)
strong_get = read
'''
# Only the leader serves, and nothing replaces it.
ONLY_THE_FIRST = '''
def leads(node): return node.id == 1
def lead(node):
    if not leads(node): raise PermissionError("not the leader")
    return node
def get(node, key): return read(lead(node), key)
def set(node, key, value): write(lead(node), key, value)
def not_executed(error): return isinstance(error, PermissionError)
'''


class WithAdapter(Case):
    def raftstress(self, *words, **environment):
        return run(*RAFTSTRESS, *words, cwd=self.directory, timeout=20 * PATIENCE,
                   env={**os.environ, "TMPDIR": self.directory, **environment})

    def write(self, adapter, target=TARGET):
        Path(self.directory, "adapter.py").write_text(adapter)
        Path(self.directory, "my.target").write_text(target)

    def check(self, status, patterns, *words, **environment):
        code, text = self.raftstress("run", "--target", "my.target", *SHORT, *words, **environment)
        self.assertEqual(code, status, text)
        for pattern in patterns:
            self.assertRegex(text, pattern)
        self.assertNotIn("mailraft/stress", text.replace("host.py", "").replace("stress/adapters/", ""))
        if status != 1:
            self.assertNotIn("BROKEN", text)
        return text


class Loading(WithAdapter):
    def test_mistakes_in_the_adapter(self):
        for adapter, status, pattern in (
                (ADAPTER + "def leads(node)\n", 65, r'(?s)adapter.py", line 16.*SyntaxError'),
                (ADAPTER + "1 / 0", 65, r"(?s)cannot be imported.*line 16.*ZeroDivisionError"),
                (ADAPTER + "del set", 65, r'set is missing; add "def set\(client, key, value\)"'),
                (ADAPTER + "def get(key): pass", 65, r'of the form "def get\(client, key\)"'),
                (ADAPTER + "leads = True", 65, "leads must be a function"),
                ("import time\ntime.sleep(9999)", 65, r'(?s)more than 2 s.*adapter.py", line 2'),
                ("import no_such_client", 66, "imports no_such_client, which .*python.* does not have")):
            self.write(adapter, TARGET + ("start-seconds 2" if "9999" in adapter else ""))
            self.check(status, [pattern])

    def test_mistakes_in_the_target(self):
        Path(self.directory, "a.conf").write_text("{shard}\n{prot}")
        for target, status, pattern in (
                (TARGET + "python ./venv/python", 66, "the interpreter .*/venv/python cannot be run"),
                (TARGET + "python false", 65, "false exited"),
                ("start x\nadapter adaptor.py", 66, "adaptor.py does not exist"),
                (TARGET + "config b.conf", 66, "No such file.*b.conf"),
                (TARGET + "config a.conf", 65, 'a.conf:2: unknown placeholder {prot}; did you mean "port"'),
                (TARGET + "user no-such-user", 65, ':3: there is no user "no-such-user"'),
                (TARGET + "start-seconds 2m", 65, ":3: start-seconds must be a whole number"),
                (TARGET + "failover manual", 65, ":3: failover must be yes or no"),
                (TARGET + "isolation snapshot", 65, ':3: unknown isolation "snapshot"; expected one of: read comm'),
                (TARGET + "isolation REPEATABLE-READ", 65, ":3: systems differ in what"),
                (TARGET + "Isolation = 'Read_Committed'", 65, "isolation applies only to transactions; add"),
                (TARGET + "rejected X", 65, "rejected applies only without an adapter"),
                ("start x\npython x", 65, "python applies only with an adapter")):
            self.write(ADAPTER, target)
            self.check(status, [pattern])

    def test_new_target_overwrites_nothing(self):
        self.write("mine")
        code, text = self.raftstress("new-target", ".")
        self.assertEqual((code, Path(self.directory, "adapter.py").read_text()), (73, "mine"), text)
        self.assertFalse(Path(self.directory, "system.target").exists())


class Service(Case):
    def test_a_long_call_limit_counts_no_write_from_before_the_failover(self):
        now, fault = time.monotonic(), PatternPartition.__new__(PatternPartition)
        fault.cluster, fault.began = SimpleNamespace(call_seconds=5000, retry_seconds=1), now - 1000
        fault.probes = Probes(fault.cluster, {}, "v")
        fault.probes.close()
        fault.probes.acks = [Ack(1, now - 1001, now - 1000), Ack(2, now - 900, now - 899), Ack(3, now - 9, now)]
        self.assertEqual(fault.served(), {3})

    def test_a_sweep_says_if_no_new_leader_took_writes(self):
        column = sweep.Column(systems.Mailraft(BUILD, []), [])
        for name, served, is_said in (("3/1-2,1-3", [], True), ("3/1-2,1-3", [2], False), ("3/1-2,1-3,2-3", [], False)):
            def finish_all(jobs, _):
                jobs[0].result = {"safety": "kept", "served": served, "leader": 0, "outage_ms": 1}
                return jobs

            with mock.patch.object(sweep, "finish_all", finish_all), redirect_stdout(io.StringIO()) as output:
                sweep.run([patterns.named(BUILD, name)], [column], Path(self.directory), 1, "")
            self.assertEqual("raise --interval" in output.getvalue(), is_said, (name, served))


class Running(WithAdapter):
    def setUp(self):
        super().setUp()
        if not is_privileged():
            self.skipTest("network namespaces need root and /dev/net/tun")

    def test_the_template_runs_as_it_is(self):
        self.assertEqual(self.raftstress("new-target", "my system")[0], 0)
        code, text = self.raftstress("run", "--target", "my system/system.target", *LENIENT, "--nemesis", "kill:leader",
                                     "--rounds", "1")
        self.assertEqual(code, 0, text)
        self.assertRegex(text, r"killed by signal 9; server \d took writes after")
        self.assertRegex(text, r"promised isolation \| kept \| strictly serializable")
        self.assertRegex(text, r"no acknowledged write is lost \| kept \| [1-9]")
        self.assertRegex(text, r"only one compare-and-set replaces a value \| kept")

    def test_bootstrap_config_setup_and_user(self):
        Path(self.directory, "node.conf").write_text("id={id} {shard}\r\n  {others}\r\nall={peers}\r\n")
        self.write(ADAPTER + '''
def connect(node):
    os.stat(node.data + "/up")
    node.store = pathlib.Path(node.data).parent
    return node
async def setup(node, nodes):
    if not read(node, "tried"):
        write(node, "tried", "yes")
        raise OSError("not yet")
    write(node, "members", " ".join(each.host for each in nodes))
    print("members:", read(node, "members"))
def ready(node): return read(node, "members") is not None
''', """adapter adapter.py\nconfig node.conf\nuser nobody\npeer {id}@{host}
bootstrap sleep 1; echo founder $(id -un); touch {data}/up; echo $$ >{data}/pid; exec sleep 9999
start test -e {data}/../1/up && echo joiner {id} && cat {data}/node.conf && touch {data}/up || exit; """ + IDLE)
        with tempfile.TemporaryDirectory(dir="/tmp") as reachable:
            os.chmod(reachable, 0o755)
            self.check(0, [], "--nemesis", "kill:all", "--out", "out", TMPDIR=reachable)
        logs = Path(self.directory, "out/logs.txt").read_text()
        for expected in ("founder nobody\njoiner 1\n", "members: 10.77.0.1 10.77.0.2 10.77.0.3",
                         "id=2 {shard}\n  1@10.77.0.1\n  3@10.77.0.3\nall=1@10.77.0.1,2@10.77.0.2,3@10.77.0.3\n"):
            self.assertIn(expected, logs)

    def test_a_call_that_hangs_or_raises_has_an_unknown_outcome(self):
        self.write(ADAPTER + '''
def set(node, key, value):
    write(node, key, value)
    if key.startswith("key") and node.id == 2: sum(range(10 ** 18))  # holds the interpreter lock
    if key.startswith("key") and node.id == 3: raise OSError("the reply was lost")
''')
        self.check(0, [r"set\(\), unknown: timeout: ended after 1 s", r"set\(\), unknown: OSError: the reply was lost"],
                   "--out", "out")
        self.assertIn('adapter.py", line 19 in set', Path(self.directory, "out/logs.txt").read_text())

    def test_mistakes_that_show_in_a_call(self):
        for code, pattern in (
                ("def get(node, key): return 7", r"get\(\) returned 7; it must return str or bytes"),
                ("def leads(node): return 'follower'", r"leads\(\) returned 'follower'; it must return True or False"),
                ("def set(node, key, value): return False", "it must raise an exception"),
                ("def set(node, key, value): os._exit(1)", r"process exited in set\(\)"),
                ("def get(node, key): return nod if key.startswith('key') else read(node, key)",
                 r"""(?s)get\(\) raised NameError.*adapter.py", line 16""")):
            self.write(ADAPTER + code)
            self.check(2, [r"the adapter works \| unclear", pattern, r"log of server 3\s+(server 3 runs|\(empty\))"])

    def test_a_wrong_claim_that_a_write_was_not_executed(self):
        self.write(ADAPTER + '''
def set(node, key, value):
    write(node, key, value)
    if key.startswith("insert"): raise OSError("timed out")
def not_executed(error): return True
''')
        self.check(2, [r"not_executed\(\) returned True for a write whose value was read later .*timed out"])

    def test_setup_finds_the_leader_and_the_name_stays_text(self):
        self.write(ADAPTER + '''
def setup(node, nodes):
    if node.id != 3: raise PermissionError("not the leader")
''', TARGET + "name Store<K,V> </title><img src=x>")
        self.check(0, [], "--out", "out")
        self.assertNotIn("<img", Path(self.directory, "out/report.html").read_text())
        self.assertNotRegex(Path(self.directory, "out/report.md").read_text(), r"(?m)^\S.*[^\\]<img")

    def test_no_verdict_if_a_stopped_server_serves(self):
        """The reads are stale too, which must not count as a violation."""
        self.write(ADAPTER + STALE_FOLLOWERS + "def check(node): pass")
        text = self.check(2, [r"had an effect \| unclear \| server \d acknowledged .* while it was (paused|killed)"],
                          "--nemesis", "pause:all,kill:all", "--interval", "1s")
        self.assertRegex(text, r"no acknowledged write is lost \| unclear")

    def test_no_verdict_if_values_cross_a_partition(self):
        self.write(ADAPTER)
        self.check(2, [r"had an effect \| unclear \| a value went from server"], "--nemesis", "partition:all",
                   "--interval", "2s")

    def test_a_fault_of_the_leader_needs_a_failover(self):
        for line, status, pattern in (("", 2, "no failover was tested. Raise --interval"), ("failover no", 0, "kept")):
            self.write(ADAPTER + ONLY_THE_FIRST, TARGET + line)
            self.check(status, [pattern], "--nemesis", "pause:leader")

    def test_without_an_interval_a_fault_waits_for_the_failover(self):
        """Server 2 takes over only after the default interval, and without the data."""
        self.write(ADAPTER + ONLY_THE_FIRST + '''
def leads(node):
    if (node.store / "promoted").exists(): return node.id == 2
    try: check(types.SimpleNamespace(data=node.store / "1"))
    except OSError:
        if not (node.store / "down").exists(): (node.store / "down").touch()
        if time.time() > (node.store / "down").stat().st_mtime + 11 and node.id == 2:
            for path in node.store.glob("insert*"): path.unlink(missing_ok=True)
            (node.store / "promoted").touch()
    return node.id == 1
import types
''')
        code, text = self.raftstress("run", "--target", "my.target", *LENIENT, "--nemesis", "pause:leader", "--rounds",
                                     "1", "--clients", "3", "--rate", "50")
        self.assertEqual(code, 1, text)
        self.assertRegex(text, r"(?s)no acknowledged write is lost \| BROKEN.*server 2 took writes after")
        self.assertNotIn("--interval", text)

    def test_a_fault_without_load_is_no_pass(self):
        """Only the probes can write after the first fault."""
        self.write(ADAPTER + '''
def set(node, key, value):
    if key.startswith(("key", "insert")) and (node.store / "again").exists(): raise OSError("stuck")
    write(node, key, value)
''', "adapter adapter.py\nstart test -e {data}/pid && touch {data}/../again; sleep 0.1; " + IDLE)
        self.check(2, [r"had an effect \| unclear .*no client's write was acknowledged in the 2 s before it"],
                   "--nemesis", "kill:all", "--rounds", "3", "--progress", "2s")

    def test_a_cas_that_reads_and_then_writes_is_caught(self):
        self.write(ADAPTER + '''
def cas(node, key, old, new):
    found = read(node, key) == old
    time.sleep(0.02)
    if found: write(node, key, new)
    return found
''')
        self.check(1, [r"only one compare-and-set replaces a value \| BROKEN", r"is linearizable \| BROKEN"])

    def test_a_cas_that_never_compares_is_a_mistake(self):
        self.check_never_works("def cas(node, key, old, new): return True", "returned True for a key that does not")

    def test_a_long_report_ends_with_its_verdict(self):
        self.write(ADAPTER)
        text = self.check(2, [r"inconclusive\n  the load was sufficient: unclear\n    .*--least requires 9999.*\n$"],
                          "--least", "9999")
        self.assertNotIn("End of the log", text)

    def test_a_partition_that_drops_nothing_is_no_pass(self):
        self.write(ADAPTER + STALE_FOLLOWERS + '''
def get(node, key):
    if node.id != 1: raise PermissionError("not the leader")
    return read(node, key)
''')
        code, text = self.raftstress("partitions", "--target", "my.target", "3/1-2,1-3", "--interval", "2s",
                                     "--build", BUILD)
        self.assertEqual(code, 2, text)
        self.assertRegex(text, "safety unknown, .*inconclusive: every fault had an effect")

    def test_a_system_that_does_not_start(self):
        self.write(ADAPTER + "def connect(node): raise OSError('refused')",
                   "adapter adapter.py\nstart echo bad option; echo usage; exit 3")
        self.check(2, [r"the cluster started \| unclear \| server \d exited .* 3", r"log of server \d\s+bad option"])
        code, text = self.raftstress("partitions", "--target", "my.target", "--build", BUILD, "-j1", "--servers", "3")
        self.assertEqual((code, len(list(Path(self.directory).glob("raftstress-partitions/runs/*")))), (2, 1), text)

    def check_never_works(self, code, pattern):
        self.write(ADAPTER + code, TARGET + "start-seconds 5")
        self.check(2, [r"the cluster started \| unclear \| .*" + pattern, "log of the adapter"])

    def test_a_system_that_never_completes_an_operation(self):
        self.check_never_works("def set(node, key, value): time.sleep(9999)", r"set\(\): timeout")

    def test_a_set_that_does_not_commit_is_no_lost_write(self):
        self.check_never_works("def set(node, key, value): pass", r"get\(\) returned None instead of '3.30'")

    def test_a_get_that_raises_for_a_missing_key(self):
        self.check_never_works("def get(node, key): return (node.store / key).read_text()",
                               "FileNotFoundError.*a key that was never written")

    def test_a_server_that_does_not_restart_is_no_violation(self):
        self.write(ADAPTER + "def ready(node): return not os.path.exists(node.data + '/again')",
                   "adapter adapter.py\nstart cd {data}; test -e lock && touch again && echo locked && exit 1; "
                   "touch lock; " + IDLE)
        self.check(2, [r"serve after healing \| unclear \| server \d exited .*locked"], "--nemesis", "kill:one")

    def test_a_sweep_finds_stale_reads_where_followers_refuse_writes(self):
        self.write(ADAPTER + STALE_FOLLOWERS)
        Path(self.directory, "control.target").write_text(TARGET + "control yes")
        code, text = self.raftstress("partitions", "--target", "my.target", "--target", "control.target", "3/1-2",
                                     "--interval", "3s", "--build", BUILD, "--out", "out")
        self.assertEqual(code, 1, text)
        results = json.loads(Path(self.directory, "out/partitions.json").read_text())["rows"][0]["results"]
        self.assertEqual([(one["safety"], one["lost"], one["stale"] > 0, one["served"], "failure" in one)
                          for one in results], [("violated", 0, True, [1], True), ("violated", 0, True, [1], False)])
        self.assertIsNotNone(results[0]["rejoin_ms"])
        self.assertIn("counterexample", Path(self.directory, "out", results[0]["report"]).read_text())

    @pytest.mark.nightly
    def test_zookeeper_has_stale_reads_unless_a_write_precedes_them(self):
        targets = [word for name in ("plain-reads", "quorum-reads")
                   for word in ("--target", f"{TOP}/tools/examples/zookeeper/{name}.target")]
        code, text = self.raftstress("compare", *targets, "--nemesis", "partition:3/1-2,2-3,kill:leader", "--rounds",
                                     "2", "--out", "out", *LENIENT)
        self.assertEqual(code, 0, text)
        self.assertEqual(re.findall(r"\| ZooKeeper[^|]*\| (\d+) of [^|]*\| (0|[1-9])", text)[1], ("0", "0"))
        self.assertRegex(text, r"plain reads \| 0 of [\d,]+ \| [1-9].*fails, as it must")

    @pytest.mark.nightly
    def test_zookeeper_needs_versions_for_compare_and_set(self):
        for name, status, state in (("quorum-reads", 0, "kept"), ("read-then-write", 1, "BROKEN")):
            code, text = self.raftstress("run", "--target", f"{TOP}/tools/examples/zookeeper/{name}.target", *LENIENT,
                                         "--nemesis", "pause:one", "--rounds", "1", "--interval", "5s")
            self.assertEqual(code, status, text)
            self.assertIn(f"only one compare-and-set replaces a value | {state}", text)
