"""The primer as real processes, its size, and whether its tests catch the mistakes that they are meant to catch."""
import contextlib
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
from pathlib import Path

import pytest

from cluster import BUILD, PATIENCE, TOP, Case, die_with_parent, run, wait_until
from conftest import is_privileged

from mailraft.harness import edits, resp
from mailraft.harness.patience import free_ports

pytestmark = pytest.mark.extended
release_only = pytest.mark.skipif(os.path.basename(BUILD) != "release", reason="it uses the release build")

PRIMER = os.path.join(BUILD, "primer")
SOURCES = Path(TOP, "tools", "primer")
FLOWS = ("per-state", "dispatch")
MUTANTS = sorted(path.stem for path in Path(TOP, "test", "planted", "primer").glob("*.edit"))


class Servers(Case):
    def configure(self, *flows):
        self.flows = dict(enumerate(flows, 1))
        self.ports = dict(zip(self.flows, free_ports(len(flows))))
        self.peer_ports = free_ports(len(flows))
        self.processes = {}
        self.addCleanup(self.check_logs)

    def command(self, number):
        return [PRIMER, "--id", str(number), "--flow", self.flows[number], "--dir", self.directory,
                "--listen", str(self.ports[number]), "--peers", ",".join(map(str, self.peer_ports))]

    def start(self, *numbers):
        for number in numbers:
            with open(Path(self.directory, f"{number}.log"), "a") as log:
                self.processes[number] = subprocess.Popen(self.command(number), stderr=log, preexec_fn=die_with_parent)

    def kill(self, *numbers):
        for number in numbers:
            process = self.processes.pop(number)
            process.kill()
            self.assertEqual(process.wait(), -signal.SIGKILL, f"server {number} had exited")

    def check_logs(self):
        statuses = [process.poll() for process in self.processes.values()]
        for process in self.processes.values():
            process.kill()
            process.wait()
        logs = "".join(path.read_text() for path in Path(self.directory).glob("*.log"))
        self.assertNotRegex(logs, "Sanitizer|runtime error:")
        self.assertEqual(set(statuses) - {None}, set(), logs)

    def journal(self, number):
        return Path(self.directory, f"primer-{number}.journal")

    def connect(self, number):
        return resp.Connection(f"127.0.0.1:{self.ports[number]}", PATIENCE)

    def execute(self, *words, among=None):
        """Repeats a command until a leader executes it. Returns that server and its reply."""
        def attempt():
            for number in among or self.processes:
                with contextlib.suppress(ConnectionRefusedError), self.connect(number) as connection:
                    reply = connection.say(*words)
                    if not isinstance(reply, resp.Error):
                        return number, reply
                    self.assertRegex(reply, b"^(NOTLEADER|UNKNOWN) ")
            return None
        return wait_until(f"a leader executes {words}", attempt)

    def test_a_mixed_cluster_survives_failovers_and_torn_tails(self):
        self.configure("per-state", "dispatch", "per-state")
        self.start(1, 2, 3)
        values = {}
        for round_number in range(3):
            leader, _ = self.execute("GET", "missing")
            self.kill(leader)
            for key in (f"{round_number}.{n}" for n in range(40)):  # more than one message holds
                values[key] = key.encode().ljust(200, b"x")
                self.assertEqual(self.execute("SET", key, values[key])[1], b"OK")
            self.start(leader)
        self.kill(1, 2, 3)
        for number, tail in ((1, b"torn"), (2, bytes(512)), (3, b"\xff" * 700)):
            with self.journal(number).open("ab") as journal:
                journal.write(tail)
        self.start(1, 2, 3)
        self.assertEqual({key: self.execute("GET", key)[1] for key in values}, values)
        self.assertIsNone(self.execute("GET", "missing")[1])

    def check_a_deposed_leader(self, flow):
        self.configure(flow, flow, flow)
        self.start(1, 2, 3)
        leader, _ = self.execute("SET", "key", "old")
        others = [number for number in self.flows if number != leader]
        self.kill(*others)
        size = self.journal(leader).stat().st_size
        with self.connect(leader) as connection:
            connection.send("SET", "key", "lost")
            wait_until("the command is appended or refused", lambda: self.journal(leader).stat().st_size > size)
            self.processes[leader].send_signal(signal.SIGSTOP)
            os.waitpid(self.processes[leader].pid, os.WUNTRACED)
            self.start(*others)
            self.execute("SET", "key", "new", among=others)
            self.processes[leader].send_signal(signal.SIGCONT)
            # On a busy host, the server may have lost its leadership before the command arrived.
            self.assertRegex(connection.next(), b"^UNKNOWN " if b"lost" in self.journal(leader).read_bytes()
                             else b"^NOTLEADER ")
        self.assertEqual(self.execute("GET", "key")[1], b"new")

    def test_a_deposed_loop_leaves_the_outcome_open(self):
        self.check_a_deposed_leader("per-state")

    def test_a_deposed_handler_leaves_the_outcome_open(self):
        self.check_a_deposed_leader("dispatch")

    def test_a_peer_that_accepts_no_connection_blocks_nothing(self):
        self.configure("per-state", "dispatch", "dispatch")
        address = ("127.0.0.1", self.peer_ports[2])
        with socket.create_server(address, backlog=0), socket.create_connection(address):  # fills the backlog
            self.start(1, 2)
            for number in range(200):  # at one blocked connect each, these would outlast any election timeout
                self.assertEqual(self.execute("SET", "key", str(number))[1], b"OK")

    def test_redis_cli_and_bad_commands(self):
        self.configure("dispatch")
        self.start(1)
        self.execute("SET", "", "")
        for words, reply in ((["set", "a b", "c"], "OK\n"), (["get", "a b"], "c\n")):
            self.assertEqual(run("redis-cli", "-p", str(self.ports[1]), *words), (0, reply))
        with self.connect(1) as connection:
            for words in (["SET", "", "x" * 201], ["SET", "", "x" * 100000], ["SET", "\0", "x"], ["GET", "x" * 201]):
                self.assertRegex(connection.say(*words), b"^ERR .* 200 bytes")
            for words in (["PING"], ["GET"], ["SET", "", "x", "EX", "1"], []):
                self.assertRegex(connection.say(*words), b"^ERR the only commands")
            self.assertEqual(connection.ask("GET", ""), b"")
        for port in (self.ports[1], self.peer_ports[0]):
            for garbage in (b"GET a\r\n", b"*1\r\n$-5\r\n", b"*2\r\n$9\r\nGET", b"\xff" * 20, b"\x02\x10\x63"):
                with socket.create_connection(("127.0.0.1", port), PATIENCE) as raw:
                    raw.sendall(garbage)
                    with contextlib.suppress(ConnectionError, OSError):
                        raw.shutdown(socket.SHUT_WR)
                    with contextlib.suppress(ConnectionResetError):
                        self.assertEqual(raw.recv(100), b"")
        self.assertEqual(self.execute("GET", "a b")[1], b"c")

    def test_a_journal_that_is_corrupt_or_in_use_is_left_alone(self):
        self.configure("per-state")
        self.start(1)
        for value in ("first", "second"):
            self.execute("SET", "key", value)
        self.assertIn("another server is using", run(*self.command(1))[1])
        self.kill(1)
        corrupt = self.journal(1).read_bytes().replace(b"first", b"frost")
        self.journal(1).write_bytes(corrupt)
        status, text = run(*self.command(1))
        self.assertEqual((status, self.journal(1).read_bytes()), (1, corrupt))
        self.assertIn("record 2 is corrupt", text)

    def test_bad_options(self):
        for words, complaint in (("", "--id must be"), ("--id 4", "from 1 to 3"), ("--id 1 --flow step", "or dispatch"),
                                 ("--id 1 --peers 1,,3", "a port"), ("--id 1 --listen host:1", "not an IPv4"),
                                 ("--id 1 --peers " + ",".join("1" * 10), "at most 9"), ("--ids", "Usage"),
                                 ("--id 1 2", "unexpected argument")):
            status, text = run(PRIMER, *words.split(), cwd=self.directory)
            self.assertEqual((status, os.listdir(self.directory)), (64, []), text)
            self.assertIn(complaint, text)


