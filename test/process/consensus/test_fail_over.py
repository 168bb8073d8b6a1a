"""A fail-over that no client notices: the leader is killed under increments through the others."""
import os
import threading
import time

from cluster import CALM, Case, wait_until

# KILLS=50 measures: with the usual timers, on a machine that does nothing else.
KILLS = int(os.environ.get("KILLS", 8))
# A first campaign can fail, and with CALM the next one comes later than the default timeouts allow.
SETTINGS = "" if "KILLS" in os.environ else CALM + "forward-timeout 20s\nleader-wait 20s\n"


class Increments(threading.Thread):
    """Pipelines of increments on one connection to one server; each answer must be the next number."""

    def __init__(self, server, key):
        super().__init__(daemon=True)
        self.server, self.key = server, key
        self.done, self.wrong, self.longest, self.ends = 0, [], 0.0, False

    def run(self):
        with self.server.client(patient=False) as client:
            while not self.ends and not self.wrong:
                began = time.monotonic()
                with client.pipeline(transaction=False) as pipeline:
                    for _ in range(5):
                        pipeline.incr(self.key)
                    answers = pipeline.execute(raise_on_error=False)
                self.longest = max(self.longest, time.monotonic() - began)
                if answers != list(range(self.done + 1, self.done + 6)):
                    self.wrong.append((self.done, answers))
                self.done += 5


class FailOver(Case):
    def test_killed_leaders_cost_no_client_an_answer(self):
        cluster = self.cluster(settings=SETTINGS)
        cluster.start()
        pauses = []
        for kill in range(KILLS):
            leader = cluster.wait_for_leader()
            wait_until("all are registered", lambda: all(
                server.info().get("raft_session") for server in cluster.running()))
            clients = [Increments(server, "counter-%d-%d" % (kill, server.number))
                       for server in cluster.running() if server is not leader]
            for client in clients:
                client.start()
            wait_until("they count", lambda: all(client.done > 50 for client in clients))
            leader.kill()
            behind = [client.done + 50 for client in clients]
            wait_until("they go on", lambda: all(client.wrong or client.done > enough
                                                 for client, enough in zip(clients, behind)))
            for client in clients:
                client.ends = True
                client.join(30)
                self.assertEqual(client.wrong, [])
                pauses.append(client.longest)
            leader.start()
            cluster.wait_until_equal()
            with cluster.wait_for_leader().client() as reader:
                for client in clients:
                    self.assertEqual(int(reader.get(client.key)), client.done)
        pauses.sort()
        print("pause: median %.0f ms, worst %.0f ms" % (pauses[len(pauses) // 2] * 1000, pauses[-1] * 1000))
