"""A server whose state differs from the majority's is reported, quarantined and repaired."""
from pathlib import Path

import redis

from cluster import CALM, RAFTCTL, Case, keeps_clients, run, wait_until
from wire import Wire, logged_reads
from diverging import NO_TRAIL, begin_dispute, compact_past, is_disputed, lose_a_write


class Divergence(Case):
    def test_a_dispute_outlasts_a_copy_and_ends_by_a_forced_repair(self):
        cluster = self.cluster(settings=CALM + NO_TRAIL).start()
        leader, wrong, away = begin_dispute(cluster)
        away.start()
        wait_until("it is a copy", lambda: away.info().get("raft_state_copied") == 1)
        cluster.wait_until_equal()
        self.assertTrue(all(map(is_disputed, cluster.servers)))
        repair = (RAFTCTL, "repair", str(wrong.number), "-c", cluster.config)
        code, text = run(*repair)
        self.assertEqual((code, "no majority agrees" in text), (69, True), text)
        with wrong.client() as client, self.assertRaisesRegex(redis.ResponseError, "other than FORCE"):
            client.execute_command("RAFT.REPAIR", "NOW")
        code, text = run(*repair, "--force")
        self.assertEqual(code, 0, text)
        wait_until("the dispute ends", lambda: not any(map(is_disputed, cluster.servers)))
        wait_until("the mark is removed", lambda: not Path(away.data, "copied").exists())
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)

    def test_a_removal_settles_a_dispute_only_on_request(self):
        cluster = self.cluster(settings=CALM + NO_TRAIL).start()
        leader, wrong, away = begin_dispute(cluster)

        def member(*words):
            return run(RAFTCTL, "-c", cluster.config, "member", *map(str, words))
        for words, reason in [(("remove", leader.number, "--force"), f"state of server {wrong.number} win"),
                              (("set", leader.number), f"state of server {leader.number} win"),
                              (("remove", away.number), "No state would win at once"),
                              (("remove", wrong.number, "--settle-dispute"), "too few voters")]:
            code, text = member(*words)
            self.assertEqual((code, reason in text), (69, True), text)
        with wrong.client() as client, self.assertRaisesRegex(redis.ResponseError, "in dispute"):
            client.execute_command("RAFT.MEMBER", "DEMOTE", away.number)
        for server in away, wrong:
            code, text = member("remove", server.number, "--settle-dispute")
            self.assertEqual(code, 0, text)
        wait_until("the dispute ends", lambda: not is_disputed(leader))

    def test_a_server_that_missed_an_election_gets_no_forced_repair(self):
        cluster = self.cluster(settings=CALM).start("--allow-faults")
        leader = cluster.wait_for_leader()
        stale, successor = cluster.others(leader)
        cluster.wait_until_equal()
        self.assertEqual(run(RAFTCTL, "fault", "-c", cluster.config, "isolate", str(stale.number))[0], 0)
        with leader.client() as client:
            client.execute_command("RAFT.TRANSFER", successor.number)
        wait_until("it leads", lambda: successor.info().get("raft_leader_id") == successor.number)
        code, text = run(RAFTCTL, "repair", "--force", str(stale.number), "-c", cluster.config)
        self.assertEqual((code, "not known to follow the current leader" in text), (69, True), text)

    def test_a_disputed_state_is_kept_before_a_snapshot_replaces_it(self):
        cluster = self.cluster(settings=CALM + NO_TRAIL).start()
        leader, wrong, away = begin_dispute(cluster)
        self.assertEqual(wrong.client().get("key"), "fresh-value")  # from the leader's state
        self.assertEqual(Wire(self, wrong).pipeline(*["SET other 1", "GET key"] * 20), ["+OK", "fresh-value"] * 20)
        self.assertEqual((wrong.info()["raft_follower_reads"], logged_reads(wrong)), (0, 0))
        wrong.kill()
        away.start()
        compact_past(cluster.wait_for_leader(), leader.info()["raft_last_index"])
        wrong.start()
        wait_until("it is a copy", lambda: wrong.info().get("raft_state_copied") == 1)
        (kept,) = Path(wrong.data, "snapshots").glob("*.diverged")
        self.assertIn(b"stale-value", kept.read_bytes())

    @keeps_clients
    def test_a_lost_write_is_detected_and_repaired(self):
        cluster = self.cluster(settings=CALM).start()
        server = cluster.followers()[0]
        number = str(server.number)

        def check(status, message, *words):
            code, text = run(RAFTCTL, *words, "-c", cluster.config)
            self.assertEqual(code, status, text)
            self.assertIn(message, text)

        check(69, "nothing to repair", "repair", number)
        check(64, "name the server", "repair")
        lose_a_write(cluster, server)
        wait_until("it is quarantined", lambda: server.info().get("raft_quarantined") == 1)
        for command in "status", "health", "why":
            check(69, "diverged from the majority: run raftctl repair " + number, command)
        check(69, "has diverged", "transfer", number)
        check(69, "has diverged", "backup", server.data + ".snap", number)
        with server.client(patient=False) as client, self.assertRaisesRegex(redis.RedisError, "has diverged"):
            client.get("key")

        check(0, "matches the majority again", "repair", number)
        cluster.wait_until_equal()
        check(0, "leads", "status", "--wait")
        (kept,) = Path(server.data, "snapshots").glob("*.diverged")
        self.assertIn(b"stale-value", kept.read_bytes())
        self.assertEqual(run(RAFTCTL, "backup", "--verify", str(kept))[0], 0)

    def test_a_new_cluster_from_a_diverged_directory_needs_a_second_flag(self):
        server = self.cluster(count=1).start()[1]
        server.kill()
        old = Path(server.data).rename(server.data + ".old")
        (old / "diverged").touch()
        force = server.words("--force-new-cluster", str(old), "--yes")
        code, text = run(*force)
        self.assertEqual((code, "has diverged" in text, Path(server.data).exists()), (64, True, False), text)
        self.assertEqual(run(*force, "--incomplete")[0], 0)

    def test_override_when_only_the_diverged_server_has_the_newest_entries(self):
        cluster = self.cluster(settings=CALM).start()
        diverged = cluster.followers()[0]
        lose_a_write(cluster, diverged)
        mark = Path(diverged.data, "diverged")
        wait_until("the quarantine is stored", mark.exists)
        leader = cluster.wait_for_leader()
        (healthy,) = (server for server in cluster.servers if server not in (leader, diverged))
        healthy.kill()
        with leader.client() as client:
            client.set("newest", "kept")
        leader.kill()
        diverged.kill()
        mark.unlink()
        healthy.start()
        diverged.start()
        wait_until("the healthy server has caught up", lambda: healthy.info().get("raft_disputed") == 1)
        wait_until("it leads", lambda: run(RAFTCTL, "transfer", str(healthy.number), "-c", cluster.config)[0] == 0)
        with healthy.client() as client:
            self.assertEqual(client.mget("key", "newest"), ["fresh-value", "kept"])
