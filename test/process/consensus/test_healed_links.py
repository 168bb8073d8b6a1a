"""Peer connections under real packet loss: they do not wait for TCP's backoff, and survive slow links."""
import contextlib
import os
from pathlib import Path

import pytest

from cluster import BUILD, PATIENCE, SLOW, Case, wait_until
from mailraft.harness import resp
from mailraft.stress import hosts, network, servers

pytestmark = pytest.mark.extended
GAVE_UP = "the remote host stopped responding"
SYN_SENT = "02"


def dialling_ports(server):
    rows = map(str.split, Path(f"/proc/{server.process.pid}/net/tcp").read_text().splitlines())
    return {row[1] for row in rows if row[3] == SYN_SENT}


class Links(Case):
    def start(self, *settings):
        try:
            self.three = servers.Cluster(os.path.join(self.directory, "cluster"), BUILD, 3, "mixed", list(settings),
                                         "netns")
        except hosts.Missing as problem:
            self.skipTest(f"needs root: {problem}")
        self.addCleanup(self.three.end_all)
        self.three.found()
        leader = self.three.wait_for_leader(PATIENCE)
        self.follower = next(server for server in self.three.servers if server is not leader)
        return leader

    def spoil(self, rule):
        self.three.network.set({pair: rule for pair in self.three.network.pairs if self.follower.number in pair})

    def test_a_dead_link_is_dialled_again_and_again(self):
        """Without link_watch.c the writer gives up after five seconds, and has one attempt at a time."""
        leader = self.start()
        self.spoil(network.CUT)
        # A sanitizer's longer election timeout delays giving up too.
        wait_until("the leader gives the connection up", lambda: GAVE_UP in leader.log_text(),
                   3 if SLOW == 1 else PATIENCE)
        wait_until("a second attempt joins the first", lambda: len(dialling_ports(leader)) == 2)
        self.three.network.heal()
        self.three.wait_for_leader(PATIENCE)

    def replicate_large_value(self, leader):
        with resp.Connection(leader.address, PATIENCE) as connection:
            connection.ask("SET", "key", "v" * 500_000)

        def has_arrived():
            with contextlib.suppress(OSError):
                return resp.info(self.follower.address, PATIENCE)["machine_keys"] == "1"
        wait_until("the follower has the value", has_arrived, 5 * PATIENCE)

    @pytest.mark.nightly
    def test_a_slow_link_keeps_its_connection(self):
        leader = self.start("election-timeout 1s..2s", "heartbeat 100ms")
        self.spoil(network.Rule(delay=(0.3, 0.3)))
        self.replicate_large_value(leader)
        self.assertNotIn(GAVE_UP, leader.log_text())
        self.follower.kill()
        self.follower.start()
        self.three.wait_for_leader(PATIENCE)

    @pytest.mark.nightly
    def test_a_large_entry_crosses_a_lossy_link(self):
        leader = self.start()
        self.spoil(network.Rule(loss=0.15))
        self.replicate_large_value(leader)
