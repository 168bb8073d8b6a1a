"""What stands between the servers, in three ways. `Inside`: they talk to each other directly, and spoil what
they send themselves, message by message, when they are told to (raftd --allow-faults). `Proxy`: each calls
each other one through a proxy, a process that spoils what TCP carries (proxy.c). `Netns`: each is a host of
its own, and a switch spoils packets (switch.c).

Thread: the one that made it."""
import collections
import contextlib
import itertools
import os
import re
import socket
import subprocess

from mailraft.harness import log_events
from mailraft.harness.patience import free_ports
from mailraft.stress import hosts
from mailraft.stress.evidence import Barriers, Timeline

# What becomes of what one server sends to another one: the parts that are lost (1: all), damaged,
# sent twice and overtaken; the delay in seconds; and whether nothing arrives before the rule changes.
# With an MTU, which only Netns supports, larger packets are lost.
Rule = collections.namedtuple("Rule", "loss corrupt duplicate reorder delay hold mtu",
                              defaults=(0, 0, 0, 0, (0, 0), False, 0))
GOOD = Rule()
CUT = Rule(loss=1)
HELD = Rule(hold=True)


class Network:
    """{(from, to): Rule} is in force until the next one; links that are not named are good."""

    settings = {}  # for the cluster.conf of each

    def __init__(self, servers, _build):
        """`servers`: the list of the members, which its owner changes."""
        self.servers = servers

    @property
    def pairs(self):
        return list(itertools.permutations([server.number for server in self.servers], 2))

    def addresses(self, _number):
        """Where a server listens for its peers, and for clients."""
        return ["127.0.0.1:%d" % port for port in free_ports(2)]

    def add(self, server):
        """It is a member, or will be one."""

    def remove(self, server):
        """It has ended for good."""

    def place(self, _server):
        """Its process is to be started within this context."""
        return contextlib.nullcontext()

    def dial_lines(self, _server):
        """For its cluster.conf."""
        return ""

    def set(self, rules):
        raise NotImplementedError

    def heal(self):
        self.set({})

    def effects(self):
        """What has been done to messages since the beginning: {what: how many}."""
        raise NotImplementedError


class Inside(Network):
    name = "inside"

    @staticmethod
    def words(rule):
        if rule.hold:
            return "delay=60s"  # or until it is healed
        if rule.loss == 1:
            return "cut"
        words = ["%s=%g%%" % (name, 100 * getattr(rule, name))
                 for name in ("loss", "corrupt", "duplicate", "reorder") if getattr(rule, name)]
        if rule.delay[1]:
            words.append("delay=%dms..%dms" % (rule.delay[0] * 1000, rule.delay[1] * 1000))
        return " ".join(words)

    def set(self, rules):
        for server in self.servers:
            server.spoil("messages", " ".join("%d %s" % (to, self.words(rule))
                                              for (sender, to), rule in rules.items()
                                              if sender == server.number))

    def effects(self):
        """Servers say so in their logs when the rule changes."""
        pattern = re.compile(log_events.MESSAGES_AFFECTED)
        return {"messages lost, late or changed": sum(
            int(count) for server in self.servers for count in pattern.findall(server.log_text()))}


class Proxy(Network):
    name = "proxy"

    def __init__(self, servers, build):
        super().__init__(servers, build)
        self.process = subprocess.Popen([build + "/proxy"], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, text=True, start_new_session=True)
        self.ports, self.rules = {}, {}
        self.counts = "0 0 0 0"

    def add(self, server):
        others = [other for other in self.servers if other is not server]
        for caller, called in [(server, other) for other in others] + [(other, server) for other in others]:
            pair = caller.number, called.number
            self.ports[pair], = free_ports(1)
            self.rules[pair] = GOOD
            self.tell("link %d %d %d %s" % (*pair, self.ports[pair], called.peer_address.rpartition(":")[2]))

    def tell(self, command):
        self.process.stdin.write(command + "\n")
        self.process.stdin.flush()
        self.counts = self.process.stdout.readline()

    def dial_lines(self, server):
        return "".join("dial %d 127.0.0.1:%d\n" % (called, port)
                       for (caller, called), port in self.ports.items() if caller == server.number)

    def set(self, rules):
        for pair in self.pairs:
            rule = rules.get(pair, GOOD)
            if rule != self.rules[pair]:
                self.rules[pair] = rule
                self.tell("rule %d %d %d %d %d %d %d" % (
                    *pair, rule.loss * 1e6, rule.delay[0] * 1e6, rule.delay[1] * 1e6,
                    rule.corrupt * 1e6, rule.hold))

    def reset(self, pair, both):
        """Its connections end at once; for who called the other alone, or for both sides."""
        self.tell("reset %d %d %d" % (*pair, both))

    def effects(self):
        names = ("bytes lost", "chunks delayed", "bits flipped", "connections reset")
        return dict(zip(names, map(int, self.counts.split())))


