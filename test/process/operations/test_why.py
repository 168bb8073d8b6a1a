"""raftctl why: on real servers, each thing that can be wrong is brought about, and must be named."""
import json
import os
import shutil
import signal
import unittest

import pytest
import redis

import small_disks
from cluster import CALM, RAFTCTL, Case, keeps_clients, run, wait_until

pytestmark = pytest.mark.extended


class Why(Case):
    def start(self, settings="", count=3, password=None):
        cluster = self.cluster(count, settings)
        cluster.password = password
        return cluster.start("--allow-faults")

    def ask(self, cluster, *question):
        """What is said: a dictionary for each reason."""
        done, text = run(RAFTCTL, "why", "-c", cluster.config, "-j", *question)
        answer = json.loads(text.split("\n")[0])
        self.assertEqual(done, 69 if answer["wrong"] else 0, text)
        self.assertGreater(len(answer["reasons"]), 0)
        return answer["reasons"]

    def ask_until(self, cluster, question, reason, server=0, words="", rule=""):
        """Asks until that is among the reasons, since servers take their time to notice."""
        def said():
            return [row for row in self.ask(cluster, *question) if row["reason"] == reason and
                    row["server"] == server and words in row["text"] and rule in row["rule"]]
        return wait_until("%s of server %d: %s" % (reason, server, words), said)[0]

    @staticmethod
    def fault(cluster, *order):
        code, text = run(RAFTCTL, "fault", "-c", cluster.config, *order)
        assert code == 0, text

    def test_all_is_well_and_then_a_follower_and_then_the_quorum_is_lost(self):
        cluster = self.start(CALM)
        leader = cluster.wait_for_leader()
        self.ask_until(cluster, (), "fine")
        self.ask_until(cluster, ("leader",), "leads", leader.number, "a quorum voted for it")
        first, second = cluster.followers()
        first.kill()
        with leader.client() as client:
            client.set("key", "value")
        self.ask_until(cluster, (), "silent", first.number)
        self.ask_until(cluster, ("lag", str(first.number)), "lags", first.number, "it lacks", "§5.3")
        second.kill()
        self.ask_until(cluster, (), "no-quorum", 0, "1 of 3 voters are running and eligible", "§5.2")
        self.ask_until(cluster, ("why", "is", "there", "no", "leader"), "silent", second.number)
        self.ask_until(cluster, ("refused", "CLUSTERDOWN"), "refusal", 0, "was not executed")
        self.ask_until(cluster, ("vote %d %d" % (first.number, leader.number),), "silent",
                       first.number)

    @keeps_clients
    def test_a_partition_and_its_minority(self):
        cluster = self.start()
        leader = cluster.wait_for_leader()
        self.fault(cluster, "isolate", str(leader.number))
        majority = [server for server in cluster.servers if server is not leader]
        wait_until("the others have a leader", lambda: cluster.leader(majority))
        self.ask_until(cluster, (), "health", leader.number, "no leader")
        self.ask_until(cluster, (), "faults", leader.number, "cut")
        self.ask_until(cluster, ("lag", str(leader.number)), "unheard", leader.number)
        with leader.client(patient=False) as client:
            with self.assertRaises(redis.ResponseError) as refused:
                client.set("key", "value")
        self.ask_until(cluster, ("refused", str(refused.exception)), "health", leader.number)
        # Nobody hears anybody: all answer us, and yet no vote arrives.
        self.fault(cluster, "partition", "1", "/", "2", "/", "3")
        self.ask_until(cluster, ("leader",), "no-quorum", 0, "eligible, but cut links leave at most 1 connected")
        wait_until("it is said that no request comes", lambda: any(
            row["reason"] == "unheard" and "no vote request" in row["text"]
            for row in self.ask(cluster, "leader")))

    def test_a_vote_that_is_refused(self):
        """One does not hear the leader, whom the other one hears."""
        cluster = self.start(CALM)
        leader = cluster.wait_for_leader()
        deaf, voter = cluster.followers()
        self.fault(cluster, "cut", str(leader.number), "to", str(deaf.number))
        self.ask_until(cluster, ("did server %d not vote for server %d" % (voter.number,
                       deaf.number),), "refused-vote", voter.number, "the current leader is active", "§6")
        self.fault(cluster, "heal")

    def test_traces_tell_of_a_vote_when_the_servers_are_gone(self):
        cluster = self.cluster()
        cluster.init()
        traces = {server: "--trace=" + os.path.join(self.directory, "%d.trace" % server.number)
                  for server in cluster.servers}
        for server, trace in traces.items():
            server.start(trace)

        def first_vote():
            for trace in traces.values():
                with open(trace.partition("=")[2], encoding="utf-8") as file:
                    for line in file:
                        if '"pre":false,"granted":true' in line and line.endswith("\n"):
                            return trace, json.loads(line)
            return None
        cluster.wait_for_leader()
        paths = [trace.partition("=")[2] for trace in traces.values()]
        wait_until("all have traced something", lambda: all(os.path.exists(p) and os.path.getsize(p) for p in paths))
        trace, vote = wait_until("a vote in a trace", first_vote)
        for server in cluster.servers:
            server.kill()
        question = "vote %(nid)s %(candidate)s in term %(term)d" % vote
        self.assertRegex(run(RAFTCTL, "why", trace, question)[1], r"it replied yes: server \d's log is up to date")
        others = [other for other in traces.values() if other != trace]
        for words, status, says in (([], 64, "raftd --trace"), (["--trace", cluster.config], 65, "holds no events"),
                                    (["--trace", "none"], 66, "open trace none")):
            code, text = run(RAFTCTL, "why", *words, question)
            self.assertEqual(code, status, text)
            self.assertIn(says, text)
        self.assertIn("unknown: there is no complete trace",
                      run(RAFTCTL, "why", *others, "vote %(candidate)s %(nid)s in term 999" % vote)[1])

    def test_a_paused_leader(self):
        cluster = self.start()
        leader = cluster.wait_for_leader()
        leader.signal(signal.SIGSTOP)
        self.ask_until(cluster, (), "silent", leader.number, "timed out waiting for a reply")
        leader.signal(signal.SIGCONT)
        self.ask_until(cluster, (), "fine")

    def test_an_entry_that_no_majority_has(self):
        cluster = self.start(CALM)
        leader = cluster.wait_for_leader()
        with leader.raw() as client:
            client.sendall(b"DBSIZE\r\n")  # a login is confirmed only with a quorum
            self.assertRegex(client.recv(100), b"^:")
            for server in cluster.followers():
                server.signal(signal.SIGSTOP)
            client.settimeout(0.2)
            client.sendall(b"SET key value\r\n")
            self.assertRaises(TimeoutError, client.recv, 100)
        index = leader.info()["raft_last_index"]
        # Until the leader has no majority any more, that is the reason; then there is no leader.
        rows = self.ask(cluster, "index", str(index))
        self.assertTrue({"majority-lacks", "not-followed", "no-quorum"} &
                        {row["reason"] for row in rows}, rows)
        self.assertIn("silent", {row["reason"] for row in rows})
        for server in cluster.servers:
            server.signal(signal.SIGCONT)

    def test_a_wiped_server(self):
        cluster = self.start()
        lost = cluster.followers()[0]
        lost.kill()
        shutil.rmtree(lost.data)
        lost.init()
        lost.start("--allow-faults")
        self.ask_until(cluster, (), "unrecognised", lost.number, "its vote does not count",
                       "Figure 2")

    def test_a_learner_that_trails(self):
        cluster = self.start(CALM)  # an election would fail the membership change
        server = cluster.add_server()
        server.init()
        server.start("--allow-faults")
        code, text = run(RAFTCTL, "member", "-c", cluster.config, "add", "--learner", "4")
        self.assertEqual(code, 0, text)
        server.kill()
        with cluster.wait_for_leader().client() as client:
            client.set("key", "value")
        self.ask_until(cluster, ("why does server 4 lag?",), "lags", 4)
        self.ask_until(cluster, ("lag", "4"), "warning", 4, "it is a learner")

    def test_without_the_password(self):
        cluster = self.start("requirepass secret\n", password="secret")
        words = ["-s", "127.0.0.1:%d" % cluster[1].port]
        code, text = run(RAFTCTL, "why", *words)
        self.assertEqual(code, 69)
        self.assertIn("reachable, but it rejected the request: NOAUTH", text)
        code, text = run(RAFTCTL, "why", *words, "refused", "NOAUTH Authentication required.")
        self.assertIn("a password is needed first", text)

    def test_a_stalled_disk(self):
        cluster = self.cluster(3, CALM)
        cluster.init()
        for server in cluster.servers:
            server.start_on_faulty_disk()
        cluster.wait_until_joined()
        victim = cluster.followers()[0]
        victim.disk.order(stalled=1)
        with cluster.wait_for_leader().client() as client:
            client.set("key", "value")
        self.ask_until(cluster, (), "stalled", victim.number, "the disk has been stalled for")
        self.ask_until(cluster, ("lag", str(victim.number)), "lags", victim.number)

    def test_full_disks(self):
        cluster = small_disks.SmallDisks.cluster_on_small_disks(self, 12 * small_disks.MIB)
        cluster.start()
        leader = cluster.wait_for_leader()
        for server in cluster.servers:
            small_disks.SmallDisks.fill(server)
        with leader.client() as client:
            small_disks.SmallDisks.write_until(client, "NOSPACE")
        self.ask_until(cluster, (), "not-writable")
        self.ask_until(cluster, ("refused", "NOSPACE the disk is full"), "full", leader.number,
                       "the disk is full", "Figure 2")


if __name__ == "__main__":
    unittest.main()
