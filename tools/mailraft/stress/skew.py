"""What clocks that go wrong do to those who measure time beside the servers."""
import datetime
import re

from mailraft.harness import history, log_events


class Clocks:
    """How fast the fastest of the servers' clocks has gone, and when."""

    def __init__(self):
        self.changes = [(0, 1.0)]  # (since, rate)

    def go_at(self, rate):
        """From now on. To be called before a clock is told to go faster, and after it goes slower."""
        self.changes.append((history.now_ns(), max(rate, 1.0)))

    def rate(self):
        return self.changes[-1][1]

    def passed_ns(self, since_ns, until_ns):
        """By the fastest clock."""
        ends = [began for began, _ in self.changes[1:]] + [until_ns]
        return sum(rate * max(0, min(end, until_ns) - max(began, since_ns))
                   for (began, rate), end in zip(self.changes, ends))


UNITS = {"ns": 1e-9, "us": 1e-6, "ms": 1e-3, "s": 1, "m": 60, "h": 3600}
STAMP = re.compile(r"time=(\S+)Z ")
ORDER = re.compile(r"(?= clock-)(?: clock-rate=([\d.]+))?(?: clock-jump=(-?\d+)(\w+))?")


def right_times(text):
    """The lines of a server's log, as (time, line), where the time is what a right clock would have shown,
    in seconds since 1970: the lines about its clocks tell how wrong they were from there on."""
    since, jump, rate = 0, 0, 1
    for line in text.splitlines():
        stamp = STAMP.match(line)
        if not stamp:
            continue
        shown = datetime.datetime.fromisoformat(stamp.group(1) + "+00:00").timestamp()
        if "room=clock" in line or re.search(log_events.STARTED, line):  # a new process has right clocks
            order = ORDER.search(line)
            since, jump, rate = shown, 0, 1
            if order:
                rate = float(order.group(1) or 1)
                jump = float(order.group(2) or 0) * UNITS[order.group(3) or "s"]
        yield since - jump + (shown - since) / rate, line
