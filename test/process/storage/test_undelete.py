"""raftctl undelete beside a running application, the filters of raftctl writes, and an archiver left to itself."""
import copy
import os
import re
import select
import socket
import subprocess
import threading
import time
from datetime import datetime
from pathlib import Path

import pytest

from archives import Archives, fill
from backup_dates import date_of, set_date
from cluster import CALM, RAFTCTL, run, wait_until
from diverging import NO_TRAIL, compact_past
from gateways import calm_down
from lane_speaker import Lane
from mailraft.harness.authority import Authority
from small_disks import see_mounts_alone
from migrating import HOUR_MS, connect, contents
from migrating import fill as fill_all_types


@pytest.mark.extended
class Undelete(Archives):
    def setUp(self):
        super().setUp()
        self.one = self.cluster(1, "").start()[1]
        self.client = connect(self.one.port)

    def raftctl(self, *words):
        return run(RAFTCTL, "-c", self.one.cluster.config, *map(str, words))

    def undelete(self, *words):
        selection = () if {"--match", "--before"} & set(words) else ("--match", "*")
        code, text = self.raftctl("undelete", *words, *selection)
        self.assertEqual(code, 0, text)
        return text

    def back_up_and_flush(self):
        self.assertEqual(self.raftctl("backup", self.output)[0], 0)
        self.client.flushall()

    def send(self, *commands):
        for command in commands:
            self.client.execute_command(command)

    def undelete_with_event(self, marker, event):
        """Calls `event` when raftctl first sends `marker`. If it returns a function, the command's reply is lost,
        and that function runs before raftctl reconnects."""
        listener = socket.create_server(("127.0.0.1", 0))
        self.addCleanup(listener.close)
        events = [event]

        def relay(near):
            afterwards = None
            with near, socket.create_connection(("127.0.0.1", self.one.port)) as far:
                while data := (ready := select.select([near, far], [], [])[0][0]).recv(65536):
                    if ready is near and marker in data and events:
                        afterwards = events.pop()()
                    if ready is far and afterwards:
                        afterwards()
                        break
                    (far if ready is near else near).sendall(data)

        def serve():
            while True:
                threading.Thread(target=relay, args=listener.accept()[:1], daemon=True).start()
        threading.Thread(target=serve, daemon=True).start()
        result = run(RAFTCTL, "-s", f"127.0.0.1:{listener.getsockname()[1]}", "undelete", self.output,
                     "--match", "*")
        self.assertEqual(events, [], result)
        return result

    def test_later_writes_survive(self):
        self.follow(self.one.cluster)
        session = self.client.execute_command("RAFT.SESSION OPEN")
        self.send("SET size large", "RPUSH jobs before", "RPUSH polled job", "SET lock first PX 600000", "SET same 1",
                  "SET released first", "HSET login user ann", f"SET bound 1 SESSION {session}", "FLUSHALL",
                  "RPUSH jobs after", "RPOP polled", "SET lock second NX PX 600000", "SET same 1",
                  "SET released second", "GETDEL released", "DEL login")
        self.archived(self.one)
        point = self.archive, "--before", self.writes("--command", "FLUSHALL")[0]["index"]
        before = contents(self.one.port)
        self.assertIn("would restore 2 keys; 4 conflicts, 1 unchanged", self.undelete(*point, "--dry-run"))
        self.assertEqual(contents(self.one.port), before)
        self.assertCountEqual(re.findall(r'conflict: db 0, key "(\w+)"', self.undelete(*point)),
                              ["jobs", "lock", "released", "login"])
        self.assertEqual(contents(self.one.port),
                         {**before, (0, b"size"): (b"large", 0), (0, b"polled"): ([b"job"], 0)})
        self.client.rpop("polled")
        self.archived(self.one)
        self.assertIn("restored 0 keys", self.undelete(*point, "--suffix", ":old", "--exclude", "l*"))
        self.assertCountEqual(self.client.keys("*:*"), [b"jobs:old", b"released:old", b"polled:old"])
        self.assertEqual(self.client.lrange("jobs:old", 0, -1), [b"before"])
        self.assertIn("restored 1 keys", self.undelete(*point, "--all-missing", "--match", "login"))

    def test_every_key_of_a_later_write_is_listed(self):
        self.follow(self.one.cluster)
        self.send("SADD set a b", "HSET hash a 1 b 2", "ZADD zset 1 a", "RPUSH list a", "MSET untouched 1 login 1",
                  "FLUSHALL", "SREM set a", "HDEL hash a", "ZREM zset a", "LREM list 0 a", "DEL login",
                  "EVAL redis.call('del','undeclared') 0")
        self.archived(self.one)
        point = self.archive, "--before", self.writes("--command", "flushall")[0]["index"]
        for options in ["--dry-run"], ["--dry-run", "--all-missing"], []:
            text = self.undelete(*point, *options)
            self.assertCountEqual(re.findall(r'key "(\w+)"', text), ["set", "hash", "zset", "list", "login"])
            self.assertIn("1 later scripts", text)

    def test_a_search_by_key_includes_scripts(self):
        self.follow(self.one.cluster)
        script = "redis.call('del','user:1')"
        self.send(f"EVAL {script} 0", f"EVALSHA {self.client.script_load(script)} 0", f"EVAL {script} 1 a user:*",
                  f"EVAL {script} 1 b")
        self.archived(self.one)
        self.assertEqual([write["keys"] for write in self.writes("--key", "user:*")], [[], [], ["a"]])
        self.assertIn("1 scripts are not listed", run(RAFTCTL, "writes", self.archive, "--key", "user:*")[1])

    def test_each_kind_of_backup_stores_its_date(self):
        began = int(time.time())
        self.follow(self.one.cluster)
        self.archived(self.one)
        streamed = self.top / "streamed.snap"
        streamed.write_bytes(subprocess.check_output([RAFTCTL, "-c", self.one.cluster.config, "backup", "-"]))
        for path in streamed, self.bases()[0]:
            self.assertTrue(began <= date_of(path) <= time.time())
            self.assert_fails(run(RAFTCTL, "backup", "--verify", path), 0, "bytes, as of ")
        write = self.writes()[-1]
        self.recovered("--through", write["index"])
        self.assertAlmostEqual(date_of(self.output), datetime.fromisoformat(write["date"]).timestamp(), delta=2)
        set_date(streamed, 0)
        os.utime(streamed, (0, 86400))
        self.assertRegex(self.undelete(streamed), "(?s)stores no date.*1970-01-02T")

    def test_a_flushdb_is_undone_only_in_its_database(self):
        self.follow(self.one.cluster)
        other = connect(self.one.port, 1)
        other.set("lost", 1)
        self.send("RPUSH jobs done", "MSET login ann undeclared 1")
        other.flushdb()
        self.send("RPOP jobs", "DEL login", "EVAL redis.call('del','undeclared') 0")
        self.archived(self.one)
        self.assertIn("restored 1 keys; 3 conflicts",
                      self.undelete(self.archive, "--before", self.writes("--command", "flushdb")[0]["index"]))
        self.assertEqual((self.client.keys(), other.keys()), ([b"marker"], [b"lost"]))

    def test_undoing_a_script_revives_no_lock_and_no_finished_job(self):
        self.follow(self.one.cluster)
        self.send("MSET declared 1 undeclared 2 lock first", "RPUSH jobs done",
                  "EVAL redis.call('del',KEYS[1],'undeclared','lock') 1 declared",
                  "SET lock second NX", "DEL lock", "RPOP jobs")
        self.archived(self.one)
        self.undelete(self.archive, "--before", self.writes("--command", "eval")[0]["index"], "--match", "*")
        self.assertCountEqual(self.client.keys(), [b"declared", b"undeclared", b"marker"])

    def test_the_cluster_fills_a_gap_in_the_archive(self):
        self.client.set("login", "ann")
        self.follow(self.one.cluster, "--every", "1s")
        self.client.flushall()
        self.archived(self.one)
        point = self.archive, "--before", self.writes("--command", "flushall")[0]["index"]
        count = len(self.logs())
        wait_until("two more files", lambda: self.client.delete("login") == 0 and self.archived(self.one) and
                   len(self.logs()) >= count + 2)
        self.logs()[count].unlink()
        self.assertNotIn("gap", self.undelete(*point))
        self.assertIsNone(self.client.get("login"))

    def test_a_backup_file_revives_nothing_that_ended_before_or_after_the_flush(self):
        self.send("MSET data 1 login:early ann login:late bob", "SET lock first EX 600")
        self.assertEqual(self.raftctl("backup", self.output)[0], 0)
        self.send("DEL login:early", "FLUSHALL", "DEL login:late", "SET lock second NX", "GETDEL lock")
        self.assertIn("restored 1 keys; 3 conflicts", self.undelete(self.output))
        self.assertEqual(self.client.keys(), [b"data"])

    def test_a_backup_file_undoes_deletes_but_no_logout(self):
        self.send("SET data 1", "SET login ann EX 600")
        self.assertEqual(self.raftctl("backup", self.output)[0], 0)
        self.send("DEL login", "DEL data")
        self.assertIn("restored 1 keys; 1 conflicts", self.undelete(self.output))
        self.assertEqual(self.client.keys(), [b"data"])

    def test_a_logout_during_the_run_is_seen(self):
        other = connect(self.one.port, 1)
        self.client.set("data", 1)
        other.set("login", "ann")
        self.back_up_and_flush()

        def log_out():
            other.delete("login")
        self.assertIn("restored 1 keys; 1 conflicts", self.undelete_with_event(b"RENAMENX", log_out)[1])

    def test_another_cluster_or_a_forbidden_log_is_a_gap(self):
        self.client.set("data", 1)
        self.back_up_and_flush()
        words = "undelete", self.output, "--match", "*"
        other = self.cluster(1, name="other").start()
        self.assert_fails(run(RAFTCTL, "-c", other.config, *words), 64, "another cluster")
        self.assert_fails(run(RAFTCTL, "-c", other.config, *words, "--ignore-gap"), 0, "restored 1 keys")
        self.send("ACL SETUSER default -raft.backup")
        self.assert_fails(self.raftctl(*words), 64, "may not read")

    def test_a_series_of_deletes_is_found_and_undone(self):
        self.follow(self.one.cluster)
        self.send("MSET user:1 a user:2 b other c", "DEL user:1", "UNLINK user:2", "DEL other")
        index, _ = self.archived(self.one)
        found = self.writes("--command", "del,unlink", "--key", "user:*")
        self.assertEqual([write["keys"] for write in found], [["user:1"], ["user:2"]])
        for words, code, text in [
            (["--before", "2200-01-01T00:00:00Z"], 66, "before the requested time"), ([], 64, "--before is missing"),
            (["--before", index + 1000], 66, "lacks entry"), (["--before", index, "--key", "user:*"], 64, "--match"),
            (["--before", found[0]["index"]], 64, "not a flush"),
        ]:
            self.assert_fails(self.raftctl("undelete", self.archive, *words), code, text)
        self.assert_fails(run(RAFTCTL, "writes", self.archive, "--command", "flush"), 64, "expected a logged write")
        self.assert_fails(run(RAFTCTL, "writes", self.archive, "--around", "2020-01-01T00:00:00Z"), 0,
                          "no matching write within 60 s of 2020-01-01T00:00:00Z")
        self.assertNotIn("no matching", run(RAFTCTL, "writes", self.archive, "--around", found[0]["date"])[1])
        self.undelete(self.archive, "--before", found[0]["index"], "--match", "user:*")
        self.assertEqual(self.client.mget("user:1", "user:2", "other"), [b"a", b"b", None])

    def test_all_types_appear_only_when_they_are_whole(self):
        count = fill_all_types(self.one.port)
        expected = contents(self.one.port)
        self.back_up_and_flush()
        self.client.set("raftctl-undelete:of-a-killed-run", 1)
        self.follow(self.one.cluster)
        start, _ = self.archived(self.one)
        self.assertIn(f"restored {count} keys", self.undelete(self.output))
        self.archived(self.one)
        self.client.delete("marker")
        self.assertEqual(contents(self.one.port), expected)
        self.assertEqual({write["command"] for write in self.writes(f"{start}..")
                          if not write["keys"][-1].startswith(("raftctl-undelete:", "marker"))}, {"renamenx"})
        self.assertIn(f"0 conflicts, {count} unchanged", self.undelete(self.output))

    def test_ttls_continue_from_the_time_of_the_state(self):
        date = int(time.time()) + 600
        self.send("SET short 1 EX 600", "SET long 1 EX 7200", f"SET dated 1 EXAT {date}")
        self.back_up_and_flush()
        set_date(self.output, time.time() - 3600)
        self.assertIn("1 expired", self.undelete(self.output))
        self.assertAlmostEqual(self.client.ttl("long"), 3600, delta=300)
        self.assertEqual(self.client.execute_command("EXPIRETIME dated"), date)

    def test_field_ttls_are_restored_and_compared(self):
        self.send("HSET h z 1 short 2 long 3 a 4", "HEXPIRE h 600 FIELDS 1 short", "HEXPIRE h 7200 FIELDS 1 long")
        self.send("HPEXPIREAT h 9000000000123 FIELDS 1 a")
        self.back_up_and_flush()
        words = self.output, "--subtract-age", "1h"
        self.undelete(*words)
        self.assertEqual(self.client.hkeys("h"), [b"z", b"long", b"a"])
        self.assertEqual(round(self.client.execute_command("HPTTL h FIELDS 1 long")[0] / HOUR_MS), 1)
        self.assertEqual(self.client.execute_command("HPEXPIRETIME h FIELDS 1 a"), [9000000000123])
        self.assertIn("1 unchanged", self.undelete(*words))
        for change in "HEXPIRE h 600 FIELDS 1 long", "HPERSIST h FIELDS 1 long", "HDEL h long":
            self.send(change)
            self.assertIn("1 conflicts", self.undelete(*words))

    def test_races_with_the_application(self):
        self.client.rpush("jobs", *[b"x" * 10000] * 150, "last")
        self.back_up_and_flush()
        self.assert_fails(self.undelete_with_event(b"\nlast", lambda: self.send("FLUSHALL")), 65, "temporary key")
        self.assertEqual(self.client.keys(), [])
        self.assertIn("created during", self.undelete_with_event(b"RENAMENX", lambda: self.send("RPUSH jobs new"))[1])
        self.assertEqual(contents(self.one.port), {(0, b"jobs"): ([b"new"], 0)})

    def test_lost_replies_restore_nothing_twice(self):
        self.client.rpush("jobs", "a", "b")
        self.back_up_and_flush()
        self.assertIn("restored 1 keys", self.undelete_with_event(b"RPUSH", lambda: self.client.ping)[1])
        self.assertEqual(contents(self.one.port), {(0, b"jobs"): ([b"a", b"b"], 0)})
        self.client.flushall()
        self.assertIn("restored 1", self.undelete_with_event(b"RENAMENX", lambda: lambda: self.send("LPOP jobs 2"))[1])
        self.assertEqual(self.client.keys(), [])

    def test_a_full_cluster_gets_no_part_of_a_key(self):
        self.client.rpush("jobs", *[b"x" * 10000] * 150)
        self.back_up_and_flush()
        self.client.config_set("maxmemory", "500kb")
        self.assert_fails(self.raftctl("undelete", self.output), 64, "does not show the mistake")
        self.assert_fails(self.raftctl("undelete", self.output, "--match", "*"), 69, "OOM")
        self.assertEqual(self.client.keys(), [])


