"""max-clients, the reserve for operators, and the idle timeout."""
import pytest

from cluster import RAFTCTL, Case, run, wait_until
from wire import Wire

pytestmark = pytest.mark.extended

FULL = "-ERR max number of clients reached"


class Connections(Case):
    def test_an_operator_can_act_at_the_limit(self):
        cluster = self.cluster(1, "max-clients 10\n").start()
        server = cluster[1]
        leaked = []

        def leak():
            wire = Wire(self, server)
            if wire("PING") == "+PONG":
                leaked.append(wire)
            return len(leaked) == 10
        wait_until("the limit is reached", leak)
        for command in "PING", "HELLO 2", "SET a 1", "CLIENT SETNAME x":
            self.assertEqual(Wire(self, server).pipeline(command, "SET a 2"), [FULL, ""])
        self.assertEqual(Wire(self, server).pipeline("CONFIG GET timeout", "GET a"), [["timeout", "0"], FULL])
        silent = [Wire(self, server) for _ in range(40)]
        code, text = run(RAFTCTL, "health", "-c", cluster.config)
        self.assertEqual(code, 0, text)
        self.assertRegex(text, r"clients +warn +\d+ clients are connected, and the limit is 10")
        self.assertEqual({wire.read() for wire in silent}, {FULL})
        code, text = run(RAFTCTL, "backup", "-c", cluster.config, self.directory + "/backup")
        self.assertEqual(code, 0, text)
        operator = Wire(self, server)
        self.assertEqual(operator("ACL SETUSER leaking off"), "+OK")
        self.assertEqual(operator("CONFIG SET max-clients 100"), "+OK")
        self.assertIsNone(operator("GET a"))
        self.assertEqual(Wire(self, server)("PING"), "+PONG")
        self.assertIn("clients:ok", operator("RAFT.HEALTH"))
        self.assertEqual(operator("CONFIG SET max-clients 1"), "+OK")
        self.assertEqual({wire("PING") for wire in leaked}, {"+PONG"})
        self.assertEqual(Wire(self, server)("PING"), FULL)

    def test_timeout_closes_only_idle_connections(self):
        server = self.cluster(1).start()[1]
        subscriber, blocked, watcher, idle = (Wire(self, server) for _ in range(4))
        subscriber("SUBSCRIBE channel")
        watcher("RAFT.WATCH other")
        blocked.send("BLPOP list 0")
        wait_until("it blocks", lambda: "blocked_clients:1" in idle("INFO clients"))
        self.assertEqual(idle("CONFIG SET timeout 1"), "+OK")
        self.assertEqual(idle.read(), "")
        active = Wire(self, server)
        self.assertEqual(active.pipeline("CONFIG SET timeout 0", "PUBLISH channel m", "RPUSH list x"), ["+OK", 1, 1])
        self.assertEqual(blocked.read(), ["list", "x"])
        self.assertRegex(active("INFO stats"), r"(?s)idle_clients:[1-9].*\nwatchers:1")
