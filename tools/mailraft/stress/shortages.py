"""What a server may run out of, as nemeses: descriptors, memory, a processor, somebody who reads its log, room
on its disk."""
import contextlib
import ctypes
import fcntl
import os
import re
import resource
import shutil
import subprocess
import sys

from mailraft.harness import resp
from mailraft.harness.patience import ANSWER_SECONDS, NotSetUp, Patience, Stuck
from mailraft.stress.nemesis import Nemesis, numbers

MIB = 1 << 20


def limit(server, what, value):
    """From now on, for the process that runs; None: as before. The hard limit stays."""
    with contextlib.suppress(ProcessLookupError):
        hard = resource.prlimit(server.process.pid, what)[1]
        resource.prlimit(server.process.pid, what, (hard if value is None else value, hard))


def answers(server):
    """Whether it lets somebody in."""
    try:
        with resp.Connection(server.address, 0.5) as connection:
            return connection.ask("ping") == b"PONG"
    except (OSError, resp.Refusal):
        return False


class Shortage(Nemesis):
    """`self.victims` have too little of something."""
    layer = 5

    def begin(self, target):
        """Only where they serve already: without descriptors or memory none starts."""
        self.victims = [victim for victim in self.choose(target) if self.wait_until_started(victim)]
        self.hit = {victim.number for victim in self.victims}
        for victim in self.victims:
            self.take_away(victim)
        return "%s, of %s (%s)" % (self.words, target, numbers(self.victims))

    def wait_until_started(self, victim):
        """False if a concurrent fault has stopped the server or keeps it from starting."""
        patience = Patience(60 * self.cluster.slow)
        while victim.process.poll() is None:
            if victim.is_deaf or answers(victim):
                return True
            if victim.disk and victim.disk.stands_still():
                break
            if not patience.is_left():
                raise Stuck("server %d runs, but does not reply to PING" % victim.number)
        return False


class Descriptors(Shortage):
    """File descriptor exhaustion."""
    name = "descriptors"
    words = "out of file descriptors"
    layer = 6  # other faults need to connect to their victims
    explains = (r"Too many open files",)

    def take_away(self, victim):
        victim.is_deaf = True
        limit(victim, resource.RLIMIT_NOFILE, 3)

    def end(self):
        closed = [victim for victim in self.victims if victim.process and not answers(victim)]
        for victim in self.victims:
            victim.is_deaf = False
            if victim.process is not None:
                limit(victim, resource.RLIMIT_NOFILE, None)
        return "%d servers accepted no connections" % len(closed) if closed else None


class Memory(Shortage):
    """Memory exhaustion; the server exits and is restarted."""
    name = "memory"
    words = "out of memory"
    targets = ("leader", "one", "minority", "majority")
    OUT_OF_MEMORY = 71  # the exit status
    HALF = b"*3\r\n$3\r\nset\r\n$5\r\nnever\r\n$%d\r\n" % (500 << 10) + bytes(400 << 10)

    @staticmethod
    def why_not(build):
        return "sanitizers need additional memory" if os.path.basename(build) in (
            "asan", "tsan") else None

    def begin(self, target):
        self.connections, self.limited = [], []
        return super().begin(target)

    def take_away(self, victim):
        victim.may_end_with.add(self.OUT_OF_MEMORY)
        self.limited.append(victim.process)  # another fault may restart the server without the limit
        with open("/proc/%d/status" % victim.process.pid, encoding="ascii", errors="replace") as status:
            has_kib = int(re.search(r"VmData:\s*(\d+) kB", status.read()).group(1))
        limit(victim, resource.RLIMIT_DATA, has_kib * 1024)

    def go_on(self):
        """Half a command each, which is never executed."""
        for victim in self.victims:
            if victim.process is None or victim.process.poll() is not None or len(self.connections) > 400:
                continue
            with contextlib.suppress(OSError):
                connection = resp.Connection(victim.address, 0.2)
                self.connections.append(connection)
                connection.socket.sendall(self.HALF)

    def end(self):
        patience = Patience(5)
        while patience.is_left() and any(process.poll() is None for process in self.limited):
            self.go_on()
        for connection in self.connections:
            connection.close()
        self.cluster.look_for_ends()
        ended = [process for process in self.limited if process.poll() == self.OUT_OF_MEMORY]
        for victim in self.victims:
            if victim.process is not None:
                limit(victim, resource.RLIMIT_DATA, None)
        self.cluster.start_all()
        for victim in self.victims:
            victim.may_end_with.discard(self.OUT_OF_MEMORY)
        return "%d servers exited for lack of memory" % len(ended) if ended else None


