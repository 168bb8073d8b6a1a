"""Runs the settings and commands of docs/sites.md, with delays between the sites. Prints the latencies."""
import itertools
import re
import shlex
import statistics
import sys
from pathlib import Path

import pytest

from cluster import TOP, wait_until
from doc_shell import PRELUDE, documented, output_check
from wide_area import SECRETS, WideArea

pytestmark = pytest.mark.nightly
PAGE = Path(TOP, "docs/sites.md")
NEAR, FAR = 0.020, 0.070  # round trips in seconds
# Prints how long each of 40 commands takes, and fails on an error reply.
STOPWATCH = """
import os, socket, sys, time
server = socket.create_connection((sys.argv[1], 6001)).makefile("rw", newline="")
for command in ["auth " + os.environ["REDISCLI_AUTH"]] + [sys.argv[2]] * 40:
    began = time.monotonic()
    print(command, file=server, flush=True)
    assert server.readline()[0] in "+:"
    print(time.monotonic() - began)
"""


def renumber(script, old, new):
    return re.sub(rf"(?<=[@/ ]){old}\b", str(new), script)


class SeveralSites(WideArea):
    def build(self, heading, *sites):
        """The first two sites are near each other, unless there are only two."""
        section = PAGE.read_text().partition(f"## {heading}\n")[2]
        self.config = "cluster-id prod\n" + SECRETS + re.search(r"^```\n(.*?)^```$", section, re.M | re.S)[1]
        self.commands = documented("sites", heading)
        self.create_hosts(*itertools.chain(*sites))
        for one, other in itertools.combinations(sites, 2):
            for pair in itertools.product(one, other):
                self.round_trips[frozenset(pair)] = FAR if other is sites[-1] else NEAR
        self.start_servers(self.config, *self.hosts)
        self.hosts[1].wait_for("raftctl health --voter")
        self.written = 0

    def follow(self, number, script):
        self.hosts[number].wait_for(PRELUDE + re.sub(r"^(timeout 2 )?(.*?) +# prints (.*)$", output_check, script,
                                                     flags=re.M))

    def redis(self, number, command):
        return f"redis-cli -e -h 10.0.0.{number} -p 6001 {command}"

    def wait_for_leader(self, *among):
        """Returns it."""
        def leader():
            info = self.hosts[among[0]].run(self.redis(among[0], "info raft"))[1]
            return next((number for number in among if f"raft_leader_id:{number}\n" in info), None)
        return wait_until(f"one of {among} leads", leader)

    def write(self, number):
        """Also checks that the previous write is not lost."""
        host = self.hosts[number]
        if self.written:
            host.wait_for(f"test $({self.redis(number, 'get written')}) = {self.written}")
        self.written += 1
        host.wait_for(self.redis(number, f"set written {self.written}"))

    def assert_latency(self, what, number, round_trips, command="set timed 1"):
        """The fastest command takes these round trips, and less than a near one more. A busy host only adds
        time, so the measurement is repeated until it shows that."""
        def fastest():
            code, text = self.hosts[number].run(
                shlex.join([sys.executable, "-c", STOPWATCH, f"10.0.0.{number}", command]))
            if code != 0:
                return None
            times = [float(line) for line in text.split()[1:]]
            print(f"latency of {what}: round trips {round_trips * 1000:.0f} ms, "
                  f"median {statistics.median(times) * 1000:.1f} ({min(times) * 1000:.1f}-{max(times) * 1000:.1f}) ms")
            return min(times) if min(times) < round_trips + NEAR else None
        self.assertGreater(wait_until(what + " takes no further round trip", fastest), round_trips)

    def cut_power(self, *numbers):
        self.isolated |= set(numbers)
        for number in numbers:
            self.hosts[number].must(f"pid=/var/lib/mailraft/{number}.pid; kill -KILL $(cat $pid); flock $pid rm $pid")

    def restore_power(self, *numbers):
        self.isolated -= set(numbers)
        for number in numbers:
            self.hosts[number].must(f"systemctl start mailraft@{number}")

    def test_three_zones(self):
        self.build("Three zones", [1], [2], [3])
        self.follow(1, self.commands[0])
        self.assert_latency("zones, at the leader", 1, NEAR)
        self.assert_latency("zones, read at the leader", 1, NEAR, "exists timed")
        self.assert_latency("zones, at server 2", 2, 2 * NEAR)
        self.write(1)
        self.cut_power(1)
        self.write(2)
        self.assert_latency("zones, without A", self.wait_for_leader(2, 3), FAR)
        self.restore_power(1)
        self.follow(1, self.commands[0])
        self.write(1)

    def test_two_sites_and_a_tie_breaker(self):
        self.build("Two sites and a tie-breaker", [1, 2], [3, 4], [5])
        self.assert_latency("tie-breaker, at the leader", self.wait_for_leader(1, 2), NEAR)
        self.cut_power(5)
        self.assert_latency("tie-breaker, without it", self.wait_for_leader(1, 2), NEAR)
        self.restore_power(5)
        self.follow(1, self.commands[0])
        self.write(1)
        self.cut_power(1, 2)
        self.write(3)
        self.assert_latency("tie-breaker, without A", self.wait_for_leader(3, 4), FAR)
        self.restore_power(1, 2)
        self.follow(1, self.commands[0])
        self.write(self.wait_for_leader(1, 2))

    def switch(self, to, away_from):
        lists = iter((to, away_from))
        self.follow(4, re.sub(r"in [\d ]+;", lambda _: f"in {next(lists)};", self.commands[1]))

    def test_a_standby_region(self):
        self.build("A standby region", [1, 2, 3], [4, 5, 6])
        self.follow(1, self.commands[0])
        self.assert_latency("standby, at the leader", self.wait_for_leader(1, 2, 3), 0)
        self.assert_latency("standby, at a learner", 4, FAR)
        self.write(1)
        self.follow(1, self.commands[1])
        self.write(self.wait_for_leader(4, 5, 6))
        self.switch("1 2 3", "4 5 6")
        self.cut_power(4, 5, 6)
        self.write(self.wait_for_leader(1, 2, 3))
        self.restore_power(4, 5, 6)
        self.write(4)
        self.hosts[4].wait_for(f"test $({self.redis(4, 'get written')}) = {self.written}")

        self.cut_power(1, 2, 3)
        for command in ("get written", "set refused 1"):
            self.assertRegex(self.hosts[4].run(self.redis(4, command))[1], "CLUSTERDOWN|TIMEOUT|closed the connection")
        self.recover_in_region_b()
        self.return_to_region_a()

    def recover_in_region_b(self):
        for number in (5, 6):
            self.hosts[number].must(f"systemctl stop mailraft@{number}")
        option = re.search(r"Add `(\S+)` in its step 2", PAGE.read_text())[1]
        runbook = "".join(documented("runbooks", "A majority is lost")).replace(" --yes", f" --yes {option}")
        self.hosts[4].must(renumber(runbook, 1, 4))
        self.write(4)

    def return_to_region_a(self):
        self.restore_power(1, 2, 3)  # the fence fails
        for number in (1, 4):
            self.hosts[number].wait_for("raftctl why | grep 'two clusters meet'")
        config = self.hosts[4].must("cat cluster.conf") + "".join(
            f"server {number + 6} 10.0.0.{number}:7001 client=10.0.0.{number}:6001\n" for number in (1, 2, 3))
        for number in (1, 2, 3):
            self.hosts[number].must(renumber(documented("runbooks", "Fence a lost site")[0], 2, number))
        for number in (1, 2, 3):
            host, new = self.hosts[number], number + 6
            host.write("cluster.conf", config)
            host.must(f"raftd --id {new} --data /var/lib/mailraft/{new} --init --join 10.0.0.4:6001 --learner\n"
                      f"systemctl start mailraft@{new}")
        self.switch("7 8 9", "4")
        self.hosts[1].wait_for("raftctl why | grep 'server [789] leads' && ! raftctl why | grep 'two clusters'")
        self.write(1)
