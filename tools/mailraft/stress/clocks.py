"""Clocks that go wrong, as a nemesis."""
import time

from mailraft.harness import resp
from mailraft.harness.patience import ANSWER_SECONDS
from mailraft.stress.nemesis import Nemesis, numbers


class Clock(Nemesis):
    """Clock drift, and single or repeated clock jumps."""
    name = "clock"
    layer = 3
    RATES = (0.5, 0.8, 1.2, 2)
    JUMPS = ("10s", "-10s", "1h", "-1h")

    def begin(self, target):
        self.victims = self.choose(target)
        self.kind = self.dice.choice(("rate", "jump", "strobe"))
        self.jump, self.is_right = self.dice.choice(self.JUMPS), False
        rate = self.dice.choice(self.RATES)
        if self.kind == "rate":
            self.cluster.clocks.go_at(rate)
            self.order("clock-rate=%g" % rate)
        else:
            self.order("clock-jump=" + self.jump)
        self.seen = self.look()
        return "clocks of %s (%s) are %s" % (target, numbers(self.victims), {
            "rate": "%g times as fast" % rate, "jump": "%s ahead" % self.jump,
            "strobe": "alternately %s ahead and correct" % self.jump}[self.kind])

    def order(self, words):
        for victim in self.victims:
            victim.spoil("clocks", words)

    def go_on(self):
        if self.kind == "strobe":
            self.is_right = not self.is_right
            self.order("" if self.is_right else "clock-jump=" + self.jump)

    def look(self):
        """{victim: (before asking, what its wall clock showed, after the answer)}, of those that answer."""
        seen = {}
        for victim in self.victims:
            try:
                with resp.Connection(victim.address, ANSWER_SECONDS) as connection:
                    before = time.time()
                    seconds, micros = connection.ask("time")
                    seen[victim] = before, int(seconds) + int(micros) / 1e6, time.time()
            except (OSError, resp.Refusal):
                pass  # another fault has it
        return seen

    def end(self):
        """What their own clocks have shown beside ours is the proof."""
        shown = [] if self.kind == "rate" else [
            "%d was %+.0f s off" % (victim.number, shows - after)
            for victim, (before, shows, after) in self.seen.items() if not before - 1 <= shows <= after + 1]
        for victim, (before, shows, after) in self.look().items() if self.kind == "rate" else ():
            first = self.seen.get(victim)
            if first and not before - first[2] <= shows - first[1] <= after - first[0]:
                shown.append("%d counted %.2f s in %.2f s" % (victim.number, shows - first[1],
                                                              after - first[2]))
        self.order("")
        self.cluster.clocks.go_at(1)
        return "; ".join(shown) or None