@pytest.mark.extended
class WithoutArchive(Archives):
    def test_later_writes_come_from_any_server_and_a_gap_needs_consent(self):
        on_request = NO_TRAIL.replace("snapshot-log-bytes 64KiB", "snapshot-log-bytes 64MiB")
        cluster = self.cluster(settings=CALM + on_request).start()
        leader = cluster.wait_for_leader()
        stopped, follower = cluster.others(leader)
        client = leader.client()
        client.mset({"data": 1, "login": "ann"})
        client.flushall()
        cluster.wait_until_equal()
        stopped.kill()
        client.delete("login")
        index = run(RAFTCTL, "writes", stopped.data, "--command", "flushall")[1].split()[0]
        words = RAFTCTL, "-c", cluster.config, "undelete", stopped.data, "--before", index
        for _ in range(12):  # the leader can read compacted entries until it deletes their segment
            client.set("filler", "x" * 200000)
        last = leader.info()["raft_last_index"]

        def has_given_up():
            """Large writes during this wait would make the follower compact its log too."""
            client.set("filler", "x")
            client.execute_command("RAFT.SNAPSHOT")
            time.sleep(0.5)
            return leader.info()["raft_log_first_index"] > int(index) + 2
        wait_until("the leader keeps no log for the stopped server", has_given_up, 120)
        compact_past(leader, last)
        self.assert_fails(run(*words, "--dry-run"), 0, "would restore 1 keys; 1 conflicts")
        follower.kill()  # it is keeping its log for that run
        follower.start()
        cluster.wait_until_joined()
        compact_past(follower, last)
        wait_until("the segment is deleted", lambda: run(*words, "--dry-run")[0] != 0)
        self.assert_fails(run(*words), 64, "ended logins")
        self.assertEqual(follower.client().keys("[dl]*"), [])
        self.assert_fails(run(*words, "--ignore-gap", "--exclude", "login"), 0, "restored 1 keys")


