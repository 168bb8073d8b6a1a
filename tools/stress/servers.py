"""A cluster of real servers on this machine, in a directory of its own: started, signalled, and asked.

Thread: the one that made it, but for `ask`, which any may call."""
import concurrent.futures
import functools
import os
import re
import signal
import subprocess
import time

from lib.harness import disk, resp
from lib.harness.patience import ANSWER_SECONDS, Patience, Stuck
from stress import network, skew

DESIGNS = ("per-state", "dispatch", "step")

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


def slowness(build):
    """How much slower than a release build the servers may be."""
    return {"asan": 3, "tsan": 8, "coverage": 2}.get(os.path.basename(build), 1)


@functools.lru_cache(None)
def takes_faults(raftd):
    """An older build may not know how."""
    return "--allow-faults" in subprocess.run([raftd, "--help"], stdout=subprocess.PIPE, text=True).stdout


@functools.lru_cache(None)
def knows(raftd, key):
    """Whether this build has that key of cluster.conf: it has the word then."""
    with open(raftd, "rb") as program:
        return key.encode() in program.read()


class Server:
    def __init__(self, cluster, number, peer_address, address, design):
        """Addresses for its peers and for its clients, as in cluster.conf."""
        self.cluster, self.number, self.design = cluster, number, design
        self.peer_address, self.address = peer_address, address
        self.data = os.path.join(cluster.directory, str(number))
        self.log = self.data + ".log"
        self.disk = disk.Disk(self.data + ".disk", cluster.disk_library) if cluster.disk_library else None
        self.raftd = cluster.first_raftd
        self.process = None
        self.faults = {}  # what this process was told of its clocks, and of the messages that it sends
        self.is_paused = False
        self.is_deaf = False  # it runs, and takes no new connection
        self.sink = None  # a descriptor for what it says, if not its log
        self.may_end_with = set()  # exit statuses that a fault explains
        self.failing = None  # a process that has met one, and may end of it when the fault is over
        self.ended_ns = []  # when its processes have ended
        self.ended_with = None  # the exit status of the last one that has ended by itself

    def words(self):
        return [self.raftd, "--config", self.data + ".conf", "--id", str(self.number),
                "--data", self.data, "--design", self.design,
                *(["--allow-faults"] if takes_faults(self.raftd) else [])]

    def configure(self, text):
        """Its own cluster.conf: where it calls the others is its own affair."""
        self.text = text
        self.write_configuration()

    def write_configuration(self):
        """For the build that it runs."""
        with open(self.data + ".conf", "w", encoding="utf-8") as config:
            config.write(self.text + "".join("%s %s\n" % (key, value)
                                             for key, value in self.cluster.network.settings.items()
                                             if knows(self.raftd, key)))

    def make(self, how):
        done = subprocess.run([*self.words(), how], stdout=subprocess.PIPE, text=True,
                              stderr=subprocess.STDOUT)
        if done.returncode != 0:
            raise Stuck(done.stdout.strip())

    def start(self):
        """In a session of its own: what the terminal sends to the run is not meant for it."""
        self.faults = {"clocks": "", "messages": ""}
        self.write_configuration()
        with open(self.log, "ab") as log, self.cluster.network.place(self):
            self.process = subprocess.Popen(
                self.words(), stdin=subprocess.DEVNULL, stdout=log, stderr=self.sink or log,
                start_new_session=True, env={**os.environ, **(self.disk.environment() if self.disk else {})})

    def spoil(self, what, words):
        """Tells it what is wrong with its clocks, or with the messages that it sends, from now on. Its next
        process begins without faults; who stands still cannot be told."""
        if self.process is None or self.is_paused or self.is_deaf or self.faults[what] == words or (
                not takes_faults(self.raftd)):
            return
        faults = {**self.faults, what: words}
        patience = Patience(60)
        while self.process.poll() is None:
            try:
                with resp.Connection(self.address, ANSWER_SECONDS) as connection:
                    connection.ask("config", "set", "fault", " ".join(filter(None, faults.values())))
                self.faults = faults
                return
            except (OSError, resp.Refusal) as error:
                if not patience.is_left():
                    raise Stuck("server %d does not take \"%s\": %s" % (
                        self.number, words, error)) from None

    def spoilt_by_others(self):
        """Somebody else has told it something: nobody knows here what."""
        self.faults = dict.fromkeys(self.faults)

    def signal(self, number):
        """SIGSTOP has stopped all threads when this returns: the kernel takes its time for that."""
        os.kill(self.process.pid, number)
        self.is_paused = number == signal.SIGSTOP
        patience = Patience(30)
        while self.is_paused and self.process.poll() is None and not self.is_stopped():
            if not patience.is_left():
                raise Stuck("server %d does not stop at SIGSTOP" % self.number)

    def wait_for_threads(self):
        """Until it has threads: what has only just been started ends at SIGTERM as any process does, and
        not with status 0."""
        patience = Patience(10)
        while self.process.poll() is None and len(os.listdir("/proc/%d/task" % self.process.pid)) < 2:
            if not patience.is_left():
                return

    def is_stopped(self):
        tasks = "/proc/%d/task" % self.process.pid
        for task in os.listdir(tasks):
            with open("%s/%s/stat" % (tasks, task), encoding="ascii", errors="replace") as stat:
                if stat.read().rpartition(")")[2].split()[0] not in "Tt":
                    return False
        return True

    def end(self, number):
        """Signals, and returns the exit status (minus the signal's number if that has ended it)."""
        return self.cluster.end([self], number)[self.number]

    def wait_for_end(self, number):
        patience = Patience(60 * self.cluster.slow)
        while self.process.poll() is None:
            if not patience.is_left():
                raise Stuck("server %d does not end after signal %d" % (self.number, number))
        status, self.process = self.process.returncode, None
        self.ended_ns.append(time.monotonic_ns())
        return status

    def may_have_ended(self, process, status):
        """Whether a fault explains that. Who ends because of one is ended at once by SIGTERM."""
        explained = self.may_end_with | ({disk.FAILED} if process is self.failing else set())
        return status in explained or (status == -signal.SIGTERM and bool(explained))

    def last_words(self):
        return self.log_text().strip().rpartition("\n")[2].rpartition("room=")[2]

    def log_text(self):
        with open(self.log, encoding="utf-8", errors="replace") as log:
            return log.read()


