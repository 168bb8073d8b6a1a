"""Consumer groups in a cluster: waiting, failover, snapshots, restore, full disks, limits and permissions.

test_redis_groups.py compares the replies with Redis."""
import os

import pytest

from cluster import CALM, RAFTCTL, run, wait_until
from blocked_clients import PATIENT, SHORT_LOG, Blocking
from small_disks import MIB, SmallDisks, resize
from wire import Wire

pytestmark = pytest.mark.extended

READ = "XREADGROUP GROUP {} COUNT 1 BLOCK 0 STREAMS s >"
ADD_MANY = "for i = 1, ARGV[1] do redis.call('XADD', 's', i .. '-1', 'f', string.rep('v', ARGV[2])) end"


def ids(reply):
    return [entry[0] for _, entries in reply for entry in entries]


class OneServer(Blocking):
    def start(self, settings=""):
        self.server = self.cluster(1, CALM + settings).start()[1]
        ask = Wire(self, self.server)
        self.assertEqual(ask("XGROUP CREATE s g 0 MKSTREAM"), "+OK")
        return ask

    def index(self):
        return self.server.info()["raft_commit_index"]

    def test_an_entry_wakes_one_consumer_of_each_group_and_waiting_appends_nothing(self):
        ask = self.start()
        ask("XGROUP CREATE s streams 0")
        wait_until("the log is at rest", lambda: self.server.info()["raft_feature_level"] >= 9)
        start = self.index()
        waiters = [self.block(self.server, READ.format(f"g c{i}")) for i in range(5)]
        other = self.block(self.server, READ.format("streams c"))
        reader = self.block(self.server, "XREAD BLOCK 0 STREAMS s 0")
        self.assertIsNone(ask("XREADGROUP GROUP g c BLOCK 5 STREAMS s >"))
        self.assertEqual(self.index(), start)
        ask("XADD s 1-1 f v")
        self.assertEqual([ids(wire.read()) for wire in (waiters[0], other, reader)], [["1-1"]] * 3)
        self.wait_for_blocked(self.server, 4)
        self.assertEqual(self.index(), start + 3)
        ask.pipeline("MULTI", *[f"XADD s 2-{i} f v" for i in range(4)], "EXEC")
        self.assertEqual(sorted(ids(wire.read())[0] for wire in waiters[1:]), ["2-0", "2-1", "2-2", "2-3"])
        again = self.block(self.server, READ.format("g c"))
        ask("XGROUP SETID s g 2-2")
        self.assertEqual(ids(again.read()), ["2-3"])

    def test_waiters_get_an_error_when_their_group_goes(self):
        ask = self.start()
        for command in "XGROUP DESTROY s g", "DEL s", "FLUSHALL", "RENAME s t", "PEXPIRE s 1", "SET s 1":
            ask("XGROUP CREATE s g 0 MKSTREAM")
            waiters = [self.block(self.server, READ.format(f"g c{i}")) for i in range(2)]
            ask(command)
            for waiter in waiters:
                self.assertRegex(waiter.read(), "^-WRONGTYPE" if command == "SET s 1" else "^-NOGROUP", command)

    def test_a_backlog_comes_in_parts_but_aborts_a_transaction_or_script(self):
        ask = self.start(SHORT_LOG + "max-answer-bytes 64KiB\n")
        ask.pipeline("XGROUP CREATE t g 0 MKSTREAM", "XADD t 1-1 f v")
        ask("EVAL", ADD_MANY, 0, 300, 1000)
        both = "XREADGROUP GROUP g c STREAMS t s > >"
        self.assertRegex(ask.pipeline("MULTI", both, "EXEC")[-1], "nothing in this transaction was executed")
        self.assertRegex(ask("EVAL", "redis.call('XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', 't', '>') "
                                     "return redis.pcall(unpack(ARGV))", 0, *both.split()), "nothing in this script")
        self.assertEqual([ask("XINFO CONSUMERS t g"), ask("XPENDING t g")[0]], [[], 0])
        parts = [ids(part) for part in iter(lambda: ask("XREADGROUP GROUP g c STREAMS s >"), None)]
        self.assertGreater(len(parts), 4)
        self.assertEqual(sum(parts, []), [f"{i}-1" for i in range(1, 301)])
        self.assertEqual(ids(ask("XREADGROUP GROUP g c STREAMS s 0")), parts[0])
        claim = "XAUTOCLAIM s g d 0 0 COUNT 300"
        self.assertRegex(ask.pipeline("MULTI", claim, "EXEC")[-1], "^-ERR not executed")
        self.assertEqual(ask("XPENDING s g")[3], [["c", "300"]])
        cursor, claimed, _ = ask(claim)
        self.assertEqual(cursor, f"{len(claimed) + 1}-1")
        self.assertEqual(ask("XPENDING s g")[3], [["c", str(300 - len(claimed))], ["d", str(len(claimed))]])
        read = ["0"]
        while part := ask(f"XREAD BLOCK 1 STREAMS s {read[-1]}"):
            read += ids(part)
        self.assertEqual(read[1:], sum(parts, []))

    def test_a_stream_drains_above_the_quota(self):
        ask = self.start()
        ask("EVAL", ADD_MANY, 0, 10, 1000)
        read = "XREADGROUP GROUP g c COUNT 1 STREAMS s >"
        ask.pipeline("XGROUP CREATECONSUMER s g c", "CONFIG SET maxmemory 1")
        self.assertEqual(ids(ask(read)), ["1-1"])
        self.assertEqual(ids(ask("XREADGROUP GROUP g d COUNT 1 STREAMS s >")), ["2-1"])
        self.assertEqual(ask("XCLAIM s g e 0 1-1 JUSTID"), ["1-1"])
        for command in ("XGROUP CREATE s h 0", "XGROUP CREATECONSUMER s g f", "XSETID s 99"):
            self.assertRegex(ask(command), "^-OOM", command)
        self.assertEqual([ask("XACK s g 1-1"), ids(ask(read)), ask("XGROUP DESTROY s g")], [1, ["3-1"], 1])

    def test_a_session_repeats_a_delivery(self):
        ask = self.start()
        ask("EVAL", ADD_MANY, 0, 3, 1)
        session = ask("RAFT.SESSION OPEN")
        self.assertEqual([ids(ask(f"RAFT.DO {session} {serial} " + READ.format("g c"))) for serial in (1, 1, 2)],
                         [["1-1"], ["1-1"], ["2-1"]])

    def test_permissions_apply_to_the_keys(self):
        ask = self.start()
        self.assertEqual(ask("ACL SETUSER app on >secret ~app:* +@all"), "+OK")
        app = Wire(self, self.server)
        app("AUTH app secret")
        for command in ("XGROUP CREATE {} streams 0 MKSTREAM", "XREADGROUP GROUP streams streams STREAMS {} >",
                        "XREADGROUP GROUP streams c BLOCK 1 STREAMS app:a {} > >", "XINFO GROUPS {}", "XSETID {} 1",
                        "RAFT.XREADY GROUP streams c STREAMS {} >", "XPENDING {} streams", "XACK {} streams 1",
                        "XCLAIM {} streams c 0 1", "XAUTOCLAIM {} streams c 0 0"):
            self.assertRegex(app(command.format("s")), "^-NOPERM", command)
            self.assertNotRegex(str(app(command.format("app:a"))), "^-", command)


