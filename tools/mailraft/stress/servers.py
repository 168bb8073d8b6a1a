"""A cluster of real servers on this machine, in a directory of its own: started, signalled, and asked.

Thread: the one that made it, but for `ask`, which any may call."""
import concurrent.futures
import json
import os
import re
import signal
import subprocess
import time
from typing import Callable

from mailraft.harness import disk, launcher, resp
from mailraft.harness.patience import ANSWER_SECONDS, NotSetUp, Patience, Stuck
from mailraft.stress import network, skew

# Small files, and snapshots all the time, so that a short run sees much of them.
SETTINGS = """\
client-input-bytes 1MiB
max-value-bytes 512KiB
client-output-bytes 4MiB
message-bytes 256KiB
window-bytes 1MiB
segment-bytes 2MiB
snapshot-log-bytes 512KiB
trailing-entries 500
"""


class BadSetting(Exception):
    """A server rejects a setting from the command line or a scenario."""


def as_logfmt(text):
    """A server's log with its JSON lines converted, so that the checks need to know only one format."""
    def field(key, value):
        is_bare = key != "msg" and isinstance(value, str) and " " not in value
        return "%s=%s" % (key, value if is_bare else json.dumps(value))

    def convert(line):
        try:
            return " ".join(field(*pair) for pair in json.loads(line[0]).items())
        except ValueError:
            return line[0]

    return re.sub(r'(?m)^\{"time":.*', convert, text)


class Server(launcher.Server):
    address = None  # given by the network, and not always on loopback

    def __init__(self, cluster, number, peer_address, address):
        """Addresses for its peers and for its clients, as in cluster.conf."""
        super().__init__(cluster, number)
        self.peer_address, self.address = peer_address, address
        self.own_config = self.data + ".conf"
        self.disk = disk.Disk(self.data + ".disk", cluster.disk_library) if cluster.disk_library else None
        self.raftd = cluster.first_raftd
        self.faults = {}  # what this process was told of its clocks, and of the messages that it sends
        self.wanted = {}  # the same, including what it could not be told yet
        self.is_paused = False
        self.is_deaf = False  # it runs, and takes no new connection
        self.sink = None  # a descriptor for what it says, if not its log
        self.may_end_with = set()  # exit statuses that a fault explains
        self.failing = None  # a process that has met one, and may end of it when the fault is over
        self.ended_ns = []  # when its processes have ended
        self.ended_with = None  # the exit status of the last one that has ended by itself

    def words(self, *more):
        return super().words("--allow-faults", *more)

    def configure(self, text):
        """Its own cluster.conf: where it calls the others is its own affair."""
        self.text = text
        self.write_configuration()

    def write_configuration(self):
        with open(self.own_config, "w", encoding="utf-8") as config:
            config.write(self.text + "".join("%s %s\n" % (key, value)
                                             for key, value in self.cluster.network.settings.items()))

    def start(self):
        """In a session of its own: what the terminal sends to the run is not meant for it."""
        self.faults, self.wanted = {"clocks": "", "messages": ""}, {}
        self.is_paused = False
        self.write_configuration()
        self.environment = self.disk.environment() if self.disk else {}
        with self.cluster.network.place(self):
            self.spawn(stderr=self.sink or subprocess.STDOUT, start_new_session=True, preexec_fn=None)

    def spoil(self, what, words):
        """Tells it what is wrong with its clocks, or with the messages that it sends, from now on. Its next
        process begins without faults; who stands still cannot be told."""
        self.wanted[what] = words
        if self.process is None or self.is_paused or self.is_deaf or self.faults[what] == words:
            return
        faults = {**self.faults, what: words}
        patience = Patience(60)
        while self.process.poll() is None and not (self.disk and self.disk.stands_still()):
            try:
                with resp.Connection(self.address, ANSWER_SECONDS) as connection:
                    connection.ask("config", "set", "fault", " ".join(filter(None, faults.values())))
                self.faults = faults
                return
            except (OSError, resp.Refusal) as error:
                if not patience.is_left():
                    raise NotSetUp("server %d rejected \"%s\": %s" % (
                        self.number, words, error)) from None

    def send_missed_faults(self) -> None:
        """Sends the orders that were given while it was paused or its disk was stalled."""
        for what, words in list(self.wanted.items()):
            if self.faults[what] not in (words, None):
                self.spoil(what, words)

    def spoilt_by_others(self):
        """Somebody else has told it something: nobody knows here what."""
        self.faults = dict.fromkeys(self.faults)

    def signal(self, number):
        self.is_paused = number == signal.SIGSTOP
        if self.process.poll() is None:
            super().signal(number)

    def count_processes(self) -> int:
        return 1

    def wait_for_threads(self):
        """Until it has threads: what has only just been started ends at SIGTERM as any process does, and
        not with status 0."""
        patience = Patience(10)
        while self.process.poll() is None and len(os.listdir("/proc/%d/task" % self.process.pid)) < 2:
            if not patience.is_left():
                return

    def end(self, number):
        """Signals, and returns the exit status (minus the signal's number if that has ended it)."""
        return self.cluster.end([self], number)[self.number]

    def stop(self, meanwhile: Callable[[], object] = lambda: None) -> None:
        """A graceful shutdown. An exit status that no fault explains is a violation."""
        process = self.process
        self.wait_for_threads()
        was_running = process.poll() is None
        if was_running:
            self.signal(signal.SIGTERM)
        else:
            self.cluster.note_end(self)
        meanwhile()
        status = self.wait_for_end(signal.SIGTERM)
        if was_running and status != 0 and not self.may_have_ended(process, status):
            self.cluster.ended.append("server %d exited with status %d after SIGTERM" % (self.number, status))

    def wait_for_end(self, number):
        patience = Patience(60 * self.cluster.slow)
        while self.process.poll() is None:
            if not patience.is_left():
                raise Stuck("server %d did not exit after signal %d" % (self.number, number))
        status, self.process = self.process.returncode, None
        self.ended_ns.append(time.monotonic_ns())
        return status

    def may_have_ended(self, process, status):
        """Whether a fault explains that. Who ends because of one is ended at once by SIGTERM."""
        explained = self.may_end_with | ({disk.FAILED} if process is self.failing else set())
        return status in explained or (status == -signal.SIGTERM and bool(explained))

    def log_text(self):
        return as_logfmt(super().log_text())

    def last_words(self):
        return self.log_text().strip().rpartition("\n")[2].rpartition("room=")[2]


