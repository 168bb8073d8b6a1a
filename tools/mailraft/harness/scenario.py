"""Scenario files (*.scn), as far as real processes can play them. The simulator has the whole language, and
its grammar (tools/lib/scenario/scenario_parse.c). What makes no sense here is refused by name, with its line and the
reason."""
import io
import re
import sys

from mailraft.harness.inputs import MIB, read_text

FILE_MIB_MAX, EXPANDED_MIB_MAX, DEPTH_MAX, SERVERS_MAX, LINE_WORDS_MAX = 16, 40, 16, 32, 256
WORD_OVERHEAD = 100  # bytes of memory

UNITS = {"us": 1e-6, "ms": 1e-3, "s": 1, "m": 60}
POSSESSIVE = "+" if sys.version_info >= (3, 11) else ""  # saves memory; raftlab also runs on Python 3.9
WORD = re.compile(r'"((?:\\.|[^"\\])*%s)"(?:\*(\d+))?|(#.*)|([^\s#]\S*)' % POSSESSIVE)
SETTINGS = ("election-timeout", "heartbeat")

TIMERS = "their election timers cannot be frozen or fired"
EMPTY = "they begin with an empty log"
BUILD = "all run this build and start together"
COUNTED = "their calls are not counted"
REFUSED = {"timers": TIMERS, "timeout": TIMERS, "log": EMPTY, "term": EMPTY, "feature": BUILD,
           "founded": BUILD, "upgrade": BUILD, "crash-at-write": COUNTED, "kill-at-write": COUNTED,
           "exhaust": "memory, threads and descriptors belong to the host",
           "relocate": "their addresses are fixed",
           "full": "the kernel manages the queues between them", "swap": "data directories cannot be moved"}
POSITION = "an entry's position depends on the load"
MESSAGES = "their messages are not counted"
NOT_EXPECTED = {"log": POSITION, "log-bytes": POSITION, "messages": MESSAGES, "bytes": MESSAGES,
                "said": "the number of log lines is not deterministic"}
DISK = re.compile(r"sync=EIO|write=EIO|write=ENOSPC|slow=[\d.]+m?s|stall|heal")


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


def split(line, bytes_left=EXPANDED_MIB_MAX * MIB):
    """A line's words; "..." is one, "..."*N is the text N times over, and # begins a comment."""
    words = []
    for match in WORD.finditer(line):
        quoted, times, comment, plain = match.groups("")
        if comment:
            break
        word, count = plain or re.sub(r"\\(.)", r"\1", quoted), int(times or 1)
        bytes_left -= max(len(word), 1) * count + WORD_OVERHEAD
        if bytes_left < 0:
            raise ValueError("the expanded scenario exceeds the limit of %d MiB" % EXPANDED_MIB_MAX)
        if len(words) == LINE_WORDS_MAX:
            raise ValueError("the line exceeds the limit of %d words" % LINE_WORDS_MAX)
        words.append(word * count)
    return words


def why_not(words, can_reset):
    """Why real processes cannot play this statement; None: they can."""
    verb = words[0]
    if verb in ("at", "after"):
        return why_not(words[2:], can_reset)
    if verb in ("until", "not"):
        return why_not(words[1:], can_reset)
    if verb == "expect":
        what = words[1]
        if what == "term" and words[2] != "same":
            reason = "the number of elections is not deterministic"
        else:
            reason = NOT_EXPECTED.get(what)
            if what in ("snapshot", "commit") and words[-2] in ("=", "<=", "<", ">"):
                reason = POSITION
        return reason and "\"%s\" cannot be checked on real processes: %s" % (" ".join(words[:3]), reason)
    reason = REFUSED.get(verb)
    if verb == "disk" and not DISK.fullmatch(" ".join(words[2:])):
        verb, reason = "disk ... " + " ".join(words[2:]), "only its calls can fail or wait"
    if verb in ("hold", "release") and words[4:] not in ([], ["any"]):
        verb, reason = "%s ... %s" % (verb, words[4]), "all messages of a link can be held, not one kind"
    if verb == "reset" and not can_reset:
        reason = "only proxied links can be reset (--network proxy)"
    if verb == "member" and words[1] == "move":
        verb, reason = "member move", "their addresses are fixed"
    return reason and "\"%s\" cannot be played on real processes: %s" % (verb, reason)


class Scenario:
    """A file: what its head asks for, and its lines as (number, words, lines of a block or None)."""

    def __init__(self, path, verbs, can_reset):
        """`verbs`: the first words that there are, and "expect leader" and the like."""
        self.path, self.verbs, self.can_reset = path, verbs, can_reset
        self.servers, self.design, self.settings = 3, None, []
        self.latency, self.disk_sync = (0, 0), (0, 0)  # seconds
        self.lines = self.parse(self.statements(read_text(path, FILE_MIB_MAX)), 0)

    def statements(self, text):
        """Yields (line number, words) for each line that is not empty."""
        bytes_left = EXPANDED_MIB_MAX * MIB
        for number, line in enumerate(io.StringIO(text, newline=None), 1):
            try:
                words = split(line, bytes_left)
            except ValueError as error:
                self.fail(number, str(error))
            bytes_left -= sum(len(word) + WORD_OVERHEAD for word in words)
            if words:
                yield number, words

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
                    reason = self.refusal(words)
                    if reason:
                        self.fail(number, reason)
                    found.append((number, words, None))
            except (ValueError, IndexError) as error:
                self.fail(number, str(error) if isinstance(error, ValueError) else "missing argument")
        return found

    def refusal(self, words):
        """Why this statement cannot be played, or None."""
        return why_not(words, self.can_reset) or self.unknown(words)

    def unknown(self, words):
        """What is wrong with a statement that begins with no word of the language, or None."""
        if words[0] in ("at", "after"):
            return self.unknown(words[2:])
        if words[0] in ("until", "not"):
            return self.unknown(words[1:])
        verb = " ".join(words[:2]) if words[0] == "expect" else words[0]
        return None if verb in self.verbs else "\"%s\" is not a scenario statement" % verb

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
