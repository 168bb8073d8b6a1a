"""What stands between servers: bits that flip on the way, members that were given different limits."""
import contextlib
import re
import signal

import pytest
import redis

from cluster import CALM, HEAVY, WAITS, Case, free_ports, wait_until
from flipping_proxy import FlippingProxy

pytestmark = pytest.mark.extended

MIB = 1024 * 1024


class Peers(Case):
    def test_a_flipped_bit_in_a_length_makes_nobody_deaf(self):
        """The connection ends at once and comes again, and the follower goes on hearing its leader."""
        cluster = self.cluster(2, CALM)
        proxy, _ = self.dial_through_proxy(cluster)
        cluster.start()
        cluster.wait_until_equal()
        wait_until("the first one leads", lambda: self.leads(cluster, 1))
        leader = cluster[1]
        with leader.client() as client:
            for turn in range(3):
                proxy.flip.set()
                for i in range(20):
                    client.set("key", "%d.%d" % (turn, i))
                wait_until("a bit was flipped", lambda: proxy.flipped == turn + 1)
                client.set("key", "after %d" % turn)
        wait_until("it was noticed", lambda: re.search(
            r"closed the connection from server 1: .*prefix has a bad checksum", cluster[2].log()))
        cluster.wait_until_equal()

    def test_a_member_is_called_elsewhere(self):
        """Where the first server is, the second's own address leads nowhere; a proxy does."""
        cluster = self.cluster(3, CALM)
        _, port = self.dial_through_proxy(cluster)
        # Failures through a proxy without its server could use up the log's rate limit, and hide the next line.
        cluster.init()
        for server in reversed(cluster.servers):
            server.start()
            server.wait_for_port()
        cluster.wait_until_joined()
        there = "connected to server 2 at 127.0.0.1:%d" % port
        wait_until("it is called there", lambda: there in cluster[1].log())
        cluster.wait_until_equal()
        with cluster[1].client() as client:
            self.assertEqual(client.config_get("dial"), {"dial": "2 127.0.0.1:%d" % port})
            # Somebody else answers: not taken for the second, and the cluster goes on.
            client.config_set("dial", "2 127.0.0.1:%d" % cluster[3].peer_port)
            wait_until("it is refused", lambda: "this is server 3, not 2" in cluster[1].log())
            client.set("while", "one cannot be called")
            with self.assertRaisesRegex(redis.ResponseError, "dial: .*not HOST:PORT"):
                client.config_set("dial", "2 nowhere")
        # The file is read again: what it says now counts, without a restart.
        with open(cluster[1].own_config) as config:
            text = config.read().replace("dial 2 127.0.0.1:%d\n" % port, "")
        with open(cluster[1].own_config, "w") as config:
            config.write(text)
        cluster[1].signal(signal.SIGHUP)
        wait_until("it is called at its own address", lambda:
                   "connected to server 2 at 127.0.0.1:%d" % cluster[2].peer_port in cluster[1].log())
        # The others never heard of it: the address of the second is what the log says.
        self.assertEqual(cluster[3].info()["raft_member_2"]["peer"],
                         "127.0.0.1:%d" % cluster[2].peer_port)
        cluster.wait_until_equal()

    def leads(self, cluster, number):
        """Sees to it that this server leads, or will soon."""
        leader = cluster.leader()
        if leader is None or leader.number == number:
            return leader is not None
        with contextlib.suppress(redis.RedisError), leader.client() as client:
            client.execute_command("RAFT.TRANSFER", number)
        return False

    def test_a_failure_that_the_rate_limit_hid_is_logged_later(self):
        cluster = self.cluster(3, CALM)
        cluster.start()
        cluster.wait_until_equal()
        with cluster[1].client() as client:
            for port in free_ports(30):
                client.config_set("dial", "2 127.0.0.1:%d" % port)
                reason = "no connection to server 2 at 127.0.0.1:%d, retrying: connect" % port
                wait_until("the reason is logged", lambda: reason in cluster[1].log())
                if re.search(reason + ".* left_out=", cluster[1].log()):
                    return
        self.fail("the rate limit suppressed no line")

    def dial_through_proxy(self, cluster):
        """The first server calls the second through a proxy; returns that, and its port."""
        port = free_ports(1)[0]
        proxy = FlippingProxy(port, cluster[2].peer_port)
        self.addCleanup(proxy.close)
        self.own_file(cluster[1], lambda text: text + "dial 2 127.0.0.1:%d\n" % port)
        return proxy, port

    def own_file(self, server, change):
        """Gives a server a cluster.conf of its own."""
        with open(server.cluster.config) as config:
            text = change(config.read())
        path = server.data + ".conf"
        with open(path, "w") as config:
            config.write(text)
        server.own_config = path

    def test_members_with_different_limits(self):
        """The smaller ones hold for the clients of all; the difference is said once."""
        cluster = self.cluster(3, CALM)
        self.own_file(cluster[3], lambda text: text + "max-value-bytes 1MiB\nclient-input-bytes 2MiB\n")
        cluster.start()
        wait_until("they know of each other", lambda: all(
            "max-value-bytes is" in server.log() for server in cluster.servers))
        for server in cluster.servers:
            with server.client(patient=False) as client:
                with self.assertRaisesRegex(redis.ResponseError, r"1048576 bytes \(max-value-bytes\)"):
                    client.set("large", b"x" * (MIB + 1))
                client.set("fits", b"x" * MIB)
                held = client.info("clients")
                self.assertEqual((held["max_value_bytes"], held["max_command_bytes"]),
                                 (MIB, 2 * MIB))
                self.assertEqual(held["max_key_bytes"], 64 * 1024)  # nobody differs
        cluster.wait_until_equal()
        for server in cluster.servers:
            self.assertEqual(len(re.findall("max-value-bytes is", server.log())),
                             2 if server.number == 3 else 1)
            self.assertEqual(len(re.findall(r"server \d+ closed: ", server.log())), 0)

    def test_limits_change_at_run_time(self):
        cluster = self.cluster(3, HEAVY + WAITS + "segment-bytes 8MiB\nclient-input-bytes 1MiB\n"
                                  "max-value-bytes 1KiB\nmax-key-bytes 8\nmax-answer-bytes 1KiB\n").start()
        term = cluster.wait_for_leader().info()["raft_current_term"]
        clients = [server.client(patient=False) for server in cluster.servers]
        key, value = "k" * 100, "v" * 6 * MIB

        def wait_for(size):
            wait_until("all servers apply it", lambda: all(c.info("clients")["max_value_bytes"] == size for c in clients))

        for client in clients:
            self.assertRaisesRegex(redis.ResponseError, "max-key-bytes", client.set, key, 1)
            client.execute_command("CONFIG", "SET", "client-input-bytes", "7MiB", "max-value-bytes", "6MiB",
                                   "max-key-bytes", 100)
        wait_for(6 * MIB)
        for client in clients:
            self.assertEqual(client.pipeline().set(key, value).get(key).execute(), [True, value])
        self.assertRaisesRegex(redis.ResponseError, "segment-bytes", clients[0].config_set, "client-input-bytes", "8MiB")
        clients[0].config_set("max-value-bytes", 10)
        wait_for(10)
        for client in clients:
            self.assertRaisesRegex(redis.ResponseError, "max-value-bytes", client.set, key, "v" * 11)
            self.assertEqual(client.get(key), value)
        self.assertEqual({server.info()["raft_current_term"] for server in cluster.servers}, {term})

    def test_a_transaction_may_be_twice_as_large_as_a_command(self):
        cluster = self.cluster(3, CALM + "segment-bytes 4MiB\nclient-input-bytes 1MiB\nmax-value-bytes 512KiB\n").start()
        for server in cluster.servers:
            client = server.client()

            def append(count):
                transaction = client.pipeline()
                for _ in range(count):
                    transaction.rpush(server.number, "v" * 100000)
                return transaction.execute()
            self.assertRaisesRegex(redis.ResponseError, r"2097152 bytes \(client-input-bytes\)", append, 22)
            self.assertEqual(append(20)[-1], 20)

    def test_a_member_with_smaller_segments_limits_transactions(self):
        cluster = self.cluster(2, CALM + "segment-bytes 4MiB\nclient-input-bytes 1MiB\nmax-value-bytes 512KiB\n")
        self.own_file(cluster[2], lambda text: text.replace("segment-bytes 4MiB", "segment-bytes 2MiB"))
        cluster.start()
        wait_until("the warning", lambda: "segment-bytes is smaller on server 2" in cluster[1].log())
        transaction = cluster[1].client().pipeline()
        for _ in range(12):
            transaction.rpush("list", "v" * 100000)
        self.assertRaisesRegex(redis.ResponseError, r"1048576 bytes \(client-input-bytes\)", transaction.execute)

    def test_what_was_taken_before_a_member_with_smaller_limits_came(self):
        """It gets that all the same, and nobody hangs up on anybody."""
        cluster = self.cluster(3, CALM)
        self.own_file(cluster[3], lambda text: text + "max-value-bytes 1MiB\nclient-input-bytes 2MiB\n")
        cluster.init()
        for server in cluster.servers[:2]:
            server.start()
        leader = cluster.wait_for_leader(cluster.servers[:2])
        with leader.client() as client:
            client.set("large", b"x" * (6 * MIB))
        cluster[3].start()
        cluster.wait_until_equal()
        with cluster[3].client(decode_responses=False) as client:
            self.assertEqual(len(client.get("large")), 6 * MIB)
        self.assertNotIn("closed the connection", cluster[3].log())
        with leader.client(patient=False) as client:
            with self.assertRaisesRegex(redis.ResponseError, "max-value-bytes"):
                client.set("large", b"x" * (MIB + 1))
