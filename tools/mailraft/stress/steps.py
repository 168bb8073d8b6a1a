"""What is done to a cluster, step by step, in the language of scenarios: whatever does it comes by the
servers' processes, disks and network, and is noted there. So a run can be saved as a file to start from, in
the simulator (raftsim play) or here (raftstress play)."""
import itertools
import signal

from mailraft.harness import history

SIGNALS = {signal.SIGSTOP: "pause", signal.SIGCONT: "resume", signal.SIGTERM: "stop"}
DISK = {"sync_errno": "sync=EIO", "write_errno": "write=ENOSPC", "slow_ms": "slow=%dms", "stalled": "stall"}
HEADS = ("election-timeout", "heartbeat")  # a scenario has words of its own for these settings
# Of the others the simulator has these; there are no connections of clients in it.
OPTIONS = ("message-bytes", "window-bytes", "segment-bytes", "snapshot-log-bytes", "trailing-entries")


def numbers(some):
    return ",".join(map(str, sorted(some)))


def before(thing, method, note):
    """From now on `note` hears first of each call of this method of this very object."""
    do = getattr(thing, method)

    def noted(*arguments, **named):
        note(*arguments, **named)
        return do(*arguments, **named)

    setattr(thing, method, noted)


def rule_lines(rules):
    """As few as say it: who sends by the same rule to several, has one line."""
    def key(item):
        return item[0][0], item[1]

    for (sender, rule), group in itertools.groupby(sorted(rules.items(), key=key), key):
        links = "%d -> %s" % (sender, numbers(receiver for (_, receiver), _ in group))
        if rule.hold:
            yield "hold %s any" % links
        elif rule.loss == 1:
            yield "cut %s" % links
        else:
            yield from ("%s %s %g%%" % (name, links, 100 * getattr(rule, name))
                        for name in ("loss", "duplicate", "reorder", "corrupt") if getattr(rule, name))
            if rule.delay[1]:
                yield "delay %s %dms..%dms" % (links, *(1000 * end for end in rule.delay))


class Steps:
    """Thread: the one of the run."""

    def __init__(self, cluster):
        self.lines = None  # (ns, line), once it matters
        self.orders, self.rules = {}, {}  # what disks and network were told last
        self.jumps = {}  # how far clocks were set
        for server in cluster.everybody:
            self.watch_server(server)
        before(cluster.network, "set", self.set_rules)
        cluster.steps = self  # who adds a server, or changes members, says so

    def begin(self):
        self.lines = []

    def add(self, line):
        if self.lines is not None:
            self.lines.append((history.now_ns(), line))

    # ---- where they come from ----

    def watch_server(self, server):
        kill = "crash" if server.disk else "kill"  # what was not synced is lost, or stays

        def signalled(number):
            if number != signal.SIGCONT or server.is_paused:
                self.add("%s %d" % (SIGNALS.get(number, kill), server.number))

        before(server, "signal", signalled)
        before(server, "start", lambda: self.add("restart %d" % server.number))
        before(server, "spoil", lambda what, words: what == "clocks" and self.set_clock(server.number, words))
        if server.disk:
            before(server.disk, "order", lambda **orders: self.order_disk(server.number, orders))

    def order_disk(self, number, orders):
        if orders != self.orders.get(number, {}):
            self.orders[number] = orders
            self.add("disk %d heal" % number)
            for name, value in orders.items():
                words = DISK.get(name, "%s=%%d" % name)  # what there is no word for can be read, not played
                self.add("%sdisk %d %s" % ("" if name in DISK else "# ", number,
                                           words % value if "%" in words else words))

    def set_clock(self, number, words):
        """`words`: clock-rate=1.2, clock-jump=-10s, or none."""
        told = dict(word.split("=") for word in words.split())
        jump = told.get("clock-jump", "").replace("1h", "3600s")
        if self.jumps.get(number):
            self.add("clock %d jump %s" % (number, self.jumps[number]))
        self.jumps[number] = jump and (jump[1:] if jump[0] == "-" else "-" + jump)  # the way back
        if jump:
            self.add("clock %d jump %s" % (number, jump))
        else:
            self.add("clock %d rate %s" % (number, told.get("clock-rate", "1")))

    def set_rules(self, rules):
        if rules != self.rules:
            self.rules = dict(rules)
            self.add("heal")
            for line in rule_lines(rules):
                self.add(line)

    # ---- the file ----

    def scenario(self, run, rate):
        """`rate`: operations a second that clients have done."""
        cluster, options = run.cluster, run.options
        founders = options.servers
        heads = ["cluster %d" % founders]
        if len(cluster.everybody) > founders:
            heads.append("spares %d" % (len(cluster.everybody) - founders))
        heads += ["design %s" % options.design, "seed %d" % options.seed]
        for line in cluster.settings.splitlines():
            key = line.split()[0]
            if key in HEADS + OPTIONS:
                heads.append(line if key in HEADS else "option " + line)
        now = run.began_ns
        steps = ["load %d/s for %.1fs" % (max(rate, 1), max((run.healed_ns - now) / 1e9, 0.1))]
        for at, line in self.lines or []:
            if at > run.healed_ns:
                break  # they are only ended
            if at > now + 10**6:  # a millisecond
                steps.append("run %dms" % ((at - now) // 10**6))
                now += (at - now) // 10**6 * 10**6
            steps.append(line)
        return "\n".join([
            "# The faults that raftstress injected, as a starting point for raftsim play or raftstress play.",
            "# The load is the total of all clients. Remove the lines that you do not need.", *heads, "", *steps, "",
            "run 2s", "until expect leader one within 10s", "until expect agree within 60s",
            "expect linearizable", ""])
