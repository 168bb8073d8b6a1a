"""Injects one fault, and compares what raftctl claims with what the cluster does.

Usage: verdict_trial.py DIRECTORY NETWORK FAULT:TARGET. It is a program because some faults move their process into
new namespaces."""
import json
import random
import signal
import sys
import time

from cluster import BUILD, RAFTCTL, SLOW, run, wait_until
from mailraft.harness import resp
from mailraft.stress import nemeses
from mailraft.stress.nemesis import Nemesis
from mailraft.stress.network import CUT, Rule
from mailraft.stress.servers import Cluster
from mailraft.stress.steps import Steps


class Link(Nemesis):
    """Faults that leave the leader in place."""

    def begin(self, target):
        leader = self.cluster.wait_for_leader(60).number
        one, other = (server.number for server in self.cluster.servers if server.number != leader)
        self.cluster.network.set({"followers": {(one, other): CUT, (other, one): CUT}, "replies": {(one, leader): CUT},
                                  "mtu": {(leader, one): Rule(mtu=1200)}}[target])
        return "a link of server %d is broken: %s" % (one, target)

    def end(self):
        self.cluster.network.heal()


def succeeds(server, *words, seconds=2):
    try:
        with resp.Connection(server.address, seconds * SLOW) as connection:
            connection.ask(*words)
        return True
    except (OSError, resp.Refusal):
        return False


def writes(server, **options):
    return succeeds(server, "set", "key", "x" * 4000, **options)


class Trial:
    def __init__(self, cluster):
        self.cluster = cluster

    def raftctl(self, *words):
        return run(RAFTCTL, *words, *(word for server in self.cluster.servers for word in ("-s", server.address)))

    def assessment(self):
        return json.loads(self.raftctl("why", "--json")[1])

    def settle(self, fault):
        """A changing fault is left in its last state. TCP needs several seconds to give up on a silent link."""
        for _ in range(3):
            fault.go_on()
            any(writes(server, seconds=0.3) for server in self.cluster.running())
        time.sleep((10 if self.cluster.network.name == "netns" else 1.5) * SLOW)
        self.cluster.look_for_ends()

    def is_outside(self, server):
        """Whether the leader's configuration lacks the server, as after a replacement."""
        infos = self.cluster.ask()
        leader = self.cluster.leader(infos)
        return leader is not None and "raft_member_%d" % server.number not in infos[leader.number]

    def check_claims(self, server):
        """A command may be retried, since a fault that loses messages at random never settles."""
        wait_until("server %d is unready, or serves a read" % server.number,
                   lambda: run(RAFTCTL, "health", "-s", server.address)[0] != 0 or succeeds(server, "exists", "key"))
        wait_until("the cluster is unhealthy, or server %d serves a write" % server.number,
                   lambda: not self.assessment()["healthy"] or writes(server) or self.is_outside(server))

    def may_stop(self, server):
        """On a lossy network, one approval can be luck."""
        return all(time.sleep(0.1) or self.raftctl("ok-to-stop", str(server.number))[0] == 0 for _ in range(5))

    def stop_one(self):
        """Prefers the leader, whose loss demands most of the others."""
        leader = self.cluster.leader()
        victim = next(filter(self.may_stop, sorted(self.cluster.running(), key=lambda one: one is not leader)), None)
        print("may stop:", "none" if victim is None else "leader" if victim is leader else "follower")
        if victim is not None:
            victim.end(signal.SIGKILL)
            wait_until("the cluster serves after the stop", lambda: any(map(writes, self.cluster.running())))
            victim.start()

    def is_healthy(self):
        self.cluster.heal()
        return self.assessment()["healthy"] and all(map(writes, self.cluster.servers))

    def play(self, fault, target):
        wait_until("the new cluster is healthy", self.is_healthy)
        print(fault.begin(target))
        self.settle(fault)
        for server in self.cluster.servers:
            self.check_claims(server)
        for _ in range(40 if target == "mtu" else 0):  # each new connection passes heartbeats for a moment
            assert not self.assessment()["healthy"]
            time.sleep(0.3)
        print(self.raftctl("why")[1])
        self.stop_one()
        fault.end()
        wait_until("no alarm remains", self.is_healthy)


def main(directory, network, fault):
    name, _, target = fault.partition(":")
    timers = "election-timeout %dms..%dms" % (400 * SLOW, 800 * SLOW)
    cluster = Cluster(directory, BUILD, 3, "mixed", [timers], network)
    Steps(cluster)
    try:
        cluster.found()
        Trial(cluster).play({**nemeses.ALL, "link": Link}[name](cluster, random.Random(fault)), target)
    finally:
        for server in cluster.everybody:
            server.kill()


if __name__ == "__main__":
    main(*sys.argv[1:])