class Processor(Shortage):
    """CPU starvation by busy processes."""
    name = "processor"
    words = "CPU starvation"
    OTHERS = 6

    def begin(self, target):
        self.usual = os.sched_getaffinity(0)
        self.one = {self.dice.choice(sorted(self.usual))}
        # The directory is there for the guard, who finds them by it.
        self.others = [subprocess.Popen([sys.executable, "-c", "while True: pass",
                                         os.path.join(self.cluster.directory, "busy")])
                       for _ in range(self.OTHERS)]
        for other in self.others:
            os.sched_setaffinity(other.pid, self.one)
        words = super().begin(target)
        self.before = {victim: self.waited(victim) for victim in self.victims}
        return words

    @staticmethod
    def of_all_threads(victim, do):
        """What `do` makes of each thread, or nothing for one that has ended."""
        found = []
        with contextlib.suppress(FileNotFoundError):
            for task in os.listdir("/proc/%d/task" % victim.process.pid):
                with contextlib.suppress(ProcessLookupError, FileNotFoundError):
                    found.append(do(int(task)))
        return found

    def take_away(self, victim):
        self.of_all_threads(victim, lambda task: os.sched_setaffinity(task, self.one))

    def waited(self, victim):
        """Seconds for which its threads could run, and others did."""
        def of_one(task):
            with open("/proc/%d/schedstat" % task, encoding="ascii") as schedstat:
                return int(schedstat.read().split()[1]) / 1e9
        return sum(self.of_all_threads(victim, of_one))

    def end(self):
        waited = 0
        for victim in self.victims:
            if victim.process is not None:
                waited += max(0, self.waited(victim) - self.before[victim])
                self.of_all_threads(victim, lambda task: os.sched_setaffinity(task, self.usual))
        for other in self.others:
            other.kill()
            other.wait()
        return "their threads waited %.2f s for a CPU" % waited if waited > 0.01 else None


class Sink(Shortage):
    """Blocked log output: standard error is a full pipe."""
    name = "sink"
    words = "blocked log output"
    layer = 3

    def begin(self, target):
        self.readers = {}
        return super().begin(target)

    def take_away(self, victim):
        reader, writer = os.pipe()
        fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, 4096)
        self.readers[victim] = reader
        os.write(writer, b"\n" * 4096)
        victim.stop()
        victim.sink = writer
        victim.start()

    def end(self):
        """What they had to say follows when somebody reads, and goes where it belongs."""
        held = 0
        for victim, reader in self.readers.items():
            os.set_blocking(reader, False)
            os.close(victim.sink)
            victim.sink = None
            text = b""
            patience = Patience(30)
            while not text.strip() and patience.is_left():
                with contextlib.suppress(BlockingIOError):
                    text += os.read(reader, 1 << 16)
            held += len(text.strip().splitlines())
            os.set_blocking(reader, True)
            with open(victim.log_path, "ab") as log, os.fdopen(reader, "rb") as rest:
                log.write(text.lstrip(b"\n"))
                if victim.process is not None:
                    victim.stop(meanwhile=lambda: log.write(rest.read()))
                log.write(rest.read())
            victim.start()
        return "%d lines were queued" % held if held else None


