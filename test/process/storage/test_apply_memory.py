"""A server under a memory cap survives entries that allocate much and add no data, and replays them."""
import pytest

from cluster import Case
from small_disks import MIB
from memory_cap import STACKS, start_capped

pytestmark = pytest.mark.extended

CAP = STACKS + 128 * MIB


class ApplyMemory(Case):
    def test_results_are_freed_behind_a_large_deletion(self):
        cluster = self.cluster(1)
        cluster.init()
        server = cluster.servers[0]
        start_capped(server, CAP)
        client = cluster.wait_for_leader().client()
        for _ in range(20):
            client.rpush("visits", *["x" * 500] * 2000)
        client.setbit("day", 16 * MIB - 1, 1)
        pipeline = client.pipeline(transaction=False).delete("visits")
        for _ in range(200):
            pipeline.bitop("or", "year", "day")
        self.assertEqual(pipeline.execute(), [1] + [2 * MIB] * 200)
        server.kill()
        start_capped(server, CAP)
        self.assertEqual(cluster.wait_for_leader().client().bitcount("year"), 1)