@pytest.mark.nightly
class Failover(Archives):
    def test_a_large_state_is_restored_through_a_leader_kill(self):
        cluster = self.cluster().start()
        client = cluster.wait_for_leader().client()
        for first in range(0, 50000, 5000):
            client.mset({i: i for i in range(first, first + 5000)})
            client.rpush("list", *[f"{i:0800}" for i in range(first, first + 5000)])  # above a transaction's limit
        self.assertEqual(run(RAFTCTL, "-c", cluster.config, "backup", self.output)[0], 0)
        client.flushall()
        process = subprocess.Popen([RAFTCTL, "-c", cluster.config, "undelete", self.output, "--match", "*",
                                    "--ignore-gap"],
                                   stdout=subprocess.PIPE)
        self.addCleanup(process.kill)
        wait_until("it has begun", lambda: client.dbsize() > 2000)
        cluster.wait_for_leader().kill()
        self.assertIn(b"restored 50001 keys; 0 conflicts", process.communicate()[0])
        self.assertEqual(cluster.wait_for_leader().client().dbsize(), 50001)
        self.assertIn("50001 unchanged",
                      run(RAFTCTL, "-c", cluster.config, "undelete", "-n", self.output, "--match", "*",
                          "--ignore-gap")[1])


@pytest.mark.extended
class SkippedEntries(Archives):
    def test_a_late_copy_of_a_gateways_command_is_no_write(self):
        cluster = calm_down(self.cluster().start())
        leader, follower = cluster.wait_for_leader(), cluster.followers()[0]
        client, lane = leader.client(), Lane(self, leader)
        self.assertEqual(lane("SET key old"), ["+OK"])
        self.follow(cluster)  # only its base shows the lane's state
        late = copy.copy(lane)
        lane.link.send = lambda *_: None
        lane.send("DEL key")
        del lane.link.send
        self.assertEqual(lane.move(follower), [1])
        late.send("DEL key")
        wait_until("both are in the log", lambda: run(RAFTCTL, "log", "-c", cluster.config)[1].count('del "key"') == 2)
        self.archived(leader)
        executed, = self.writes("--command", "del")
        self.assertEqual(self.writes(f"{executed['index'] + 1}..", "--command", "del"), [])
        code, text = run(RAFTCTL, "undelete", "-c", cluster.config, self.archive, "--before", str(executed["index"]),
                         "--match", "key")
        self.assertEqual((code, client.get("key")), (0, "old"), text)


