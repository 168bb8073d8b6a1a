"""What is done to the cluster: one fault at a time, each with a proof that it did something.

A nemesis begins a fault, says in words what it does, and ends it. What it has proved is told then;
nothing proved is a fault without effect, and makes the run inconclusive.

Thread: the one of the run."""
import collections
import errno
import signal
import time

from mailraft.harness import disk, log_events, resp
from mailraft.harness.patience import NotSetUp, Patience
from mailraft.stress.network import CUT, HELD, Rule


BUSY_DISK_MS = 30  # a sync, when a server is about to be killed


def numbers(servers):
    return ", ".join(str(server.number) for server in sorted(servers, key=lambda s: s.number))


def choose(target, cluster, dice):
    """Servers that are meant by "leader", "one", "minority", "majority" or "all"."""
    servers = [server for server in cluster.running() if not server.is_paused]
    dice.shuffle(servers)
    quorum = len(cluster.servers) // 2 + 1
    if target == "all":
        return servers
    leader = cluster.leader()
    if leader in servers and target != "one":
        servers.remove(leader)
        servers.insert(0, leader)
    count = {"leader": 1, "one": 1, "minority": quorum - 1, "majority": quorum}[target]
    return servers[:max(count, 1)]


class Nemesis:
    name = ""
    targets = ("leader", "one", "minority", "majority", "all")
    networks: tuple[str, ...] = ("inside", "proxy", "netns")  # with which it can be done
    takes = None  # what only one fault at a time may have: the network's rules, or servers' memory
    # Of several faults the lowest begins first and ends last. Those that make a server unresponsive are above 5,
    # because the others need its cooperation to begin and to end.
    layer = 4
    explains = ()  # patterns of lines at level error that servers may write because of it
    is_opt_in = False  # injected only into a target, and only if --nemesis names it
    excuse = ""  # why it had no effect, if it knows

    def __init__(self, cluster, dice):
        self.cluster, self.dice = cluster, dice
        self.hit = set()  # IDs of the servers that the fault has affected

    def choose(self, target):
        """Selects the victims and records them for the report."""
        victims = choose(target, self.cluster, self.dice)
        self.hit.update(victim.number for victim in victims)
        return victims

    def choose_one(self, target):
        victims = self.choose(target)
        if not victims:
            raise NotSetUp("no server is running")
        return victims[0]

    @staticmethod
    def why_not(_build):
        """Why it cannot be done here, to servers of this build; None: it can."""
        return None

    def begin(self, target):
        """Returns what it does, in words."""
        raise NotImplementedError

    def go_on(self):
        """Called ten times a second while the fault lasts."""

    def end(self):
        """Makes good what it did. Returns the proof that there was an effect, or None."""
        raise NotImplementedError

    def aftermath(self):
        """Called when all faults have ended. Returns what it has measured of the service, or None."""
        return None


class Kill(Nemesis):
    """SIGKILL with loss of unsynced data; restart when the fault ends."""
    name = "kill"

    def begin(self, target):
        victims = self.kill(target)
        return "kill -9 of %s (%s)" % (target, numbers(victims))

    def kill(self, target):
        victims = self.choose(target)
        disks = [victim.disk for victim in victims if victim.disk]
        for one in disks:
            one.order(slow_ms=BUSY_DISK_MS)  # or there would rarely be anything to lose
        time.sleep(3 * BUSY_DISK_MS / 1000)
        processes = {victim.number: victim.count_processes() for victim in victims}
        ended = self.cluster.end(victims, signal.SIGKILL)
        self.killed = sum(processes[number] for number, status in ended.items() if status == -signal.SIGKILL)
        for one in disks:
            one.order()
        lost = sum(victim.disk.unsynced() for victim in victims if victim.disk)
        self.lost = ", %d unsynced bytes lost" % lost if lost else ""
        return victims

    def end(self):
        self.cluster.start_all()
        return "%d processes killed by signal 9%s" % (self.killed, self.lost) if self.killed else None


class Crashes(Kill):
    """Repeated SIGKILL of changing servers, each restarted immediately."""
    name = "crashes"
    targets = ("minority", "majority", "all", "random")

    def begin(self, target):
        self.target, self.count, self.until = target, 0, 0
        return "repeated crashes of %s" % target

    def go_on(self):
        if time.monotonic() < self.until:
            return
        target = self.dice.choice(self.targets[:3]) if self.target == "random" else self.target
        self.kill(target)
        self.count += self.killed
        self.cluster.start_all()
        self.until = time.monotonic() + self.dice.uniform(0.2, 1.2) * self.cluster.slow

    def end(self):
        return "%d processes killed by signal 9" % self.count if self.count else None


class Pause(Nemesis):
    """SIGSTOP; SIGCONT when the fault ends."""
    name = "pause"
    layer = 9

    def begin(self, target):
        self.victims = self.choose(target)
        for victim in self.victims:
            victim.signal(signal.SIGSTOP)
        return "pause of %s (%s)" % (target, numbers(self.victims))

    def end(self):
        alive = [victim for victim in self.victims if victim.process is not None]
        stopped = sum(victim.count_processes() for victim in alive if victim.is_stopped())
        for victim in alive:
            victim.signal(signal.SIGCONT)
        return "%d processes paused" % stopped if stopped else None


