"""A cluster of programs that speak raftpipe's JSON frames. This is their network, disk and
application, and it checks what can be seen from outside. It never interprets a message or a state."""
import base64
import collections
import contextlib
import heapq
import itertools
import json
import subprocess
import time

from mailraft.lab import channel, child
from mailraft.lab.course import Failure

FIELDS = {"D": {"state": object, "snapshot": str}, "Q": {"to": int, "message": object},
          "r": {"id": int, "message": object}, "s": {"id": int, "term": int, "leader": bool},
          "A": {"index": int, "command": str}, "a": {"index": int, "snapshot": str}}
POLL_ID, POLL_SECONDS = 0, 0.02
CPU_SECONDS, BUFFER_MAX, FRAMES_MAX, BYTES_MAX = 120, 32 << 20, 200000, 1 << 30

Command = collections.namedtuple("Command", "serial words proposed")


def encode(value):
    return base64.b64encode(json.dumps(value).encode()).decode()


class Link:
    def __init__(self):
        self.cut, self.delay = False, (0, 0)
        self.loss = self.duplicate = self.reorder = 0


class Program:
    """A student's process and its frames. A subclass supplies `fields` and `take`."""

    def __init__(self, bench, number):
        self.bench, self.number, self.process = bench, number, None

    def fail(self, rule, seen):
        raise Failure(rule, "server %d %s" % (self.number, seen))

    def launch(self):
        self.channel = channel.Channel(self.bench.command, CPU_SECONDS, self.bench.directory)
        self.process = self.channel.process
        self.unread, self.unsent = bytearray(), bytearray()
        self.printed, self.unprinted = collections.deque(maxlen=8), b""

    def stop(self):
        if self.process:
            self.channel.close()
        self.process = None

    def send(self, kind, **fields):
        self.unsent += json.dumps({"type": kind, **fields}).encode() + b"\n"

    def read(self):
        data, printed = self.channel.read()
        printed, self.unprinted = self.unprinted + printed, b""
        if data is None and len(printed) < 1 << 16:  # the rest of the last line may follow
            end = printed.rfind(b"\n") + 1
            printed, self.unprinted = printed[:end], printed[end:]
        for line in printed.decode(errors="replace").splitlines():
            self.printed.append(line[:200])
            self.bench.note(self, "prints: " + line)
        if data == b"":
            with contextlib.suppress(subprocess.TimeoutExpired):
                self.fail("crash", "\n".join([child.ending(self.process.wait(5)), *self.printed]))
            self.fail("protocol", "closed its standard output")
        self.unread += data or b""
        if len(self.unread) > BUFFER_MAX:
            self.fail("protocol", "wrote a line of more than %d MiB" % (BUFFER_MAX >> 20))
        if data and b"\n" in data:
            *lines, self.unread = self.unread.split(b"\n")
            for line in lines:
                self.take(line)

    def parse(self, line):
        try:
            frame = json.loads(line)
            wrong = [name for name, kind in self.fields[frame["type"]].items()
                     if name not in frame or not isinstance(frame[name], kind)]
        except (ValueError, KeyError, TypeError, RecursionError):
            self.fail("protocol", "wrote a line that is not a frame (print to standard error instead): "
                      + line[:100].decode(errors="replace"))
        if wrong:
            self.fail("protocol", "sent a frame of type %s without a valid \"%s\"" % (frame["type"], wrong[0]))
        return frame


