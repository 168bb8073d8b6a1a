"""What a server's process holds, and what the whole machine is short of, as the kernel tells."""
import collections
import os

from mailraft.harness import history


class Vitals(collections.namedtuple("Vitals", "descriptors threads mib")):
    names = ("descriptors", "threads", "MiB of memory")


def of(server):
    """Of one that is elsewhere nothing can be seen."""
    if server.process.pid == 0:
        return Vitals(0, 0, 0)
    process = "/proc/%d/" % server.process.pid
    with open(process + "status", encoding="ascii", errors="replace") as status:
        found = dict(line.split(":", 1) for line in status)
    return Vitals(len(os.listdir(process + "fd")), int(found["Threads"]),
                  int(found["RssAnon"].split()[0]) >> 10)


def most(several):
    """The largest of each."""
    return Vitals(*map(max, zip(*several)))


class Shortage:
    """How long something on this machine has waited for a processor or for a disk, seen now and then."""

    def __init__(self):
        self.seen = []
        self.look()

    @staticmethod
    def total():
        """Seconds since the machine has started; None where the kernel does not count them."""
        total = 0
        for what in ("cpu", "io"):
            try:
                with open("/proc/pressure/" + what, encoding="ascii") as pressure:
                    total += int(pressure.readline().rpartition("total=")[2]) / 1e6
            except OSError:
                return None
        return total

    def look(self):
        self.seen.append((history.now_ns(), self.total()))

    def seconds(self, since_ns, until_ns):
        """Of that time; all of it, if the kernel does not tell."""
        length = (until_ns - since_ns) / 1e9
        before = [total for at, total in self.seen if at <= since_ns][-1:] or [self.seen[0][1]]
        after = [total for at, total in self.seen if at >= until_ns][:1] or [self.total()]
        return length if None in before + after else min(length, after[0] - before[0])
