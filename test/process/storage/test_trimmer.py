"""Freed memory goes back to the system."""
import resource

import pytest

from cluster import SLOW, Case, limited, wait_until

pytestmark = pytest.mark.extended


class Trimmer(Case):
    def test_gaps_between_live_values_are_released(self):
        self.check_gaps({})

    def test_mappings_below_the_heap_are_no_gaps(self):
        """Linux places them there if the stack is unlimited."""
        self.check_gaps({resource.RLIMIT_STACK: resource.getrlimit(resource.RLIMIT_STACK)[1]})

    def check_gaps(self, limits):
        if SLOW > 1:
            self.skipTest("sanitizers bring their own allocator")
        cluster = self.cluster(1)
        cluster.init()
        server = cluster[1]
        server.start(prepare=limited({**limits, resource.RLIMIT_AS: 16 << 30}))
        client = cluster.wait_for_leader().client()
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
        self.assertLess(server.memory_kib("VmPeak") << 10, 8 << 30)