class Stutter(Nemesis):
    """Repeated short pauses, as on an overloaded host."""
    name = "stutter"
    layer = 9
    targets = ("leader", "one", "minority")

    def begin(self, target):
        self.target, self.victims, self.count = target, [], 0
        return "stuttering of %s" % target

    def go_on(self):
        if self.victims and time.monotonic() < self.until:
            return
        if self.victims:
            self.resume()
            return
        self.victims = self.choose(self.target)
        for victim in self.victims:
            victim.signal(signal.SIGSTOP)
        self.until = time.monotonic() + self.dice.uniform(0.2, 1.2)

    def resume(self):
        for victim in self.victims:
            if victim.process is not None:
                self.count += victim.is_stopped()
                victim.signal(signal.SIGCONT)
        self.victims = []

    def end(self):
        self.resume()
        return "stopped %d times" % self.count if self.count else None


class Restart(Nemesis):
    """SIGTERM and immediate restart, one server at a time."""
    name = "restart"
    layer = 3
    targets = ("leader", "all")

    def begin(self, target):
        victims = self.choose(target)
        self.count = len(victims)
        for victim in victims:
            victim.stop()
            victim.start()
        return "graceful restart of %s (%s)" % (target, numbers(victims))

    def end(self):
        return "%d processes restarted" % self.count if self.count else None


class Disk(Nemesis):
    """Slow or stalled syncs, ENOSPC, and I/O errors that stop the server."""
    name = "disk"
    targets = ("slow", "stalled", "full", "failed")
    layer = 7
    explains = (r"stopping: .*(No space left on device|Input/output error)",
                r"storage msg=.*(No space left on device|Input/output error)",
                log_events.EXIT_ON_STALLED_DISK)
    ORDERS = {"slow": {"slow_ms": 30}, "stalled": {"stalled": 1}, "full": {"write_errno": errno.ENOSPC},
              "failed": {"sync_errno": errno.EIO}}

    @staticmethod
    def why_not(build):
        return None if disk.library(build) else "its preloaded library does not work with a sanitizer"

    def begin(self, target):
        self.target = target
        whom = self.dice.choice(("leader", "one", "minority"))
        self.victims = [v for v in self.choose(whom) if v.disk]
        self.before = {victim: victim.disk.disturbed() for victim in self.victims}
        for victim in self.victims:
            victim.may_end_with.add(disk.FAILED)  # where it stands still: when told to end
            victim.disk.order(**self.ORDERS[target])
        self.durable = collections.defaultdict(set)  # by process: durable indexes seen since a sync failed
        return "disk %s, of %s (%s)" % (target, whom, numbers(self.victims))

    def go_on(self) -> None:
        """While every sync fails, the durable index may pass only the sync that was in flight at the start."""
        for victim in self.victims if self.target == "failed" else ():
            if victim.process is None or victim.disk.disturbed() == self.before[victim]:
                continue
            index = int(resp.info(victim.address, 0.2).get("raft_durable_index", 0))
            seen = self.durable[victim.process]
            if index > max(seen, default=0):
                seen.add(index)
                if len(seen) == 3:
                    self.cluster.ended.append("server %d ignored failed syncs of its log" % victim.number)

    def end(self):
        for victim in self.victims:
            victim.disk.order()
        calls = sum(victim.disk.disturbed() - before for victim, before in self.before.items())
        failing = [v for v in self.victims if self.target != "slow" and v.disk.disturbed() > self.before[v]]
        # A victim that was paused exits only now, and must not stay down.
        patience = Patience(2 * self.cluster.slow)
        while self.target != "stalled" and any(v.process and v.process.poll() is None for v in failing):
            if not patience.is_left():
                break
        self.cluster.look_for_ends()
        ended = [victim for victim in self.victims if victim.process is None]
        for victim in failing:
            victim.failing = victim.process  # one that stands still has still to find out
        self.cluster.start_all()
        for victim in self.victims:
            victim.may_end_with.discard(disk.FAILED)
        return "%d calls failed or waited, %d servers exited" % (calls, len(ended)) if calls else None


# ---- the network ----

def both_ways(pairs):
    return {pair for a, b in pairs for pair in ((a, b), (b, a))}


def between(some, others):
    return both_ways((a, b) for a in some for b in others)