@pytest.mark.extended
class Archiver(Archives):
    def test_writes_reads_only_the_files_that_it_needs(self):
        server = self.cluster(1).start()[1]
        self.follow(server.cluster, "--every", "1s")
        wait_until("four files", lambda: self.archived(server) and len(self.logs()) >= 4)
        oldest = self.logs()[0]
        oldest.write_bytes(oldest.read_bytes()[:-1])
        server.client().flushall()
        index, _ = self.archived(server)
        flush, = self.writes(f"{index - 2}..", "--key", "any")
        self.assertIn(flush, self.writes("--around", flush["date"], "--window", "100ms"))
        self.assert_fails(run(RAFTCTL, "writes", self.archive, "--around", flush["date"], "--window", "1h"), 65,
                          oldest.name)

    def test_verify_refuses_another_build_of_lua(self):
        server = self.cluster(1).start()[1]
        other = self.top / "other-raftctl"
        other.write_bytes(Path(RAFTCTL).read_bytes().replace(b"x * 1103515245", b"x * 1103515243"))
        other.chmod(0o700)
        self.follow(server.cluster)
        server.client().eval("redis.call('set', 'a', 1)", 0)
        wait_until("--from refuses", lambda: run(other, "backup", "-f", "--from", self.archive, self.output)[0] == 78)
        self.assert_fails(run(other, "backup", "--verify", self.archive), 78, "build of Lua")

    def test_a_full_disk_recovers_even_after_a_restart(self):
        if not see_mounts_alone():
            self.skipTest("only root can mount a small filesystem")
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=3m", "tmpfs", self.archive], check=True)
        self.addCleanup(subprocess.run, ["umount", "-l", self.archive], check=True)
        server = self.cluster(1).start()[1]
        archiver = self.follow(server.cluster, "--every", "1h", "--keep", "3")
        early = self.archived(server)
        fill(server, 8 * 1024)
        wait_until("the report", lambda: "No space left" in self.printed())
        archiver.kill()
        archiver.wait()
        self.follow(server.cluster, "--every", "1h", "--keep", "3")
        wait_until("a second base", lambda: len(self.bases()) == 2)
        self.assert_recovers(early)
        for base in self.bases():
            set_date(base, time.time() - 4 * 3600)
        wait_until("the old files expire", lambda: not (self.archive / f"{1:020}.log").exists())
        self.assert_recovers(self.archived(server))
        self.assertEqual(run(RAFTCTL, "backup", "--verify", self.archive)[0], 0)

    def test_certificates_are_reloaded(self):
        def issue():
            authority = Authority(str(self.top / "tls"))
            authority.sign("server", "IP:127.0.0.1")
            authority.sign("client", "DNS:archiver")
            return authority.path
        path = issue()
        server = self.cluster(1, CALM + f"client-tls offer\ntls-cert-file {path('server.crt')}\n"
                              f"tls-key-file {path('server.key')}\ntls-ca-cert-file {path('authority.crt')}\n"
                              "tls-auth-clients yes\n").start()[1]
        self.follow(server.cluster, "--cacert", path("authority.crt"), "--cert", path("client.crt"),
                    "--key", path("client.key"))
        self.archived(server)
        server.kill()
        issue()
        server.start()
        server.cluster.wait_for_leader()
        self.assert_recovers(self.archived(server))