class Full(Nemesis):
    """A real, small file system that fills up."""
    name = "full"
    targets = ("leader", "one", "minority")
    takes = "memory"
    layer = 0
    explains = (r"(storage|server) msg=.*No space left on device",)
    FULL = re.compile("No space left on device")
    CLONE_NEWNS = 0x20000
    is_alone = False  # with its mounts

    @staticmethod
    def why_not(_build):
        return None if os.geteuid() == 0 else "only root can mount a small file system; disk:full needs none"

    @classmethod
    def see_mounts_alone(cls):
        """What is mounted from now on is seen by this thread and its children alone, and goes with them,
        however they end."""
        libc = ctypes.CDLL(None, use_errno=True)
        if not cls.is_alone and libc.unshare(cls.CLONE_NEWNS) != 0:
            raise NotSetUp("no private mount namespace: " + os.strerror(ctypes.get_errno()))
        if not cls.is_alone:
            cls.call("mount", "--make-rprivate", "/")
        cls.is_alone = True

    @staticmethod
    def call(*words):
        if shutil.which(words[0]) is None:
            raise NotSetUp("%s is not on the PATH" % words[0])
        done = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        if done.returncode != 0:
            raise NotSetUp("%s: %s" % (" ".join(words), done.stdout.strip()))

    def begin(self, target):
        self.see_mounts_alone()
        self.victims = self.choose(target)
        self.said, self.disks = {}, {}
        for victim in self.victims:
            victim.stop()
            self.said[victim] = len(self.FULL.findall(victim.log_text()))
            self.move(victim, True)
            self.disks[victim], victim.disk = victim.disk, None  # the system's own errors are wanted
            victim.start()
        for victim in self.victims:
            self.fill(victim)
        return "the disk is full, of %s (%s)" % (target, numbers(self.victims))

    def move(self, victim, to_small):
        """Its files, from one file system to the other; it does not run."""
        aside = victim.data + ".aside"
        if to_small:
            os.rename(victim.data, aside)
            os.mkdir(victim.data)
            size = sum(entry.st_blocks * 512 for entry in map(os.lstat, self.files(aside)))
            try:
                self.call("mount", "-t", "tmpfs", "-o", "size=%d" % (size + 3 * MIB), "tmpfs", victim.data)
            except NotSetUp:
                os.rename(aside, victim.data)  # or the server would be blamed for not restarting
                raise
            shutil.copytree(aside, victim.data, dirs_exist_ok=True)
            shutil.rmtree(aside)
        else:
            shutil.copytree(victim.data, aside)
            self.call("umount", victim.data)
            os.rmdir(victim.data)
            os.rename(aside, victim.data)

    @staticmethod
    def files(directory):
        return [os.path.join(place, name) for place, _, names in os.walk(directory) for name in names]

    @staticmethod
    def fill(victim):
        with contextlib.suppress(OSError), open(victim.data + "/filler", "ab", buffering=0) as filler:
            while True:
                filler.write(bytes(4096))

    def go_on(self):
        """What the server gives back is taken, too."""
        for victim in self.victims:
            self.fill(victim)

    def is_well(self, victim):
        try:
            with resp.Connection(victim.address, ANSWER_SECONDS) as connection:
                return b"raft_full:0" in connection.ask("info", "raft")
        except (OSError, resp.Refusal):
            return False

    @staticmethod
    def write_snapshot(victim):
        """Which needs room, while the log may have some in its files."""
        with contextlib.suppress(OSError, resp.Refusal):
            with resp.Connection(victim.address, ANSWER_SECONDS) as connection:
                connection.ask("raft.snapshot")

    def end(self):
        """With room again they go on, without a restart; that is only for their files to go back."""
        for victim in self.victims:
            self.fill(victim)
            self.write_snapshot(victim)
            os.unlink(victim.data + "/filler")
        self.cluster.look_for_ends()
        self.cluster.start_all()
        said = 0
        for victim in self.victims:
            patience = Patience(60 * self.cluster.slow)
            while victim.process.poll() is None and not self.is_well(victim):
                if not patience.is_left():
                    raise Stuck("server %d did not resume after disk space was freed" % victim.number)
            said += len(self.FULL.findall(victim.log_text())) - self.said[victim]
            victim.stop()
            self.move(victim, False)
            victim.disk = self.disks[victim]
            victim.start()
        return "%d times there was no space left" % said if said else None
