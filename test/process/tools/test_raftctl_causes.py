"""raftctl names the cause of a failure and the next step."""
import os
import re
from pathlib import Path

import pytest

from cluster import CALM, RAFTCLUSTER, RAFTCTL, Case, run, wait_until

pytestmark = pytest.mark.extended

COMMANDS = (["status"], ["transfer"], ["snapshot"], ["member", "list"], ["ok-to-stop", "1"], ["log"], ["upgrade"],
            ["fault", "isolate", "leader"])


class Causes(Case):
    def test_a_wrong_password_is_not_a_missing_leader(self):
        cluster = self.cluster(1).start()
        with cluster[1].client() as client:
            client.execute_command("ACL", "SETUSER", "default", "resetpass", ">right")
        source = self.cluster(1, name="source").start()[1]
        for words in (*COMMANDS, ["import", "redis://127.0.0.1:%d" % source.port]):
            code, text = run(RAFTCTL, *words, "-c", cluster.config, env={**os.environ, "REDISCLI_AUTH": "wrong"})
            self.assertEqual(code, 69, text)
            self.assertRegex(text, "WRONGPASS.*REDISCLI_AUTH")
            self.assertNotIn("no leader", text)

    def test_a_full_connection_table_is_not_a_missing_leader(self):
        cluster = self.cluster(1, "max-clients 2\n").start()

        def has_room(command):
            connection = self.enterContext(cluster[1].raw())
            connection.sendall(command + b"\r\n")
            return b"max number of clients" not in connection.recv(100)

        def refusal(words):
            """Fills the operators' reserve too. Its connections soon time out, so raftctl may get in."""
            wait_until("the reserve is full", lambda: not has_room(b"RAFT.STATUS"))
            code, text = run(RAFTCTL, *words, "-c", cluster.config)
            return code == 69 and text

        wait_until("the table is full", lambda: not has_room(b"GET key"))
        for words in COMMANDS:
            text = wait_until("raftctl is refused", lambda: refusal(words))
            self.assertRegex(text, "max number of clients.*raise max-clients")
            self.assertNotIn("no leader", text)

    def test_a_new_cluster_tolerates_a_failure(self):
        cluster = self.cluster(3)
        options = ("-c", cluster.config, "-d", os.path.join(self.directory, "data"))
        self.addCleanup(run, RAFTCLUSTER, "stop", *options)
        code, text = run(RAFTCLUSTER, "start", *options)
        self.assertEqual((code, re.findall(r"failures tolerated: (\d+)", text)), (0, ["1"]), text)

    def test_a_lost_majority_points_to_its_runbook(self):
        cluster = self.cluster().start()
        for server in cluster.servers[1:]:
            server.kill()
        wait_until("nobody leads", lambda: cluster[1].info()["raft_leader_id"] == 0)
        for words in (["status"], ["transfer"], ["snapshot"]):
            code, text = run(RAFTCTL, *words, "-c", cluster.config)
            self.assertEqual(code, 69, text)
            self.assertRegex(text, 'only 1 of 3 voters.*"A majority is lost"')
        cluster[1].kill()
        self.assertIn("no server can be reached", run(RAFTCTL, "status", "-c", cluster.config)[1])

    def test_health_checks_the_members(self):
        cluster = self.cluster(settings=CALM).start()
        gone, other = cluster.followers()
        wait_until("it is removed",
                   lambda: run(RAFTCTL, "member", "remove", str(gone.number), "-c", cluster.config)[0] == 0)
        lines = Path(cluster.config).read_text().splitlines(keepends=True)
        stale = Path(cluster.directory, "stale.conf")
        stale.write_text("".join(line for line in lines if not line.startswith("server %d " % other.number)))
        wait_until("the members are healthy", lambda: run(RAFTCTL, "health", "-c", str(stale))[0] == 0)
        text = run(RAFTCTL, "health", "-c", str(stale))[1]
        self.assertIn("server %d is not a member" % gone.number, text)
        self.assertIn(":%d ready" % other.port, text)
        other.kill()
        code, text = run(RAFTCTL, "health", "-c", str(stale))
        self.assertEqual(code, 69, text)
        self.assertIn(":%d NOT READY" % other.port, text)

    def test_help_spellings(self):
        for words, like in ((["-h"], ["--help"]), (["help"], ["--help"]), (["help", "export"], ["export", "--help"]),
                            (["status", "-h"], ["status", "--help"])):
            code, text = run(RAFTCTL, *words)
            self.assertEqual((code, text), (0, run(RAFTCTL, *like)[1]))
            self.assertIn("Usage: raftctl", text)