class Restored(Blocking):
    def test_a_restored_cluster_continues_each_group(self):
        old = self.cluster(1, CALM, name="old", cluster_id="old").start()
        ask = Wire(self, old[1])
        ask("EVAL", ADD_MANY, 0, 5, 1)
        ask.pipeline("XGROUP CREATE s g 0", "XREADGROUP GROUP g a COUNT 4 STREAMS s >", "XACK s g 1-1",
                     "XCLAIM s g b 0 2-1 IDLE 3600000 RETRYCOUNT 7", "XDEL s 3-1")
        groups, pending = ask("XINFO GROUPS s"), ask("XPENDING s g - + 9")
        backup = os.path.join(self.directory, "backup.snap")
        self.assertEqual(run(RAFTCTL, "-c", old.config, "backup", backup)[0], 0)
        new = self.cluster(1, CALM, name="new", cluster_id="new")
        self.assertEqual(run(*new[1].words("--restore", backup))[0], 0)
        new[1].start()
        ask = Wire(self, new.wait_for_leader())
        self.assertEqual(ask("XINFO GROUPS s"), groups)
        for before, after in zip(pending, ask("XPENDING s g - + 9"), strict=True):
            self.assertGreaterEqual(after.pop(2), before.pop(2))
            self.assertEqual(after, before)
        self.assertEqual(ask("XAUTOCLAIM s g c 3600000 0 JUSTID"), ["0-0", ["2-1"], ["3-1"]])
        self.assertEqual(ids(ask(READ.format("g c"))), ["5-1"])


