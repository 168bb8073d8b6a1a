"""Servers that are restarted as an operator does it, one when the other is back, also with another build."""
import os
import subprocess

from mailraft.harness.patience import Patience, Stuck
from mailraft.stress.nemesis import Nemesis, numbers


class Rolling(Nemesis):
    """Rolling restart that waits for catch-up; with --other-build, an upgrade and rollback."""
    name = "rolling"
    targets = ("minority", "majority", "all")
    layer = -1  # its end waits for catch-up and for spare votes, which any other fault can withhold
    awaited = None  # the server restarted last, and the index that it must apply

    def begin(self, target):
        self.count = 0
        self.left = self.choose(target)
        self.back = []
        words = "rolling restart of %s (%s)" % (target, numbers(self.left))
        if self.cluster.raftd == self.cluster.first_raftd:
            return words
        # When all of them have changed, there may be no way back: the log then has what is new.
        self.left = self.left[:len(self.cluster.servers) - 1]
        self.back = list(self.left)
        self.hit = {server.number for server in self.left}
        return "rolling upgrade of %s" % numbers(self.left)

    def go_on(self):
        """One at a time. Does not wait, because a concurrent fault may prevent the catch-up until it ends."""
        if self.left and self.has_caught_up() and not self.objection(self.left[-1]):
            self.restart(self.left.pop(), self.cluster.raftd)

    def objection(self, server):
        """Why raftctl ok-to-stop fails, or None. One or two servers cannot restart without downtime."""
        if len(self.cluster.servers) < 3:
            return None
        to = [word for member in self.cluster.servers for word in ("-s", member.address)]
        done = subprocess.run([self.cluster.raftctl, "ok-to-stop", *to, str(server.number)],
                              capture_output=True, text=True)
        return done.stderr.strip() if done.returncode == os.EX_UNAVAILABLE else None

    def restart_when_safe(self, server, raftd):
        """Waits, so all other faults must be over."""
        patience = Patience(60 * self.cluster.slow)
        while objection := self.objection(server):
            if not patience.is_left():
                raise Stuck("server %d cannot be restarted: %s" % (server.number, objection))
        self.restart(server, raftd)
        self.wait_for_catch_up()

    def restart(self, server, raftd):
        if server.process is None or server.is_paused or server not in self.cluster.servers or (
                server.disk and server.disk.stands_still()):
            return  # another fault has it
        leader = self.cluster.ask().get((self.cluster.leader() or server).number, {})
        server.stop()
        server.raftd = raftd
        server.start()
        self.count += 1
        self.awaited = server, int(leader.get("raft_commit_index", 0))

    def has_caught_up(self) -> bool:
        if self.awaited:
            server, index = self.awaited
            if server.process is None or server.process.poll() is not None or index <= int(
                    self.cluster.ask().get(server.number, {}).get("raft_last_applied", -1)):
                self.awaited = None
        return self.awaited is None

    def wait_for_catch_up(self) -> None:
        patience = Patience(60 * self.cluster.slow)
        while not self.has_caught_up():
            if not patience.is_left():
                raise Stuck("server %d did not catch up after a graceful restart" % self.awaited[0].number)

    def end(self):
        self.wait_for_catch_up()
        while self.left:
            self.restart_when_safe(self.left.pop(), self.cluster.raftd)
        for server in self.back:
            self.restart_when_safe(server, self.cluster.first_raftd)
        builds = ", with %s and back" % os.path.dirname(self.cluster.raftd) if self.back else ""
        return "%d restarts, one at a time%s" % (self.count, builds) if self.count else None


def upgrade(cluster, dice):
    """All that are left on another build, when all faults are over."""
    rolling = Rolling(cluster, dice)
    rolling.count = 0
    for server in cluster.servers:
        if server.raftd != cluster.raftd:
            rolling.restart_when_safe(server, cluster.raftd)
