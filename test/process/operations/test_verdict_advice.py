"""Following the advice that raftctl prints cures the cluster, and a removed server causes no advice to start it."""
import shutil
from pathlib import Path

import pytest

from advised import Advised
from cluster import RAFTCTL, Server, run, wait_until
from diverging import lose_a_write
from observing import wait_for_log


@pytest.mark.extended
class JoinBesideADeadVoter(Advised):
    def test_the_join_why_and_the_log_name_the_removal(self):
        leader = self.start()
        dead, follower = self.servers.followers()
        self.lose(dead)
        command = "raftctl member remove %d" % dead.number
        new = self.servers.add_server()
        new.start("--auto-init", "--join", follower.address)
        for server in new, leader:
            wait_for_log(server, command)
        self.says(command, "why")
        self.follow_advice(tolerated=1)
        self.wait_for_voters([leader, follower, new])


@pytest.mark.nightly
class FollowedAdvice(Advised):
    def join(self, leader, *options):
        new = self.servers.add_server()
        code, text = run(*new.words("--init", "--join", leader.address, *options))
        self.assertEqual(code, 0, text)
        return new, text

    def test_a_lost_leader(self):
        self.lose(self.start())
        self.follow_advice(tolerated=1)

    def test_two_lost_voters_of_five(self):
        self.start(5)
        for server in self.servers.followers()[:2]:
            self.lose(server)
        self.follow_advice(tolerated=1)

    def test_a_stopped_majority_with_one_lost_host(self):
        leader = self.start()
        self.lose(self.servers.followers()[0])
        leader.kill()
        self.assertNotIn("--replace", self.says("a quorum is 2", "why"))
        self.follow_advice(tolerated=1)

    def test_a_learner_beside_a_lost_voter(self):
        leader = self.start()
        dead = self.servers.followers()[0]
        self.lose(dead)
        command = "raftctl member replace %d 4" % dead.number
        new, text = self.join(leader, "--learner")
        self.assertIn(command, text)
        new.start()
        self.says(command, "why")
        self.follow_advice(tolerated=1)

    def test_a_lost_learner(self):
        new, text = self.join(self.start(), "--learner")
        self.assertNotIn("warning", text)
        self.lose(new)
        self.follow_advice(tolerated=1)

    def test_a_replacement_that_is_lost_too(self):
        leader = self.start()
        dead = self.servers.followers()[0]
        self.lose(dead)
        self.lose(self.join(leader, "--replace", str(dead.number))[0])
        self.follow_advice(tolerated=1)

    def test_a_lost_disk(self):
        self.start()
        server = self.servers.followers()[0]
        server.kill()
        shutil.rmtree(server.data)
        server.start("--auto-init")
        self.says("identity mismatch", "why")
        self.follow_advice(tolerated=1)

    def test_a_diverged_state(self):
        self.start()
        lose_a_write(self.servers, self.servers.followers()[0])
        self.says("has diverged", "why")
        self.follow_advice(tolerated=1)

    def test_an_injected_fault(self):
        self.start()
        self.assertEqual(self.raftctl("fault", "isolate", self.servers.followers()[0].number)[0], 0)
        self.follow_advice(tolerated=1)


class RemovedServer(Advised):
    @pytest.mark.extended
    def test_it_is_no_fault_but_a_stopped_member_is(self):
        leader = self.start()
        removed, follower = self.servers.followers()
        self.raftctl("fault", "isolate", removed.number)  # so it keeps running, and lists itself
        self.assertEqual(self.raftctl("member", "remove", removed.number)[0], 0)
        for server in leader, follower:
            server.client().config_set("fault", "")
        self.says("is healthy", "why")
        self.lose(removed)
        for command in "status", "why", "health":
            text = self.says("not a member.*next: correct the server lines", command)
            self.assertNotIn("unreachable", text)
        wait_until("its address is no fault", lambda: run(RAFTCTL, "why", "-s", removed.address, "-s",
                                                          leader.address)[0] == 0)
        leader.kill()
        self.says("next: start the unreachable.*no quorum: server %d is unreachable\n" % leader.number, "status")

    @pytest.mark.nightly
    def test_a_new_member_at_its_address_counts(self):
        leader = self.start()
        removed = self.servers.followers()[0]
        self.lose(removed)
        self.assertEqual(self.raftctl("member", "remove", removed.number)[0], 0)
        new = Server(self.servers, 4, removed.peer_port, removed.port)
        new.own_config = new.data + ".conf"
        Path(new.own_config).write_text(
            Path(self.servers.config).read_text().replace(removed.config_line(), new.config_line()))
        self.servers.servers.append(new)
        new.start("--auto-init", "--join", leader.address)
        self.says("3 of 3 voters follow it.*is healthy", "why")
