"""Connections that one side alone believes in, and hosts that are gone without a word, as nemeses."""
import signal

from mailraft.stress.nemesis import OnNetwork, numbers


class Reset(OnNetwork):
    """Ten connection resets per second, seen by one or both sides."""
    name = "reset"
    targets = ("both", "one")
    networks = ("proxy", "netns")

    def disturb(self, target):
        self.both = target == "both"
        return "connections reset" if self.both else "connections half-open"

    def go_on(self):
        pair = self.dice.choice(self.cluster.network.pairs)
        self.hit.update(pair)
        self.cluster.network.reset(pair, self.both)


class Vanish(OnNetwork):
    """Hosts that disappear silently because their links go down or they crash."""
    name = "vanish"
    networks = ("netns",)
    layer = 8

    def disturb(self, target):
        victims = self.victims = self.choose(target)
        for victim in victims:
            victim.is_deaf = True
            self.cluster.network.unplug(victim)
        if self.dice.randrange(2):
            return "links down of %s (%s)" % (target, numbers(victims))
        self.cluster.end(victims, signal.SIGKILL)
        for victim in victims:
            self.cluster.network.restart_host(victim)
        return "silent crash of %s (%s)" % (target, numbers(victims))

    def end(self):
        proof = super().end()
        for victim in self.victims:
            victim.is_deaf = False
        self.cluster.start_all()
        return proof
