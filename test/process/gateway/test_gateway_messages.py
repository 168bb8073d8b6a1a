"""Subscribers and tracking clients behind a gateway: every logged message once and in order, or a disconnection."""
import contextlib
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest

from cluster import CALM, Case, wait_until
from gateways import WithGateway
from lane_speaker import DETACH_LOST, Lane, Lost
from small_disks import MIB, SmallDisks, resize
from wire import Wire

pytestmark = pytest.mark.extended

SHORT_LOG = ("segment-bytes 1MiB\nsnapshot-log-bytes 1MiB\nlog-memory-bytes 1MiB\nclient-input-bytes 256KiB\n"
             "max-value-bytes 64KiB\nmessage-bytes 64KiB\ntrailing-entries 5\n")
SCRIPT = "return redis.call('publish', ARGV[1], ARGV[2])"
POSITION_FLAG_BITS = 2
PONG, FLUSH = ["pong", ""], ["invalidate", "_"]


def subscriber(case, server, *commands):
    """A lane that reads only when the test says so."""
    lane = Lane(case, server)
    lane(*commands)
    return lane


def after_move(lane, server):
    """What the lane gets at the server where it continues."""
    lane.attach(server)
    *messages, pong = lane("PING")
    lane.case.assertEqual(pong, PONG)
    return messages


def receive_next_position(lane):
    """Receives until a logged message has advanced the lane's count."""
    count = lane.known.message_position >> POSITION_FLAG_BITS
    while lane.known.message_position >> POSITION_FLAG_BITS == count:
        lane.receive()


class Lanes(Case):
    def start(self, settings=""):
        self.members = self.cluster(settings=CALM + "redis-mode standalone\n" + settings).start("--allow-faults")
        return self.members.wait_for_leader(), *self.members.followers()

    def test_a_restarted_server_has_the_messages_that_it_replayed_before_it_listened(self):
        leader, restarted, _ = self.start()
        lane, publisher = subscriber(self, leader, "SUBSCRIBE news"), Lane(self, leader)
        for command in "PUBLISH news 1", "PUBLISH news 2", "INCR n", "INCR n":
            publisher(command)
        self.members.wait_until_equal()
        self.assertEqual(restarted.end(signal.SIGTERM), 0)
        restarted.start()
        self.members.wait_until_joined()
        self.assertEqual(after_move(lane, restarted), [["message", "news", "1"], ["message", "news", "2"]])

    def assert_lost(self, lane, server):
        with self.assertRaises(Lost) as lost:
            after_move(lane, server)
        self.assertEqual((lost.exception.args, lane.known.output), ((DETACH_LOST,), b""))

    def test_each_subscription_resumes_where_it_began(self):
        one, two, three = self.start()
        publisher, lane = Lane(self, one), subscriber(self, two, "SUBSCRIBE a", "SSUBSCRIBE s")
        self.assertEqual(Lane(self, two)("PUBLISH a 1", "PUBLISH b early"), [1, 0])
        self.assertEqual(lane("PSUBSCRIBE [ab]"), [["message", "a", "1"], ["psubscribe", "[ab]", 2]])
        publisher("MULTI", "PUBLISH a 2", "SPUBLISH s 3", "EXEC", ("EVAL", SCRIPT, 0, "b", 4), "PUBLISH s plain")
        self.assertEqual(after_move(lane, three), [["message", "a", "2"], ["pmessage", "[ab]", "a", "2"],
                                                   ["smessage", "s", "3"], ["pmessage", "[ab]", "b", "4"]])
        publisher("PUBLISH b 5")
        self.assertEqual(lane("PUNSUBSCRIBE"), [["pmessage", "[ab]", "b", "5"], ["punsubscribe", "[ab]", 1]])
        self.assertIsInstance(publisher.move(two)[0], int)
        lane.send("SUBSCRIBE c")
        publisher("PUBLISH b late", "PUBLISH a 6")
        self.assertEqual(lane.move(one), [["message", "a", "6"], ["subscribe", "c", 2]])
        self.assertEqual(after_move(lane, two), [])

    def test_a_position_gives_no_access_to_older_messages(self):
        one, two, _ = self.start()
        admin, publisher = Wire(self, one), Lane(self, one)
        admin("ACL SETUSER ann on >a +@all &news")
        old = subscriber(self, one, "AUTH ann a", "SUBSCRIBE news")
        publisher("PUBLISH news secret")
        admin("ACL SETUSER bob on >b +@all &news")
        new = subscriber(self, one, "AUTH bob b", "SUBSCRIBE news")
        new.known.message_position = old.known.message_position
        self.assert_lost(new, two)
        self.assertEqual(after_move(old, two), [["message", "news", "secret"]])

    def test_only_a_recent_direct_message_on_its_channel_ends_a_subscriber(self):
        one, two, _ = self.start()
        missing, other, patient = (subscriber(self, one, f"SUBSCRIBE {name}") for name in ("a", "b", "a"))
        Wire(self, two)("PUBLISH a direct")
        self.assert_lost(missing, two)
        self.assertEqual(after_move(other, two), [])
        receive_next_position(patient)
        self.assertEqual(after_move(patient, one), [])

    def test_a_server_that_was_down_does_not_hide_a_direct_message(self):
        leader, restarted, _ = self.start()
        missing, witness = (subscriber(self, leader, "SUBSCRIBE a") for _ in range(2))
        restarted.end(signal.SIGKILL)
        self.assertEqual(Wire(self, leader)("PUBLISH a direct"), 2)
        receive_next_position(witness)
        restarted.start()
        self.members.wait_until_joined()
        self.assert_lost(missing, restarted)

        def takes_a_subscriber():
            with contextlib.suppress(Lost):
                return after_move(subscriber(self, leader, "SUBSCRIBE a"), restarted) == []
        wait_until("the restarted server has logged a position", takes_a_subscriber)

    def test_a_later_position_does_not_hide_a_lost_direct_message(self):
        leader, sender, receiver = self.start()
        missing, _ = (subscriber(self, server, "SUBSCRIBE a") for server in (receiver, leader))
        admin = Wire(self, sender)
        self.assertEqual(admin("CONFIG", "SET", "fault", f"{receiver.number} cut"), "+OK")
        admin("PUBLISH a direct")
        receive_next_position(missing)
        self.assertEqual(admin("CONFIG", "SET", "fault", ""), "+OK")
        with self.assertRaises(Lost):
            wait_until("the subscriber is disconnected", lambda: missing("PING") != [PONG])

    def test_a_snapshot_ends_only_the_subscribers_that_lack_a_message(self):
        leader, late, _ = self.start(SHORT_LOG)
        busy, quiet = subscriber(self, leader, "SUBSCRIBE busy"), subscriber(self, leader, "PSUBSCRIBE q*")
        late.end(signal.SIGKILL)
        publisher, admin = Lane(self, leader), Wire(self, leader)
        publisher("PUBLISH busy 1")
        index = leader.info()["raft_last_index"]

        def is_compacted():
            admin.pipeline(*[("SET", "filler", "x" * 50000)] * 20, "RAFT.SNAPSHOT")
            return leader.info()["raft_log_first_index"] > index + 1
        wait_until("the log is compacted", is_compacted)
        late.start()
        self.members.wait_until_equal()
        publisher("PUBLISH quiet 2")
        self.assert_lost(busy, late)
        self.assertEqual(after_move(quiet, late), [["pmessage", "q*", "quiet", "2"]])