class Server(Program):
    """Numbered from 1, as in scenarios; frames number servers from 0."""
    fields = FIELDS

    def __init__(self, bench, number):
        super().__init__(bench, number)
        # A D frame counts as synced once a later frame may depend on it. Until then a crash loses it,
        # which exposes a server that replies first and saves afterwards.
        self.synced = {"state": "", "snapshot": "", "frame": 0}
        self.leads, self.term = False, 0

    def fail(self, rule, seen):
        super().fail(rule, "(me = %d) %s" % (self.number - 1, seen))

    def start(self):
        self.launch()
        self.requests = {}
        self.written, self.term, self.polled, self.polling = self.synced, 0, -1, False
        self.restore(self.synced["snapshot"])
        self.send("I", me=self.number - 1, count=len(self.bench.servers), state=self.synced["state"],
                  snapshot=self.synced["snapshot"])
        self.bench.note(self, "starts", name="InitState", role="follower")

    def stop(self):
        super().stop()
        self.leads = False

    def poll(self):
        waited = self.bench.now - self.polled
        if self.polling and waited > self.bench.patience or len(self.unsent) > BUFFER_MAX:
            self.fail("hang", "has not answered a G frame for %.0f s; does it flush its output?" % waited)
        if not self.polling and waited > POLL_SECONDS:
            self.polled, self.polling = self.bench.now, True
            self.send("G", id=POLL_ID)
        self.channel.write(self.unsent)

    def take(self, line):
        self.bench.count(len(line))
        self.handle(self.parse(line))

    def handle(self, frame):
        if frame["type"] in "Da" and frame["snapshot"] not in self.bench.snapshots:
            self.fail("protocol", "has a snapshot that came from no N frame")
        if frame["type"] in "QrAa":
            self.synced = self.written
        {"D": self.save, "Q": self.request, "r": self.reply, "s": self.status, "A": self.apply,
         "a": self.install}[frame["type"]](frame)

    def save(self, frame):
        self.written = {**frame, "frame": self.bench.frames}
        self.bench.note(self, "saves its state")

    def request(self, frame):
        target = self.bench.servers.get(frame["to"] + 1)
        if target in (None, self):
            self.fail("protocol", "sent a request to %d, which is not another server" % frame["to"])
        self.bench.transmit(self, target, frame["message"])

    def reply(self, frame):
        if frame["id"] not in self.requests:
            self.fail("protocol", "replied to request %d, which it never got or has answered" % frame["id"])
        target, process, request = self.requests.pop(frame["id"])
        if target.process is process:
            self.bench.transmit(self, target, frame["message"], request)

    def status(self, frame):
        if frame["id"] != POLL_ID:
            return
        self.polling = False
        if frame["term"] < self.term:
            self.fail("monotonic terms", "went from term %d to %d" % (self.term, frame["term"]))
        if (self.term, self.leads) != (frame["term"], frame["leader"]):
            self.term, self.leads = frame["term"], frame["leader"]
            role = "leader" if self.leads else "follower"
            self.bench.note(self, "%s term %d" % ("leads" if self.leads else "is in", self.term),
                            name="Become" + role.title(), role=role, state={"term": self.term})
        if self.leads and self.bench.leaders.setdefault(self.term, self.number) != self.number:
            self.fail("election safety", "leads term %d, as did server %d" % (self.term, self.bench.leaders[self.term]))

    def apply(self, frame):
        bench, index, command = self.bench, frame["index"], self.bench.commands.get(frame["command"])
        if command is None:
            self.fail("state machine safety", "applied a command at index %d that no client proposed" % index)
        said = " ".join(command.words)[:40]
        bench.note(self, "applies %d: %s" % (index, said), name="Apply", index=index)
        # Indexes may have gaps for no-ops, so the log is kept as a chain.
        expected_index, expected = bench.successors.setdefault(self.applied, (index, command))
        if index <= self.applied or index != expected_index:
            self.fail("applied in order", "applied index %d right after %d" % (index, self.applied)
                      + (", where %d came next before" % expected_index if index > self.applied else ""))
        if command is not expected:
            self.fail("state machine safety", "applied \"%s\" at index %d, where another command, \"%s\", was "
                      "applied before" % (said, index, " ".join(expected.words)[:40]))
        saved = sum(server.synced["frame"] > command.proposed for server in bench.servers.values())
        if bench.needs_disks and 2 * saved <= len(bench.servers):
            self.fail("commit needs a quorum", "applied index %d when at most %d of %d servers had saved it; "
                      "a D frame must come before the reply" % (index, saved, len(bench.servers)))
        self.execute(index, command)

    def execute(self, index, command):
        verb, *words = command.words
        if self.bench.executed.setdefault(command.serial, index) == index:  # otherwise it is a retry
            if verb == "set":
                self.values[words[0]] = words[1]
            elif verb == "incr":
                self.values[words[0]] = str(int(self.values.get(words[0], 0)) + 1)
        self.applied = index
        self.log_bytes += sum(map(len, command.words))
        if self.log_bytes >= self.bench.snapshot_bytes:
            self.give_snapshot(self.take_snapshot())

    def take_snapshot(self):
        self.log_bytes, snapshot = 0, encode([self.applied, self.values])
        self.bench.snapshots[snapshot] = self.applied, dict(self.values)
        return snapshot

    def give_snapshot(self, snapshot):
        index = self.bench.snapshots[snapshot][0]
        self.bench.note(self, "is given a snapshot up to %d" % index)
        self.send("N", index=index, snapshot=snapshot)

    def install(self, frame):
        covers = self.bench.snapshots[frame["snapshot"]][0]
        if covers != frame["index"]:
            self.fail("state machine safety", "installed the snapshot of index %d as %d" % (covers, frame["index"]))
        if covers < self.applied:
            self.fail("applied in order", "installed the snapshot of index %d after applying %d" % (covers, self.applied))
        self.restore(frame["snapshot"])
        self.bench.note(self, "installs a snapshot up to %d" % covers, name="InstallSnapshot", index=covers)

    def restore(self, snapshot):
        self.applied, values = self.bench.snapshots[snapshot]
        self.values, self.log_bytes = dict(values), 0


