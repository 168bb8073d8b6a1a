"""To be told: what clients publish is heard at every server, and who watches misses no change."""
import random
import signal
import threading
import time

import pytest
import redis

from beside_redis import BesideRedis, pack, read_value
from cluster import CALM, PATIENCE, Case, keeps_clients, wait_until
from wire import Wire

pytestmark = pytest.mark.extended


def listen(server, *channels, patterns=()):
    """A subscription that is known to stand."""
    heard = server.client().pubsub()
    for subscribe, names in ((heard.psubscribe, patterns), (heard.subscribe, channels)):
        if names:
            subscribe(*names)
            for _ in names:
                assert heard.get_message(timeout=PATIENCE)["type"].endswith("subscribe")
    return heard


def hear(heard, seconds=PATIENCE):
    """The next message: its channel and what it says."""
    message = heard.get_message(timeout=seconds)
    return message and (message["channel"], message["data"])


class Published(Case):
    def setUp(self):
        super().setUp()
        self.three = self.cluster(settings=CALM + "client-output-bytes 16MiB\n").start()

    def test_is_heard_at_every_server_once_and_in_order(self):
        count = 300
        heard = [listen(server, "news", patterns=["n*"]) for server in self.three.servers]
        with self.three[2].client() as client:
            wait_until("all are counted", lambda: client.pubsub_numsub("news") == [("news", 3)])
            with client.pipeline(transaction=False) as pipeline:
                for number in range(count):
                    pipeline.publish("news", number)
                self.assertEqual(set(pipeline.execute()), {6})
            client.publish("other", "x")
        for one in heard:
            got = [hear(one) for _ in range(2 * count)]
            self.assertEqual(got, [("news", str(n // 2)) for n in range(2 * count)])
            self.assertIsNone(hear(one, 0.2))
            one.close()

    def test_who_hears_of_a_key_finds_it_changed(self):
        heard = [listen(server, "changed") for server in self.three.servers]
        readers = [server.client() for server in self.three.servers]
        with self.three[1].raw() as raw:
            for number in range(100):
                raw.sendall(b"SET k %d\r\nPUBLISH changed %d\r\n" % (number, number))
                for one, reader in zip(heard, readers):
                    self.assertEqual(hear(one), ("changed", str(number)))
                    self.assertGreaterEqual(int(reader.get("k")), number)

    @keeps_clients
    def test_goes_on_while_servers_are_gone(self):
        heard = listen(self.three[1], "news")
        self.three[2].kill()
        self.three[3].signal(signal.SIGSTOP)
        with self.three[1].client() as client:
            for number in range(50):  # there is no leader, and nobody needs one for this
                self.assertEqual(client.publish("news", number), 1)
                self.assertEqual(hear(heard), ("news", str(number)))
        self.three[3].signal(signal.SIGCONT)
        self.three[2].start()
        # A server that is still catching up misses messages, and then disconnects its subscribers.
        wait_until("server 2 is back", self.three[2].info)
        self.assertEqual(self.three[2].client().dbsize(), 0)
        late = listen(self.three[2], "news")

        def is_heard():
            with self.three[3].client() as client:
                client.publish("news", "again")
            return hear(late, 0.1)
        self.assertEqual(wait_until("messages come again", is_heard), ("news", "again"))

    def test_a_slow_one_is_cut_off_and_nobody_waits(self):
        slow = self.three[3].raw()
        slow.sendall(b"SUBSCRIBE news\r\n")
        quick = listen(self.three[3], "news")
        text = "x" * (1 << 20)
        with self.three[1].client() as client:
            for number in range(40):  # each is heard before the next, so none is dropped on its way
                client.publish("news", "%d %s" % (number, text))
                self.assertEqual(hear(quick)[-1].split()[0], str(number))
        stats = wait_until("the slow one is cut off", lambda: self.three[3].client().info("stats")[
            "slow_subscribers"])
        self.assertEqual(stats, 1)
        self.assertIn("slow subscriber", self.three[3].log())
        slow.close()


def plain(value):
    """What a value says, without its types."""
    kind, content = value
    if isinstance(content, list):
        return [plain(part) for part in content]
    return int(content) if kind == ":" else content.decode() if content is not None else None


class Watcher:
    """A connection that watches: what it is told, one after the other."""

    def __init__(self, server, prefix, revision=None, hello=True):
        self.socket = server.raw()
        self.stream = self.socket.makefile("rb")
        if hello:
            self.ask("HELLO 3")
        words = "RAFT.WATCH '%s'" % prefix + ("" if revision is None else " FROM %d" % revision)
        self.begin = self.ask(words)
        self.revision = revision

    def ask(self, words):
        self.socket.sendall(pack(words))
        return plain(self.hear_any())

    def hear_any(self):
        value = read_value(self.stream)
        if value is None:
            raise ConnectionError("it ended")
        return value

    def hear(self):
        """The next thing that it is told, as a list without the first word."""
        kind, content = self.hear_any()
        return [content.decode()] if kind == "-" else plain((kind, content))[1:]

    def changes(self):
        """Of the next revision."""
        word, revision, changes = self.hear()
        assert word == "changes", word
        self.revision = revision
        return changes

    def state(self):
        """What is there at the beginning, and its revision."""
        found = {}
        while True:
            told = self.hear()
            if told[0] == "now":
                self.revision = told[1]
                return found
            if told[0] == "state":
                found.update(zip(told[1::3], told[2::3]))
                continue
            for change in told[2]:
                if change[0] == "set":
                    found[change[1]] = change[2]
                elif change[0] == "flushall":
                    found.clear()
                else:
                    found.pop(change[1], None)

    def close(self):
        self.stream.close()
        self.socket.close()


class Watched(Case):
    def test_words(self):
        one = self.cluster(1, CALM).start()[1]
        with one.client() as client:
            client.mset({"a:1": "x", "a:2": "y", "b": "z"})
            for hello in (True, False):
                watcher = Watcher(one, "a:", hello=hello)
                self.assertRegex(watcher.begin[0], "^[0-9a-f]{16}$")
                self.assertEqual(watcher.state(), {"a:1": "x", "a:2": "y"})
                client.set("a:1", "1")
                self.assertEqual(watcher.changes(), [["set", "a:1", "1"]])
                before = watcher.revision
                client.mset({"a:3": "3", "b": "4", "a:2": "5" * 5000})
                client.delete("b")
                client.delete("a:3", "b", "a:2")
                self.assertEqual(watcher.changes(), [["set", "a:3", "3"], ["set", "a:2", "5" * 5000]])
                self.assertEqual(watcher.changes(), [["del", "a:3"], ["del", "a:2"]])
                again = Watcher(one, "a:", before, hello)
                self.assertEqual(again.changes(), [["set", "a:3", "3"], ["set", "a:2", "5" * 5000]])
                later = Watcher(one, "", watcher.revision + 2, hello)
                client.set("b", "early")
                client.set("b", "still")
                client.set("b", "late")
                self.assertEqual(later.changes(), [["set", "b", "late"]])
                client.flushall()
                self.assertEqual(watcher.changes(), [["flushall"]])
                client.mset({"a:1": "x", "a:2": "y", "b": "z"})
                for each in (watcher, again, later):
                    each.close()

    def test_every_revision_once_and_in_order_whoever_dies(self):
        three = self.cluster(settings=CALM).start()
        count = 1000
        leader = three.wait_for_leader()
        first, second = three.followers()

        def write():
            with leader.client() as client:
                for number in range(count):
                    client.set("w:%d" % number, number)
                    client.set("other", number)
        watcher = Watcher(first, "w:")
        self.assertEqual(watcher.state(), {})
        begin = watcher.begin
        thread = threading.Thread(target=write)
        thread.start()
        told = []
        revisions = [0]
        while len(told) < count:
            try:
                changes = watcher.changes()
            except (ConnectionError, OSError):
                watcher = Watcher(second, "w:", revisions[-1])
                self.assertEqual(watcher.begin, [begin[0], revisions[-1]])
                continue
            told += [int(change[2]) for change in changes]
            self.assertGreater(watcher.revision, revisions[-1])
            revisions.append(watcher.revision)
            if len(told) == count // 3:
                first.kill()
        thread.join(PATIENCE)
        self.assertEqual(told, list(range(count)))
        # A server that begins anew has the same changes, as far as it has them.
        first.start()
        wait_until("it is back", first.info)
        again = Watcher(first, "w:", revisions[5])
        self.assertEqual([again.changes()[0][2] for _ in range(100)],
                         [str(number) for number in range(5, 105)])

    def test_the_present_state_while_others_write(self):
        three = self.cluster(settings=CALM).start()
        stop = threading.Event()

        def write(number):
            with three[number].client() as client:
                count = 0
                while not stop.is_set():
                    count += 1
                    client.set("k%d:%d" % (number, count % 500), count)
                    if count % 3 == 0:
                        client.delete("k%d:%d" % (number, count * 7 % 500))
        with three[1].client() as client:
            with client.pipeline(transaction=False) as pipeline:
                for key in range(30000):
                    pipeline.set("k0:%d" % key, key)
                pipeline.execute()
        threads = [threading.Thread(target=write, args=(number,)) for number in (1, 2, 3)]
        for thread in threads:
            thread.start()
        watchers = [Watcher(server, "k") for server in three.servers]
        states = [watcher.state() for watcher in watchers]
        time.sleep(0.3)
        stop.set()
        for thread in threads:
            thread.join(PATIENCE)
        with three[1].client() as client:
            client.set("k-end", "1")
            wanted = {key: client.get(key) for key in client.scan_iter("k*", count=10000)
                      if not key.startswith("k0:")}
        for watcher, state in zip(watchers, states):
            while "k-end" not in state:
                for change in watcher.changes():
                    if change[0] == "set":
                        state[change[1]] = change[2]
                    else:
                        del state[change[1]]
            self.assertEqual(len([key for key in state if key.startswith("k0:")]), 30000)
            self.assertEqual({k: v for k, v in state.items() if not k.startswith("k0:")}, wanted)

    def test_idle_watches_get_just_their_changes(self):
        one, rng = self.cluster(1, CALM).start()[1], random.Random(1)
        writer, start = Wire(self, one), one.info()["raft_last_applied"]
        names = ["".join(rng.choices("abc", k=rng.randint(0, 5))) for _ in range(60)]
        watches = [(Wire(self, one), number % 2, prefix, []) for number, prefix in enumerate(names)]
        for wire, database, prefix, _ in watches:
            wire.pipeline(("SELECT", database), ("RAFT.WATCH", prefix, "FROM", start))
        for number in range(300):
            database, keys = rng.randint(0, 1), [rng.choice(names) + "x" + str(n) for n in range(rng.randint(1, 3))]
            writer.pipeline(("SELECT", database), ("MSET", *(word for key in keys for word in (key, number))))
            for _, own, prefix, expected in watches:
                if own == database and (wanted := [key for key in keys if key.startswith(prefix)]):
                    expected.append([["set", key, str(number)] for key in wanted])
        writer("FLUSHALL")
        for wire, _, prefix, expected in watches:
            self.assertEqual([wire.read()[3] for _ in range(len(expected) + 1)], [*expected, [["flushall"]]], prefix)

    def test_an_idle_watch_outlasts_the_history_and_a_large_entry(self):
        one = self.cluster(1, CALM + "watch-history-bytes 1MiB\n").start()[1]
        watcher, writer = Watcher(one, "quiet"), Wire(self, one)
        watcher.state()
        for _ in range(200):
            writer("SET", "busy", "x" * 20000)
        writer("EVAL", "for i = 1, 50000 do redis.call('set', 'other', i) end redis.call('set', 'quiet', 1)", 0)
        self.assertEqual(watcher.changes(), [["set", "quiet", "1"]])
        watcher.close()

    def test_who_is_too_slow_is_told_and_nobody_waits(self):
        one = self.cluster(1, CALM + "watch-history-bytes 1MiB\n").start()[1]
        with one.client() as client:
            client.set("k", "0")
            slow = [Watcher(one, "", hello=hello) for hello in (True, False)]
            quick = Watcher(one, "")
            for watcher in (*slow, quick):
                watcher.state()
            longest = 0
            for number in range(1500):
                before = time.monotonic()
                client.set("k", "%d:" % number + "x" * 20000)
                longest = max(longest, time.monotonic() - before)
                self.assertTrue(quick.changes()[0][2].startswith("%d:" % number))
            self.assertLess(longest, 2)
            for watcher in slow:
                before = watcher.revision
                while (told := watcher.hear())[0] == "changes":
                    self.assertEqual(told[1], before + 1)
                    before = told[1]
                self.assertRegex(told[0], "^COMPACTED .* is [0-9]+$")
                oldest = int(told[0].rsplit(" ", 1)[1])
                self.assertGreater(oldest, before + 1)
                with self.assertRaisesRegex(redis.ResponseError, "COMPACTED"):
                    client.execute_command("RAFT.WATCH", "", "FROM", before)
                self.assertIn(watcher.ask("GET none"), ("", None))
            self.assertEqual(client.info("stats")["slow_watchers"], 2)
        self.assertIn("had its watch cancelled", one.log())


# What Redis tells of each; {at} is a time of the wall clock that is far away.
CHANGES = """
SET a 1|SET a 2|SET a 3 NX|SET a 4 XX|SET a 5 GET|SETNX a 6|SETNX b 7|GETSET b 8|GETSET c 9
SET d 1 EX 100|SET d 2 KEEPTTL|SET d 3 PXAT {at}000|SETEX e 100 1|PSETEX e 100000 2|SET e 3
MSET f 1 g 2 a 3|MSETNX f 1 h 2|MSETNX h 1 i 2|INCR a|DECR a|INCRBY a 5|DECRBY a 5|INCRBYFLOAT a 1.5
INCR new|INCR new 1|INCR c x|APPEND c x|APPEND j y|APPEND j ""|SETRANGE j 3 z|SETRANGE k 2 z
SETRANGE j 0 ""|SETRANGE none 0 ""|GETRANGE j 0 1|GET none|EXPIRE a 100|EXPIRE a 100|EXPIRE a 50 GT
EXPIRE none 5|PEXPIRE a 100000|EXPIREAT a {at}|PEXPIREAT a {at}000 NX|PERSIST a|PERSIST a|GETEX a
GETEX a EX 100|GETEX a PERSIST|GETEX a PERSIST|EXPIRE b -1|SET b 1|GETEX b EXAT 1|SET b 1|PEXPIREAT b 1
COPY a l|COPY a l|COPY a l REPLACE|COPY none l|RENAME l m|RENAME a m|RENAME m m|RENAME none m
RENAMENX m c|RENAMENX m n|GETDEL n|GETDEL n|DEL c none d|UNLINK e none|MULTI|SET t 1|RENAME t u|DEL u|EXEC
SET "with blanks" 1|SET "" empty|RENAME "" o|RENAME o ""|DEL ""|EXISTS f|TOUCH f|FLUSHALL|SET last 1"""


class Notified(BesideRedis):
    """Keyspace notifications: what is heard of the same commands is the same."""

    def setUp(self):
        super().setUp()
        self.both = [redis.Redis(port=port, decode_responses=True, socket_timeout=PATIENCE)
                     for port in (self.redis_port, self.one.port)]
        for client in self.both:
            self.addCleanup(client.close)

    def hear_both(self, letters, lines):
        """What Redis has told of these commands, and what we have."""
        told = []
        for client in self.both:
            client.flushall()
            client.config_set("notify-keyspace-events", letters)
            heard = client.pubsub()
            heard.psubscribe("__key*@0__:*")
            assert hear(heard) == ("__key*@0__:*", 1)
            connection = client.connection_pool.get_connection("_")
            for line in lines:
                connection.send_packed_command([pack(line)])
                try:
                    connection.read_response()
                except redis.ResponseError:
                    pass  # what is refused changes nothing, and is not told
            client.connection_pool.release(connection)
            client.config_set("notify-keyspace-events", "KE$")
            client.set("the end", 1)
            told.append(list(iter(lambda: hear(heard), ("__keyspace@0__:the end", "set"))))
            self.assertNotIn(None, told[-1])
            heard.close()
        return told

    def test_as_redis_does(self):
        lines = [line.format(at=int(time.time()) + 1000)
                 for line in CHANGES.strip().replace("\n", "|").split("|")]
        for letters in ("KEAn", "K$", "Eg", "En", "Kgx", "A", "KE", "KEm", ""):
            theirs, ours = self.hear_both(letters, lines)
            if letters == "KEm":
                theirs = []  # we have no misses
            self.assertEqual(ours, theirs, letters)
            self.assertEqual(len(ours) > 10, letters in ("KEAn", "K$", "Eg", "En", "Kgx"), letters)

    def test_keys_that_end_by_themselves(self):
        for client in self.both:
            client.config_set("notify-keyspace-events", "Ex")
            heard = client.pubsub()
            heard.psubscribe("*")
            hear(heard)
            client.set("a", 1, px=50)
            client.set("b", 1, px=150)
            self.assertEqual(hear(heard), ("__keyevent@0__:expired", "a"))
            self.assertEqual(hear(heard), ("__keyevent@0__:expired", "b"))
            heard.close()

    def test_letters(self):
        for letters in ("KEA", "Eg$lshzxetdKm", "mnKg", "A", "nlshzetdxE", "", "KEq", "K E", "kea"):
            said = []
            for client in self.both:
                try:
                    client.config_set("notify-keyspace-events", letters)
                except redis.ResponseError as error:
                    said.append(str(error))
                said.append(client.config_get("notify-keyspace-events"))
            self.assertEqual(said[:len(said) // 2], said[len(said) // 2:])


class NotifiedAnywhere(Case):
    def test_where_it_is_wanted_and_nothing_twice(self):
        three = self.cluster(settings=CALM + "notify-keyspace-events E$\n").start()
        heard = [listen(server, "__keyevent@0__:set") for server in three.servers]
        with three[1].client() as client:
            for number in range(500):
                client.set("k%d" % number, number)
        for one in heard:
            self.assertEqual([hear(one)[1] for _ in range(500)], ["k%d" % n for n in range(500)])
        # Who begins anew executes its log again, once it has heard from others, and tells nobody.
        for server in three.servers:
            server.kill()
        three[2].start()
        again = wait_until("it takes subscribers", lambda: self.try_listen(three[2]))
        three[1].start()
        three[3].start()
        three.wait_until_joined()
        with three[2].client() as client:
            self.assertEqual(wait_until("it has caught up", lambda: client.get("k499")), "499")
        with three[1].client() as client:
            client.set("new", 1)
        self.assertEqual(hear(again), ("__keyevent@0__:set", "new"))
        for one in (*heard, again):
            one.close()

    @staticmethod
    def try_listen(server):
        try:
            return listen(server, "__keyevent@0__:set")
        except redis.ConnectionError:
            return None


if __name__ == "__main__":
    import unittest
    unittest.main()
