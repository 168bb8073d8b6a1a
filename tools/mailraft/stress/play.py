"""Run a simulator scenario (*.scn) on real servers. Statements that need the simulator are rejected. Clients run
throughout, regardless of `load`, and the usual checks apply. Each expectation gets a few seconds to hold."""
import errno
import re
import shutil
import signal
import subprocess
import time

from mailraft.harness import disk, log_events
from mailraft.harness.patience import Patience, Stuck
from mailraft.harness.scenario import Unplayable, seconds
from mailraft.stress import nemeses, nemesis, speakers
from mailraft.stress.checks import KEPT, Verdict
from mailraft.stress.members import Members
from mailraft.stress.rules import Rules
from mailraft.stress.run import Fault, Run
from mailraft.stress.scenario_file import ScenarioFile

NETWORK = {"partition", "isolate", "cut", "join", "ring", "bridge", "heal", "delay", "loss", "duplicate",
           "reorder", "corrupt", "hold", "release"}
CLIENT = {"set", "get", "incr", "append", "cas", "del"}
EXPECT_SECONDS = 10
# What servers say at level error when a disk was taken from them, or they from the cluster.
EXPLAINED = (*nemesis.Disk.explains, log_events.IDENTITY_MISMATCH, r"removed from the cluster")
ORDERS = {"sync=EIO": {"sync_errno": errno.EIO}, "write=EIO": {"write_errno": errno.EIO},
          "write=ENOSPC": {"write_errno": errno.ENOSPC}, "stall": {"stalled": 1}}


def read(path, network, build):
    """The scenario, for Play; `network`: the name of the one that it will have."""
    verbs = {name[3:] for name in dir(Play) if name.startswith("do_")}
    verbs |= {"expect " + name[3:] for name in dir(Play) if name.startswith("is_")}
    return ScenarioFile(path, verbs | NETWORK | CLIENT, network == "proxy", build)