class Cluster:
    def __init__(self, directory, build, count, design, settings, network_name, other_build=None):
        """`settings`: lines for cluster.conf. With another build all servers begin, and are upgraded."""
        os.makedirs(directory, exist_ok=True)
        self.directory = directory
        self.raftd, self.raftctl = (os.path.join(build, name) for name in ("raftd", "raftctl"))
        self.first_raftd = os.path.join(other_build or build, "raftd")  # with which servers begin
        self.slow = slowness(build)
        self.prefix = ""  # of all keys
        self.disk_library = disk.library(build)
        self.design = design
        self.servers = []  # the members
        self.everybody = []  # and those that were members
        self.network = network.ALL[network_name](self.servers, build)
        for _ in range(count):
            self.make_server()
        self.clocks = skew.Clocks()
        self.ended = []  # a sentence for each server that has ended by itself
        self.asking = concurrent.futures.ThreadPoolExecutor(count + 1)
        self.settings = "cluster-id stress\n" + self.all_settings(settings)
        for server in self.servers:
            self.configure(server)

    def make_server(self):
        number = len(self.everybody) + 1
        design = DESIGNS[number % len(DESIGNS)] if self.design == "mixed" else self.design
        server = Server(self, number, *self.network.addresses(number), design)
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
        for server in self.servers:
            server.make("--bootstrap" if server.number == 1 else "--init")
        self.start_all()

    def start_all(self):
        for server in self.servers:
            if server.process is None:
                server.start()

    def running(self):
        return [server for server in self.servers if server.process is not None]

    def ask(self, seconds=1):
        """INFO raft of all servers at once, as {number: {name: text}}; without those that do not answer."""
        def info(server):
            try:
                with resp.Connection(server.address, seconds) as connection:
                    text = connection.ask("INFO", "raft").decode()
            except (OSError, resp.Refusal):
                return None
            return dict(line.split(":", 1) for line in text.splitlines() if ":" in line)

        answers = self.asking.map(lambda server: (server.number, info(server)), self.servers)
        return {number: answer for number, answer in answers if answer}

    def leader(self, infos=None):
        """The leader of the highest term, or None."""
        infos = self.ask() if infos is None else infos
        found = [(int(info["raft_current_term"]), number) for number, info in infos.items()
                 if info.get("raft_state") == "leader"]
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
        self.ended.append("server %d ended by itself with status %d: %s" % (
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