class Cluster(launcher.Cluster):
    is_mailraft = knows_leader = True
    call_seconds, retry_seconds = 1, 0.05  # as in a Target

    def __init__(self, directory, build, count, design, settings, network_name, other_build=None):
        """`settings`: lines for cluster.conf. With another build all servers begin, and are upgraded."""
        super().__init__(directory, build, design)
        self.build = build
        self.raftctl = os.path.join(build, "raftctl")
        self.first_raftd = os.path.join(other_build or build, "raftd")  # with which servers begin
        self.slow = launcher.slowness(build)
        self.prefix = ""  # of all keys
        self.disk_library = disk.library(build)
        self.everybody = []  # the members, and those that were members
        self.network = network.ALL[network_name](self.servers, build)
        for _ in range(count):
            self.make_server()
        self.clocks = skew.Clocks()
        self.ended = []  # a sentence for each server that has ended by itself
        self.asking = concurrent.futures.ThreadPoolExecutor(count + 1)
        self.given = settings
        self.settings = "cluster-id stress\n" + self.all_settings(settings)
        for server in self.servers:
            self.configure(server)

    def make_server(self):
        number = len(self.everybody) + 1
        server = Server(self, number, *self.network.addresses(number))
        self.servers.append(server)
        self.network.add(server)
        self.everybody.append(server)
        return server

    def configure(self, server):
        server.configure(self.settings + "".join(
            "server %d %s client=%s\n" % (s.number, s.peer_address, s.address)
            for s in self.servers) + self.network.dial_lines(server))

    def add_server(self):
        """One more, which runs and is no member yet."""
        server = self.make_server()
        self.configure(server)
        server.make("--init")
        server.start()
        return server

    def remove_server(self, server):
        """It is no member any more, and has ended."""
        self.look_for_ends()
        self.servers.remove(server)
        self.network.remove(server)

    def all_settings(self, settings):
        """The settings of all runs, but for those that are given for this one."""
        given = [line.split()[0] for line in settings]
        usual = SETTINGS
        if self.slow > 1:
            usual += "election-timeout %dms..%dms\n" % (150 * self.slow, 300 * self.slow)
        lines = [line for line in usual.splitlines() if line.split()[0] not in given]
        return "\n".join(lines + settings) + "\n"

    def __getitem__(self, number):
        return self.everybody[number - 1]

    def found(self):
        try:
            self.init()
        except Stuck as problem:
            if self.given:  # the only input of --init that the user controls
                raise BadSetting(re.sub(r"\S+\.conf:\d+: |^raftd: ", "", str(problem))) from None
            raise
        self.start_all()

    def start_all(self):
        for server in self.servers:
            if server.process is None:
                server.start()

    def write(self, server, value=None, seconds=ANSWER_SECONDS):
        """One write through this server. Raises OSError or Refusal."""
        with resp.Connection(server.address, seconds) as connection:
            connection.ask("set", self.prefix + "healed", value or server.number)

    def ask(self, seconds=1):
        """INFO raft of all servers at once, as {number: {name: text}}; without those that do not answer."""
        answers = self.asking.map(lambda server: (server.number, resp.info(server.address, seconds)), self.servers)
        return {number: answer for number, answer in answers if answer}

    def claims(self, infos=None):
        """{number: term} of the servers that claim to lead."""
        infos = self.ask() if infos is None else infos
        return {number: int(info["raft_current_term"]) for number, info in infos.items()
                if info.get("raft_state") == "leader"}

    def leader(self, infos=None):
        """The leader of the highest term, or None."""
        found = [(term, number) for number, term in self.claims(infos).items()]
        return self[max(found)[1]] if found else None

    def term(self):
        """The highest that any server has come to."""
        return max((int(info["raft_current_term"]) for info in self.ask(ANSWER_SECONDS).values()), default=0)

    def wait_for_leader(self, seconds):
        patience = Patience(seconds * self.slow)
        while True:
            self.look_for_ends()
            if len(self.running()) < len(self.servers):
                raise Stuck("not all servers run")
            infos = self.ask()
            leader = self.leader(infos)
            if leader and len(infos) == len(self.servers) and all(
                    info["raft_leader_id"] == str(leader.number) for info in infos.values()):
                return leader
            if not patience.is_left():
                raise Stuck("no leader whom all servers follow after %d s" % (seconds * self.slow))

    def note_end(self, server):
        """Nobody has told this server to end, unless a fault did."""
        if server.may_have_ended(server.process, server.process.returncode):
            return
        self.ended.append("server %d exited unexpectedly with status %d: %s" % (
            server.number, server.process.returncode, server.last_words()))

    def look_for_ends(self):
        for server in self.running():
            if server.process.poll() is not None:
                self.note_end(server)
                server.ended_with = server.process.returncode
                server.process = None
                server.ended_ns.append(time.monotonic_ns())

    def end(self, servers, number):
        """Signals all of them in one moment, and returns {server's number: exit status}."""
        for server in servers:
            if number == signal.SIGTERM:
                server.wait_for_threads()
            if server.process.poll() is None:
                server.signal(number)
            else:
                self.note_end(server)
        return {server.number: server.wait_for_end(number) for server in servers}

    def heal(self):
        """All servers run again, and reach their disks and each other."""
        for server in self.running():
            if server.process.poll() is None:
                server.signal(signal.SIGCONT)
        for server in self.servers:
            if server.disk:
                server.disk.order()
        self.look_for_ends()
        self.network.heal()
        for server in self.running():
            server.spoil("clocks", "")
        self.start_all()

    def leaderships(self):
        """Who led when, as the servers' logs tell: (nanoseconds since 1970, server, term, begins)."""
        pattern = re.compile(r'msg="term (\d+): (\w+) -> (\w+): ')
        found = []
        for server in self.everybody:
            for at, line in skew.right_times(server.log_text()):
                change = pattern.search(line)
                if change and "leader" in change.groups():
                    term, _, after = change.groups()
                    found.append((int(at * 1e9), server, int(term), after == "leader"))
        return sorted(found, key=lambda event: event[0])
