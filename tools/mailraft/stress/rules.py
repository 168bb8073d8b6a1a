"""What a scenario says of the network, as rules for links (network.Rule)."""
from mailraft.stress.network import GOOD, Rule

from mailraft.harness import scenario

CHANCES = ("loss", "duplicate", "reorder", "corrupt")


def part(text):
    """5% is 0.05."""
    if not text.endswith("%"):
        raise ValueError("expected a percentage, such as 5%%: %s" % text)
    return float(text[:-1]) / 100


class Rules:
    """{(from, to): Rule}, changed by one statement after the other."""

    def __init__(self, choose, everybody, latency):
        """`choose(text)`: the numbers that it means; `everybody()`: all. `latency`: where nothing is said."""
        self.choose, self.everybody, self.latency = choose, everybody, latency
        self.rules = {}

    def change(self, links, **changes):
        usual = Rule(delay=self.latency)
        for pair in links:
            if pair[0] != pair[1]:
                self.rules[pair] = self.rules.get(pair, usual)._replace(**changes)

    def between(self, some, others):
        return [(a, b) for a in some for b in others]

    def links(self, words):
        """Of `1 -> 2 ...` or `1 ...`, and the words behind."""
        some = self.choose(words[0])
        if words[1:2] == ["->"]:
            return self.between(some, self.choose(words[2])), words[3:]
        everybody = self.everybody()
        return self.between(some, everybody) + self.between(everybody, some), words[1:]

    def partition(self, groups):
        """Who is in none is with the others that are in none."""
        everybody = self.everybody()
        parts = [self.choose(group) for group in groups]
        parts.append([one for one in everybody if not any(one in some for some in parts)])
        for some in parts:
            self.change(self.between(some, some), loss=0)
            self.change(self.between(some, [one for one in everybody if one not in some]), loss=1)

    def ring(self):
        everybody = self.everybody()
        for place, one in enumerate(everybody):
            near = {everybody[place - 1], everybody[(place + 1) % len(everybody)]}
            self.change([(one, other) for other in near], loss=0)
            self.change([(one, other) for other in everybody if other not in near], loss=1)

    def bridge(self, one):
        others = [other for other in self.everybody() if other != one]
        halves = others[:len(others) // 2], others[len(others) // 2:]
        self.change(self.between(*halves) + self.between(*reversed(halves)), loss=1)

    def take(self, words):
        """One statement; returns the rules that are in force then."""
        verb, rest = words[0], words[1:]
        if verb == "heal":
            self.rules = {}
            self.change(self.between(self.everybody(), self.everybody()))
        elif verb == "partition":
            self.partition([word for word in rest if word != "/"])
        elif verb == "ring":
            self.ring()
        elif verb == "bridge":
            self.bridge(self.choose(rest[0])[0])
        else:
            links, values = self.links(rest)
            changes = {"isolate": {"loss": 1}, "cut": {"loss": 1}, "join": {"loss": 0},
                       "hold": {"hold": True}, "release": {"hold": False}}.get(verb)
            if verb == "delay":
                changes = {"delay": scenario.time_range(values[0])}
            elif verb in CHANCES:
                changes = {verb: part(values[0])}
            self.change(links, **changes)
        return {pair: rule for pair, rule in self.rules.items() if rule != GOOD}