class FullDisks(SmallDisks):
    def test_a_refused_delivery_or_acknowledgement_changes_nothing(self):
        cluster = self.cluster_on_small_disks(12 * MIB).start()
        ask = Wire(self, cluster.wait_for_leader())
        ask("EVAL", ADD_MANY, 0, 2000, 1)
        ask("XGROUP CREATE s g 0")
        for server in cluster.servers:
            disk = os.statvfs(server.data)
            resize([server], (disk.f_blocks - disk.f_bfree) * disk.f_frsize)
        read = READ.format("g " + "c" * 30000)  # the long name fills the log
        received = []
        while isinstance(reply := ask(read), list):
            received += ids(reply)
        self.assertRegex(reply, "^-NOSPACE")
        self.assertGreater(len(received), 2)
        acknowledged = ask("XACK s g 1-1" + " 0" * 10000)
        self.assertRegex(str(acknowledged), "^(1|-NOSPACE.*)$")
        self.assertEqual(ask("XPENDING s g")[0], len(received) - (acknowledged == 1))
        resize(cluster.servers, 24 * MIB)
        rest = wait_until("it delivers again", lambda: isinstance(
            reply := ask("XREADGROUP GROUP g d STREAMS s >"), list) and reply)
        self.assertEqual(received + ids(rest), [f"{i}-1" for i in range(1, 2001)])
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)


class ThreeServers(Blocking):
    def test_idle_times_and_waiters_survive_a_leader_kill(self):
        cluster = self.cluster(settings=PATIENT).start()
        leader = cluster.wait_for_leader()
        follower = cluster.others(leader)[0]
        ask = Wire(self, follower)
        ask.pipeline("XGROUP CREATE s g 0 MKSTREAM", "XADD s 1-1 f v", READ.format("g a"))
        waiter = self.block(follower, READ.format("g b"))
        wait_until("the entry is idle", lambda: ask("XPENDING s g IDLE 1500 - + 1"))
        leader.kill()
        self.assertEqual(len(ask("XPENDING s g IDLE 1500 - + 1")), 1)
        ask("XADD s 2-1 f v")
        self.assertEqual(ids(waiter.read()), ["2-1"])
        self.assertEqual(ask("XCLAIM s g b 1500 1-1 JUSTID"), ["1-1"])

    def test_a_snapshot_carries_groups(self):
        cluster = self.cluster(settings=PATIENT + SHORT_LOG).start()
        leader = cluster.wait_for_leader()
        absent = cluster.others(leader)[0]
        absent.kill()
        ask = Wire(self, leader)
        ask("EVAL", ADD_MANY, 0, 3000, 1)
        ask.pipeline("XGROUP CREATE s g 0", "XGROUP CREATE empty g 0 MKSTREAM",
                     "XREADGROUP GROUP g a COUNT 1000 STREAMS s >", "XCLAIM s g b 0 5-1", "XACK s g 6-1", "XDEL s 7-1")
        written = leader.info()["raft_last_index"]

        def compacted():
            ask.pipeline(*["SET filler " + "x" * 30000] * 3)
            for other in cluster.others(absent):
                other.client().execute_command("RAFT.SNAPSHOT")
            return all(other.info()["raft_log_first_index"] > written for other in cluster.others(absent))
        wait_until("the log is compacted", compacted)
        absent.start()
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)
        self.assertGreater(absent.info()["raft_snapshots_installed"], 0)
        for server in cluster.servers:
            server.kill()
        for server in cluster.servers:
            server.start()
        cluster.wait_for_leader()
        self.assertEqual(Wire(self, absent)("XPENDING s g"), [999, "1-1", "1000-1", [["a", "998"], ["b", "1"]]])
