"""leader-priority on real servers: where leadership goes, and what raftctl says about it."""
import json
import os
import shutil
import signal
import threading

import pytest
import redis

from cluster import CALM, RAFTCTL, Case, Load, run, wait_until

pytestmark = pytest.mark.extended


def raftctl(cluster, command, *words):
    return run(RAFTCTL, command, "-c", cluster.config, *words)


def wait_until_it_leads(cluster, server):
    wait_until("server %d leads" % server.number, lambda: cluster.leader() is server)


def wait_until_why_says(cluster, text):
    wait_until("why says " + text, lambda: text in raftctl(cluster, "why")[1])


def prefer(server, value):
    with server.client() as client:
        client.config_set("leader-priority", value)


class Priority(Case):
    def test_why_remarks_on_a_setting_that_prefers_no_member(self):
        for name, value in ("shared", "10"), ("stranger", "9=10"):
            cluster = self.cluster(2, f"leader-priority {value}\n", name=name).start()
            wait_until_why_says(cluster, "leader-priority prefers no member")
            prefer(cluster[1], "20")
            wait_until("the remark is gone", lambda c=cluster: "prefers no member" not in raftctl(c, "why")[1])

    def test_the_preferred_server_leads_again_after_restarts(self):
        cluster = self.cluster(settings="leader-priority 3=10 1=0\n").start()
        wait_until_it_leads(cluster, cluster[3])
        code, text = raftctl(cluster, "status", "-w", "json", "--wait")
        self.assertEqual((code, [server["priority"] for server in json.loads(text)["servers"]]), (0, [0, 1, 10]))
        self.assertRegex(raftctl(cluster, "status")[1], r"priority\n.* 0\n.* 1\n.* 10\n")
        cluster[3].end(signal.SIGKILL)
        wait_until_why_says(cluster, "but it does not lead: it does not reply to the leader")
        cluster[3].start()
        wait_until_it_leads(cluster, cluster[3])
        for server in cluster.servers:
            wait_until("it may stop", lambda: raftctl(cluster, "ok-to-stop", str(server.number))[0] == 0)
            self.assertEqual(server.end(signal.SIGTERM), 0)
            server.start()
            cluster.wait_until_joined()
        wait_until_it_leads(cluster, cluster[3])

    def test_clients_notice_nothing_and_a_transfer_is_undone(self):
        cluster = self.cluster(settings=CALM).start()
        old, new = cluster.wait_for_leader(), cluster.followers()[0]
        popped = []
        blocked = [threading.Thread(target=lambda at=server: popped.append(at.client(patient=False).blpop("jobs", 0)))
                   for server in cluster.servers]
        for thread in blocked:
            thread.start()
        wait_until("all block", lambda: all(s.client().info("clients")["blocked_clients"] for s in cluster.servers))
        load = Load([old, new])
        prefer(new, "5")
        wait_until_it_leads(cluster, new)
        load.wait_for_more()
        load.stop()
        self.assertEqual((load.unknown, load.refused), ({}, {}))
        self.assertEqual(old.info()["raft_priority_transfers"], 1)
        new.client().rpush("jobs", "a", "b", "c")
        for thread in blocked:
            thread.join()
        self.assertEqual(sorted(job for _, job in popped), ["a", "b", "c"])

        code, text = raftctl(cluster, "transfer", str(old.number))
        self.assertEqual(code, 0, text)
        self.assertIn("will be undone as soon as server %d is ready" % new.number, text)
        self.assertEqual(raftctl(cluster, "transfer", str(new.number)), (0, "server %d leads\n" % new.number))

    def test_why_names_the_link_that_keeps_leadership_away(self):
        cluster = self.cluster(settings=CALM).start("--allow-faults")
        leader, (preferred, other) = cluster.wait_for_leader(), cluster.followers()
        self.assertEqual(raftctl(cluster, "fault", "cut", str(other.number), "to", str(preferred.number))[0], 0)
        prefer(preferred, "%d=7" % preferred.number)
        wait_until_why_says(cluster, "it cannot reach server %d" % other.number)
        self.assertIn("leader-priority of 7 exceeds the leader's 1", raftctl(cluster, "status")[1])
        self.assertEqual(leader.info()["raft_preferred_id"], preferred.number)
        self.assertEqual(leader.info()["raft_priority_transfers"], 0)

    def test_a_stopping_server_is_not_chosen(self):
        cluster = self.cluster(settings=CALM + "stop-grace 20s\nstop-timeout 40s\nleader-priority 2=10\n").start()
        wait_until_it_leads(cluster, cluster[2])
        with cluster[2].client() as idle:  # keeps the server draining
            idle.ping()
            cluster[2].signal(signal.SIGTERM)
            others = cluster.others(cluster[2])
            leader = cluster.wait_for_leader(others)
            wait_until("the leader knows", lambda: leader.info()["raft_peer_2"].get("obstacle") == "stopping")
            successor = next(server for server in others if server is not leader)
            self.assertEqual(leader.client().execute_command("RAFT.TRANSFER"), successor.number)

    def test_a_server_whose_log_was_deleted_is_not_chosen(self):
        cluster = self.cluster(settings=CALM + "leader-priority 2=10\n").start()
        wait_until_it_leads(cluster, cluster[2])
        shutil.rmtree(os.path.join(cluster[2].data, "log"))
        wait_until("it notices", lambda: cluster[2].info()["raft_log_deleted"])
        wait_until("it hands over", lambda: raftctl(cluster, "transfer", "1")[0] == 0)
        wait_until_why_says(cluster, "it does not lead: its log has been deleted")
        self.assertEqual(cluster[1].client().execute_command("RAFT.TRANSFER"), 3)

    def test_the_setting_is_validated_and_saved(self):
        cluster = self.cluster(count=1).start()
        client = cluster[1].client()
        for value, message in (("1 10", "ID=PRIORITY"), ("1001", "0 to 1000"), ("-1", "0 to 1000"), ("", "expected"),
                               ("1=2 1=3", "listed twice"), ("0=2", "server ID"), ("1=2,3=4", "spaces")):
            with self.assertRaisesRegex(redis.ResponseError, message):
                client.config_set("leader-priority", value)
        client.config_set("leader-priority", "5 1=9 4=0")
        client.config_rewrite()
        cluster[1].end(signal.SIGTERM)
        cluster[1].start()
        cluster.wait_until_joined()
        self.assertEqual(cluster[1].client().config_get("leader-priority"), {"leader-priority": "5 1=9 4=0"})
        self.assertEqual(cluster[1].info()["raft_priority"], 9)
