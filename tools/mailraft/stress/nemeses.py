"""All nemeses by name, and the order in which they come."""
from mailraft.stress.clocks import Clock
from mailraft.stress.connections import Reset, Vanish
from mailraft.stress.directories import Flip, SetBack, Wipe
from mailraft.stress.members import Members
from mailraft.stress.nemesis import (Corrupt, Crashes, Delay, Disk, Duplicate, Flap, Kill, Loss, Partition, Pause, Reorder,
                              Restart, Stutter)
from mailraft.stress.partitions import patterns
from mailraft.stress.partitions.fault import PatternPartition
from mailraft.stress.power import Power
from mailraft.stress.rolling import Rolling
from mailraft.stress.shortages import Descriptors, Full, Memory, Processor, Sink
from mailraft.stress.stalls import Stall

ALL = {nemesis.name: nemesis for nemesis in (
    Kill, Crashes, Pause, Stutter, Restart, Rolling, Clock, Descriptors, Memory, Processor, Sink, Disk, Full,
    Flip, SetBack, Wipe, Members, Partition, Flap, Stall, Delay, Loss, Duplicate, Reorder, Corrupt, Reset, Vanish,
    Power)}


def is_pattern(name, target):
    return name == "partition" and patterns.is_name(target)


def kind(name, target):
    return PatternPartition if is_pattern(name, target) else ALL[name]


def usual(network, build):
    """The names of all that can be done with this network, to servers of this build."""
    return [name for name, nemesis in ALL.items()
            if network in nemesis.networks and not nemesis.is_opt_in and nemesis.why_not(build) is None]


class Plan:
    """Which faults come, in which order: each nemesis in turn, with each of its targets in turn, both
    shuffled by the seed, so that none is left out for long."""

    def __init__(self, names, dice):
        """A name may carry its target: "kill:leader"."""
        self.dice = dice
        self.wanted = [name.partition(":") for name in names]
        self.round = []
        self.targets = {}

    def several(self, count):
        """{name: target} of up to so many. Those that conflict with them stay in the round, for the next call."""
        if not self.round:
            self.round = self.dice.sample(self.wanted, len(self.wanted))
        chosen = {}
        for at in reversed(range(len(self.round))):
            name, _, target = self.round[at]
            taken = {ALL[other].takes for other in chosen} - {None}
            if len(chosen) < count and name not in chosen and ALL[name].takes not in taken:
                del self.round[at]
                chosen[name] = target or self.next_target(name)
        return chosen

    def next_target(self, name):
        left = self.targets.setdefault(name, [])
        if not left:
            left.extend(self.dice.sample(ALL[name].targets, len(ALL[name].targets)))
        return left.pop()


def check(name, network, build):
    """Why a name that was given is none, or None."""
    nemesis, _, target = name.partition(":")
    if nemesis not in ALL:
        return "there is no nemesis \"%s\"; there are: %s" % (nemesis, ", ".join(ALL))
    if network not in ALL[nemesis].networks:
        return "%s needs --network %s" % (nemesis, ALL[nemesis].networks[0])
    if ALL[nemesis].why_not(build):
        return "%s cannot be done here: %s" % (nemesis, ALL[nemesis].why_not(build))
    if target and target not in ALL[nemesis].targets and not is_pattern(nemesis, target):
        return "%s has no target \"%s\"; it has: %s" % (nemesis, target,
                                                        ", ".join(ALL[nemesis].targets))
    return None
