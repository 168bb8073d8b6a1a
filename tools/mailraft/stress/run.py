"""One run: a cluster of its own, clients, faults, healing, checks, and what to tell of it."""
import json
import os
import random
import shutil
import subprocess
import sys
import tempfile
import threading
import time
import traceback
from multiprocessing.pool import ThreadPool
from typing import Any

from mailraft.harness import history, inputs, resp, scenario, start_module
from mailraft.harness.patience import NotSetUp, Patience, Stuck
from mailraft.stress import checks, nemeses, recovery, rolling, vitals, workloads
from mailraft.stress.checks import BROKEN, KEPT, UNCLEAR, Verdict
from mailraft.stress.leases import Leases
from mailraft.stress.partitions import judge
from mailraft.stress.servers import BadSetting, Cluster
from mailraft.stress.steps import Steps

CLIENTS_A_PROCESS = 16
CLIENT_TIMEOUT = 2  # seconds
# What raftctl why says without pointing at anything.
SYMPTOMS = ("fine", "attention", "leads", "no-leader", "no-quorum", "not-followed", "election", "refused-vote",
            "unknown")
# A busy machine causes remarks on slowness too, so each counts only for the nemeses that it describes.
REMARKS = {"slow-disk": ("disk",), "slow-cpu": ("processor",), "slow-trip": ("delay", "reorder", "stall"),
           "quiet": ("partition", "flap", "stall", "loss", "vanish"),
           "disconnected": ("reset", "corrupt", "restart", "rolling", "crashes")}
PROBE_SECONDS = 0.5  # between test writes while no fault is active
READER_PATIENCE = 60  # seconds
OPERATIONS_A_KEY = 500  # about so many: longer histories of one key take long to judge


def describes(remark, one):
    """Whether a remark of raftctl why is about what this nemesis does, and about one of its victims."""
    if one.name not in REMARKS[remark["reason"]]:
        return False
    return remark["reason"] not in ("slow-disk", "slow-cpu") or remark["server"] in (v.number for v in one.victims)


class Guard:
    """A directory, and a process that removes it, and ends all that works there, when this one is over."""

    def __init__(self):
        self.directory = os.path.realpath(tempfile.mkdtemp(prefix="raftstress-"))
        self.process = start_module("mailraft.stress.guard", self.directory)
        self.process.stdout.readline()

    def __enter__(self):
        return self.directory

    def __exit__(self, *_):
        self.process.stdin.close()
        self.process.wait()


class Clients:
    """The processes of the clients, and what they have counted so far."""

    def __init__(self, options, cluster, directory, began_ns, **settings):
        os.makedirs(directory)
        self.directory = directory
        self.processes, self.counts = [], []
        key_seconds = OPERATIONS_A_KEY * options.keys / options.rate
        for first in range(0, options.clients, CLIENTS_A_PROCESS):
            load = {"clients": min(CLIENTS_A_PROCESS, options.clients - first), "first": first + 1,
                    "addresses": [s.address for s in cluster.servers], "keys": options.keys,
                    "rate": options.rate / options.clients, "key_seconds": max(key_seconds, 1),
                    "timeout": CLIENT_TIMEOUT * cluster.slow, "patience": READER_PATIENCE,
                    "seed": options.seed, "began_ns": began_ns, "prefix": cluster.prefix, "scripts": True, **settings}
            process = start_module("mailraft.stress.clients", directory)
            process.stdin.write(json.dumps(load) + "\n")
            process.stdin.flush()
            self.processes.append(process)
            self.counts.append((0, 0, 0))
            threading.Thread(target=self.listen, args=(len(self.counts) - 1,), daemon=True).start()

    def listen(self, number):
        for line in self.processes[number].stdout:
            self.counts[number] = tuple(int(word) for word in line.split())

    def total(self):
        """Operations done, of unknown outcome, refused."""
        return tuple(sum(column) for column in zip(*self.counts))

    def tell(self, servers):
        """Whom to ask from now on."""
        for process in self.processes:
            process.stdin.write(json.dumps([server.address for server in servers]) + "\n")
            process.stdin.flush()

    def stop(self):
        """Returns whether all of them have ended well, with their histories written."""
        for process in self.processes:
            process.stdin.close()
        return all([process.wait() == 0 for process in self.processes])


