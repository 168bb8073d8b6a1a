"""Keys that end by themselves: on every server, with nobody asking, and never too early, whatever becomes of
leaders, processes and logs."""
import time

from cluster import Case, wait_until

QUICK = "election-timeout 300ms..600ms\n"
RATE = 0.99  # two clocks may differ by so much: max-clock-drift


class Lives(Case):
    def setUp(self):
        super().setUp()
        self.cluster_ = self.cluster(settings=QUICK).start()
        self.cluster_.wait_for_leader()

    def assert_there_until(self, client, began, names, seconds):
        """Looks at the keys until they are gone, and says how long they were there at least."""
        while True:
            asked = time.monotonic()
            left = client.exists(*names)
            if left < len(names):
                self.assertGreaterEqual(time.monotonic() - began, seconds * RATE)
                return asked - began

    def assert_equal(self):
        self.assertEqual(len(set(self.cluster_.wait_until_equal())), 1)

    def test_without_any_command(self):
        """Time passes although nobody writes."""
        for number, server in enumerate(self.cluster_.servers):
            with server.client() as client:
                began = time.monotonic()
                client.set(f"k{number}", "1", px=500)
                self.assertLessEqual(client.pttl(f"k{number}"), 500)
                self.assert_there_until(client, began, [f"k{number}"], 0.5)
                wait_until("it ends", lambda: client.dbsize() == 0)
        self.assert_equal()

    def test_absolute_times(self):
        with self.cluster_.followers()[0].client() as client:
            then = int(time.time()) + 1000
            client.set("a", "1", exat=then)
            client.set("b", "1")
            client.expireat("b", then)
            self.assertEqual([client.expiretime("a"), client.expiretime("b")], [then] * 2)
            self.assertAlmostEqual(client.pexpiretime("a"), then * 1000, delta=500)
            client.set("c", "1", pxat=int(time.time() * 1000) + 300)
            wait_until("it ends", lambda: client.exists("c") == 0)
            self.assertEqual(client.exists("a", "b"), 2)

    def test_leaders_come_and_go(self):
        """Each change of leader may lengthen a life, and none shortens it."""
        names = [f"k{i}" for i in range(200)]
        with self.cluster_.wait_for_leader().client() as client:
            began = time.monotonic()
            with client.pipeline() as pipeline:
                for name in names:
                    pipeline.set(name, "1", px=4000)
                pipeline.set("stays", "1", px=3600 * 1000)
                pipeline.execute()
        for _ in range(2):
            leader = self.cluster_.wait_for_leader()
            leader.kill()
            self.cluster_.wait_for_leader(self.cluster_.running())
            leader.start()
        wait_until("server 1 listens", self.cluster_[1].info)
        with self.cluster_.servers[0].client() as client:
            self.assert_there_until(client, began, names, 4)
            wait_until("all end", lambda: client.dbsize() == 1)
            self.assertGreater(client.ttl("stays"), 3000)
        self.assert_equal()

    def test_through_snapshots_and_a_restart_of_all(self):
        with self.cluster_.wait_for_leader().client() as client:
            began = time.monotonic()
            client.mset({"a": "1", "b": "2", "c": "3"})
            client.pexpire("a", 3000)
            client.expire("b", 3600)
        for server in self.cluster_.servers:
            with server.client() as client:
                client.execute_command("RAFT.SNAPSHOT")
        for server in self.cluster_.servers:
            server.kill()
        for server in self.cluster_.servers:
            server.start()
        self.cluster_.wait_until_joined()
        with self.cluster_.servers[1].client() as client:
            self.assert_there_until(client, began, ["a"], 3)
            wait_until("it ends", lambda: client.exists("a") == 0)
            self.assertEqual(client.mget("b", "c"), ["2", "3"])
            self.assertEqual(client.ttl("c"), -1)
            self.assertGreater(client.ttl("b"), 3000)
        self.assert_equal()
