"""Freed memory goes back to the system."""
from cluster import SLOW, Case, wait_until


class Trimmer(Case):
    def test_gaps_between_live_values_are_released(self):
        if SLOW > 1:
            self.skipTest("sanitizers bring their own allocator")
        server = self.cluster(1).start()[1]
        client = server.client()
        each = "for i = ARGV[1], ARGV[1] + 999 do %s end"
        batches = range(0, 12000, 1000)
        for first in batches:
            client.eval(each % "redis.call('setrange', i, 20000, i)", 0, first)
        full = server.memory_kib()
        self.assertGreater(full, 220 * 1024)
        for first in batches:
            client.eval(each % "if i % 10 > 0 then redis.call('del', i) end", 0, first)
        wait_until("half of the memory is returned", lambda: server.memory_kib() < full / 2)
        for key in range(0, 12000, 10):
            self.assertEqual(client.get(key), "\0" * 20000 + str(key))