def test_it_is_small_and_stands_alone():
    texts = [path.read_text() for path in SOURCES.iterdir() if path.suffix != ".md"]
    assert 1000 < sum(text.count("\n") for text in texts) <= 1600
    included = {name for text in texts for name in re.findall(r'#include "(.*)"', text)}
    assert {name for name in included if not name.startswith("tools/primer/")} == {"primer.pb.h"}


def mutant(name):
    return edits.planted(edits.Mistake(edits.path_of(TOP, name)), TOP)


def build(changed, directory, program, *options, without=()):
    """Links the built objects of the primer, but compiles the changed files."""
    inputs = [f"{BUILD}/proto/primer.pb.o"]
    for source in SOURCES.glob("*.c"):
        path = str(source.relative_to(TOP))
        if path in changed:
            (directory / source.name).write_text(changed[path][1])
            inputs.append(str(directory / source.name))
        elif source.stem not in without:
            inputs.append(str(Path(BUILD, path).with_suffix(".o")))
    status, text = run("gcc", "-D_GNU_SOURCE", "-pthread", f"-I{TOP}", f"-I{BUILD}/proto", "-I/usr/include/nanopb",
                       *inputs, *options, "-lprotobuf-nanopb", "-o", str(program))
    assert status == 0, text


def link_unit_tests(changed, directory):
    wraps = re.search(r"^LIBS_check_primer := (.*)", Path(TOP, "tools/mk/primer.mk").read_text(), re.M)[1]
    build(changed, directory, directory / "check", f"{BUILD}/test/unit/primer/check_primer.o", wraps,
          *run("pkg-config", "--libs", "check")[1].split(), without=("main", "network", "clients", "sockets"))


