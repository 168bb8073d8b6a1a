"""A blocking pop takes no job for a worker that cannot receive it."""
import signal
import socket
import time

import pytest

from cluster import CALM, Case, keeps_clients, wait_until
from wire import Wire

pytestmark = pytest.mark.extended
POPS = ["BRPOP jobs 1", "BLMOVE jobs running LEFT LEFT 1", "BZPOPMIN ranked 1"]


class LostJobs(Case):
    def start(self, settings):
        self.group = self.cluster(settings=CALM + settings).start()
        with self.group[1].client() as client:
            client.rpush("jobs", *range(10))
            client.zadd("ranked", {"job": 1})

    def workers(self, server):
        """One for each command. Each has used its connection, and has then been busy for a while."""
        workers = [Wire(self, server) for _ in POPS]
        for worker in workers:
            wait_until("it serves", lambda worker=worker: worker("EXISTS jobs") == 1)
        time.sleep(0.05)
        return workers

    def assert_nothing_popped(self):
        for server in self.group.servers:
            with server.client() as client:
                client.set("after", 1)  # follows any pop that this server has submitted
                self.assertEqual((client.llen("jobs"), client.zcard("ranked")), (10, 1))

    def pop_in_an_outage(self, server):
        workers = self.workers(server)
        for other in self.group.others(server):
            other.signal(signal.SIGSTOP)
        for worker, pop in zip(workers, POPS):
            worker.send(pop)
        for worker in workers:
            self.assertRegex(worker.read(), "^-(CLUSTERDOWN|TIMEOUT)")
        for other in self.group.others(server):
            other.signal(signal.SIGCONT)
        self.assert_nothing_popped()

    @keeps_clients
    def test_an_outage_costs_a_busy_worker_no_job(self):
        self.start("leader-wait 500ms\nforward-timeout 500ms\n")
        self.pop_in_an_outage(self.group.wait_for_leader())
        self.pop_in_an_outage(self.group.followers()[0])

    def test_a_thawed_server_pops_nothing_for_workers_that_left(self):
        self.start("leader-wait 30s\nforward-timeout 30s\n")
        server = self.group.followers()[0]
        timeout_ms = server.info()["raft_election_timeout_ms"]
        workers = self.workers(server)
        server.signal(signal.SIGSTOP)
        wait_until("it is frozen", server.is_stopped)
        workers += [Wire(self, server) for _ in POPS]  # these wait to be accepted
        for worker, pop in zip(workers, POPS * 2):
            worker.send(pop)
        time.sleep(timeout_ms / 1000 + 0.2)
        for worker in workers:
            worker.socket.shutdown(socket.SHUT_WR)  # the server sees the same as after a close
        server.signal(signal.SIGCONT)
        replies = [worker.read().partition(" ")[0] for worker in workers]
        self.assertEqual(replies, [""] * len(POPS) + ["-UNBLOCKED"] * len(POPS))  # a first command is not dropped
        self.assert_nothing_popped()
