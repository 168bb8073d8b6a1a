"""The header and the blocks of a scenario file (*.scn), for the players of raftstress and raftlab.
The grammar is in tools/lib/scenario/scenario_parse.c."""
import re

from mailraft.harness.inputs import read_text

FILE_MIB_MAX, DEPTH_MAX, SERVERS_MAX = 16, 16, 32
UNITS = {"us": 1e-6, "ms": 1e-3, "s": 1, "m": 60}
SETTINGS = ("election-timeout", "heartbeat")


class Unplayable(Exception):
    """A line that cannot be played, with its place."""


def seconds(text):
    match = re.fullmatch(r"(-?[\d.]+)(us|ms|s|m)", text)
    if not match:
        raise ValueError("expected a time, such as 250ms: %s" % text)
    return float(match.group(1)) * UNITS[match.group(2)]


def time_range(text):
    """(least, most) of 5ms..20ms, or of one time."""
    first, _, last = text.partition("..")
    return seconds(first), seconds(last or first)


class Scenario:
    """A file: what its head asks for, and its lines as (number, words, lines of a block or None)."""

    def __init__(self, path, verbs):
        """`verbs`: the first words that there are, and "expect leader" and the like."""
        self.path, self.verbs = path, verbs
        self.servers, self.design, self.settings = 3, None, []
        self.latency, self.disk_sync = (0, 0), (0, 0)  # seconds
        self.lines = self.parse(self.statements(read_text(path, FILE_MIB_MAX)), 0)

    def statements(self, text):
        """Yields (line number, words) for each line that is not empty."""
        raise NotImplementedError

    def fail(self, number, sentence):
        raise Unplayable("%s:%d: %s" % (self.path, number, sentence))

    def parse(self, lines, depth):
        found = []
        for number, words in lines:
            if words == ["}"] and depth > 0:
                return found
            try:
                if words[0] == "repeat" and words[-1] == "{":
                    if depth == DEPTH_MAX:
                        self.fail(number, "nesting exceeds the limit of %d repeat blocks" % DEPTH_MAX)
                    found.append((number, words, self.parse(lines, depth + 1)))
                elif not self.take_head(words):
                    reason = self.refusal(number, words)
                    if reason:
                        self.fail(number, reason)
                    found.append((number, words, None))
            except (ValueError, IndexError) as error:
                self.fail(number, str(error) if isinstance(error, ValueError) else "missing argument")
        return found

    def refusal(self, number, words):
        """Why this statement cannot be played, or None."""
        raise NotImplementedError

    def unknown(self, words):
        """The statement's verb if the player lacks it, or None."""
        if words[0] in ("at", "after"):
            return self.unknown(words[2:])
        if words[0] in ("until", "not"):
            return self.unknown(words[1:])
        verb = " ".join(words[:2]) if words[0] == "expect" else words[0]
        return None if verb in self.verbs else verb

    def take_head(self, words):
        if words[0] == "cluster":
            self.servers = int(words[1])
            if not 1 <= self.servers <= SERVERS_MAX:
                raise ValueError("a cluster has 1 to %d servers" % SERVERS_MAX)
        elif words[0] == "design":
            self.design = "mixed" if words[1] == "all" else words[1]
        elif words[0] == "option":
            self.settings.append(" ".join(words[1:]))
        elif words[0] in SETTINGS:
            self.settings.append(" ".join(words))
        elif words[0] == "latency":
            self.latency = time_range(words[1])
        elif words[0] == "disk-sync":
            self.disk_sync = time_range(words[1])
        else:
            return words[0] in ("seed", "seeds", "spares")  # spares come when they are needed
        return True