def cuts(target, cluster, dice):
    """The (from, to) that a partition cuts, and the target in words. The leader loses somebody in any case:
    the others have nothing to say to each other."""
    everybody = [server.number for server in cluster.servers]
    dice.shuffle(everybody)
    leader = (choose("leader", cluster, dice)[:1] or cluster.servers[:1])[0].number
    everybody.remove(leader)
    everybody.insert(dice.choice((0, len(everybody))), leader)
    half = len(everybody) // 2
    if target in ("leader", "one"):
        alone = choose(target, cluster, dice)[:1] or cluster.servers[:1]
        return between([alone[0].number], set(everybody) - {alone[0].number}), "server %d is isolated" % (
            alone[0].number)
    if target == "all":
        return between(everybody, everybody), "every server is isolated"
    if target == "halves":
        return between(everybody[:half], everybody[half:]), "%s / %s" % tuple(
            ",".join(map(str, sorted(part))) for part in (everybody[:half], everybody[half:]))
    if target == "bridge":
        return between(everybody[:half], everybody[half + 1:]), "only %d reaches both halves" % (
            everybody[half])
    if target == "ring":
        ends = everybody[:1] if len(everybody) > 3 else []  # or all would be neighbours
        near = both_ways(zip(everybody, everybody[1:] + ends))
        return {(a, b) for a in everybody for b in everybody if a != b} - near, (
            "each server reaches only its neighbours")
    if target == "one-way":
        if dice.randrange(2):
            return {(leader, other) for other in everybody if other != leader}, (
                "server %d cannot send" % leader)
        return {(other, leader) for other in everybody if other != leader}, (
            "server %d cannot receive" % leader)
    pairs = [(a, b) for a in everybody for b in everybody if a != b]
    some = set(dice.sample(pairs, max(1, len(pairs) // 3)))
    some.add((leader, dice.choice([other for other in everybody if other != leader])))
    return some, "cut at random: " + " ".join("%d>%d" % pair for pair in sorted(some))


def most_affected(pairs):
    """The servers with the most links among these (from, to) pairs, such as the minority of a partition."""
    links = collections.Counter(number for pair in pairs if pair[0] != pair[1] for number in pair)
    return {number for number, count in links.items() if count == max(links.values())}


class OnNetwork(Nemesis):
    """A fault between servers, proved by what became of their messages."""
    takes = "rules"
    layer = 1

    def begin(self, target):
        self.before = self.cluster.network.effects()
        return self.disturb(target)

    def disturb(self, target):
        raise NotImplementedError

    def end(self):
        self.cluster.network.heal()
        patience = Patience(2)  # a log may lag a little
        while self.cluster.network.effects() == self.before and patience.is_left():
            pass
        after = self.cluster.network.effects()
        return ", ".join("%d %s" % (after[name] - count, name) for name, count in self.before.items()
                         if after[name] != count) or None


class Partition(OnNetwork):
    """Network partition; messages are lost or delivered late."""
    name = "partition"
    targets = ("leader", "one", "halves", "ring", "bridge", "one-way", "random", "all")

    def disturb(self, target):
        rule = self.dice.choice((CUT, HELD))
        pairs, words = cuts(target, self.cluster, self.dice)
        self.hit = most_affected(pairs)
        self.cluster.network.set(dict.fromkeys(pairs, rule))
        return "partition, %s (%s%s)" % (target, words, "; messages are delivered late" if rule.hold else "")


class Flap(OnNetwork):
    """Flapping partitions, up to ten per second."""
    name = "flap"
    targets = ("leader", "one", "halves", "random")

    def disturb(self, target):
        self.target = target
        return "flapping partition, %s" % target

    def go_on(self):
        pairs = cuts(self.target, self.cluster, self.dice)[0] if self.dice.randrange(2) else ()
        self.hit |= most_affected(pairs)
        self.cluster.network.set(dict.fromkeys(pairs, self.dice.choice((CUT, HELD))))


class Everywhere(OnNetwork):
    """One rule for all that some servers send."""
    targets = ("leader", "one", "all")

    def rule(self):
        """The rule, and in words."""
        raise NotImplementedError

    def disturb(self, target):
        rule, words = self.rule()
        senders = self.choose(target)
        self.cluster.network.set({(s.number, other.number): rule for s in senders
                                  for other in self.cluster.servers if other is not s})
        return "%s, for what %s sends (%s)" % (words, target, numbers(senders))


class Delay(Everywhere):
    """Random message delays."""
    name = "delay"

    def rule(self):
        most = self.dice.choice((20, 100, 400))
        return Rule(delay=(0, most / 1000)), "delay of up to %d ms" % most


class Loss(Everywhere):
    """Message loss; on real connections, packet loss with TCP retransmission."""
    name = "loss"

    def rule(self):
        part = self.dice.choice((5, 20, 50))
        return Rule(loss=part / 100), "loss of %d %%" % part


class Duplicate(Everywhere):
    """Duplicated messages."""
    name = "duplicate"
    networks = ("inside", "netns")

    def rule(self):
        part = self.dice.choice((5, 50))
        return Rule(duplicate=part / 100), "%d %% of the messages duplicated" % part


class Reorder(Everywhere):
    """Reordered messages."""
    name = "reorder"
    networks = ("inside", "netns")

    def rule(self):
        part = self.dice.choice((5, 50))
        return Rule(reorder=part / 100, delay=(0, 0.005)), "%d %% of the messages reordered" % part


class Corrupt(Everywhere):
    """Bit flips in frames that pass TCP's checksum (with netns, half of them do)."""
    name = "corrupt"

    def rule(self):
        part = self.dice.choice((1, 5, 20))
        return Rule(corrupt=part / 100), "a flipped bit in %d %% of the messages" % part
