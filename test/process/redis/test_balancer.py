"""Applications behind HAProxy recover from faults, with the documented configurations and default timers.
`test/run-process -v` shows the times."""
import os
import signal
import sys
import time

import pytest

from balancer import SETTINGS, Balancer
from cluster import RAFTCTL, TOP, Case, run, wait_until
from line_program import INSTALLED, SOURCES, Program


class Application:
    """Subclasses give the command."""
    installed = INSTALLED

    def start(self, replacements=()):
        """Returns the leader."""
        self.members = self.cluster(3, SETTINGS)
        port = Balancer(self, self.members, replacements).port
        self.program = Program(self, *self.command, port, installed=self.installed)
        wait_until("the application works", lambda: self.program("all") == "ok")
        return self.members.wait_for_leader()

    def isolate(self, server):
        code, text = run(RAFTCTL, "fault", "-c", self.members.config, "isolate", str(server.number))
        self.assertEqual(code, 0, text)
        # A write that arrives earlier waits a minute for its outcome, which test_moving_clients covers.
        wait_until("it has no leader", lambda: not server.info().get("raft_leader_id"))

    def expect_recovery(self):
        began, failures = time.monotonic(), []
        wait_until("the application recovers", lambda: (reply := self.program("")) == "ok" or failures.append(reply))
        print(f"{self.id()}: recovered in {time.monotonic() - began:.1f} s", sorted(set(failures)))
        wait_until("all checks pass", lambda: self.program("all") == "ok")

    def test_the_leader_is_killed(self):
        self.start().kill()
        self.expect_recovery()

    def test_the_leader_is_isolated(self):
        self.isolate(self.start())
        self.expect_recovery()

    @pytest.mark.nightly
    def test_a_follower_is_isolated(self):
        leader = self.start()
        self.isolate(self.members.others(leader)[0])
        self.expect_recovery()

    @pytest.mark.nightly
    def test_the_leader_freezes(self):
        self.start().signal(signal.SIGSTOP)
        self.expect_recovery()

    @pytest.mark.nightly
    def test_shedding_alone(self):
        """Like a Kubernetes Service, this balancer closes no connections and notices the fault after the server."""
        leader = self.start({" on-marked-down shutdown-sessions": "", "fall 4": "fall 12"})
        self.isolate(self.members.others(leader)[0])
        self.expect_recovery()


@pytest.mark.extended
class RedisPy(Application, Case):
    command = sys.executable, "-I", SOURCES + "/balanced.py"
    installed = SOURCES


@pytest.mark.nightly
class Ioredis(Application, Case):
    command = "node", SOURCES + "/balanced.js", "ioredis"


@pytest.mark.nightly
class BullMq(Application, Case):
    command = "node", SOURCES + "/balanced.js", "bullmq"
    installed = os.path.join(TOP, "build", "node")


@pytest.mark.nightly
class SocketIo(Application, Case):
    command = "node", SOURCES + "/balanced.js", "socket.io"
