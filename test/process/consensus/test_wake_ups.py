"""Which threads a write wakes: no more than pass it on. (Which those are: server/clients/README.md.)"""
import os
import re
import time
import unittest

import pytest

from cluster import CALM, DESIGN, INLINE, Case, wait_until

pytestmark = pytest.mark.extended

WRITES = 400


def sleeps(server):
    """How often each thread of the server has gone to sleep: {thread's number: (name, times)}"""
    found = {}
    for task in os.listdir("/proc/%d/task" % server.process.pid):
        with open("/proc/%d/task/%s/status" % (server.process.pid, task)) as status:
            text = status.read()
        found[task] = (re.search(r"^Name:\s+(.*)", text).group(1),
                       int(re.search(r"\nvoluntary_ctxt_switches:\s+(\d+)", text).group(1)))
    return found


class WakeUps(Case):
    def test_a_write_wakes_only_who_passes_it_on(self):
        """One client, so that nothing can be woken once for several writes. Beside what is counted,
        threads wake now and then to look at a clock: hence the bounds between once and twice, and
        between never and once."""
        cluster = self.cluster(3, CALM + INLINE).start()
        leader = cluster.wait_for_leader()
        cluster.wait_until_equal()
        with leader.raw() as connection:
            connection.sendall(b"SET key first\r\n")
            self.assertEqual(connection.recv(100), b"+OK\r\n")
            before = {server: sleeps(server) for server in cluster.servers}
            for number in range(WRITES):
                connection.sendall(b"SET key %d\r\n" % number)
                self.assertEqual(connection.recv(100), b"+OK\r\n")
                time.sleep(0.001)  # else one wake-up may bring an answer to the port and a command
            after = {server: sleeps(server) for server in cluster.servers}
        self.assertIs(cluster.leader(), leader)
        for server in cluster.servers:
            for task, (name, times) in after[server].items():
                woken = (times - before[server].get(task, (name, 0))[1]) / WRITES
                what = "%s of server %d, woken %.2f times a write" % (name, server.number, woken)
                if name == "server":
                    continue  # it waits for the disk, too, which takes what it takes
                if name not in ("clients", "peer-reader"):
                    self.assertLess(woken, 0.6, what)
                elif DESIGN in ("per-state", "step"):  # in dispatch they do the work themselves
                    self.assertLess(woken, 1.5, what)

    def test_the_port_preempts_nobody_while_many_clients_are_active(self):
        server = self.cluster(1, CALM).start().wait_for_leader()
        port, = (int(task) for task, (name, _) in sleeps(server).items() if name == "clients")
        connections = [self.enterContext(server.raw()) for _ in range(32)]

        def reaches(policy, active):
            until = time.monotonic() + 0.5
            while os.sched_getscheduler(port) != policy:
                if time.monotonic() > until:
                    return False
                for connection in active:
                    connection.sendall(b"PING\r\n")
                for connection in active:
                    self.assertEqual(connection.recv(100), b"+PONG\r\n")
            return True

        wait_until("the port waits its turn", lambda: reaches(os.SCHED_BATCH, connections))
        self.assertEqual(os.sched_getscheduler(server.process.pid), os.SCHED_OTHER)
        wait_until("one client is served at once", lambda: reaches(os.SCHED_OTHER, connections[:1]))


if __name__ == "__main__":
    unittest.main()