class Netns(Network):
    """This process moves into a namespace of its own, as host OUTSIDE: so do its clients."""
    name = "netns"
    OUTSIDE = 65534
    settings = {"protected-mode": "no", "insecure": "yes"}  # nobody else is in this network
    PEER_PORT, PORT = 7000, 6379

    def __init__(self, servers, build):
        super().__init__(servers, build)
        hosts.leave_for_new()
        outside = hosts.add_interface(self.OUTSIDE)
        self.channel, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        with theirs:
            self.process = subprocess.Popen([build + "/switch"], stdin=theirs, start_new_session=True)
        self.hosts, self.rules, self.unplugged = {}, {}, set()
        self.barriers = Timeline()
        self.tell("host %d" % self.OUTSIDE, outside)

    def tell(self, command, packets=None):
        """Hands the descriptor over, if there is one."""
        socket.send_fds(self.channel, [command.encode()], [] if packets is None else [packets])
        if packets is not None:
            os.close(packets)
        self.counts = self.channel.recv(1000).decode()

    def addresses(self, number):
        return ["%s:%d" % (hosts.address(number), port) for port in (self.PEER_PORT, self.PORT)]

    def add(self, server):
        host = self.hosts[server] = hosts.Host(server.number)
        self.tell("host %d" % server.number, host.packets)

    def remove(self, server):
        self.hosts.pop(server).close()
        self.tell("gone %d" % server.number)
        self.rules = {pair: rule for pair, rule in self.rules.items() if server.number not in pair}

    def place(self, server):
        return self.hosts[server].inside()

    def set(self, rules):
        for pair in self.pairs:
            rule = rules.get(pair, GOOD)
            if rule != self.rules.get(pair, GOOD):
                self.barriers.end()
                self.rules[pair] = rule
                self.tell("rule %d %d %d %d %d %d %d %d %d %d" % (
                    *pair, rule.loss * 1e6, rule.delay[0] * 1e6, rule.delay[1] * 1e6,
                    rule.corrupt * 1e6, rule.duplicate * 1e6, rule.reorder * 1e6, rule.hold, rule.mtu))
        self.note_barriers()

    def note_barriers(self) -> None:
        links = frozenset(pair for pair, rule in self.rules.items() if rule.hold or rule.loss == 1)
        self.barriers.begin(Barriers(links, frozenset(server.number for server in self.unplugged)))

    def reset(self, pair, both):
        """The next connection that says something that way ends at once; for who is spoken to alone, or for
        both sides."""
        self.tell("reset %d %d %d" % (*pair, both))

    def unplug(self, server):
        """Until all is healed, its link is down."""
        self.hosts[server].set_link(False)
        self.unplugged.add(server)
        self.note_barriers()

    def restart_host(self, server):
        """Its processes have ended; its kernel forgets all connections. An unplugged one stays so."""
        self.hosts[server].close()
        self.add(server)
        self.hosts[server].set_link(server not in self.unplugged)

    def heal(self):
        self.barriers.end()
        for server in self.unplugged:
            self.hosts[server].set_link(True)
        self.unplugged.clear()
        super().heal()

    def effects(self):
        """Counts that are up to date with the next command."""
        self.tell("counts")
        names = ("packets lost", "packets delayed", "packets duplicated", "packets reordered", "packets corrupted",
                 "of them with valid checksums", "connections reset")
        return dict(zip(names, map(int, self.counts.split())))


ALL = {kind.name: kind for kind in (Inside, Proxy, Netns)}