@release_only
@pytest.mark.parametrize("name", MUTANTS)
def test_the_unit_tests_catch_a_mistake_in_both_flows(tmp_path, name):
    link_unit_tests(mutant(name), tmp_path)
    text = run(str(tmp_path / "check"))[1]
    assert {FLOWS[int(flow)] for flow in re.findall(r":F:\w+:\w+:(\d):", text)} == set(FLOWS), text


@release_only
def test_the_books_patch_applies_and_passes_the_unit_tests(tmp_path):
    patched = tmp_path / "dispatch.c"
    status, text = run("patch", "--fuzz=0", "-o", str(patched), str(SOURCES / "dispatch.c"),
                       f"{TOP}/tools/mailraft/book/shared-flush.patch")
    assert status == 0, text
    link_unit_tests({"tools/primer/dispatch.c": (None, patched.read_text())}, tmp_path)
    status, text = run(str(tmp_path / "check"))
    assert status == 0 and "100%: Checks:" in text, text


def stress(tree, faults, *words):
    if not is_privileged():
        pytest.skip("network namespaces need root and /dev/net/tun")
    return run(sys.executable, os.path.join(TOP, "tools", "raftstress"), "run", "--build", BUILD, "--target",
               str(tree / "tools/primer/primer.target"), "--nemesis", faults, *words,
               "--least", "1", "--progress", f"{PATIENCE}s", "--out", str(tree / "out"), timeout=20 * PATIENCE)


@pytest.fixture
def tree(tmp_path):
    """Has the target file, which starts the program at build/release/primer."""
    for folder in ("tools/primer", "build/release"):
        (tmp_path / folder).mkdir(parents=True)
    shutil.copy(SOURCES / "primer.target", tmp_path / "tools/primer")
    return tmp_path


@pytest.mark.nightly
@release_only
def test_it_passes_partitions_and_kills(tree):
    shutil.copy(PRIMER, tree / "build/release")
    status, text = stress(tree, "partition,kill", "--seconds", "120")
    assert status == 0, text


@pytest.mark.nightly
@release_only
def test_a_copy_that_reads_locally_is_caught(tree):
    build(mutant("primer-reads-locally"), tree, tree / "build/release/primer")
    status, text = stress(tree, "partition:leader", "--seconds", "40", "--interval", "2s")
    assert status == 1 and "| the history is linearizable | BROKEN |" in text, text


@pytest.mark.nightly
@release_only
def test_a_copy_whose_followers_reply_before_they_sync_is_caught(tree):
    if not os.access("/dev/loop-control", os.W_OK) or Path("/proc/self/uid_map").read_text().split()[2] == "1":
        pytest.skip("there are no loop devices for this user")
    [(path, (_, text))] = mutant("primer-reply-before-sync").items()
    sending = "    for (; server->outbox.first != NULL;"
    others_wait = ("if (server->outbox.first != NULL && server->outbox.first->message.type != Type_APPEND_REPLY)\n"
                   "storage_sync(&server->storage);\n")
    assert text.count(sending) == 1
    build({path: (None, text.replace(sending, others_wait + sending))}, tree, tree / "build/release/primer")
    status, text = stress(tree, "power:all", "--rounds", "24", "--interval", "0.2s")
    assert status == 1 and "| the history is linearizable | BROKEN |" in text, text