class Fault:
    """What happened, in nanoseconds of history.now_ns()."""

    def __init__(self, name, target, first):
        """`first`: of those that begin together."""
        self.name, self.target, self.first = name, target, first
        self.words, self.proof = "", None
        self.excuse = ""  # why there is no proof
        self.failover = ""  # the evidence of one, if the fault must cause it
        self.hit = set()  # IDs of the affected servers
        self.service = None  # what a partition pattern has measured
        self.began_ns, self.ended_ns = history.now_ns(), None


class Run:
    def __init__(self, options, directory):
        self.options, self.directory = options, directory
        self.dice = random.Random(options.seed)
        self.faults, self.verdicts, self.wrong = [], [], []
        self.undecided = []  # failures of the test itself
        self.has_crashed = False  # raftstress itself, so a fault may not have been undone
        self.measures = {}  # lost writes; of a --target also stale reads
        self.probes = []  # test writes, one for each of well_ns
        self.is_complete = False  # whether the history has every client's operations
        self.answers = []  # with --why: (a fault in words, the causes that were named)
        self.outages = []  # (a partition in words, what raftctl why said), if it left no leader
        self.operations = []  # of the clients, when all is over
        self.cluster = self.make_cluster()
        self.steps = Steps(self.cluster)
        self.clients = self.leases = None
        self.workloads = []
        self.history = os.path.join(directory, "history.jsonl")
        self.began_ns = history.now_ns()
        self.wall_ns = time.time_ns() - time.monotonic_ns()  # between the servers' clock and ours
        self.shortage = vitals.Shortage()
        self.normal, self.first_term = None, 0  # what a server holds without any work; then the term
        self.well_ns = []  # times without a fault, from which a write must succeed in time
        self.healed_ns = None  # when all faults were over, and all servers took writes again
        self.healed_after = 0  # and how many seconds that took
        self.shown = 0

    def make_cluster(self):
        options = self.options
        return Cluster(os.path.join(self.directory, "cluster"), options.build, options.servers,
                       options.design, self.settings(options), options.network, options.other_build)

    @staticmethod
    def settings(options):
        """Lines for cluster.conf."""
        return options.set

    # ---- what is seen meanwhile ----

    def say(self, sentence):
        if sys.stderr.isatty():
            sys.stderr.write("\r\x1b[K")
        print("%6.1f s  %s" % ((history.now_ns() - self.began_ns) / 1e9, sentence), file=sys.stderr,
              flush=True)

    def show(self, words):
        """The live line, once a second; where nobody sees it live, every tenth."""
        live = sys.stderr.isatty()
        if time.monotonic() < self.shown + (1 if live else 10):
            return
        self.shown = time.monotonic()
        leader = self.cluster.leader(self.cluster.ask(0.3))
        line = "%6.1f s  %s  %s  operations: %d done, %d unknown, %d refused" % (
            (history.now_ns() - self.began_ns) / 1e9,
            "server %d leads" % leader.number if leader else "no leader     ",
            words, *self.clients.total())
        sys.stderr.write("\r\x1b[K" + line if live else line + "\n")
        sys.stderr.flush()

    def pass_time(self, seconds, words="no fault", go_on=()):
        until = time.monotonic() + seconds
        while time.monotonic() < until:
            for more in go_on:
                more()
            time.sleep(min(0.1, max(0, until - time.monotonic())))
            self.cluster.look_for_ends()
            self.shortage.look()
            self.show(words)

    # ---- the run ----

    def drive(self):
        """Work and faults, until the time is up or somebody interrupts it."""
        options, cluster = self.options, self.cluster
        self.start_cluster()
        self.say("%d servers run (%s), seed %d" % (len(cluster.servers), options.design, options.seed))
        self.began_ns = history.now_ns()
        self.start_clients()
        patience = Patience(60 * cluster.slow)
        while self.clients.total()[0] == 0 and patience.is_left():
            pass  # they are only starting
        self.began_ns = history.now_ns()
        self.steps.begin()
        self.disturb()

    def start_cluster(self):
        self.cluster.found()
        self.cluster.wait_for_leader(60)
        self.normal = vitals.most(map(vitals.of, self.cluster.running()))
        self.first_term = self.cluster.term()

    def seen_by_clients(self) -> Any:
        """The cluster, or what stands in front of it."""
        return self.cluster

    def client_settings(self) -> dict[str, object]:
        """Further arguments of clients.Load."""
        return {}

    def start_clients(self):
        cluster = self.seen_by_clients()
        self.clients = Clients(self.options, cluster, os.path.join(self.directory, "clients"), self.began_ns,
                               **self.client_settings())
        self.leases = Leases(cluster, self.options.seed)
        for name in self.options.workload:
            workload = workloads.ALL[name](cluster, self.options.seed)
            workload.start()
            self.workloads.append(workload)
            if workload.unsupported:
                self.say("skipping the workload %s: %s" % (name, workload.unsupported))

    def disturb(self):
        self.pass_time(min(max(self.options.interval, 2), 5))
        self.chaos(self.options.nemesis, self.options.seconds, self.options.rounds)

    def chaos(self, names, seconds, rounds=None):
        """One fault after the other, for so long, or until each has come so many times."""
        until = time.monotonic() + seconds
        plan = nemeses.Plan(names, random.Random(self.dice.random()))
        faults = (rounds or 0) * len(names)
        while len(self.faults) < faults or (not faults and time.monotonic() < until):
            self.play(plan.several(self.options.together))
            self.await_progress()
            self.rest()

    def rest(self):
        self.observe(self.options.interval / 2)

    def observe(self, seconds):
        """Time without faults. An outage may begin after the first write, for example when a server rejoins."""
        until = time.monotonic() + seconds
        while True:
            self.pass_time(min(until - time.monotonic(), PROBE_SECONDS))
            self.well()
            self.await_progress()
            if time.monotonic() >= until:
                return

    def progress_limit(self):
        return self.options.progress or checks.PROGRESS_SECONDS * self.cluster.slow

    def await_progress(self):
        """The next fault must wait for a write, or it would hide the length of an outage."""
        seconds = max(60 * self.cluster.slow, self.progress_limit())
        write = recovery.first_write(self.cluster.servers, self.cluster.write, seconds)
        self.shortage.look()
        if write is None:
            raise Stuck("no server acknowledged a write within %d s after healing" % seconds)
        self.probes.append(write)

    def progress(self):
        return checks.progress(list(self.healings()), self.operations + self.probes, self.shortage,
                               self.progress_limit())

    def play(self, chosen):
        """Faults that begin together, and end together."""
        going_on = []
        names = sorted(chosen, key=lambda name: nemeses.ALL[name].layer)
        try:
            for name in names:
                fault = Fault(name, chosen[name], not going_on)
                # A generator for each fault: how often one draws depends on timing.
                one = nemeses.kind(name, fault.target)(self.cluster, random.Random(self.dice.random()))
                fault.words = one.begin(fault.target)
                going_on.append((fault, one))
                self.faults.append(fault)
                self.say(fault.words)
            self.sustain(going_on)
            if "partition" in names and self.cluster.leader() is None:
                self.note_outage(" + ".join(fault.words for fault, _ in going_on))
            if self.options.why:
                self.answers.append((" + ".join(fault.words for fault, _ in going_on),
                                     self.causes([one for _, one in going_on])))
        finally:
            for fault, one in reversed(going_on):
                try:
                    fault.proof = one.end()
                except NotSetUp as problem:
                    self.undecided.append(str(problem))
                except Stuck as problem:
                    self.wrong.append(str(problem))  # the others must end all the same
                fault.hit, fault.excuse = one.hit, one.excuse
                fault.ended_ns = history.now_ns()
            self.well()
            self.clients.tell(self.seen_by_clients().servers)
            for fault, one in going_on:
                fault.service = one.aftermath()

    def sustain(self, going_on: list[tuple[Fault, Any]]) -> None:
        """Lets faults last. Each comes with its nemesis."""
        self.pass_time(self.options.interval, " + ".join(fault.words for fault, _ in going_on),
                       [one.go_on for _, one in going_on])

    def note_outage(self, fault: str) -> None:
        self.outages.append((fault, "\n".join(self.ask_why()) or "raftctl why did not reply"))

    def well(self):
        """All faults are over."""
        self.shortage.look()
        self.well_ns.append(history.now_ns())

    def healings(self):
        """(from, to) in nanoseconds: how long it was well before the next fault, or the end."""
        begins = [fault.began_ns for fault in self.faults] + [self.healed_ns or history.now_ns()]
        for at in self.well_ns:
            yield at, min([begin for begin in begins if begin >= at], default=at)

    def heal(self):
        """All faults are over: a leader, and progress through every server."""
        began = time.monotonic()
        self.say("healing")
        self.cluster.heal()
        self.well()
        self.await_progress()
        self.wait_until_healthy()
        self.healed_after = time.monotonic() - began
        self.healed_ns = history.now_ns()
        self.shortage.look()

    def wait_until_healthy(self):
        self.cluster.wait_for_leader(60)
        if self.options.other_build:
            rolling.upgrade(self.cluster, self.dice)
        for server in self.cluster.servers:
            self.write_through(server)

    def write_through(self, server):
        patience = Patience(60 * self.cluster.slow)
        while True:
            try:
                return self.cluster.write(server)
            except (OSError, resp.Refusal) as error:
                if not patience.is_left():
                    raise Stuck("after healing, server %d accepts no writes: %s" % (
                        server.number, error)) from None

    def collect(self):
        """One file of all that clients were told, with a last look at every key."""
        all_report = self.clients.stop()
        if not all_report:
            self.verdicts.append(Verdict("all clients report", UNCLEAR, "one of them has failed"))
        self.finish_workloads()
        names = [os.path.join(self.clients.directory, name)
                 for name in sorted(os.listdir(self.clients.directory))]
        keys = {operation["k"] for name in names for operation in history.read(name)}
        last = os.path.join(self.clients.directory, "last.history")
        try:
            self.read_all(keys, last)
        finally:
            with open(self.history, "wb") as whole:
                for name in [*names, last]:
                    with open(name, "rb") as part:
                        shutil.copyfileobj(part, whole)
            self.operations = list(history.read(self.history))
            self.is_complete = all_report

    def finish_workloads(self) -> None:
        """Concurrently, because each can wait a minute for a cluster that has stopped serving."""
        functions = [workload.finish for workload in self.workloads] + ([self.leases.judge] if self.leases else [])
        # Unlike ThreadPoolExecutor, this pool does not wait for its threads after an interrupt.
        with ThreadPool(max(len(functions), 1)) as pool:
            self.check([pool.apply_async(function).get for function in functions])

    def read_all(self, keys, path):
        checks.read_all(self.cluster, keys, path)

    def judge_history(self):
        """Missing operations could look like violations, so an incomplete history is not checked."""
        if not self.is_complete:
            return [Verdict(checks.LINEARIZABLE, UNCLEAR, "the history is incomplete")]
        return self.check_history()

    def check_history(self):
        self.measures = {"lost": checks.lost_appends(self.operations)}
        return [checks.linearizable(self.options.build, self.history, self.began_ns), checks.ledgers(self.operations)]

    def judge(self):
        self.say("checking")
        self.attempt(lambda: self.verdicts.extend(self.judge_history()))
        if not self.may_have_faults():
            self.check_servers()

    def check_servers(self):
        cluster = self.cluster
        self.check([lambda: checks.digests(cluster), self.progress, self.terms,
                    lambda: checks.back_to_normal(cluster, self.normal, self.operations)])
        self.attempt(lambda: self.wrong.extend(checks.stop_all(cluster)))
        self.check([lambda: checks.logs_agree(cluster, self.options.build)])

    def terms(self):
        return checks.terms(self.first_term, self.cluster.term(), (history.now_ns() - self.began_ns) / 1e9,
                            len(self.faults))

    def check(self, functions):
        """Adds the verdict of each. One that raises an exception must not hide what another has found."""
        for function in functions:
            self.attempt(lambda: self.verdicts.append(function()))

    def may_have_faults(self):
        """Whether raftstress, rather than the cluster, may be the reason why healing has not finished."""
        return self.has_crashed and self.healed_ns is None

    def attempt(self, part):
        """Records a failure of the part as a violation or as inconclusive."""
        try:
            part()
        except NotSetUp as problem:
            self.undecided.append(str(problem))
        except Stuck as problem:
            (self.undecided if self.may_have_faults() else self.wrong).append(str(problem) + self.why())
        except (BadSetting, inputs.BadInput, scenario.Unplayable):
            raise
        except Exception as error:  # a failure of the tool must not exit with the status of a violation
            traceback.print_exc()
            self.has_crashed = True
            self.undecided.append("raftstress failed: %r" % error)

    def ask_why(self, *words):
        """The lines that raftctl why prints."""
        to = [word for server in self.cluster.servers for word in ("-s", server.address)]
        try:
            return subprocess.run([os.path.join(self.options.build, "raftctl"), "why", *to, *words], text=True,
                                  timeout=60, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                  stderr=subprocess.STDOUT).stdout.splitlines()
        except subprocess.TimeoutExpired:
            return []

    def why(self):
        """What the servers themselves say is wrong, at the moment when something is."""
        lines = self.ask_why() if self.clients else []
        return " (raftctl why: %s)" % "; ".join(lines) if lines else ""

    def causes(self, at_work):
        """The reasons that raftctl why gives now, the first of each kind, without mere symptoms."""
        found = {}
        for line in self.ask_why("--json"):
            for row in json.loads(line)["reasons"] if line.startswith("{") else []:
                if (row["reason"], row.get("check")) == ("warning", "disk"):
                    row["reason"] = "slow-disk"  # this warning outlasts its fault by a minute
                if row["reason"] in REMARKS and not any(describes(row, one) for one in at_work):
                    continue
                if row["reason"] not in SYMPTOMS:
                    kind = "leader" if row.get("check") == "leader" else row["reason"]
                    found.setdefault(kind, "server %(server)d: %(text)s" % row if row["server"] else row["text"])
        if len(found) > 1:
            found.pop("leader", None)  # a failed leader check is a symptom of any other cause
        return list(found.values())

    def go(self):
        """All of it, and the verdicts. What goes wrong in one part keeps no other from telling more."""
        for part in (self.drive, self.heal, self.collect, self.judge):
            try:
                self.attempt(part)
            except KeyboardInterrupt:
                if part != self.drive:
                    raise
                self.say("interrupted: checking the history so far; interrupt again to exit immediately")
            if self.clients is None:
                break  # there was never a cluster to work on
        self.conclude()
        self.healed_ns = self.healed_ns or history.now_ns()

    def conclude(self):
        wrong = self.cluster.ended + self.wrong
        if self.clients is None:
            self.verdicts.append(Verdict(checks.STARTED, UNCLEAR, "; ".join(wrong + self.undecided)))
            return
        self.verdicts.append(checks.decided(
            "servers stay up, stop on request, and serve after healing", wrong, self.healed_ns,
            "%.2f s after the last fault" % self.healed_after if self.healed_ns else "healing did not finish"))
        self.verdicts += [*judge.verdicts(self.faults), *self.complaints(), self.effects(), self.baseline()]
        if self.undecided:
            self.verdicts.append(Verdict("every fault and check could be set up", UNCLEAR, "; ".join(self.undecided)))

    def complaints(self):
        return [checks.no_complaint(self.cluster, self.explained())]

    def what_was_done(self):
        """As a scenario."""
        done = sum(o["st"] == resp.DONE and o["c"] < history.CLIENTS_END for o in self.operations)
        return self.steps.scenario(self, done / max((self.healed_ns - self.began_ns) / 1e9, 1))

    def system(self):
        """What the report says about a --target, or None."""
        return None

    def logs(self):
        """(whose, text)"""
        return [("server %d" % server.number, server.log_text()) for server in self.cluster.everybody]

    def notes(self):
        """(title, lines) for the report."""
        return []

    def explained(self):
        """Patterns of what servers may complain of."""
        return [line for fault in self.faults for line in nemeses.ALL[fault.name].explains]

    # ---- whether the run says anything ----

    def effects(self):
        over = [fault for fault in self.faults if fault.ended_ns is not None]
        # Of several at a time, one may leave another nothing to do.
        rounds = []
        for fault in over:
            rounds += [[]] if fault.first else []
            rounds[-1].append(fault)
        idle = [" + ".join(fault.words + (fault.excuse and ": " + fault.excuse) for fault in faults)
                for faults in rounds if all(fault.proof is None for fault in faults) or any(f.excuse for f in faults)]
        promise = checks.EFFECTIVE
        if idle or not over:
            return Verdict(promise, UNCLEAR, "; ".join(idle) or "there was none")
        return Verdict(promise, KEPT, "%d fault%s" % (len(over), "s" * (len(over) > 1)))

    def baseline(self):
        """Operations that were done, a second, before the first fault."""
        first = min([fault.began_ns for fault in self.faults], default=self.healed_ns or history.now_ns())
        done = sum(o["st"] == resp.DONE and o["c"] < history.CLIENTS_END and self.began_ns <= o["t1"] < first
                   for o in self.operations)
        rate = done / max((first - self.began_ns) / 1e9, 0.001)
        words = "%d operations a second before the first fault" % rate
        if rate < self.options.least:
            return Verdict(checks.LOADED, UNCLEAR, "%s; --least requires %d" % (words, self.options.least))
        return Verdict(checks.LOADED, KEPT, words)

    def state(self):
        states = {verdict.state for verdict in self.verdicts}
        return next(state for state in (BROKEN, UNCLEAR, KEPT) if state in states)
