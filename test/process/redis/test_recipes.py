"""The recipes of tools/examples, as programs that run while the leader is killed."""
import os
import signal
import subprocess
import sys
import time
import unittest

import pytest
import redis

from cluster import CALM, TOP, Case, die_with_parent, wait_until

pytestmark = pytest.mark.extended

EXAMPLES = os.path.join(TOP, "tools", "examples")


class Recipes(Case):
    def setUp(self):
        super().setUp()
        self.servers = self.cluster(settings=CALM).start()

    def start(self, name, *words, first=0):
        """Starts one; what it prints goes to a file, which `lines` reads."""
        addresses = ["127.0.0.1:%d" % server.port for server in self.servers.servers]
        path = os.path.join(self.directory, "%s-%d" % (name, time.monotonic_ns()))
        with open(path, "w") as output:
            process = subprocess.Popen(
                [sys.executable, os.path.join(EXAMPLES, name + ".py"), *words, *addresses[first:],
                 *addresses[:first]], stdout=output, stderr=output, preexec_fn=die_with_parent)
        process.path = path
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def lines(self, path):
        if not os.path.exists(path):
            return []
        with open(path) as output:
            return output.read().split("\n")[:-1]

    def kill_leader(self):
        leader = self.servers.wait_for_leader()
        leader.kill()
        self.servers.wait_for_leader()
        return leader

    def test_a_lock_with_fencing(self):
        path = os.path.join(self.directory, "resource")
        for first in range(3):
            self.start("lock", "lock", path, first=first)
        for _ in range(2):
            count = len(self.lines(path))
            wait_until("they take it in turns", lambda: len(self.lines(path)) > count + 30)
            killed = self.kill_leader()
            killed.start()
        count = len(self.lines(path))
        wait_until("they go on", lambda: len(self.lines(path)) > count + 30)
        revisions = [int(line) for line in self.lines(path)]
        self.assertEqual(revisions, sorted(set(revisions)))

    def test_a_lock_needs_a_session_of_the_same_user(self):
        server = self.servers.followers()[0]
        with server.client() as admin:
            for name in ("ann", "bob"):
                admin.execute_command("ACL", "SETUSER", name, "on", ">secret", "~*", "+@read", "+@write")
        ann, bob = (server.client(username=name, password="secret") for name in ("ann", "bob"))
        session = ann.execute_command("RAFT.SESSION", "OPEN")
        take = ("SET", "lock", "mine", "NX", "SESSION", session)
        with self.assertRaisesRegex(redis.ResponseError, "belongs to another user"):
            bob.execute_command(*take)
        with self.assertRaisesRegex(redis.ResponseError, "belongs to another user"):
            bob.pipeline().execute_command(*take).execute()
        self.assertTrue(ann.execute_command(*take))
        ann.execute_command("RAFT.SESSION", "CLOSE", session)
        self.assertIsNone(bob.get("lock"))

    def start_candidates(self, first_server):
        """Starts one for each server. Returns the one at `first_server`, which leads."""
        self.candidates = {}
        for server in (first_server, *self.servers.others(first_server)):
            name = "c%d" % server.number
            self.candidates[name] = self.start("elect", "boss", name, first=server.number - 1)
            self.elected()
        return self.candidates["c%d" % first_server.number]

    def leading(self):
        return [each for each in self.candidates.values() if self.lines(each.path)[-1:] == ["leads"]]

    def elected(self):
        """Waits until the candidate that holds the key is the only one that claims to lead."""
        def sole_leader():
            holder = self.candidates.get(client.get("boss"))
            return self.leading() == [holder] and holder
        with self.servers.running()[0].client() as client:
            return wait_until("only the key's holder leads", sole_leader)

    def longest_write_seconds(self, seconds):
        """Writes through every running server for that long."""
        times = [time.monotonic()]
        while times[-1] < times[0] + seconds:
            for server in self.servers.running():
                with server.client() as client:
                    client.set("probe", "")
            time.sleep(0.02)
            times.append(time.monotonic())
        return max(later - earlier for earlier, later in zip(times, times[1:]))

    def test_a_leader_election(self):
        leader = self.servers.wait_for_leader()
        self.start_candidates(leader)
        first = self.elected()
        before = self.lines(first.path)
        leader.kill()
        # After split votes the failover takes an election timeout, and the lease may lapse.
        if self.longest_write_seconds(3) < 0.3:
            self.assertEqual((self.leading(), self.lines(first.path)), ([first], before))
        first = self.elected()
        first.send_signal(signal.SIGSTOP)  # it does not know that it leads no more
        wait_until("another one leads", lambda: [c for c in self.leading() if c is not first])
        first.send_signal(signal.SIGCONT)
        self.assertIsNot(self.elected(), first)
        self.assertEqual(self.lines(first.path)[-2:], ["leads", "leads no more"])

    def test_a_lease_is_renewed_before_it_expires(self):
        def is_renewed():
            began, left_ms = time.monotonic(), client.pttl("boss")
            time.sleep(0.1)
            return client.pttl("boss") > left_ms > (time.monotonic() - began) * 1000 + 500
        self.start("elect", "boss", "c")
        with self.servers.wait_for_leader().client() as client:
            wait_until("the TTL rises while the key cannot have expired", is_renewed)

    def test_a_candidate_resigns_while_its_server_hangs(self):
        follower = self.servers.followers()[0]
        first = self.start_candidates(follower)
        follower.signal(signal.SIGSTOP)
        wait_until("another one leads", lambda: [c for c in self.leading() if c is not first])
        # Its socket times out three seconds after the lease.
        wait_until("the first one has resigned", lambda: first not in self.leading(), seconds=1.5)

    def test_service_registration(self):
        def registered():
            asked = self.start("register", "web", "?", first=1)
            self.assertEqual(asked.wait(), 0)
            return [line for line in self.lines(asked.path) if line]
        one, _ = [self.start("register", "web", address, first=2) for address in ("a:1", "b:2")]
        wait_until("both are there", lambda: registered() == ["a:1", "b:2"])
        self.kill_leader()
        time.sleep(3)
        self.assertEqual(registered(), ["a:1", "b:2"])
        one.kill()
        wait_until("one has gone", lambda: registered() == ["b:2"])

    def test_a_configuration_watcher(self):
        watchers = [self.start("configure", "settings", first=first) for first in range(3)]
        for number in range(4):
            with self.servers.running()[0].client() as client:
                client.set("settings", "value-%d" % number)
                client.publish("settings", "changed")
            for watcher in watchers:
                wait_until("all know", lambda: self.lines(watcher.path)[-1:] == ["value-%d" % number])
            if number == 1:
                self.kill_leader()
        for watcher in watchers:
            self.assertEqual(self.lines(watcher.path), ["value-%d" % number for number in range(4)])

    def test_a_rate_limiter(self):
        clients = [self.start("limit", "mails", "5", "2", first=first) for first in range(3)]

        def times():
            return sorted(float(line) for client in clients for line in self.lines(client.path))
        wait_until("some are let through", lambda: len(times()) >= 10)
        self.kill_leader()
        count = len(times())
        wait_until("more are let through", lambda: len(times()) >= count + 10)
        all_times = times()
        # Of eleven, no two turns hold all: at least one began between the first and the last of them.
        for early, late in zip(all_times, all_times[10:]):
            self.assertGreater(late - early, 1.5)

    def test_jobs_taken_once(self):
        workers = [self.start("work", "mails", first=first) for first in range(3)]
        names = ["%03d" % number for number in range(300)]
        with self.servers.followers()[0].client() as client:
            for name in names[:150]:
                client.set("mails/job/" + name, "to " + name)
            self.kill_leader()
            for name in names[150:]:
                client.set("mails/job/" + name, "to " + name)

        def done():
            return sorted(line for worker in workers for line in self.lines(worker.path))
        wait_until("all are done", lambda: len(done()) >= len(names))
        self.assertEqual(done(), ["%s to %s" % (name, name) for name in names])


if __name__ == "__main__":
    unittest.main()
