"""Grades a Raft in any language: plays scenario files, in real time, on the cluster of bench.py."""
import io
import json
import operator
import os
import random
import re
import shutil

from mailraft.lab import child, linked, scenario_words
from mailraft.lab.bench import Bench
from mailraft.lab.course import EXIT_DATA, EXIT_MISSING, EXIT_USAGE, HERE, Failure, Refused, ROOT, read, write
from mailraft.harness import inputs, scenario

LANGUAGES = {"python": {"command": child.PYTHON_COMMAND},
             "go": {"build": "go build -o results/raft *.go", "command": "exec results/raft"}}
PYTHON_STARTERS = {"dispatch": ("raft.py", "shim.py"),
                   "per-state": ("per-state/raft.py", "per-state/loops.py", "shim.py")}
COMPARE = {"=": operator.eq, "<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}
UNITS = {"": 1, "KiB": 1 << 10, "MiB": 1 << 20}
COMMAND_SECONDS, RETRY_SECONDS = 20, 1


def starter(language, command, design):
    """The files and the settings of a new lab."""
    if design and (language != "python" or design not in PYTHON_STARTERS):
        raise Refused(EXIT_USAGE, "there is no such starter: C has all designs, Python has per-state and dispatch, "
                      "and other languages take no --design")
    if language == "python":
        paths = PYTHON_STARTERS[design or "dispatch"]
        return {os.path.basename(path): read(HERE, language, path) for path in paths}, LANGUAGES[language]
    if language is None:
        return {}, {"command": command}
    if not shutil.which("go"):
        raise Refused(EXIT_MISSING, "Go is not installed: apt-get install golang-go")
    names = [name for name in os.listdir(os.path.join(HERE, language)) if name.endswith(".go")]
    return {name: read(HERE, language, name) for name in names}, LANGUAGES[language]


class Script(scenario.Scenario):
    def __init__(self, path):
        verbs = {name[len("do_"):] for name in vars(Player) if name.startswith("do_")}
        verbs |= {"expect " + name[len("expect_"):].replace("_", "-") for name in vars(Player)
                  if name.startswith("expect_")}
        self.crashes = False
        super().__init__(path, verbs)

    def statements(self, text):
        splitter = scenario_words.Splitter()
        for number, line in enumerate(io.StringIO(text, newline=None), 1):
            try:
                if words := splitter.split(line):
                    yield number, words
            except ValueError as error:
                self.fail(number, str(error))

    def refusal(self, number, words):
        self.crashes |= words[0] in ("crash", "restart")
        if words[0] in ("at", "after") or self.unknown(words) is not None:
            return "\"%s\" cannot be played through a pipe; these can: %s" % (" ".join(words), ", ".join(sorted(self.verbs)))
        return None


class Player:
    """Each do_X plays the statement X. Each expect_X returns whether X holds, and what it saw."""

    def __init__(self, script, bench):
        self.script, self.bench = script, bench
        self.sent, self.term_before, self.place = {}, 0, script.path
        bench.needs_disks = script.crashes
        for setting in script.settings:
            if found := re.fullmatch(r"snapshot-log-bytes (\d+)(|KiB|MiB)", setting):
                bench.snapshot_bytes = int(found[1]) * UNITS[found[2]]

    def play(self, lines):
        for number, words, block in lines:
            text = " ".join(word[:20] for word in words)
            self.place = "%s:%d: %s" % (self.script.path.removeprefix(ROOT + os.sep), number, text)
            try:
                if block is None:
                    self.bench.note(None, text, name="Scenario", text=text)
                    getattr(self, "do_" + words[0])(*words[1:])
                else:
                    for _ in range(int(words[1])):
                        self.play(block)
            except (ValueError, TypeError, LookupError) as error:
                raise Refused(EXIT_DATA, "%s: cannot be played through a pipe (%r)" % (self.place, error)) from error

    def leader(self):
        return max((server for server in self.bench.live() if server.leads), key=lambda one: one.term, default=None)

    def term(self):
        return max((server.term for server in self.bench.live()), default=0)

    def who(self, text):
        found = []
        for item in text.split(","):
            if item == "all":
                found += self.bench.servers.values()
            elif item == "random":
                found.append(self.bench.random.choice(self.who("all")))
            elif item == "leader":
                if not self.bench.wait(COMMAND_SECONDS, self.leader):
                    raise Failure("progress", "there is no leader")
                found.append(self.leader())
            else:
                first, _, last = item.partition("-")
                found += [self.bench.servers[number] for number in range(int(first), int(last or first) + 1)]
        return found

    # ---- faults ----

    def set_links(self, words, name, value):
        """`words`: "A -> B", or servers, which stands for all their links in both directions."""
        senders, targets = self.who(words[0]), self.who(words[2] if words[1:] else "all")
        for sender in senders:
            for target in targets:
                setattr(self.bench.links[sender, target], name, value)
                if not words[1:]:
                    setattr(self.bench.links[target, sender], name, value)

    def do_cut(self, *words):
        self.set_links(words, "cut", True)

    do_isolate = do_cut

    def do_join(self, *words):
        self.set_links(words, "cut", False)

    def do_partition(self, *words):
        self.do_cut("all")
        for side in words[::2]:
            self.do_join(side, "->", side)

    def do_heal(self):
        self.bench.links.clear()

    def do_delay(self, *words):
        self.set_links(words[:-1], "delay", scenario.time_range(words[-1]))

    def set_chance(self, name, words):
        self.set_links(words[:-1], name, float(words[-1].rstrip("%")) / 100)

    def do_loss(self, *words):
        self.set_chance("loss", words)

    def do_duplicate(self, *words):
        self.set_chance("duplicate", words)

    def do_reorder(self, *words):
        self.set_chance("reorder", words)

    def do_crash(self, who):
        for server in self.who(who):
            server.stop()
            self.bench.note(server, "is down", name="PowerLost")

    do_stop = do_crash

    def do_restart(self, who):
        for server in self.who(who):
            server.stop()
            server.start()

    # ---- time and commands ----

    def do_run(self, time):
        self.term_before = self.term()
        self.bench.wait(scenario.seconds(time))

    def submit(self, name, words):
        words, via = (words[:-2], self.who(words[-1])[0]) if words[-2] == "via" else (words, self.leader())
        if {"set": 3, "incr": 2}.get(words[0]) != len(words):
            raise ValueError("expected set KEY VALUE or incr KEY")
        self.sent[name] = self.bench.new_command(words)
        self.bench.propose(via, self.sent[name])

    def do_async(self, name, *words):
        self.submit(name, words)

    def commit(self, *words):
        """Retries as a client would; the application executes the command only once."""
        self.submit(None, words)
        for _ in range(COMMAND_SECONDS // RETRY_SECONDS):
            if self.bench.wait(RETRY_SECONDS, lambda: self.expect_answer("OK")[0]):
                return
            self.bench.propose(self.leader(), self.sent[None])
        raise Failure("progress", "no server applied the command within %d s" % COMMAND_SECONDS)

    def do_set(self, *words):
        self.commit("set", *words)

    def do_incr(self, *words):
        self.commit("incr", *words)

    # ---- expectations ----

    def judge(self, words):
        if words[0] == "not":
            holds, seen = self.judge(words[1:])
            return not holds, seen
        return getattr(self, "expect_" + words[1].replace("-", "_"))(*words[2:])

    def require(self, *words):
        holds, seen = self.judge(words)
        if not holds:
            raise Failure("expectation", seen)

    def do_expect(self, *words):
        self.require("expect", *words)

    def do_not(self, *words):
        self.require("not", *words)

    def do_until(self, *words):
        claim, end = words[:-2], self.bench.now + scenario.seconds(words[-1])
        while (left := end - self.bench.now) > 0:
            if self.bench.wait(min(left, RETRY_SECONDS), lambda: self.judge(claim)[0]):
                return
            if self.sent:  # without a no-op, a new leader commits nothing until a command comes (§5.4.2)
                self.bench.propose(self.leader(), self.bench.new_command(("nothing",)))
        self.require(*claim)

    def expect_leader(self, who):
        leaders = ["server %d leads term %d" % (one.number, one.term) for one in self.bench.live() if one.leads]
        holds = len(leaders) == (who == "one") if who in ("one", "none") else self.leader() in self.who(who)
        return holds, ", ".join(leaders) or "no server leads"

    def expect_term(self, which):
        expected = self.term_before if which == "same" else int(which)
        return self.term() == expected, "the term is %d, not %d" % (self.term(), expected)

    def expect_answer(self, *words):
        if words[-1] != "OK":
            raise ValueError("the only answer is OK")
        done = self.sent[words[0] if words[1:] else None].serial in self.bench.executed
        return done, "the command was %sapplied" % ("" if done else "not ")

    def each(self, who, look, holds):
        seen = {server.number: look(server) for server in self.who(who) if server.process}
        return all(map(holds, seen.values())), ", ".join("server %d has %.20s" % pair for pair in seen.items())

    def expect_value(self, key, value, _="on", who="leader"):
        return self.each(who, lambda server: server.values.get(key, "nil"), value.__eq__)

    def expect_agree(self):
        last = max((index for index, _ in self.bench.successors.values()), default=0)
        return self.each("all", lambda server: "applied %d" % server.applied, ("applied %d" % last).__eq__)

    def expect_snapshot(self, who, sign=">", number=0):
        return self.each(who, lambda server: self.bench.snapshots[server.written["snapshot"]][0],
                         lambda index: COMPARE[sign](index, int(number)))

    def expect_log_bytes(self, _, who, sign, number):
        return self.each(who, lambda server: len(json.dumps(server.written["state"])),
                         lambda size: COMPARE[sign](size, int(number)))


class Grader:
    """Has the same methods as linked.Grader."""

    def __init__(self, directory, settings, patience):
        self.directory, self.settings, self.patience = directory, settings, patience
        self.results = os.path.join(directory, "results")

    def build(self, _):
        linked.make(linked.PAGE)
        os.makedirs(self.results, exist_ok=True)
        command = self.settings.get("build")
        return child.build(command, self.directory, self.results) if command else ""

    def run(self, test, seed=None, record=False):
        script = script_of(test)
        bench = Bench(self.settings["command"], self.directory, script.servers, random.Random(seed or 1), self.patience)
        player, failure = Player(script, bench), None
        try:
            player.do_restart("all")
            player.play(script.lines)
        except Failure as found:
            failure = Failure(found.rule, "at %.3f s: %s\n%s" % (bench.now, player.place, found.seen))
            bench.note(None, "FAILED: " + found.seen, name="Failed", text=found.seen)
        finally:
            for server in bench.live():
                server.stop()
        if failure or record:
            self.record(test, seed or 1, bench, failure)
        return failure

    def record(self, test, seed, bench, failure):
        story, page = (os.path.join(self.results, test.name + suffix) for suffix in (".txt", ".html"))
        events = [{"name": "Run", "text": test.path, "design": "your program", "seed": seed}, *bench.trace]
        head, tail = linked.empty_page()
        write(story, "".join(bench.story))
        write(page, head + "".join(json.dumps(event).replace("<", "\\u003c") + "\n" for event in events) + tail)
        if failure:
            failure.files = {"story": story, "page": page}


def script_of(test):
    try:
        return Script(os.path.join(ROOT, test.path))
    except (scenario.Unplayable, inputs.BadInput) as error:
        raise Refused(EXIT_DATA, str(error)) from error
