"""Clients with sessions (tools/examples) while servers are killed, their own among them: each write is
executed once, and each answer is the first one."""
import os
import random
import shutil
import subprocess
import tempfile
import time
import unittest

from cluster import CALM, PATIENCE, TOP, Case, wait_until

EXAMPLES = os.path.join(TOP, "tools", "examples")
# Which languages; `make examples` names the others, which need more packages.
CLIENTS = os.environ.get("EXAMPLES", "py").split()
KILLS = int(os.environ.get("KILLS", 6))
INCREMENTS = 200000  # more than anybody has the time for


def build_go(directory):
    """Debian's Go libraries lie where only the way of before modules finds them."""
    program = os.path.join(directory, "sessions")
    environment = dict(os.environ, GO111MODULE="off", GOPATH="/usr/share/gocode",
                       GOCACHE=os.path.join(directory, "cache"))
    subprocess.run(["go", "build", "-o", program, os.path.join(EXAMPLES, "sessions.go")],
                   env=environment, check=True, timeout=10 * PATIENCE)
    return [program]


class Client:
    """A process that increments a key of its own, and whose output is a file."""

    def __init__(self, command, key, cluster, directory, first):
        servers = ["127.0.0.1:%d" % server.port for server in cluster.servers]
        self.key, self.path = key, os.path.join(directory, key)
        with open(self.path, "w") as output:
            self.process = subprocess.Popen(
                [*command, str(INCREMENTS), key, *servers[first:], *servers[:first]],
                stdout=output, stderr=output, env=dict(os.environ, NODE_PATH="/usr/share/nodejs"))

    def lines(self):
        with open(self.path) as output:
            return output.read().split("\n")[:-1]

    def end(self):
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait()


class Sessions(Case):
    def start_clients(self, cluster):
        directory = tempfile.mkdtemp(prefix="mailraft-examples-")
        self.addCleanup(shutil.rmtree, directory)
        commands = {"py": [os.path.join(EXAMPLES, "sessions.py")],
                    "js": [os.path.join(EXAMPLES, "sessions.js")]}
        if "go" in CLIENTS:
            commands["go"] = build_go(directory)
        clients = []
        for name in CLIENTS:
            for first in range(len(cluster.servers)):
                client = Client(commands[name], "%s-%d" % (name, first), cluster, directory, first)
                self.addCleanup(client.end)
                clients.append(client)
        return clients

    def test_each_write_once_while_any_server_is_killed(self):
        cluster = self.cluster(settings=CALM)
        cluster.start()
        cluster.wait_for_leader()
        clients = self.start_clients(cluster)

        def wait_for_more(count):
            enough = {client.key: len(client.lines()) + count for client in clients}
            wait_until("all go on", lambda: all(
                client.process.poll() is not None or len(client.lines()) > enough[client.key]
                for client in clients))

        wait_for_more(50)
        for kill in range(KILLS):
            leader = cluster.wait_for_leader()
            victim = leader if kill % 2 == 0 else random.choice(cluster.followers())
            time.sleep(random.random() / 10)
            victim.kill()
            wait_for_more(50)
            victim.start()
            wait_until("it is back", lambda: victim.info().get("raft_leader_id"))
        for client in clients:
            self.assertIsNone(client.process.poll(), client.lines()[-5:])
            client.end()
            lines = client.lines()
            self.assertEqual(lines, [str(number + 1) for number in range(len(lines))])
        cluster.wait_until_equal()
        with cluster.wait_for_leader().client() as reader:
            for client in clients:  # one more may have been under way
                self.assertIn(int(reader.get(client.key)) - len(client.lines()), (0, 1))


if __name__ == "__main__":
    unittest.main()