class Bench:
    def __init__(self, command, directory, count, random, patience):
        self.command, self.directory, self.random, self.patience = command, directory, random, patience
        self.servers = {number: Server(self, number) for number in range(1, count + 1)}
        self.links = collections.defaultdict(Link)  # by (sender, receiver)
        self.needs_disks, self.snapshot_bytes = False, float("inf")
        self.now, self.clock, self.serials = 0, time.monotonic(), itertools.count(1)
        self.in_flight, self.frames, self.bytes = [], 0, 0
        self.leaders = {}  # term: server number
        self.commands = {}  # as it is in frames: Command
        self.successors = {}  # index: (index, Command) applied next
        self.executed = {}  # a command's serial: the first index that holds it
        self.snapshots = {"": (0, {})}  # as it is in frames: (index, values)
        self.story, self.trace = collections.deque(maxlen=FRAMES_MAX), collections.deque(maxlen=FRAMES_MAX)

    def live(self):
        return [server for server in self.servers.values() if server.process]

    def note(self, server, line, **event):
        """Adds a line to the story and, if it has a name, an event to the page."""
        self.story.append("%8.3f %s %s\n" % (self.now, "server %d" % server.number if server else "==", line[:240]))
        if event.get("name"):
            self.trace.append({"at": int(self.now * 1e9), "nid": server.number if server else 0, **event})

    def note_loss(self, label):
        self.trace.append({"at": int(self.now * 1e9), "nid": 0, "name": "MessageLost", "lost": label})

    def count(self, size):
        self.frames, self.bytes = self.frames + 1, self.bytes + size
        if self.frames > FRAMES_MAX or self.bytes > BYTES_MAX:
            raise Failure("flood", "%d frames with %d MiB in one scenario: is something sent in a loop?"
                          % (self.frames, self.bytes >> 20))

    def transmit(self, sender, target, message, request=None):
        """`request`: the label of the request that this message answers."""
        link, draw = self.links[sender, target], self.random.random
        label, text = label_of(message, request, next(self.serials)), json.dumps(message)
        label.update({"from": sender.number, "to": target.number})
        lost = link.cut or not target.process or draw() < link.loss
        self.note(sender, "%s server %d%s: %s" % ("answers" if request else "asks", target.number, " (lost)" * lost, text),
                  name=label["type"] and "SendMessage", msg=label)
        if lost:
            self.note_loss(label)
        for _ in range(0 if lost else 1 + (draw() < link.duplicate)):
            due = self.now + self.random.uniform(*link.delay) + (draw() < link.reorder) * draw() * 0.1
            heapq.heappush(self.in_flight, (due, next(self.serials), sender, sender.process, target, target.process,
                                            text, label, request is not None))

    def deliver(self, serial, sender, sender_process, target, target_process, text, label, is_reply):
        if target.process is not target_process or self.links[sender, target].cut:
            self.note_loss(label)
            return
        fields = {"from": sender.number - 1, "message": json.loads(text)}
        if not is_reply:
            fields["id"] = serial
            target.requests[serial] = sender, sender_process, label
        target.send("P" if is_reply else "R", **fields)
        self.note(target, "gets from server %d: %s" % (sender.number, text),
                  name=label["type"] and "ReceiveMessage", msg=label)

    def new_command(self, words):
        command = Command(next(self.serials), words, self.frames)
        self.commands[encode(command)] = command
        return command

    def propose(self, server, command):
        if server and server.process:
            server.send("S", id=next(self.serials), command=encode(command))

    def step(self):
        while self.in_flight and self.in_flight[0][0] <= self.now:
            self.deliver(*heapq.heappop(self.in_flight)[1:])
        live = self.live()
        for server in live:
            server.poll()
        channel.Channel.wait([server.channel for server in live], 0.005)
        before, self.clock = self.clock, time.monotonic()
        self.now += min(self.clock - before, 0.1)  # a stall of this machine is not the student's fault
        for server in live:
            server.read()

    def wait(self, seconds, done=lambda: False):
        end = self.now + seconds
        while not done() and self.now < end:
            self.step()
        return done()


def label_of(message, request, call):
    """What the page shows of a message. Only those that name their type get an arrow."""
    fields = message if isinstance(message, dict) else {}
    if request:
        label = {"type": request["type"] and request["type"] + "-reply", "call": request["call"]}
    else:
        label = {"type": fields["type"] if fields.get("type") in ("vote", "append", "snapshot") else None, "call": call}
    if isinstance(fields.get("term"), int):
        label["term"] = fields["term"]
    if isinstance(fields.get("entries"), list):
        label["entries"] = len(fields["entries"])
    return label
