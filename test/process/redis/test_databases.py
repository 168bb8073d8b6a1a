"""Databases, expiry dates, sharded pub/sub and KEYS in a large store."""
import time

import redis

from beside_redis import pack, read_value
from cluster import CALM, Case, wait_until


class Databases(Case):
    def stream(self, server, *commands):
        """Returns a function that reads the next push message, after the replies to the commands."""
        connection = self.enterContext(server.raw())
        replies = self.enterContext(connection.makefile("rb"))
        for command in commands:
            connection.sendall(pack(command))
            self.assertNotEqual(read_value(replies)[0], "-")
        return lambda: [content for _, content in read_value(replies)[1]]

    def test_events_and_statistics_are_per_database(self):
        server = self.cluster(1, "notify-keyspace-events Kg\n").start()[1]
        notification = self.stream(server, "PSUBSCRIBE __keyspace*")
        change = self.stream(server, "SELECT 12", "RAFT.WATCH a")
        self.assertEqual(change()[1], b"now")
        client = server.client(db=1)
        client.set("a", "x")
        client.move("a", 12)
        client.set("b", 1, ex=1000)
        self.assertEqual([notification()[2:], notification()[2:]],
                         [[b"__keyspace@1__:a", b"move_from"], [b"__keyspace@12__:a", b"move_to"]])
        self.assertEqual({name: (db["keys"], db["expires"]) for name, db in client.info("keyspace").items()},
                         {"db1": (1, 1), "db12": (1, 0)})
        client.flushdb()
        server.client(db=12).delete("a")
        self.assertEqual([[words[0][1] for _, words in change()[3]] for _ in range(2)], [[b"set"], [b"del"]])
        client.execute_command("ACL", "SETUSER", "app", "on", ">secret", "~app:*", "&*", "+@read")
        with self.assertRaises(redis.exceptions.NoPermissionError):
            server.client(username="app", password="secret").execute_command("SUBSCRIBE", "__keyevent@12__:del")

    def test_a_date_passes_during_an_outage(self):
        cluster = self.cluster().start()
        date = int(time.time() * 1000) + 3000
        cluster[1].client().pipeline().set("dated", 1, pxat=date).set("later", 1, pxat=2 * date).set(
            "clock", 1, px=10 ** 6).execute()
        cluster.end_all()
        wait_until("the date has passed", lambda: time.time() * 1000 > date)
        for server in cluster.servers:
            server.start()
        client = cluster.wait_for_leader().client()
        self.assertIn(client.pttl("dated"), (0, -2))
        wait_until("the key expires", lambda: not client.exists("dated"))
        self.assertEqual(client.execute_command("PEXPIRETIME", "later"), 2 * date)
        self.assertEqual(client.dbsize(), 2)

    def test_many_keys_expire_after_an_outage_without_any_write(self):
        cluster = self.cluster().start()
        fill = """local date = (redis.call('time')[1] + 3) * 1000
                  for i = 1, 3500 do
                      redis.call('select', i % 2)
                      redis.call('set', i, 1, 'pxat', date)
                  end
                  return {date, redis.call('dbsize')}"""
        date, keys = cluster[1].client().eval(fill, 0)
        self.assertEqual(keys, 1750)
        cluster.end_all()
        wait_until("the date has passed", lambda: time.time() * 1000 > date)
        for server in cluster.servers:
            server.start()
        cluster.wait_until_joined()
        for server in cluster.servers:
            even, odd = server.client(db=0), server.client(db=1)
            wait_until("all keys expire", lambda: even.dbsize() + odd.dbsize() == 0)

    def test_shard_channels_wait_and_large_keys(self):
        cluster = self.cluster(settings=CALM).start()
        message = self.stream(cluster.wait_for_leader(), "SSUBSCRIBE a")
        client = cluster.followers()[0].client(db=2)
        client.mset({number: 1 for number in range(70000)})
        self.assertEqual(client.wait(1, 0), 1)
        cluster.wait_until_equal()
        self.assertEqual(sorted(client.keys("6999?")), [str(number) for number in range(69990, 70000)])
        client.publish("a", "plain")
        client.execute_command("SPUBLISH", "a", "sharded")
        self.assertEqual(message(), [b"smessage", b"a", b"sharded"])