class Gateway(WithGateway):
    def test_messages_arrive_once_through_moves_and_a_restart_of_all_servers(self):
        self.start("redis-mode standalone\n", relayed=True)
        listener, quiet, publisher = self.wire(), self.wire(), self.wire()
        listener.pipeline("SUBSCRIBE news", "PSUBSCRIBE n*")
        quiet("SUBSCRIBE quiet")
        publisher("PUBLISH news 0")
        has_ended = []

        def publish():
            number = 0
            while not has_ended:
                replies = publisher.pipeline(*[("PUBLISH", "news", number := number + 1) for _ in range(3)])
                self.assertEqual({type(reply) for reply in replies}, {int})
            return number

        with ThreadPoolExecutor() as pool:
            last = pool.submit(publish)
            try:
                for _ in range(3):
                    self.move()
                self.members.end_all()
                for server in self.members.servers:
                    server.start()
                self.wait_for_links()
            finally:
                has_ended.append(True)
        for number in map(str, range(last.result() + 1)):
            self.assertEqual([listener.read(), listener.read()],
                             [["message", "news", number], ["pmessage", "n*", "news", number]])
        publisher("PUBLISH quiet end")
        self.assertEqual((quiet.read(), listener("PING")), (["message", "quiet", "end"], PONG))
        self.assertEqual(self.gateway.dropped(), {})

    def test_tracking_continues_and_what_cannot_is_disconnected(self):
        self.put_in_front(self.cluster(1, "notify-keyspace-events KA\n").start(), relayed=True)
        opt_in, broadcast, source, target, events, writer = (self.wire() for _ in range(6))
        opt_in.pipeline("HELLO 3", "CLIENT TRACKING ON OPTIN NOLOOP", "CLIENT CACHING YES")
        broadcast.pipeline("CLIENT TRACKING ON BCAST PREFIX a", "CLIENT TRACKING ON BCAST PREFIX b", "HELLO 3")
        self.assertEqual(source("CLIENT", "TRACKING", "ON", "REDIRECT", target("CLIENT ID")), "+OK")
        events("PSUBSCRIBE __keyspace@0__:*")
        self.move()
        self.assertEqual([wire.read() for wire in (source, target, events)], [""] * 3)

        def after_flushes(wire):
            return next(value for value in iter(wire.read, "") if value != FLUSH)
        self.assertEqual([opt_in.read(), broadcast.read()], [FLUSH] * 2)
        opt_in.send("STRLEN b1")
        broadcast.send("STRLEN b1")
        self.assertEqual([after_flushes(opt_in), after_flushes(broadcast)], [0, 0])
        writer("SET b1 x")
        self.assertEqual([opt_in.read(), broadcast.read()], [["invalidate", ["b1"]]] * 2)


class FullDisks(SmallDisks, WithGateway):
    def test_a_message_goes_directly_while_the_log_has_no_space(self):
        self.members = self.cluster_on_small_disks(64 * MIB).start()
        self.gateway = self.new_gateway(self.members.servers[:1])
        self.gateway.start()
        listener, publisher = self.wire(), self.wire()
        listener("SUBSCRIBE news")
        for server in self.members.servers:
            self.fill(server)
        admin, text = Wire(self, self.members.servers[0]), "x" * 50000
        wait_until("the log takes no message",
                   lambda: str(admin.pipeline("MULTI", ("PUBLISH", "other", text), "EXEC")[2]).startswith("-NOSPACE"))
        self.assertEqual(publisher.pipeline(*[("PUBLISH", "news", f"{n}{text}") for n in range(3)]), [1] * 3)
        resize(self.members.servers, 256 * MIB)
        self.assertEqual(publisher("PUBLISH news 3"), 1)
        self.assertEqual([listener.read()[2][0] for _ in range(4)] + [listener("PING")], [*"0123", PONG])
