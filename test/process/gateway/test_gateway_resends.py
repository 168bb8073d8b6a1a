"""A command runs at one server, its reply is lost, something changes, and the command is resent to another server.
The tests take the gateway's place, and leave the old attachment open."""
import signal
import time

import pytest

from cluster import Case, wait_until
from gateways import calm_down
from lane_speaker import DETACH, DETACH_LOST, LEAVE, PING, Lane, Lost
from wire import Wire

pytestmark = pytest.mark.extended

SCRIPT = "return redis.call('incr', KEYS[1])"


class Resends(Case):
    def setUp(self):
        super().setUp()
        self.members = calm_down(self.cluster().start())
        self.admin = self.members[3].client()

    def logged_in(self):
        self.admin.execute_command("ACL", "SETUSER", "app", "reset", "on", ">old", "~*", "&*", "+@all")
        self.members.wait_until_equal()
        lane = Lane(self, self.members[1])
        self.assertEqual(lane("AUTH app old"), ["+OK"])
        return lane

    def change(self, *words):
        self.admin.execute_command(*words)
        self.members.wait_until_equal()

    def check_same_reply(self, commands, change, wanted):
        lane = self.logged_in()
        self.assertEqual(lane(*commands)[-1], wanted)
        self.change(*change)
        self.assertEqual(lane.move(self.members[2])[-1], wanted, change)

    def test_an_executed_command_keeps_its_reply(self):
        digest = self.admin.script_load(SCRIPT)
        self.check_same_reply([("EVALSHA", digest, 1, "s")], ("SCRIPT", "FLUSH"), 1)
        self.check_same_reply(["INCR a"], ("ACL", "SETUSER", "app", "-incr"), 1)
        self.check_same_reply(["MULTI", "INCR b", "EXEC"], ("ACL", "SETUSER", "app", "-incr"), [1])
        self.check_same_reply(["WATCH w", "MULTI", "INCR c", "EXEC"], ("SET", "w", 1), [1])
        self.check_same_reply([("APPEND", "d", "x" * 1500000)], ("CONFIG", "SET", "max-value-bytes", "1MiB"), 1500000)
        self.check_same_reply(["INCR e"], ("CONFIG", "SET", "maxmemory", "1MiB"), 1)
        self.assertEqual(self.admin.mget("s", "a", "b", "c", "e"), ["1"] * 5)

    def test_a_refusal_precedes_the_writes_after_it(self):
        """A client that was refused may be served after a resend, but not once a later write has run."""
        lane, digest = self.logged_in(), "0" * 40
        self.admin.set("text", "x")
        replies = lane(("EVALSHA", digest, 1, "s"), "GET n", "INCR text", "INCR n")
        self.assertEqual([str(reply)[:9] for reply in replies], ["-NOSCRIPT", "None", "-ERR valu", "1"])
        self.change("SET", "text", 5)
        self.assertEqual(lane.move(self.members[2]), replies)
        self.assertEqual(self.admin.mget("text", "n"), ["5", "1"])

    def test_a_refusal_inside_multi_outlasts_a_new_right(self):
        lane = self.logged_in()
        self.change("ACL", "SETUSER", "app", "-incr")
        self.assertRegex(lane("MULTI", "INCR c")[1], "^-NOPERM")
        self.assertEqual(lane("PING"), ["+QUEUED"])
        self.change("ACL", "SETUSER", "app", "+incr")
        lane.move(self.members[2])
        self.assertRegex(lane("EXEC")[0], "^-EXECABORT")
        self.assertIsNone(self.admin.get("c"))

    def test_a_withdrawn_password_gets_no_earlier_reply(self):
        lane = self.logged_in()
        self.assertEqual(lane("INCR a"), [1])
        self.change("ACL", "SETUSER", "app", "resetpass", ">new")
        with self.assertRaises(Lost) as caught:
            lane.move(self.members[2])
        self.assertEqual((caught.exception.args, lane.known.output), ((DETACH_LOST,), b""))

    def test_a_client_without_a_password_is_not_resumed_once_it_needs_one(self):
        lane = Lane(self, self.members[1])
        self.assertEqual((lane("INCR a"), lane("INCR a"), lane.move(self.members[2])), ([1], [2], [2]))
        self.assertEqual(lane("INCR a"), [3])
        self.assertEqual(Wire(self, self.members[3])("ACL SETUSER default resetpass >new"), "+OK")
        with self.assertRaises(Lost) as caught:
            lane.move(self.members[3])
        self.assertEqual((caught.exception.args, lane.known.output), ((DETACH_LOST,), b""))

    def test_a_subscriber_moves_with_the_password_of_its_latest_auth(self):
        lane = self.logged_in()
        lane("HELLO 3", "SUBSCRIBE c")
        self.change("ACL", "SETUSER", "app", ">new")
        self.assertEqual((lane("AUTH app new"), lane("INCR a")), (["+OK"], [1]))
        self.change("ACL", "SETUSER", "app", "<old")
        self.assertEqual(lane.move(self.members[2]), [1])

    def test_queued_commands_do_not_run_if_their_multi_is_now_refused(self):
        lane = self.logged_in()
        self.assertEqual((lane("MULTI", "INCR a"), lane("INCR a")), (["+OK", "+QUEUED"], ["+QUEUED"]))
        self.change("ACL", "SETUSER", "app", "-multi")
        with self.assertRaises(Lost) as caught:
            lane.move(self.members[2])
        self.assertEqual((caught.exception.args, self.admin.get("a")), ((DETACH_LOST,), None))

    def test_an_abandoned_pop_takes_no_job(self):
        lane = Lane(self, self.members[1])
        lane.send("BLPOP jobs 1000")
        wait_until("it blocks", lambda: self.members[1].client().info("clients")["blocked_clients"])
        self.assertEqual(lane.move(self.members[2], waited_ms=1000000), [None])
        self.admin.rpush("jobs", "job")
        wait_until("the old server gives up", lambda: not self.members[1].client().info("clients")["blocked_clients"])
        self.members.wait_until_equal()
        self.assertEqual(self.admin.llen("jobs"), 1)

    def test_a_server_without_the_reply_says_that_the_command_was_executed(self):
        """Closing the client instead would make ioredis send the write again."""
        lane, server = Lane(self, self.members[1]), self.members[2]
        self.assertEqual(lane("INCR n"), [1])
        self.members.wait_until_equal()
        index = Wire(self, server)("RAFT.SNAPSHOT")
        wait_until("the snapshot is written", lambda: server.info()["raft_snapshot_index"] >= int(index))
        server.end(signal.SIGKILL)
        server.start()
        self.members.wait_until_joined()
        self.assertRegex(lane.move(server)[0], "^-EXECUTED")
        self.assertEqual(lane("INCR n"), [2])

    def test_replies_are_rebuilt_from_the_log(self):
        lane = Lane(self, self.members[1])
        self.assertEqual(lane("INCR n", "RPUSH l a", "LPOP l"), [1, 1, "a"])
        self.members.end_all()
        for server in self.members.servers:
            server.start()
        self.members.wait_until_joined()
        self.assertEqual(lane.move(self.members[2]), [1, 1, "a"])
        self.assertEqual(lane("GET n"), ["1"])


class Departures(Case):
    def test_a_pop_that_waited_unread_takes_no_job_for_a_client_that_left(self):
        members = self.cluster(settings="leader-wait 60s\nforward-timeout 60s\n").start()
        server = members.followers()[0]
        server.client().rpush("jobs", "job")
        lane, others = Lane(self, server), members.others(server)
        for other in others:
            other.process.send_signal(signal.SIGSTOP)
        wait_until("it has no leader", lambda: not server.info()["raft_leader_id"])
        lane.send("SET first 1")  # its login waits for a quorum, so the lane reads nothing more
        lane.send("BLPOP jobs 0")
        lane.link.send(LEAVE, 1)
        time.sleep(2 * server.info()["raft_election_timeout_ms"] / 1000)
        lane.link.send(PING, 0, bytes(8))  # as with a gateway, the link's socket always has recent input
        for other in others:
            other.process.send_signal(signal.SIGCONT)
        while lane.link.receive()[0] != DETACH:
            lane.link.send(PING, 0, bytes(8))
            time.sleep(0.01)
        self.assertEqual(server.client().lrange("jobs", 0, -1), ["job"])
