"""raftd --join --replace N takes the place of a dead server, and of no other."""
import os
import shutil
import signal
from pathlib import Path

import pytest

from advised import Advised
from cluster import RAFTD, free_ports, run, wait_until


class JoinReplace(Advised):
    def joins(self, status, pattern, server, through, old, *more):
        code, text = run(*server.words("--init", "--join", through, "--replace", str(old), *more))
        self.assertEqual((code, os.path.exists(server.data)), (status, status == 0), text)
        self.assertRegex(text, pattern)
        self.assertNotIn("warning", text)

    @pytest.mark.extended
    def test_only_a_dead_member_is_replaced(self):
        leader = self.start()
        old, follower = self.servers.followers()
        new = self.servers.add_server()
        through = "%s,127.0.0.1:%d" % (follower.address, *free_ports(1))
        self.joins(69, "still answers the leader", new, through, old.number)
        self.joins(69, "is the leader", new, through, leader.number)
        self.joins(69, "server 9 is not a member", new, through, 9)
        self.joins(64, "cannot replace itself", new, through, 4)
        self.joins(64, "expected a server ID", new, through, 0)
        self.joins(64, "cannot join as a learner", new, through, old.number, "--learner")
        self.assertIn("requires --join", run(*new.words("--init", "--replace", "3"))[1])
        self.assertEqual(self.members(), {1: True, 2: True, 3: True})

        old.kill()
        self.joins(0, "replaces server %d" % old.number, new, through, old.number)
        shutil.rmtree(new.data)  # as after a crash before the directory was created
        new.start("--auto-init", "--join", through, "--replace", str(old.number))
        self.wait_for_voters([leader, follower, new])

    @pytest.mark.nightly
    def test_the_same_command_line_serves_every_start(self):
        old = self.start()
        others = self.servers.followers()
        through = ",".join(server.address for server in self.servers.servers)
        old.kill()
        new = self.servers.add_server()
        for loses_disk in False, False, True:
            new.kill()
            if loses_disk:
                shutil.rmtree(new.data)
            new.start("--auto-init", "--join", through, "--replace", str(old.number))
            wait_until("it follows the leader", lambda: new.info().get("raft_leader_id"))
            self.wait_for_voters([*others, new])

    @pytest.mark.nightly
    def test_a_frozen_leader_is_replaced_across_a_restart_of_the_cluster(self):
        old = self.start()
        others = self.servers.followers()
        new = self.servers.add_server()
        old.signal(signal.SIGSTOP)
        self.joins(0, "replaces server", new, others[0].address, old.number)
        self.servers.end_all()
        for server in [*others, new]:
            server.start()
        self.wait_for_voters([*others, new])
        self.follow_advice(tolerated=1)

    @pytest.mark.nightly
    def test_the_leader_fails_during_the_request(self):
        leader = self.start(5)
        old, *others = self.servers.followers()
        old.kill()
        new = self.servers.add_server()
        with leader.client() as client:
            new.start("--auto-init", "--join", leader.address + "," + others[0].address, "--replace", str(old.number))
            wait_until("it has asked", lambda: client.info("clients")["connected_clients"] > 2 or new.info())
        leader.kill()
        self.wait_for_voters([leader, *others, new])

    @pytest.mark.nightly
    def test_earlier_joins_and_addresses_that_are_taken(self):
        leader = self.start()
        old, follower = self.servers.followers()
        old.kill()
        learner, voter = self.servers.add_server(), self.servers.add_server()
        for server, role in (learner, "--learner"), (voter, "--voter"):
            self.assertEqual(run(*server.words("--init", "--join", leader.address, role))[0], 0)
            shutil.rmtree(server.data)
        self.joins(69, "already joining.*member remove %d" % old.number, voter, leader.address, old.number)
        self.assertEqual(self.raftctl("member", "remove", voter.number)[0], 0)
        self.joins(69, "IDs are never reused", voter, leader.address, old.number)
        for at, more, message in (old, [], "needs another address"), (voter, ["--id", "4"], "choose an unused ID"):
            self.assertIn(message, run(RAFTD, "--init", "--join", leader.address, "--replace", str(old.number), *more,
                                       "--listen", "127.0.0.1:%d,%s" % (at.peer_port, at.address),
                                       cwd=self.directory)[1])
        self.joins(0, "replaces server", learner, leader.address, old.number)
        learner.start()
        self.wait_for_voters([leader, follower, learner])

    @pytest.mark.extended
    def test_a_file_that_lists_no_other_server(self):
        leader = self.start()
        old, follower = self.servers.followers()
        old.kill()
        new = self.servers.add_server()
        new.own_config = os.path.join(self.directory, "own.conf")
        Path(new.own_config).write_text("cluster-id test\n" + new.config_line())
        self.joins(0, "replaces server", new, leader.address, old.number)
        self.assertIn(leader.config_line(), Path(new.own_config).read_text())
        new.start()
        self.wait_for_voters([leader, follower, new])
