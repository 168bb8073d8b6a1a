"""Applications behind HAProxy recover from faults, with the configurations of docs/load-balancer.md and default timers.
`test/run-process -v` shows the times."""
import os
import signal
import sys
import time
from pathlib import Path

import pytest

from cluster import RAFTCTL, SLOW, TOP, Case, free_ports, run, wait_until
from doc_shell import blocks
from line_program import INSTALLED, SOURCES, Program
from mailraft.harness import launcher

PAGE = Path(TOP, "docs/load-balancer.md")


class Application:
    """Subclasses give the command."""
    installed = INSTALLED

    def start_haproxy(self, replacements):
        text = blocks(PAGE, "haproxy")
        port, = free_ports(1)
        for shown, used in {"10.0.0.10:6379": f"127.0.0.1:{port}", "500ms": f"{500 * SLOW:.0f}ms",
                            **replacements}.items():
            self.assertIn(shown, text)
            text = text.replace(shown, used)
        self.assertNotIn("10.0.0.", text)
        path = Path(self.directory, "haproxy.cfg")
        path.write_text(text)
        haproxy = launcher.Process(["/usr/sbin/haproxy", "-db", "-n", "200", "-f", str(path)], f"{path}.log", port)
        self.addCleanup(haproxy.kill)
        haproxy.start()
        return port

    def start(self, replacements=()):
        """Returns the leader."""
        self.members = self.cluster(3, blocks(PAGE, "conf"))
        self.members.init()
        replacements = dict(replacements)
        for server, http in zip(self.members.servers, free_ports(3)):
            server.start("--allow-faults", f"--http-bind=127.0.0.1:{http}")
            replacements[f"10.0.0.{server.number}:6001 port 8001"] = f"{server.address} port {http}"
        self.members.wait_until_joined()
        self.program = Program(self, *self.command, self.start_haproxy(replacements), installed=self.installed)
        wait_until("the application works", lambda: self.program("all") == "ok")
        return self.members.wait_for_leader()

    def isolate(self, server):
        code, text = run(RAFTCTL, "fault", "-c", self.members.config, "isolate", str(server.number))
        self.assertEqual(code, 0, text)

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
