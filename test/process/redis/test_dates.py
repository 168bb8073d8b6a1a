"""Expiry dates at a server whose clock is wrong, and TTLs after a restore."""
import os
import time

import pytest

from backup_dates import set_date
from cluster import CALM, RAFTCTL, Case, run, wait_until

pytestmark = pytest.mark.extended


class Dates(Case):
    def test_one_wrong_clock_expires_nothing_early(self):
        cluster = self.cluster(settings=CALM).start("--allow-faults")
        for server in (cluster.followers()[0], cluster.wait_for_leader()):
            client = server.client()
            client.flushall()
            client.config_set("fault", "clock-jump=1h")
            date = int(time.time()) + 600
            self.assertEqual([client.set("lock", "held", nx=True, exat=date) for _ in range(2)], [True, None])
            self.assertEqual(client.pipeline().set("login", 1).expireat("login", date).exists("login").execute()[2], 1)
            script = "redis.call('expireat', 'login', ARGV[1]) return redis.call('exists', 'login')"
            self.assertEqual(client.eval(script, 0, date), 1)
            for command in ("EVAL", "EVAL_RO"):
                seconds = client.execute_command(command, "return redis.call('time')[1]", 0)
                self.assertAlmostEqual(int(seconds), time.time(), delta=600)
            self.assertAlmostEqual(client.ttl("lock"), date - time.time(), delta=30)
            self.assertEqual(client.pipeline().expireat("lock", date - 700).exists("lock").execute(), [True, 0])
            wait_until("the offset is reported", lambda: abs(server.info()["raft_clock_ahead_ms"] - 3600000) < 5000)
            self.assertIn("ahead of the majority's", str(client.execute_command("RAFT.HEALTH")))
            client.config_set("fault", "clock-jump=-1h")
            wait_until("the offset is gone", lambda: server.info()["raft_clock_ahead_ms"] == 0)

    def test_time_rises_in_log_order(self):
        cluster = self.cluster(settings=CALM).start("--allow-faults")
        leader = cluster.wait_for_leader()
        for server, jump in zip(cluster.others(leader), ("10ms", "-40ms")):
            server.client().config_set("fault", "clock-jump=" + jump)
        clients = [server.client() for server in cluster.servers]
        script = "local t = redis.call('time') return t[1] * 1e6 + t[2]"

        def times_of_one_term():
            term, found = leader.info()["raft_current_term"], []
            for count in 1, 1, 300:
                for client in clients:
                    pipeline = client.pipeline(transaction=False)
                    for _ in range(count):
                        pipeline.eval(script, 0)
                    found += pipeline.execute()
            return found if leader.info()["raft_current_term"] == term else None
        times = wait_until("the leader stays", times_of_one_term)
        self.assertEqual([pair for pair in zip(times, times[1:]) if pair[0] >= pair[1]][:3], [])

    def test_a_restore_subtracts_the_age_of_the_backup(self):
        old = self.cluster(1, name="old").start()
        client = old[1].client()
        client.set("hour", 1, ex=3600)
        client.set("day", 1, ex=86400)
        path = os.path.join(self.directory, "backup.snap")
        code, text = run(RAFTCTL, "--config", old.config, "backup", path)
        self.assertEqual(code, 0, text)
        set_date(path, time.time() - 7200)
        for number, (options, age) in enumerate([((), 7200), (("--subtract-age", "file"), 7200),
                                                 (("--subtract-age", "5h"), 18000), (("--subtract-age", "0s"), 0)]):
            server = self.cluster(1, name=f"new{number}")[1]
            code, text = run(*server.words("--restore", path, *options))
            self.assertEqual(code, 0, text)
            server.start()
            wait_until("it runs", server.info)
            self.assertAlmostEqual(server.client().ttl("day"), 86400 - age, delta=120)
            self.assertEqual(server.client().exists("hour"), age == 0)

    def test_a_wrong_age_is_refused(self):
        server = self.cluster(1)[1]
        for options, error in [(("--subtract-age", "1h"), "requires --restore"),
                               (("--restore", "x", "--subtract-age", "old"), "expected a duration"),
                               (("--restore", "missing", "--subtract-age", "file"), "No such file")]:
            code, text = run(*server.words(*options))
            self.assertNotEqual(code, 0)
            self.assertIn(error, text)
