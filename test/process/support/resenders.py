"""Clients that treat a closed connection as most libraries do: they reconnect, and resend what has no reply.
That is safe only if a stopping server replies to everything that it executes."""
import collections
import contextlib
import itertools
import threading
import time

from cluster import PATIENCE, wait_until
from mailraft.harness import resp

SCRIPT = "return redis.call('RPUSH', KEYS[1], ARGV[1])"


def push(number):
    """The commands that enqueue a job: alone, in a script or in a transaction."""
    job = str(number)
    command = ["RPUSH", "jobs", job]
    return ([command], [["EVAL", SCRIPT, "1", "jobs", job]], [["MULTI"], command, ["EXEC"]])[number % 3]


def join_pause():
    """All clients pause together every two seconds. Otherwise each stop would wait for all of stop-timeout."""
    time.sleep(max(0, 0.25 - time.monotonic() % 2))


class Resenders:
    """Producers push unique jobs, and blocked workers pop them. `connect(server)` returns a socket."""

    def __init__(self, servers, connect):
        self.servers, self.connect = servers, connect
        self.pushed, self.popped, self.errors = [], [], []
        self.stopping, self.numbers = threading.Event(), itertools.count()
        roles = [(self.produce, depth, overlaps) for depth, overlaps in ((1, False), (6, False), (30, True))]
        roles += [(self.consume, "0.05"), (self.consume, "1")]
        self.threads = [threading.Thread(target=self.run, args=(first, *role), daemon=True)
                        for role in roles for first in range(len(servers))]
        for thread in self.threads:
            thread.start()

    def run(self, first, role, *arguments):
        unanswered = collections.deque()
        for at in itertools.count(first):
            try:
                with self.connect(self.servers[at % len(self.servers)]) as link, link.makefile("rb") as replies:
                    return role(link, replies, unanswered, *arguments)
            except TimeoutError as error:
                return self.errors.append(repr(error))
            except (OSError, EOFError):
                if self.stopping.wait(0.01) and not unanswered:
                    return None

    def read(self, replies):
        value = resp.read_value(replies)
        if value is None:
            raise EOFError
        if value[0] == "-":
            self.errors.append(value[1])
        return value[1]

    def produce(self, link, replies, unanswered, depth, overlaps):
        """With `overlaps`, commands are always in flight. Otherwise each pipeline waits for the previous one."""
        def send(jobs):
            with contextlib.suppress(OSError):  # replies may still be waiting
                link.sendall(b"".join(resp.command(words) for _, commands in jobs for words in commands))
                return True
            return False
        may_send = send(unanswered)
        while unanswered or not self.stopping.is_set():
            if (overlaps or not unanswered) and not self.stopping.is_set():
                jobs = [(str(number), push(number))
                        for number in itertools.islice(self.numbers, depth - len(unanswered))]
                unanswered.extend(jobs)
                may_send = may_send and send(jobs)
            job, commands = unanswered[0]
            for _ in commands:
                self.read(replies)
            unanswered.popleft()
            self.pushed.append(job)
            time.sleep(0.02 if overlaps else 0.02 / depth)
            join_pause()

    def consume(self, link, replies, _, seconds):
        while not self.stopping.is_set():
            link.sendall(resp.command(["BLPOP", "jobs", seconds]))
            if isinstance(popped := self.read(replies), list):
                self.popped.append(popped[1][1].decode())
            join_pause()

    def wait_for_progress(self):
        enough = len(self.popped) + 50
        wait_until("jobs are processed", lambda: self.errors or len(self.popped) >= enough)

    def check(self, case, client):
        """No client got an error, and each job was pushed once and popped at most once, by a worker that got it."""
        self.stopping.set()
        for thread in self.threads:
            thread.join(PATIENCE)
            case.assertFalse(thread.is_alive())
        case.assertEqual(self.errors[:5], [])
        found = collections.Counter(self.popped + client.lrange("jobs", 0, -1))
        pushed = collections.Counter(self.pushed)
        case.assertEqual((found - pushed, pushed - found), ({}, {}), "(duplicate, lost)")
