"""status, why, health, ok-to-stop and the log agree on faults that leave a leader in place, or seem to."""
import json
import re
import resource
import shutil
import subprocess
import time
import unittest
from pathlib import Path

import pytest

from cluster import CALM, RAFTCTL, SLOW, TOP, Case, limited, run, wait_until

pytestmark = pytest.mark.extended


class Verdict(Case):
    def start(self, count, settings=CALM):
        self.servers = self.cluster(count, settings).start("--allow-faults")
        self.says(0, "is healthy", "why")
        return self.servers.wait_for_leader()

    def says(self, status, pattern, *words):
        def matches():
            code, text = run(RAFTCTL, "-c", self.servers.config, *map(str, words))
            return code == status and re.search(pattern, text, re.S) and [text]
        return wait_until("raftctl %s exits with %d and prints %s" % (words, status, pattern), matches)[0]

    @staticmethod
    def logs(server, pattern):
        wait_until("the log has " + pattern, lambda: re.search(pattern, server.log()))

    def test_a_broken_link_between_followers(self):
        leader = self.start(3)
        one, other = (server.number for server in self.servers.followers())
        self.says(0, "", "fault", "cut", one, "to", other)
        finding = "the link from server %d to server %d is down.*#a-link-is-down" % (one, other)
        self.says(69, finding, "ok-to-stop", leader.number)
        self.says(0, "ok to stop", "ok-to-stop", one)
        self.says(69, finding, "why")
        self.says(0, finding + ".*failures tolerated: 0", "status")
        self.says(0, "cannot reach server %d.*#a-link-is-down" % other, "health")
        self.says(0, "", "fault", "heal")
        self.says(0, "ok to stop", "ok-to-stop", leader.number)

    def test_a_learner_notices_that_the_leader_is_gone(self):
        self.start(2, "")
        voter, learner = self.servers.servers
        self.says(0, "", "member", "demote", 2)
        self.logs(learner, "member 2 .* was demoted to learner.*event=membership")
        self.says(0, "ready", "health", 2)
        voter.kill()
        wait_until("it names no leader", lambda: learner.info()["raft_leader_id"] == 0)
        self.says(69, "no leader", "health", 2)
        voter.start()
        self.says(0, "is healthy", "why")

    def test_a_full_quota_is_reported_but_blocks_no_rollout(self):
        leader = self.start(3)
        with leader.client() as client:
            client.set("key", "x" * 20000)
            client.config_set("maxmemory", 10000)
            for command in "status", "why", "health":
                self.assertNotIn("healthy", self.says(0, "-OOM.*runbooks.md#memory-is-full", command))
            self.says(0, "runbooks.md#memory-is-full", "why", "refused", "OOM")
            self.says(0, "ok to stop", "ok-to-stop", 1)
            self.logs(leader, "level=warn.*-OOM.*event=quota_exceeded")
            status = json.loads(self.says(0, "", "status", "-w", "json"))
            row = status["servers"][leader.number - 1]
            self.assertEqual((row["keys"], row["memory_quota_bytes"], row["release"], status["assessment"]["healthy"]),
                             (1, 10000, client.info("server")["mailraft_version"], False))
            client.delete("key")
        self.says(0, "is healthy", "why")
        self.logs(leader, "event=quota_cleared")

    @unittest.skipIf(SLOW > 1, "a sanitizer needs more memory")
    def test_a_quota_that_does_not_fit(self):
        self.servers = self.cluster(1, "maxmemory 800MiB\n")
        self.servers.init()
        self.servers[1].start(prepare=limited({resource.RLIMIT_DATA: 1 << 30}))
        self.says(0, "does not fit.*needs attention", "why")
        self.logs(self.servers[1], "event=quota_oversized")
        advised = re.search(r"lower it to (\d+)", self.says(0, "does not fit", "health"))[1]
        self.servers[1].client().config_set("maxmemory", advised)
        self.says(0, "is healthy", "why")

    def test_deleted_files_are_noticed_while_the_data_can_be_saved(self):
        self.start(3, "").client().set("key", "value")
        Path(self.servers[1].data, "metadata").unlink()
        self.says(69, "server 1: its log or metadata has been deleted", "ok-to-stop", 2)
        self.says(0, "ok to stop", "ok-to-stop", 1)
        min(Path(self.servers[2].data, "log").glob("*.seg")).unlink()
        shutil.rmtree(self.servers[3].data)
        for command in "status", "why", "health":
            self.says(69, "(has been deleted.*){3}#files-of-a-running-server-were-deleted", command)
        self.logs(self.servers[3], "level=error.*event=files_deleted")
        rescue = self.cluster(1, name="rescue", cluster_id="rescue").start()
        rescue.wait_for_leader()
        code, text = run(RAFTCTL, "import", "-c", rescue.config, "redis://" + self.servers[3].address)
        self.assertEqual((code, rescue[1].client().get("key")), (0, "value"), text)

    def test_a_deleted_snapshot_is_replaced_as_advised(self):
        server = self.start(1, "")
        self.says(0, "", "snapshot", 1)
        for path in Path(server.data, "snapshots").iterdir():
            path.unlink()
        self.says(0, "snapshot is missing.*raftctl snapshot 1.*needs attention", "why")
        server.client().set("key", "value")
        self.says(0, "", "snapshot", 1)
        self.says(0, "is healthy", "why")

    def test_a_new_member_gets_time_to_start_before_it_is_reported(self):
        self.start(1)
        self.servers.add_server()
        began = time.monotonic()
        with subprocess.Popen([RAFTCTL, "-c", self.servers.config, "member", "add", "2"], stdout=subprocess.PIPE,
                              text=True) as adding:
            try:
                advice = next(line for line in adding.stdout if "has not replied yet" in line)
            finally:
                adding.kill()
        self.assertGreaterEqual(time.monotonic() - began, 2)
        self.assertIn("raftd --init --id 2", advice)

    def test_the_log_records_operator_events(self):
        server = self.start(1, "")
        client = server.client()
        self.logs(server, "event=started release=" + client.info("server")["mailraft_version"])
        self.logs(server, "feature level (is|rose to) %d" % server.info()["raft_feature_level"])
        self.servers.add_server()
        self.says(0, "", "member", "add", "--learner", 2)
        self.logs(server, "member 2 .* was added as a learner")
        self.says(0, "", "member", "remove", 2)
        self.logs(server, "member 2 was removed")
        client.config_set("maxmemory", 50000000)
        self.logs(server, "maxmemory is 50000000 .*event=setting")
        client.mset({"a": 1, "b": 2})
        client.flushall()
        server.client(db=3).eval("redis.call('set', 'a', 1) redis.call('flushdb')", 0)
        server.log()
        server.kill()
        server.start()
        self.servers.wait_for_leader()
        self.assertEqual(re.findall(r"(FLUSH\w+) emptied database (\d+).*keys=(\d+)", server.log()),
                         [("FLUSHALL", "0", "2"), ("FLUSHDB", "3", "1")])


class Runbooks(unittest.TestCase):
    def test_every_check_has_advice_and_every_runbook_exists(self):
        advice = Path(TOP, "tools/lib/explain/advice.c").read_text()
        rules = "".join(path.read_text() for path in Path(TOP, "tools/package/prometheus").glob("*.rules.yml"))
        for alert in rules.split("- alert: ")[1:]:
            self.assertIn("runbook: ", alert)
        checks = re.findall(r'X\(\w+, "(\w+)", \w+\)', Path(TOP, "server/status/health.h").read_text())
        self.assertIn("links", checks)
        self.assertLessEqual(set(checks), set(" ".join(re.findall(r'\{" ([a-z -]+) ",', advice)).split()))
        for page, anchor in re.findall(r"([\w-]+\.md)#([\w-]+)", advice + rules):
            headings = re.findall(r"(?m)^#+ (.*)", Path(TOP, "docs", page).read_text())
            self.assertIn(anchor, [heading.lower().replace(" ", "-") for heading in headings], page)
