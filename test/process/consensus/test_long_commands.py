"""Long entries, long reads and large replies delay other clients, but cause no election and no error."""
import concurrent.futures
import re
import time
import unittest

import pytest
import redis

from cluster import CALM, SLOW, Case, wait_until

pytestmark = pytest.mark.extended

MIB = 1 << 20
FOREVER = "while true do end"


def overrun(client):
    """Runs a script until it exceeds its steps, and returns the seconds that this took."""
    began = time.monotonic()
    try:
        client.eval(FOREVER, 0)
    except redis.ResponseError as error:
        if "script-max-steps" not in str(error):
            raise
        return time.monotonic() - began
    raise AssertionError("an endless script has returned")


def calibrate(client, seconds):
    """Sets script-max-steps so that an endless script runs for about that long, or longer."""
    steps = 5 * 10 ** 6
    client.config_set("script-max-steps", steps)
    fastest = min(overrun(client) for _ in range(3))
    client.config_set("script-max-steps", min(4 * 10 ** 9, int(steps * seconds / fastest)))


class LongCommands(Case):
    def test_a_long_script_outlasts_every_timeout(self):
        """Without keep-alives, a busy leader is silent after four election timeouts."""
        cluster = self.cluster(settings="election-timeout 500ms..600ms\nforward-timeout 2s\nleader-wait 1s\n").start()
        leader = cluster.wait_for_leader()
        client = cluster.followers()[0].client(patient=False, socket_timeout=120)
        calibrate(client, 4)
        term = leader.info()["raft_current_term"]
        others = [server.client(patient=False, socket_timeout=120) for server in cluster.servers]

        def keep_busy(other, script):
            while not script.done():
                other.incr("count")
                other.get("count")

        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            waiter = pool.submit(cluster.followers()[1].client(patient=False, socket_timeout=120).blpop, "queue")
            script = pool.submit(overrun, client)
            for load in [pool.submit(keep_busy, other, script) for other in others]:
                load.exception()
                leader.client().rpush("queue", "job")
                load.result()
            script.result()
            self.assertIsNotNone(waiter.result())
        self.assertEqual([server.info()["raft_current_term"] for server in cluster.servers], [term] * 3)
        for server in cluster.servers:
            self.assertNotIn("has been busy", server.log())

    def test_a_long_read_at_a_follower_that_the_majority_needs(self):
        """The other follower learns of it only from the leader."""
        cluster = self.cluster(5, "election-timeout 500ms..600ms\nforward-timeout 1s\nleader-wait 1s\n").start()
        leader = cluster.wait_for_leader()
        busy, idle, *absent = cluster.followers()
        for server in absent:
            server.kill()
        client, other = (server.client(patient=False, socket_timeout=120) for server in (busy, idle))
        calibrate(client, 2)
        wait_until("it executes reads", lambda: not client.get("key") and busy.info()["raft_follower_reads"])
        term = leader.info()["raft_current_term"]
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            script = pool.submit(client.execute_command, "EVAL_RO", FOREVER, 0)
            while not script.done():
                other.incr("count")
            self.assertIn("script-max-steps", str(script.exception()))
        self.assertEqual(leader.info()["raft_current_term"], term)

    def test_restart_and_catch_up_skip_entries_that_were_slow_to_apply(self):
        cluster = self.cluster(settings=CALM + "snapshot-apply-time 20ms\n").start()
        leader = cluster.wait_for_leader()
        absent, present = cluster.followers()
        absent.kill()
        client = leader.client()
        client.config_set("script-max-steps", 3 * 10 ** 6)
        first = leader.info()["raft_commit_index"]
        for _ in range(100):
            overrun(client)
        wait_until("snapshots follow", lambda: min(server.info()["raft_snapshot_index"]
                                                   for server in (leader, present)) > first + 50)
        absent.start()
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)
        self.assertGreater(absent.info()["raft_snapshots_installed"], 0)

    @pytest.mark.nightly
    def test_long_entries_do_not_starve_a_snapshot(self):
        """The data is 128 slices, and each entry lasts for ten. With one slice a round, no snapshot would end."""
        cluster = self.cluster(1, "snapshot-apply-time 200ms\n").start()
        server = cluster.wait_for_leader()
        client = server.client(patient=False, socket_timeout=300)
        client.eval("for i = 1, 4000 do redis.call('set', i, ('v'):rep(4000)) end", 0)
        calibrate(client, 0.1)
        client.execute_command("RAFT.SNAPSHOT")
        first = server.info()["raft_commit_index"]
        pipeline = client.pipeline(transaction=False)
        for _ in range(60):
            pipeline.eval(FOREVER, 0)
        pipeline.execute(raise_on_error=False)
        client.execute_command("RAFT.SNAPSHOT")
        wait_until("a second snapshot began during the series", lambda: sum(
            first < int(index) < first + 60
            for index in re.findall(r"snapshot of entry (\d+) taken", server.log())) >= 2)

    @unittest.skipIf(SLOW > 1, "too slow under a sanitizer")
    def test_a_reply_of_100_mb_at_every_server(self):
        cluster = self.cluster(settings=CALM + "max-answer-bytes 128MiB\nleader-wait 60s\n").start()
        value = bytes(range(256)) * 4096
        cluster[1].client().set("value", value)
        script = "local v, r = redis.call('get', KEYS[1]), {} for i = 1, 100 do r[i] = v end return r"
        for server in (cluster.wait_for_leader(), cluster.followers()[0]):
            client = server.client(patient=False, decode_responses=False)
            pipeline = client.pipeline(transaction=False).mget(["value"] * 100).strlen("value")
            self.assertTrue(pipeline.execute() == [[value] * 100, MIB])
        self.assertTrue(client.eval(script, 1, "value") == [value] * 100)
