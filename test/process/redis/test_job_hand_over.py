"""A job reaches a blocked worker on any server without a heartbeat."""
import itertools

import pytest

from blocked_clients import PATIENT, Blocking
from cluster import CALM, wait_until
from wire import Wire

QUEUES = [
    ("BRPOP list 0", "LPUSH list {}"),
    ("XREADGROUP GROUP g worker COUNT 1 BLOCK 0 STREAMS stream >", "XADD stream * job {}"),
]


@pytest.mark.extended
class JobHandOver(Blocking):
    def test_no_worker_waits_for_a_heartbeat(self):
        cluster = self.cluster(settings=CALM + PATIENT).start()
        producers = [Wire(self, server) for server in cluster.servers]
        self.assertEqual(producers[0]("XGROUP CREATE stream g $ MKSTREAM"), "+OK")
        for follower in cluster.followers():
            ask = Wire(self, follower)
            wait_until("the follower serves reads",
                       lambda ask=ask, server=follower: ask("EXISTS stream") and server.info()["raft_follower_reads"])
        for server in (*cluster.followers(), cluster.wait_for_leader()):
            self.assertEqual(Wire(self, server)("CONFIG SET election-timeout 60s..60s"), "+OK")
        for producer in producers:
            self.assertEqual(producer("CONFIG SET heartbeat 30s"), "+OK")

        for number, (server, producer, (pop, push)) in enumerate(itertools.product(cluster.servers, producers, QUEUES)):
            worker = self.block(server, pop)
            worker.socket.settimeout(25)  # the push restarts the heartbeat interval
            producer(push.format(f"job-{number}"))
            self.assertIn(f"'job-{number}'", str(worker.read()))