class Play(Run):
    def __init__(self, options, directory):
        self.scenario = options.scenario
        self.last, self.speakers = None, {}  # answer to a command; clients by name
        self.log_in_first = True
        self.injecting = None  # the fault of the current statement
        self.number = 0  # of the line that is being played
        self.due = []  # (when, number of the line, words)
        self.seen_term, self.seen_ns = 0, 0  # by the last "expect term"
        self.disks, self.jumps = {}, {}  # orders in force; seconds that clocks are ahead
        super().__init__(options, directory)
        self.rules = Rules(lambda text: [server.number for server in self.chosen(text)],
                           lambda: [server.number for server in self.cluster.servers], self.scenario.latency)

    def disturb(self):
        self.pass_time(2)
        self.began = time.monotonic()
        if any(self.scenario.latency):
            self.do_network(["heal"])
        if self.scenario.disk_sync[1] >= 0.001:
            self.do_disk(["disk", "all", "heal"])
        self.do_lines(self.scenario.lines)

    @staticmethod
    def settings(options):
        return options.scenario.settings + options.set

    def effects(self):
        return Verdict("the scenario was played", KEPT, "%d faults" % len(self.faults))

    def explained(self):
        return EXPLAINED

    def heal(self):
        self.look_for_ends()
        super().heal()

    def wait_until_healthy(self) -> None:
        """A scenario can end during a membership change, or before a removed server has exited."""
        patience = Patience(60 * self.cluster.slow)
        while leaving := self.leaving():
            if not patience.is_left():
                raise Stuck("the removal of server %d did not finish" % leaving[0])
        super().wait_until_healthy()

    def leaving(self) -> list[int]:
        """The servers whose removal was requested, unless they have exited or the leader keeps them."""
        self.look_for_ends()
        infos = self.cluster.ask()
        leader = self.cluster.leader(infos)
        members = infos[leader.number] if leader else {}
        return [server.number for server in self.cluster.servers if Members.REMOVED in server.may_end_with
                and "becomes=gone" in members.get("raft_member_%d" % server.number, "becomes=gone")]

    def do_lines(self, lines):
        for number, words, block in lines:
            if block is None:
                self.do(number, words)
            else:
                for _ in range(int(words[1])):
                    self.do_lines(block)

    def act(self, words):
        verb = "network" if words[0] in NETWORK else "client" if words[0] in CLIENT else words[0]
        if verb in ("network", "crash", "kill", "pause") and self.log_in_first:
            for server in self.cluster.servers:
                speakers.log_in(server.address)
        self.log_in_first = verb in ("client", "run", "until", "elect", "expect")  # faults in a row stay close
        getattr(self, "do_" + verb)(words)
        self.injecting = None

    def do(self, number, words):
        self.number = number
        try:
            self.act(words)
        except (ValueError, IndexError, KeyError) as error:
            sentence = str(error) if isinstance(error, ValueError) else "cannot be understood"
            self.scenario.fail(number, sentence)
        except Unplayable as error:
            self.scenario.fail(number, str(error))
        except Stuck as problem:
            place = "%s:%d: %s" % (self.scenario.path, number, " ".join(words))
            raise Stuck("%s: %s" % (place, problem)) from None

    def note(self, words):
        """What is done to the cluster stands in the report, until the next such thing."""
        now = Fault(words[0], "", True)
        now.words, now.proof = " ".join(words), "done"
        if self.faults:
            self.faults[-1].ended_ns = now.began_ns
        self.faults.append(now)
        self.injecting = now
        self.say(now.words)

    # ---- servers ----

    def chosen(self, text):
        """Servers: 1,2,5 or 1-3 or words, or several of them."""
        found = []
        for one in text.split(","):
            found += [server for server in self.chosen_by(one) if server not in found]
        if self.injecting:
            self.injecting.hit.update(server.number for server in found)
        return found

    def chosen_by(self, word):
        members = self.cluster.servers
        if word in ("leader", "minority", "majority"):
            return nemesis.choose(word, self.cluster, self.dice)
        if word in ("all", "random"):
            return list(members) if word == "all" else [self.dice.choice(members)]
        if word == "followers":
            return [server for server in members if server is not self.cluster.leader()]
        first, _, last = word.partition("-")
        while len(self.cluster.everybody) < int(last or first):
            self.steps.watch_server(self.cluster.add_server())
        return [self.cluster[number] for number in range(int(first), int(last or first) + 1)]

    def look_for_ends(self):
        """Who was removed from the cluster ends by itself, and is no server of it any more."""
        self.cluster.look_for_ends()
        for server in list(self.cluster.servers):
            if server.process is None and server.ended_with == Members.REMOVED:
                self.cluster.remove_server(server)

    # ---- time ----

    def pass_time(self, length, words="no fault", go_on=()):
        until = time.monotonic() + length
        while self.due and self.due[0][0] < until:
            super().pass_time(self.due[0][0] - time.monotonic(), words, go_on)
            self.do(*self.due.pop(0)[1:])
        super().pass_time(until - time.monotonic(), words, go_on)

    def do_run(self, words):
        self.pass_time(seconds(words[1]), self.faults[-1].words if self.faults else "no fault")

    def do_at(self, words, since=None):
        """at TIME ACTION: without waiting for it"""
        when = (since or self.began) + seconds(words[1])
        self.due.append((when, self.number, words[2:]))
        self.due.sort(key=lambda action: action[0])

    def do_after(self, words):
        self.do_at(words, time.monotonic())

    # ---- work ----

    def do_load(self, _words):
        """Clients work all the time."""

    do_leases = do_load  # some of them hold keys that end by themselves

    def address(self, words):
        """Whom a command goes to, and the command."""
        via = words[-1] if words[-2:-1] == ["via"] else None
        server = self.chosen(via)[0] if via else self.cluster.leader() or self.cluster.running()[0]
        return server.address, words[:-2] if via else words

    def do_client(self, words):
        self.last = speakers.tell(*self.address(words))

    def do_async(self, words, kind=speakers.Async):
        """async NAME COMMAND"""
        speaker = self.speakers.setdefault(words[1], kind())
        speaker.say(*self.address(words[2:]))

    def do_pipe(self, words):
        self.do_async(words, speakers.Pipe)

    def do_snapshot(self, words):
        for server in self.chosen(words[1]):
            self.raftctl("snapshot", str(server.number))

    def raftctl(self, *words):
        to = [word for server in self.cluster.running() if not server.is_paused
              for word in ("-s", server.address)]
        patience = Patience(EXPECT_SECONDS)
        while True:
            done = subprocess.run([self.cluster.raftctl, words[0], *to, *words[1:]], text=True,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
            if done.returncode == 0:
                return
            if done.returncode != 69 or not patience.is_left():
                raise Stuck(done.stdout.strip())

    def do_transfer(self, words):
        self.raftctl("transfer", str(self.chosen(words[1])[0].number))

    def do_elect(self, words):
        """Leadership is handed over: nobody's timers can be held here."""
        if not self.is_leader(words[1:]):
            self.raftctl("transfer", words[1])
        self.do_expect(["expect", "leader", words[1]])

    def do_member(self, words):
        """member add 6 [learner], remove SERVERS [force], promote, demote 6, replace 3 by 6, set 1,2"""
        self.note(words)
        verb, servers = words[1], self.chosen(words[2])
        more = {"learner": ["--learner"], "force": ["--force"]}.get(words[-1], [])
        told = [str(server.number) for server in servers]
        if verb == "add":
            told += [servers[0].peer_address, servers[0].address]
        if verb == "replace":
            new = self.chosen(words[4])[0]
            told += [str(new.number), new.peer_address, new.address]
        stay = servers if verb == "set" else []
        for server in self.cluster.servers if verb == "set" else servers:
            if verb in ("remove", "replace", "set") and server not in stay:
                server.may_end_with.add(Members.REMOVED)
        self.steps.add(" ".join(words))
        try:
            self.raftctl("member", "--no-wait", *more, verb, *told)
            self.last = "OK"
        except Stuck:
            self.last = "error"

    def do_readmit(self, words):
        self.do_member(["member", *words])

    # ---- faults ----

    def do_network(self, words):
        self.note(words)
        if words[0] == "heal":  # clocks as well
            for server in self.cluster.servers:
                server.spoil("clocks", "")
        before = dict(self.rules.rules)
        rules = self.rules.take(words)
        self.faults[-1].hit = nemesis.most_affected(
            pair for pair, rule in rules.items() if rule != before.get(pair) and words[0] != "heal")
        self.cluster.network.set(rules)

    def do_reset(self, words):
        """reset 1 - 3: the connections between them"""
        self.note(words)
        for one in self.chosen(words[1]):
            for other in self.chosen(words[3]):
                if one is not other:
                    self.cluster.network.reset((one.number, other.number))
                    self.cluster.network.reset((other.number, one.number))

    def do_clock(self, words):
        """clock SERVERS rate 1.2, or jump 10s, on top of earlier ones"""
        self.note(words)
        for server in self.chosen(words[1]):
            if words[2] == "rate":
                self.cluster.clocks.go_at(max(float(words[3]), self.cluster.clocks.rate()))
                server.spoil("clocks", "clock-rate=" + words[3])
            else:
                self.jumps[server] = self.jumps.get(server, 0) + seconds(words[3])
                server.spoil("clocks", "clock-jump=%dms" % (1000 * self.jumps[server]))

    def do_disk(self, words):
        self.note(words)
        for server in self.chosen(words[1]):
            if server.disk is None:
                raise Unplayable("disk faults need a build without sanitizers")
            usual = {"slow_ms": int(sum(self.scenario.disk_sync) * 500)}
            orders = self.disks.setdefault(server, dict(usual))
            if words[2] == "heal":
                orders = self.disks[server] = usual
            elif words[2].startswith("slow="):
                orders["slow_ms"] = int(seconds(words[2][5:]) * 1000)
            else:
                orders.update(ORDERS[words[2]])
            server.may_end_with.add(disk.FAILED)
            server.disk.order(**orders)
            server.send_missed_faults()

    def end(self, words, number):
        self.note(words)
        self.look_for_ends()
        self.cluster.end([s for s in self.chosen(words[1]) if s.process is not None], number)

    def do_kill(self, words):
        self.end(words, signal.SIGKILL)

    do_crash = do_kill  # what was not synced is lost

    def do_stop(self, words):
        self.end(words, signal.SIGTERM)

    def do_wipe(self, words):
        """Its directory is gone, and it has a new one."""
        self.end(words, signal.SIGKILL)
        for server in self.chosen(words[1]):
            shutil.rmtree(server.data)
            server.make("--init")

    def do_restart(self, words):
        self.note(words)
        self.look_for_ends()
        for server in self.chosen(words[1]):
            if server.process is not None:
                server.end(signal.SIGTERM)
            server.start()

    def do_pause(self, words):
        self.note(words)
        for server in self.chosen(words[1]):
            server.signal(signal.SIGSTOP)

    def do_resume(self, words):
        self.note(words)
        for server in self.chosen(words[1]):
            server.signal(signal.SIGCONT)
            server.send_missed_faults()

    def do_chaos(self, words):
        """All that a run does to a cluster by itself, for so long."""
        self.chaos(nemeses.usual(self.options.network, self.options.build), seconds(words[1]))

    # ---- expectations ----

    def do_until(self, words):
        """until expect WHAT within TIME"""
        self.act(words[1:words.index("within")])

    def do_not(self, words):
        self.do_expect(words[1:], False)

    def do_expect(self, words, wanted=True):
        holds = getattr(self, "is_" + words[1])
        patience = Patience(EXPECT_SECONDS * self.cluster.slow)
        while bool(holds(words[2:])) is not wanted:
            if not patience.is_left():
                raise Stuck("expectation failed (the last reply was %s)" % self.last)
            self.look_for_ends()
            self.pass_time(0.05)

    def is_leader(self, words):
        leader = self.cluster.leader()
        if words[0] in ("one", "none"):
            return (leader is not None) == (words[0] == "one")
        if words[0] == "not":
            return leader is not None and leader not in self.chosen(words[1])
        return leader in self.chosen(words[0])

    def is_state(self, words):
        infos = self.cluster.ask()
        return all(infos.get(server.number, {}).get("raft_state") == words[1]
                   for server in self.chosen(words[0]))

    def is_term(self, _words):
        """The same as before, unless the machine was short of processors or disks for an election's time:
        then there may have been one for no other reason."""
        self.shortage.look()
        term, since = self.cluster.term(), self.seen_ns
        was, self.seen_term, self.seen_ns = self.seen_term, term, self.shortage.seen[-1][0]
        return was in (0, term) or self.shortage.seconds(since, self.seen_ns) > 0.15

    def is_answer(self, words):
        """Of the last command that was waited for, or of a client that does not wait."""
        last = self.speakers[words[0]].last if len(words) > 1 else self.last
        return last is not None and (last == words[-1] or last.startswith(words[-1]) and words[-1] != "OK")

    def is_value(self, words):
        """As any server reads it, which asks the leader."""
        self.do_client(["get", words[0]] + (["via", words[3]] if len(words) > 3 else []))
        return self.last == words[1]

    def is_stopped(self, words):
        """By itself, and it said why."""
        self.look_for_ends()
        return all(server.process is None and (len(words) == 1 or words[1] in server.last_words())
                   for server in self.chosen(words[0]))

    def members(self, votes):
        infos = self.cluster.ask()
        leader = self.cluster.leader(infos)
        return leader and {int(name[len("raft_member_"):]) for name, text in infos[leader.number].items()
                           if re.match(r"raft_member_\d", name) and "voter=%d" % votes in text}

    def is_members(self, words):
        return self.members(True) == {server.number for server in self.chosen(words[0])}

    def is_learners(self, words):
        return self.members(False) == {server.number for server in self.chosen(words[0])}

    def is_unrecognised(self, words):
        """unrecognised 3 on 1,2: by these, else by all that run."""
        infos = self.cluster.ask()
        lost = {server.number for server in self.chosen(words[0])}
        others = [s.number for s in (self.chosen(words[2]) if len(words) > 2 else self.cluster.running())
                  if s.number not in lost]
        return all("raft_unrecognised_%d" % number in infos.get(other, {}) for other in others
                   for number in lost)

    def has_come_to(self, name, servers, place):
        infos = self.cluster.ask()
        return all(int(infos.get(server.number, {}).get(name, 0)) >= int(place) for server in servers)

    def is_snapshot(self, words):
        """snapshot SERVERS [>= 12]"""
        place = words[2] if len(words) > 2 else 1
        return self.has_come_to("raft_snapshot_index", self.chosen(words[0]), place)

    def is_commit(self, words):
        """commit on SERVERS >= 12"""
        return self.has_come_to("raft_commit_index", self.chosen(words[1]), words[3])

    def is_committed(self, words):
        return any(self.has_come_to("raft_commit_index", [server], words[0])
                   for server in self.cluster.servers)

    def is_agree(self, _words):
        """All follow one leader; that they hold the same is checked when the work has ended."""
        infos = self.cluster.ask()
        return len(infos) == len(self.cluster.running()) and (
            len({info["raft_leader_id"] for info in infos.values()} - {"0"}) == 1)

    def is_linearizable(self, _words):
        """That is checked at the end of every run."""
        return True
